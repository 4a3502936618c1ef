package raftnode

import (
	"context"
	"fmt"
	"io"
	"net"
	"sync"
	"time"

	"github.com/hashicorp/raft"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	grpcmeta "google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"geminga/pkg/storage/bookie/datadir"
	"geminga/pkg/storage/bookie/fault"
	"geminga/pkg/storage/bookie/peers"
	"geminga/pkg/storage/bookie/settings"
	"geminga/pkg/storage/ledger"
	"geminga/rpc/bookiepb"
)

// Service receives the peers' Raft calls and routes them to their groups. A slow group delays only its own calls.
type Service struct {
	bookiepb.UnimplementedRaftServer
	Links *peers.Links
	Find  func(ledger.GroupID) *Transport // nil: no replica of the group runs here
	Opts  settings.RaftOptions
}

// maxCallsPerPeer bounds a lane's pending calls. A leader has at most two in flight for each group.
const maxCallsPerPeer = 4096

// Exchange serves one lane until it breaks.
func (s *Service) Exchange(ctx context.Context, conn net.Conn) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	silence := time.AfterFunc(peers.HandshakeTimeout, func() { _ = conn.Close() })
	defer silence.Stop()
	lane := bookiepb.NewLane(conn)
	if err := lane.Answer(s.Links.Self.Hello(), func(h *bookiepb.RaftHello) error {
		return s.checkPeer(datadir.IdentityOf(h))
	}); err != nil {
		return err
	}
	answers := make(chan *bookiepb.RaftResponse, 64) // nil answers a ping
	var wg sync.WaitGroup
	defer wg.Wait()
	defer cancel() // runs before Wait, to end the pending calls
	wg.Go(func() {
		if respond(ctx, lane, answers) != nil {
			cancel()
			_ = conn.Close() // unblocks the reader
		}
	})
	reply := func(resp *bookiepb.RaftResponse) {
		select {
		case answers <- resp:
		case <-ctx.Done():
		}
	}
	idle := make(chan *bookiepb.RaftRequest) // workers stay, because a new goroutine would grow its stack for each call
	defer close(idle)
	for workers := 0; ; {
		silence.Reset(peers.LaneTimeout)
		req, err := lane.ReadRequest()
		if err != nil {
			return err
		}
		if req == nil {
			reply(nil)
			continue
		}
		select {
		case idle <- req:
			continue
		default:
		}
		workers++
		if workers > maxCallsPerPeer {
			return fmt.Errorf("%d raft calls of one peer wait", maxCallsPerPeer)
		}
		wg.Go(func() {
			for ; req != nil; req = <-idle {
				reply(s.answer(ctx, req))
			}
		})
	}
}

func respond(ctx context.Context, lane *bookiepb.Lane, answers <-chan *bookiepb.RaftResponse) (err error) {
	for err == nil {
		select {
		case resp := <-answers:
			if resp == nil {
				lane.PutPing()
			} else {
				err = lane.PutResponse(resp)
			}
		case <-ctx.Done():
			return nil
		}
		if err == nil && (len(answers) == 0 || lane.Buffered() >= peers.LaneBurst) {
			err = lane.Flush()
		}
	}
	return err
}

func (s *Service) answer(ctx context.Context, req *bookiepb.RaftRequest) *bookiepb.RaftResponse {
	full := s.Links.Full()
	out := outcomeToPB(s.Serve(ctx, req))
	out.Id, out.Full = req.GetId(), full
	return out
}

// Serve passes one call to its group and returns raft's answer.
func (s *Service) Serve(ctx context.Context, req *bookiepb.RaftRequest) (any, error) {
	if req.GetClusterId() != s.Links.Self.ClusterID {
		return nil, fmt.Errorf("%w: %q", fault.ErrWrongCluster, req.GetClusterId())
	}
	t := s.Find(ledger.GroupID(req.GetGroup()))
	if t == nil {
		return nil, fmt.Errorf("no replica of group %d here", req.GetGroup())
	}
	command, err := requestFromPB(req)
	if err != nil {
		return nil, err
	}
	call, ok := command.(*raft.AppendEntriesRequest)
	if !ok {
		return t.Serve(ctx, command, s.Opts.RPCTimeout)
	}
	if err := t.accepts(command); err != nil {
		return nil, err // before its commit index is recorded
	}
	if err := t.noteJoin(call.LeaderCommitIndex); err != nil {
		return nil, err // as when the leader knows no commit index yet
	}
	t.CatchUpTo.CompareAndSwap(0, call.LeaderCommitIndex)
	refused := t.fullDisk.cut(call)
	t.stripApplied(call)
	result, err := t.deliver(ctx, call, nil, s.Opts.RPCTimeout)
	if answer, ok := result.(*raft.AppendEntriesResponse); ok && refused {
		answer.Success = false // or the leader would count the refused entries as stored
	}
	return result, err
}

// InstallSnapshot implements bookiepb.RaftServer. The stream is always drained or reset.
func (s *Service) InstallSnapshot(stream grpc.ClientStreamingServer[bookiepb.SnapshotChunk, bookiepb.RaftResponse]) error {
	if err := s.Handshake(stream.Context(), stream.SetHeader); err != nil {
		return err
	}
	first, err := stream.Recv()
	if err != nil {
		return err
	}
	if first.GetClusterId() != s.Links.Self.ClusterID || first.GetHead() == nil {
		return status.Error(codes.FailedPrecondition, "wrong cluster, or no head in the first chunk")
	}
	t := s.Find(ledger.GroupID(first.GetGroup()))
	if t == nil {
		return status.Errorf(codes.NotFound, "no replica of group %d here", first.GetGroup())
	}
	head, err := SnapshotHeadFromPB(first.GetHead())
	var stale *raft.InstallSnapshotResponse
	if err == nil {
		err = t.accepts(head)
	}
	if err == nil {
		err = t.noteJoin(head.LastLogIndex)
	}
	if err == nil {
		stale, err = t.answerStaleSnapshot(head)
	}
	if err != nil {
		return status.Error(codes.FailedPrecondition, err.Error())
	}
	if stale != nil {
		return stream.SendAndClose(outcomeToPB(stale, nil))
	}
	ctx, cancel := context.WithCancel(stream.Context())
	defer cancel()
	// Raft reads snapshots in its main loop: without a timeout for each chunk, a leader that dies half-way would keep it from
	// voting.
	reader := ReadChunks(first, func() (*bookiepb.SnapshotChunk, error) {
		defer time.AfterFunc(s.Opts.RPCTimeout, cancel).Stop()
		return stream.Recv()
	})
	return stream.SendAndClose(outcomeToPB(t.deliver(ctx, head, reader, s.Opts.SnapshotTimeout)))
}

// Handshake refuses peers of other clusters or instances, and sends this bookie's identity.
func (s *Service) Handshake(ctx context.Context, send func(grpcmeta.MD) error) error {
	md, _ := grpcmeta.FromIncomingContext(ctx)
	if err := s.checkPeer(datadir.IdentityIn(md)); err != nil {
		return status.Error(codes.FailedPrecondition, err.Error())
	}
	return send(s.Links.Self.Pairs())
}

func (s *Service) checkPeer(is datadir.Identity) error {
	err := s.Links.CheckPeer(is, "")
	if err != nil && s.Links.Refused.Due(time.Now(), err.Error()) {
		s.Links.Log.Warn("refused a peer, which keeps retrying", "error", err)
	}
	return err
}

// ReadChunks reads the data of a snapshot stream whose first chunk has been received.
func ReadChunks(first *bookiepb.SnapshotChunk, recv func() (*bookiepb.SnapshotChunk, error)) io.Reader {
	return &peers.ChunkReader{Chunk: first.GetData(), Next: func() ([]byte, error) {
		m, err := recv()
		return m.GetData(), err
	}}
}
