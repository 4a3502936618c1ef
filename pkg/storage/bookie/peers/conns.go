package peers

import (
	"context"
	"fmt"
	"net"
	"sync"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/backoff"
	"google.golang.org/grpc/credentials/insecure"
	grpcmeta "google.golang.org/grpc/metadata"

	"geminga/pkg/storage/bookie/datadir"
	"geminga/pkg/storage/bookie/fault"
	"geminga/pkg/storage/bookie/settings"
	"geminga/rpc/bookiepb"
)

// Conns holds one gRPC connection for each address. gRPC connects lazily and reconnects by itself.
type Conns struct {
	Dial   settings.Dial
	mu     sync.Mutex
	closed bool
	byAddr map[string]*grpc.ClientConn
}

// NewConns returns an empty pool. A nil dial uses TCP.
func NewConns(dial settings.Dial) *Conns {
	if dial == nil {
		dial = func(ctx context.Context, addr string) (net.Conn, error) {
			return new(net.Dialer).DialContext(ctx, "tcp", addr)
		}
	}
	return &Conns{Dial: dial, byAddr: map[string]*grpc.ClientConn{}}
}

// Get returns the connection to an address without waiting for it.
func (c *Conns) Get(addr string) (*grpc.ClientConn, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.closed {
		return nil, fault.ErrStopped
	}
	if conn := c.byAddr[addr]; conn != nil {
		return conn, nil
	}
	options := append(bookiepb.ClientOptions(),
		grpc.WithTransportCredentials(insecure.NewCredentials()), // Dial does the TLS
		grpc.WithContextDialer(c.Dial),
		grpc.WithConnectParams(grpc.ConnectParams{
			Backoff:           backoff.Config{BaseDelay: 50 * time.Millisecond, Multiplier: 1.6, Jitter: 0.2, MaxDelay: 2 * time.Second},
			MinConnectTimeout: 3 * time.Second,
		}))
	conn, err := grpc.NewClient("passthrough:///"+addr, options...)
	if err != nil {
		return nil, err
	}
	c.byAddr[addr] = conn
	return conn, nil
}

// Close closes all connections; Get fails from then on.
func (c *Conns) Close() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.closed = true
	for _, conn := range c.byAddr {
		_ = conn.Close() // fails only if already closed
	}
}

func (ls *Links) conn(peer string) (*grpc.ClientConn, error) {
	addr, ok := ls.Book.Address(peer)
	if !ok {
		return nil, fmt.Errorf("%w: address of bookie %q is not known", fault.ErrUnavailable, peer)
	}
	return ls.Conns.Get(addr)
}

func (ls *Links) checkConnPeer(conn *grpc.ClientConn, head grpcmeta.MD, want string) error {
	is := datadir.IdentityIn(head)
	if is.BookieID != "" && is.BookieID != want {
		ls.dropMisrouted(conn, is.BookieID)
	}
	return ls.CheckPeer(is, want)
}

// dropMisrouted closes a gRPC connection on which a bookie answered at another's address, as after a stale DNS answer.
func (ls *Links) dropMisrouted(conn *grpc.ClientConn, answered string) {
	own, _ := ls.Book.Address(answered)
	ls.Conns.mu.Lock()
	defer ls.Conns.mu.Unlock()
	for addr, known := range ls.Conns.byAddr {
		if known == conn && addr != own {
			delete(ls.Conns.byAddr, addr)
			_ = conn.Close() // fails only if already closed
		}
	}
}

// Status asks a peer for its status. An answer from another or a wiped bookie is an error, so that the lost one gets replaced.
func (ls *Links) Status(ctx context.Context, peer string) (*bookiepb.StatusResponse, error) {
	conn, err := ls.conn(peer)
	if err != nil {
		return nil, err
	}
	var head grpcmeta.MD
	answer, err := bookiepb.NewBookieClient(conn).Status(ls.Self.Outgoing(ctx), &bookiepb.StatusRequest{}, grpc.Header(&head))
	if err != nil {
		return nil, err
	}
	if answer.GetBookieId() != peer || answer.GetClusterId() != ls.Self.ClusterID {
		ls.dropMisrouted(conn, answer.GetBookieId())
		return nil, fault.ErrUnknownPeer
	}
	if err := ls.Book.checkInstance(head); err != nil {
		return nil, err
	}
	return answer, nil
}

// OpenStream starts a streaming call of the Raft service, and checks that the expected peer answers it.
func OpenStream[Q any, S grpc.ClientStream](
	ctx context.Context, ls *Links, peer string, method func(bookiepb.RaftClient, context.Context, Q,
		...grpc.CallOption) (S, error), req Q,
) (stream S, err error) {
	ls.Get(Lane{Peer: peer, bulk: true}) // its handshake finds a peer that has moved
	conn, err := ls.conn(peer)
	if err != nil {
		return stream, err
	}
	if stream, err = method(bookiepb.NewRaftClient(conn), ls.Self.Outgoing(ctx), req); err != nil {
		return stream, err
	}
	head, err := stream.Header()
	if err != nil {
		return stream, err
	}
	return stream, ls.checkConnPeer(conn, head, peer)
}
