package replica

import (
	"context"
	"slices"

	"github.com/hashicorp/raft"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	grpcmeta "google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"geminga/pkg/storage/bookie/fault"
	"geminga/pkg/storage/bookie/peers"
	"geminga/pkg/storage/bookie/raftnode"
	"geminga/pkg/storage/ledger"
	"geminga/pkg/sys/sharedbuf"
	"geminga/rpc/bookiepb"
)

// PeerService serves other bookies: the calls of Raft, and those by which replicas compare and repair themselves.
type PeerService struct {
	*raftnode.Service
	Group func(ledger.GroupID) *Replica // returns nil if no replica runs here
}

// Compare implements bookiepb.RaftServer.
func (s *PeerService) Compare(req *bookiepb.CompareRequest, stream grpc.ServerStreamingServer[bookiepb.CompareResponse]) error {
	g, err := s.replica(stream.Context(), stream.SendHeader, req)
	if err != nil {
		return err
	}
	own := g.ownDigest(stream.Context(), req.GetIndex())
	if !g.Health.OK() {
		return status.Error(codes.Unavailable, fault.ErrStopped.Error())
	}
	if err := stream.Send(&bookiepb.CompareResponse{
		Index: own.index, There: own.err == nil, Digest: own.digest,
	}); err != nil || own.err != nil {
		return err
	}
	for page := range slices.Chunk(own.sums, comparePage) {
		m := &bookiepb.CompareResponse{}
		for _, l := range page {
			m.Ledgers, m.Sums = append(m.Ledgers, uint64(l.ID)), append(m.Sums, l.Sum)
		}
		if err := stream.Send(m); err != nil {
			return err
		}
	}
	return nil
}

// Fetch implements bookiepb.RaftServer.
func (s *PeerService) Fetch(req *bookiepb.FetchRequest, stream grpc.ServerStreamingServer[bookiepb.FetchResponse]) error {
	g, err := s.replica(stream.Context(), stream.SendHeader, req)
	if err != nil {
		return err
	}
	buf := sharedbuf.Get(2 * readChunk) // Send copies
	defer buf.Release()
	for _, r := range req.GetRecords() {
		out, err := g.Backfiller.Serve(r, buf.Bytes())
		if err == nil {
			err = stream.Send(out)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func (s *PeerService) replica(ctx context.Context, send func(grpcmeta.MD) error, req interface {
	GetGroup() uint32
	GetClusterId() string
}) (*Replica, error) {
	if err := s.Handshake(ctx, send); err != nil {
		return nil, err
	}
	id := ledger.GroupID(req.GetGroup())
	g := s.Group(id)
	if req.GetClusterId() != s.Links.Self.ClusterID || g == nil {
		return nil, status.Errorf(codes.NotFound, "no replica of group %d here", id)
	}
	return g, nil
}

// Snapshot implements bookiepb.RaftServer.
func (s *PeerService) Snapshot(req *bookiepb.SnapshotRequest, stream grpc.ServerStreamingServer[bookiepb.SnapshotChunk]) error {
	g, err := s.replica(stream.Context(), stream.SendHeader, req)
	if err != nil {
		return err
	}
	meta, state, err := g.freshSnapshot(stream.Context(), req.GetIndex())
	if err != nil {
		return status.Error(codes.FailedPrecondition, err.Error())
	}
	defer func() { _ = state.Close() }() // it was only read
	chunk := &bookiepb.SnapshotChunk{Group: req.GetGroup(), ClusterId: s.Links.Self.ClusterID,
		Head: raftnode.SnapshotHeadToPB(&raft.InstallSnapshotRequest{
			SnapshotVersion: meta.Version, LastLogIndex: meta.Index, LastLogTerm: meta.Term, Size: meta.Size,
			Configuration: raft.EncodeConfiguration(meta.Configuration), ConfigurationIndex: meta.ConfigurationIndex,
		})}
	return peers.SendChunks(chunk, state, stream.Send)
}
