package bookie

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"os"
	"strconv"
	"strings"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	grpcmeta "google.golang.org/grpc/metadata"
	"google.golang.org/grpc/peer"
	"google.golang.org/grpc/status"

	"geminga/pkg/storage/bookie/datadir"
	"geminga/pkg/storage/bookie/peers"
	"geminga/pkg/storage/bookie/raftnode"
	"geminga/pkg/storage/bookie/replica"
	"geminga/pkg/storage/bookierpc"
	"geminga/pkg/storage/ledger"
	"geminga/pkg/storage/readlane"
	"geminga/rpc/bookiepb"
)

func (b *Bookie) listen() error {
	b.listener = b.opts.Listener
	if b.listener == nil {
		l, err := net.Listen("tcp", b.opts.ListenAddress)
		if err != nil {
			return fmt.Errorf("cannot listen on %s: %w", b.opts.ListenAddress, err)
		}
		b.listener = l
	}
	b.address = b.opts.AdvertisedAddress
	if b.address != "" {
		return nil
	}
	b.address = b.listener.Addr().String()
	addr, ok := b.listener.Addr().(*net.TCPAddr)
	if !ok || !addr.IP.IsUnspecified() {
		return nil
	}
	name, err := os.Hostname()
	if err != nil {
		return fmt.Errorf("listening on all addresses needs an advertised address: %w", err)
	}
	b.address = net.JoinHostPort(name, strconv.Itoa(addr.Port))
	return nil
}

func (b *Bookie) serve() {
	service := &raftnode.Service{Links: b.links, Find: b.transport, Opts: b.opts.Raft}
	b.lanes = peers.NewLanes(service.Exchange, b.log)
	b.lanes.ServeReads = b.serveReadLane
	check := callerCheck{b.self, b.log}
	b.server = grpc.NewServer(append(bookiepb.ServerOptions(), grpc.Creds(b.lanes),
		grpc.ChainUnaryInterceptor(check.unary), grpc.ChainStreamInterceptor(check.stream))...)
	bookiepb.RegisterBookieServer(b.server, &bookieService{
		&replica.LedgerService{Groups: b.groups, Handlers: &b.handlers}, b.Status, b.book,
	})
	bookiepb.RegisterMetadataServer(b.server, &metadataService{
		meta: b.meta, client: b.client, self: b.self, metrics: b.metrics, log: b.log,
	})
	bookiepb.RegisterDaemonServer(b.server, reportService{bookie: b})
	bookierpc.RegisterRelay(b.server, b.relayConn)
	bookiepb.RegisterRaftServer(b.server, &replica.PeerService{Service: service, Group: b.groups.Get})
	b.work.Go(func() {
		if err := b.server.Serve(b.listener); err != nil {
			b.failUnlessClosing(fmt.Errorf("listener failed: %w", err))
		}
	})
}

// serveReadLane returns when ctx ends, even if a read hangs on the disk.
func (b *Bookie) serveReadLane(ctx context.Context, conn net.Conn) error {
	service := &replica.LedgerService{Groups: b.groups}
	server := readlane.Server{Check: callerCheck{b.self, b.log}.lane, Read: service.ServeRead}
	ended := make(chan error, 1)
	if !b.reads.Go(func() { ended <- server.Serve(ctx, conn) }) {
		return net.ErrClosed
	}
	select {
	case err := <-ended:
		return err
	case <-ctx.Done():
		return net.ErrClosed
	}
}

func (b *Bookie) transport(id ledger.GroupID) *raftnode.Transport {
	if m := b.meta(); m != nil && id == ledger.MetadataGroup {
		return m.Transport
	}
	if g := b.groups.Get(id); g != nil {
		return g.Transport
	}
	return nil
}

// relayConn returns the connection on which a broker's call is passed on: only to a bookie with which this one shares a group.
func (b *Bookie) relayConn(address string) (*grpc.ClientConn, error) {
	for _, n := range b.raftNodes() {
		for _, id := range n.Voters() {
			if at, ok := b.book.Address(id); ok && at == address {
				return b.conns.Get(address)
			}
		}
	}
	return nil, fmt.Errorf("%s shares no group with a bookie at %.100q", b.self.BookieID, address)
}

type bookieService struct {
	*replica.LedgerService
	status func() *bookiepb.StatusResponse
	book   *peers.AddressBook
}

// Status also tells the caller which instance is recorded for it: see askMember.
func (s *bookieService) Status(ctx context.Context, _ *bookiepb.StatusRequest) (*bookiepb.StatusResponse, error) {
	md, _ := grpcmeta.FromIncomingContext(ctx)
	if instance, ok := s.book.Instance(datadir.IdentityIn(md).BookieID); ok {
		_ = grpc.SetHeader(ctx, grpcmeta.Pairs(callerInstanceKey, instance)) // fails only when the call is over
	}
	return s.status(), nil
}

// callerCheck refuses calls that name another cluster, or another instance of this bookie. Naming none is fine.
type callerCheck struct {
	self datadir.Identity
	log  *slog.Logger
}

func (c callerCheck) check(ctx context.Context) error {
	md, _ := grpcmeta.FromIncomingContext(ctx)
	for _, id := range md.Get(bookiepb.ClusterHeader) {
		if err := c.cluster(id); err != nil {
			return err
		}
	}
	for _, uuid := range md.Get(bookiepb.UUIDHeader) {
		if err := c.self.UUID.Check(uuid); err != nil {
			from, _ := peer.FromContext(ctx) // every call has one
			c.self.UUID.LogRefusal(c.log, "a call", from.Addr.String(), err)
			_ = grpc.SetTrailer(ctx, c.self.Pairs()) // fails only when the call is over
			return status.Error(codes.FailedPrecondition, err.Error())
		}
	}
	for _, to := range md.Get(bookiepb.InstanceHeader) {
		if err := c.instance(to); err != nil {
			return err
		}
	}
	return nil
}

func (c callerCheck) cluster(id string) error {
	if id != c.self.ClusterID {
		return status.Errorf(codes.FailedPrecondition, "wrong cluster: %q, this is %q", id, c.self.ClusterID)
	}
	return nil
}

func (c callerCheck) instance(to string) error {
	if id, instance, _ := strings.Cut(to, "/"); id == c.self.BookieID && instance != c.self.Instance {
		return status.Errorf(codes.FailedPrecondition,
			"this is another bookie %q than the one that is registered: it lost its disk", id)
	}
	return nil
}

func (c callerCheck) lane(expected readlane.Target) error {
	return errors.Join(c.cluster(expected.Cluster), c.self.UUID.Check(expected.UUID), c.instance(expected.Instance))
}

// unary also sends this bookie's identity: see peers.AddressBook.checkInstance.
func (c callerCheck) unary(ctx context.Context, req any, _ *grpc.UnaryServerInfo, next grpc.UnaryHandler) (any, error) {
	if err := c.check(ctx); err != nil {
		return nil, err
	}
	if err := grpc.SetHeader(ctx, c.self.Pairs()); err != nil {
		return nil, err
	}
	return next(ctx, req)
}

func (c callerCheck) stream(srv any, ss grpc.ServerStream, _ *grpc.StreamServerInfo, next grpc.StreamHandler) error {
	if err := c.check(ss.Context()); err != nil {
		return err
	}
	return next(srv, ss)
}
