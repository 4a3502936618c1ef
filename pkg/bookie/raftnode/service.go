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

	"geminga/pkg/bookie/datadir"
	"geminga/pkg/bookie/fault"
	"geminga/pkg/bookie/peers"
	"geminga/pkg/bookie/settings"
	"geminga/pkg/ledger"
	"geminga/rpc/bookiepb"
)

// Service is the receiving end of transport: it takes the calls of a peer off its lane and gives each to its
// group. A group that is slow, because its disk is, holds up only the calls to it.
type Service struct {
	bookiepb.UnimplementedRaftServer
	Links *peers.Links
	Find  func(ledger.GroupID) *Transport // nil: no replica of the group runs here
	Opts  settings.RaftOptions
}

// maxCallsPerPeer bounds the calls of one peer that wait for a group. A leader has at most two out for each group.
const maxCallsPerPeer = 4096

// Exchange serves one lane until it breaks: the other end of link.
func (s *Service) Exchange(ctx context.Context, conn net.Conn) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	silence := time.AfterFunc(peers.LaneGreeting, func() { _ = conn.Close() })
	defer silence.Stop()
	lane := bookiepb.NewLane(conn)
	if err := lane.Answer(s.Links.Self.Hello(), func(h *bookiepb.RaftHello) error { return s.checkPeer(datadir.IdentityOf(h)) }); err != nil {
		return err
	}
	answers := make(chan *bookiepb.RaftResponse, 64) // nil: to a ping
	var wg sync.WaitGroup
	defer wg.Wait()
	defer cancel() // before the wait: the calls under way end by it
	wg.Go(func() {
		if respond(ctx, lane, answers) != nil {
			cancel()
			_ = conn.Close() // and reading fails too
		}
	})
	give := func(resp *bookiepb.RaftResponse) {
		select {
		case answers <- resp:
		case <-ctx.Done():
		}
	}
	room := make(chan struct{}, maxCallsPerPeer)
	for {
		silence.Reset(peers.LaneSilence)
		req, err := lane.ReadRequest()
		if err != nil {
			return err
		}
		if req == nil {
			give(nil)
			continue
		}
		select {
		case room <- struct{}{}:
		default:
			return fmt.Errorf("%d raft calls of one peer wait", maxCallsPerPeer)
		}
		wg.Go(func() {
			defer func() { <-room }()
			give(s.answer(ctx, req))
		})
	}
}

// respond sends answers, in one write as long as more are waiting. A nil answer is that to a ping.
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
	out := &bookiepb.RaftResponse{Id: req.GetId(), Full: s.Links.Full()}
	result, err := s.Serve(ctx, req)
	outcomeToPB(result, err, out)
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
		return t.Serve(ctx, command, nil, s.Opts.RPCTimeout)
	}
	if err := t.accepts(command); err != nil {
		return nil, err // nor does its commit index count
	}
	if err := t.heard(call.LeaderCommitIndex); err != nil {
		return nil, err
	}
	refused := t.fullDisk.cut(call)
	t.stripApplied(call)
	result, err := t.deliver(ctx, call, nil, s.Opts.RPCTimeout)
	if answer, ok := result.(*raft.AppendEntriesResponse); ok && refused {
		answer.Success = false // or the leader would take it that all it sent is here
	}
	return result, err
}

// InstallSnapshot implements bookiepb.RaftServer. The stream never stays open undrained: raft reads it to its end, or
// the return resets it.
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
	out := &bookiepb.RaftResponse{}
	head, err := SnapshotHeadFromPB(first.GetHead())
	var known *raft.InstallSnapshotResponse
	if err == nil {
		err = t.accepts(head)
	}
	if err == nil {
		err = t.arrives(head.LastLogIndex)
	}
	if err == nil {
		known, err = t.covered(head)
	}
	if err != nil {
		return status.Error(codes.FailedPrecondition, err.Error())
	}
	if known != nil {
		responseToPB(known, out)
		return stream.SendAndClose(out)
	}
	ctx, cancel := context.WithCancel(stream.Context())
	defer cancel()
	reader := ReadChunks(first, s.withChunkTimeout(stream.Recv, cancel))
	result, err := t.deliver(ctx, head, reader, s.Opts.SnapshotTimeout)
	outcomeToPB(result, err, out)
	return stream.SendAndClose(out)
}

// withChunkTimeout gives a snapshot up when its next chunk is waited for as long as any call may take. Raft reads a snapshot in its
// main loop, where it neither votes nor hears of another leader meanwhile: a leader that lost its power half-way would
// cost the group its quorum until the connection is found to be dead.
func (s *Service) withChunkTimeout(recv func() (*bookiepb.SnapshotChunk, error), give func()) func() (*bookiepb.SnapshotChunk, error) {
	return func() (*bookiepb.SnapshotChunk, error) {
		defer time.AfterFunc(s.Opts.RPCTimeout, give).Stop()
		return recv()
	}
}

// Handshake refuses peers of other clusters or instances, and sends this bookie's identity.
func (s *Service) Handshake(ctx context.Context, send func(grpcmeta.MD) error) error {
	md, _ := grpcmeta.FromIncomingContext(ctx)
	if err := s.checkPeer(datadir.IdentityIn(md)); err != nil {
		return status.Error(codes.FailedPrecondition, err.Error())
	}
	return send(s.Links.Self.Pairs())
}

// checkPeer says why a peer is refused, if it is.
func (s *Service) checkPeer(is datadir.Identity) error {
	err := s.Links.CheckPeer(is, "")
	if err != nil && s.Links.Refused.Due(time.Now(), err.Error()) {
		s.Links.Log.Warn("refused a peer; it tries again and again", "error", err)
	}
	return err
}

// chunkReader reads the data of a snapshot stream.
type chunkReader struct {
	recv  func() (*bookiepb.SnapshotChunk, error)
	chunk []byte
}

// Read implements io.Reader.
func (r *chunkReader) Read(p []byte) (int, error) {
	for len(r.chunk) == 0 {
		m, err := r.recv()
		if err != nil {
			return 0, err
		}
		r.chunk = m.GetData()
	}
	n := copy(p, r.chunk)
	r.chunk = r.chunk[n:]
	return n, nil
}

// ReadChunks reads the data of a snapshot stream whose first chunk has been received.
func ReadChunks(first *bookiepb.SnapshotChunk, recv func() (*bookiepb.SnapshotChunk, error)) io.Reader {
	return &chunkReader{recv: recv, chunk: first.GetData()}
}
