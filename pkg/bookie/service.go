package bookie

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"github.com/hashicorp/raft"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	grpcmeta "google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"geminga/pkg/bookie/raftnode"
	"geminga/pkg/bookie/replica"
	"geminga/rpc/bookiepb"
)

// bookieService adds Status to the calls on ledgers.
type bookieService struct {
	*replica.LedgerService
	b *Bookie
}

// Status implements bookiepb.BookieServer.
func (s *bookieService) Status(ctx context.Context, _ *bookiepb.StatusRequest) (*bookiepb.StatusResponse, error) {
	s.b.tellCallerInstance(ctx)
	return s.b.Status(), nil
}

// Status describes this bookie and its replicas.
func (b *Bookie) Status() *bookiepb.StatusResponse {
	out := &bookiepb.StatusResponse{
		ClusterId: b.self.ClusterID, BookieId: b.self.BookieID, Address: b.address,
		ReadOnly: b.readOnly.Refuses(), Leaving: b.leaving.Load(), Room: b.room.Load(),
	}
	for _, g := range b.groups.All() {
		st := b.nodeStatus(&g.Node)
		g.Describe(st)
		out.Groups = append(out.Groups, st)
	}
	slices.SortFunc(out.Groups, func(x, y *bookiepb.GroupStatus) int { return cmp.Compare(x.Group, y.Group) })
	if m := b.meta(); m != nil {
		out.Metadata = b.nodeStatus(&m.Node)
		out.Metadata.Applied, out.Metadata.LastIndex = m.Raft.AppliedIndex(), m.Raft.LastIndex()
		out.Metadata.Replicas, out.Metadata.Filling, out.Metadata.Behind = m.Servers(), m.Joining(), b.lacksMetadata()
		if info := m.Record(); info != nil {
			out.Metadata.Growing = len(info.Growing) > 0
		}
	}
	return out
}

func (b *Bookie) nodeStatus(n *raftnode.Node) *bookiepb.GroupStatus {
	st := &bookiepb.GroupStatus{Group: uint32(n.ID), LeaderId: n.Leader(), Term: n.Raft.CurrentTerm(), Ready: n.IsReady()}
	st.Leader, _ = b.book.Address(st.LeaderId)
	if st.LeaderId == b.self.BookieID && n.Raft.State() == raft.Leader {
		st.Leader = b.address
	}
	return st
}

// checkCluster refuses callers that name another cluster, or another instance of this bookie. Naming none is fine.
func (b *Bookie) checkCluster(ctx context.Context) error {
	md, _ := grpcmeta.FromIncomingContext(ctx)
	for _, id := range md.Get(bookiepb.ClusterHeader) {
		if id != b.self.ClusterID {
			return status.Errorf(codes.FailedPrecondition, "wrong cluster: %q, this is %q", id, b.self.ClusterID)
		}
	}
	for _, to := range md.Get(bookiepb.InstanceHeader) {
		if id, instance, _ := strings.Cut(to, "/"); id == b.self.BookieID && instance != b.self.Instance {
			return status.Errorf(codes.FailedPrecondition, "this is another bookie %q than the one that is registered: it lost its disk", id)
		}
	}
	return nil
}

// checkUnary also sends this bookie's identity: see peers.AddressBook.CheckInstance.
func (b *Bookie) checkUnary(ctx context.Context, req any, _ *grpc.UnaryServerInfo, next grpc.UnaryHandler) (any, error) {
	if err := b.checkCluster(ctx); err != nil {
		return nil, err
	}
	if err := grpc.SetHeader(ctx, b.self.Pairs()); err != nil {
		return nil, err
	}
	return next(ctx, req)
}

func (b *Bookie) checkStream(srv any, ss grpc.ServerStream, _ *grpc.StreamServerInfo, next grpc.StreamHandler) error {
	if err := b.checkCluster(ss.Context()); err != nil {
		return err
	}
	return next(srv, ss)
}
