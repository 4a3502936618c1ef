package raftnode

import (
	"context"
	"errors"
	"fmt"
	"io"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"geminga/pkg/storage/bookie/fault"
	"geminga/pkg/storage/bookie/peers"
	"geminga/pkg/storage/bookie/settings"
	"geminga/pkg/storage/ledger"
	"geminga/pkg/sys/jobs"
	"geminga/rpc/bookiepb"
)

// Transport is one group's raft.Transport over the lanes that all groups share. Servers are addressed by bookie id, so a
// bookie can move without a configuration change.
//
// It has no heartbeat fast path, which races with raft's main loop, and no pipeline, which can deadlock. See readAhead.
type Transport struct {
	group           ledger.GroupID
	Self            string
	Links           *peers.Links
	health          *fault.Health
	timeout         time.Duration
	snapshotTimeout time.Duration
	inbox           chan raft.RPC
	closed          chan struct{}
	progress        func() (term, applied uint64)
	ahead           atomic.Pointer[readAhead]      // may be nil
	schedule        *schedule                      // may be nil
	refusedVote     func(*raft.RequestVoteRequest) // may be nil
	voter           atomic.Pointer[silentVoter]    // may be nil
	Lagging         *Lagging
	absences        absences
	// whether this replica leads it in that term; may be nil
	follows   atomic.Pointer[func(id raft.ServerID, term uint64) bool]
	Followers followers
	fullDisk  *FullDiskFilter
	CatchUpTo atomic.Uint64 // first commit index heard from a leader, or 0
	abstains  atomic.Bool
	admits    func(peer string) bool       // filters callers and voters; nil admits all
	OnJoin    func(committed uint64) error // called before CatchUpTo is set, and may refuse the call; may be nil
}

var _ raft.WithPreVote = (*Transport)(nil)

func newTransport(group ledger.GroupID, links *peers.Links, h *fault.Health, o settings.RaftOptions) *Transport {
	return &Transport{
		group: group, Self: links.Self.BookieID, Links: links, health: h,
		timeout: o.RPCTimeout, snapshotTimeout: o.SnapshotTimeout,
		inbox: make(chan raft.RPC), closed: make(chan struct{}), Lagging: &Lagging{},
		absences:  absences{by: map[raft.ServerID]absence{}},
		Followers: followers{by: map[raft.ServerID]lastAnswer{}}, progress: func() (uint64, uint64) { return 0, 0 },
	}
}

// Abstains reports whether the replica refuses to vote and to campaign.
func (t *Transport) Abstains() bool { return t.abstains.Load() }

// Consumer implements raft.Transport.
func (t *Transport) Consumer() <-chan raft.RPC { return t.inbox }

// LocalAddr implements raft.Transport.
func (t *Transport) LocalAddr() raft.ServerAddress { return raft.ServerAddress(t.Self) }

// AppendEntriesPipeline implements raft.Transport.
func (t *Transport) AppendEntriesPipeline(raft.ServerID, raft.ServerAddress) (raft.AppendPipeline, error) {
	return nil, raft.ErrPipelineReplicationNotSupported
}

// SetHeartbeatHandler implements raft.Transport by ignoring the handler.
func (t *Transport) SetHeartbeatHandler(func(raft.RPC)) {}

// EncodePeer implements raft.Transport.
func (t *Transport) EncodePeer(id raft.ServerID, _ raft.ServerAddress) []byte { return []byte(id) }

// DecodePeer implements raft.Transport.
func (t *Transport) DecodePeer(b []byte) raft.ServerAddress { return raft.ServerAddress(b) }

// AppendEntries implements raft.Transport.
//
// A follower with a full disk refuses entries although its log matches. Raft would take that for a conflict, go back to its
// snapshot and start over, a hundred times a second. So it gets the answer to a call without entries instead, and sends the same
// entries again. That call is really made, because raft takes its answer as proof that it leads.
func (t *Transport) AppendEntries(
	id raft.ServerID, _ raft.ServerAddress, args *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse,
) error {
	err := t.appendWhenDue(id, args, resp)
	if !isHeartbeat(args) {
		t.awaitFollowerAfterFailure(id, args.Term, err)
	}
	if err != nil || resp.Success || len(args.Entries) == 0 || resp.NoRetryBackoff || resp.Term > args.Term {
		return err
	}
	select {
	case <-time.After(refusalTime):
	case <-t.closed:
	}
	args.Entries = nil
	return t.appendEntries(id, args, resp)
}

func isHeartbeat(args *raft.AppendEntriesRequest) bool {
	return args.PrevLogEntry == 0 && len(args.Entries) == 0
}

// awaitFollowerAfterFailure waits for a follower if a call to it has failed. See absences.
func (t *Transport) awaitFollowerAfterFailure(id raft.ServerID, term uint64, err error) {
	if err == nil {
		return
	}
	if follows := t.follows.Load(); follows != nil {
		t.absences.await(id, func() bool { return (*follows)(id, term) }, t.closed)
	}
}

// appendWhenDue makes a call at the time that the schedule gives it, with all the entries that there are by then.
func (t *Transport) appendWhenDue(id raft.ServerID, args *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse) error {
	a, own := t.ahead.Load(), len(args.Entries)
	if a == nil {
		return t.appendEntries(id, args, resp)
	}
	slot, current := t.schedule.await(id, args, t.closed)
	if current {
		a.refresh(id, args)
	} else {
		a.extend(id, args)
	}
	args.Entries = limitBytes(args.Entries)
	err := t.appendEntries(id, args, resp)
	accepted := err == nil && resp.Success
	a.ended(id, args, accepted, err)
	t.schedule.ended(id, slot, args, accepted)
	if n := len(args.Entries); accepted && n > 0 {
		t.Lagging.appended(id, args.Entries[n-1].Index, own >= a.full || own > n)
	}
	return err
}

// Hurry ends the wait of late followers, so that they soon have the whole log.
func (t *Transport) Hurry() { t.schedule.hurry() }

func (t *Transport) appendEntries(id raft.ServerID, args *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse) error {
	call := t.Followers.calls.Add(1)
	m, err := t.call(id, &bookiepb.RaftRequest{Body: &bookiepb.RaftRequest_AppendEntries{AppendEntries: AppendToPB(args)}})
	if m != nil {
		t.absences.heard(id)
	}
	r := m.GetAppendEntries()
	if r == nil {
		return callError(id, m, err)
	}
	*resp = raft.AppendEntriesResponse{
		RPCHeader: headerFromPB(r.GetHeader()), Term: r.GetTerm(), LastLog: r.GetLastLog(), Success: r.GetSuccess(),
		NoRetryBackoff: r.GetNoRetryBackoff(),
	}
	index := resp.LastLog // before this call
	if n := len(args.Entries); n > 0 && resp.Success {
		index = args.Entries[n-1].Index
	}
	if resp.Term == args.Term {
		t.Followers.answered(id, args.Term, call, index)
	}
	return nil
}

// RequestVote implements raft.Transport.
func (t *Transport) RequestVote(
	id raft.ServerID, _ raft.ServerAddress, args *raft.RequestVoteRequest, resp *raft.RequestVoteResponse,
) error {
	m, err := t.callVoter(id, &bookiepb.RaftRequest{Body: &bookiepb.RaftRequest_RequestVote{RequestVote: &bookiepb.RequestVote{
		Header: headerToPB(args.RPCHeader), Term: args.Term, Candidate: args.Candidate, //nolint:staticcheck // still on the wire of the library
		LastLogIndex: args.LastLogIndex, LastLogTerm: args.LastLogTerm, LeadershipTransfer: args.LeadershipTransfer,
	}}})
	r := m.GetRequestVote()
	if r == nil {
		return callError(id, m, err)
	}
	*resp = raft.RequestVoteResponse{
		RPCHeader: headerFromPB(r.GetHeader()), Term: r.GetTerm(), Peers: r.GetPeers(), Granted: r.GetGranted(),
	}
	return nil
}

// RequestPreVote implements raft.WithPreVote. Without it the library silently turns pre-votes off.
func (t *Transport) RequestPreVote(
	id raft.ServerID, _ raft.ServerAddress, args *raft.RequestPreVoteRequest, resp *raft.RequestPreVoteResponse,
) error {
	m, err := t.callVoter(id,
		&bookiepb.RaftRequest{Body: &bookiepb.RaftRequest_RequestPreVote{RequestPreVote: &bookiepb.RequestPreVote{
			Header: headerToPB(args.RPCHeader), Term: args.Term, LastLogIndex: args.LastLogIndex, LastLogTerm: args.LastLogTerm,
		}}})
	r := m.GetRequestPreVote()
	if r == nil {
		return callError(id, m, err)
	}
	*resp = raft.RequestPreVoteResponse{RPCHeader: headerFromPB(r.GetHeader()), Term: r.GetTerm(), Granted: r.GetGranted()}
	return nil
}

// TimeoutNow implements raft.Transport.
func (t *Transport) TimeoutNow(
	id raft.ServerID, _ raft.ServerAddress, args *raft.TimeoutNowRequest, resp *raft.TimeoutNowResponse,
) error {
	m, err := t.call(id, &bookiepb.RaftRequest{Body: &bookiepb.RaftRequest_TimeoutNow{
		TimeoutNow: &bookiepb.TimeoutNow{Header: headerToPB(args.RPCHeader)},
	}})
	if m.GetTimeoutNow() == nil {
		return callError(id, m, err)
	}
	resp.RPCHeader = headerFromPB(m.GetTimeoutNow().GetHeader())
	return nil
}

// SendTimeoutNow asks a peer to start an election.
func (t *Transport) SendTimeoutNow(id string) error {
	return t.TimeoutNow(raft.ServerID(id), raft.ServerAddress(id), t.timeoutNowRequest(), &raft.TimeoutNowResponse{})
}

func (t *Transport) timeoutNowRequest() *raft.TimeoutNowRequest {
	self := []byte(t.Self)
	return &raft.TimeoutNowRequest{RPCHeader: raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax, ID: self, Addr: self}}
}

// InstallSnapshot implements raft.Transport, on a stream of its own.
func (t *Transport) InstallSnapshot(
	id raft.ServerID, _ raft.ServerAddress, args *raft.InstallSnapshotRequest, resp *raft.InstallSnapshotResponse, data io.Reader,
) (err error) {
	t.Lagging.sending(id, args.LastLogIndex, t.snapshotTimeout)
	defer func() {
		t.Lagging.sent(id, args.LastLogIndex, err == nil && resp.Success)
		t.awaitFollowerAfterFailure(id, args.Term, err)
	}()
	if err := t.checkHealth(); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(t.Links.Ctx, t.snapshotTimeout)
	defer cancel()
	ctx, stop := jobs.Until(ctx, t.closed) // raft's shutdown waits for this call, and the peer may not read
	defer stop()
	m, err := t.Links.Get(peers.Lane{Peer: string(id)}).SendSnapshot(ctx, t.group, SnapshotHeadToPB(args), data)
	r := m.GetInstallSnapshot()
	if err != nil || r == nil {
		return callError(id, m, err)
	}
	*resp = raft.InstallSnapshotResponse{RPCHeader: headerFromPB(r.GetHeader()), Term: r.GetTerm(), Success: r.GetSuccess()}
	return nil
}

// answerStaleSnapshot acknowledges a stale snapshot, to which raft would roll back although the log after it is compacted. It
// returns nil if raft should handle the call, as from a leader of an older term, which must learn the new one.
func (t *Transport) answerStaleSnapshot(req *raft.InstallSnapshotRequest) (*raft.InstallSnapshotResponse, error) {
	term, applied := t.progress()
	switch {
	case req.LastLogIndex > applied, req.Term < term:
		return nil, nil
	case req.Term > term: // its heartbeats bring the term
		return nil, fmt.Errorf("group %d has applied %d, beyond a snapshot of %d", t.group, applied, req.LastLogIndex)
	}
	return &raft.InstallSnapshotResponse{RPCHeader: req.RPCHeader, Term: term, Success: true}, t.checkHealth()
}

func (t *Transport) checkHealth() error {
	if err := t.health.Err(); err != nil {
		return fmt.Errorf("%w: %w", fault.ErrStopped, err)
	}
	return nil
}

// callVoter is call for vote requests. It skips peers that are not admitted.
func (t *Transport) callVoter(id raft.ServerID, req *bookiepb.RaftRequest) (*bookiepb.RaftResponse, error) {
	if t.admits != nil && !t.admits(string(id)) {
		return nil, fmt.Errorf("bookie %s has left the group", id)
	}
	return t.call(id, req)
}

func (t *Transport) call(id raft.ServerID, req *bookiepb.RaftRequest) (*bookiepb.RaftResponse, error) {
	if err := t.checkHealth(); err != nil {
		return nil, err
	}
	req.Group = uint32(t.group)
	return t.Links.Get(peers.LaneFor(string(id), req)).Call(req, t.timeout, t.closed)
}

// ErrAbstains says that the replica takes no part in elections yet.
var ErrAbstains = errors.New("this replica does not vote yet")

// ErrLeft refuses a call from a peer that was removed from the group.
var ErrLeft = errors.New("the caller was removed from the group")

func callError(id raft.ServerID, m *bookiepb.RaftResponse, err error) error {
	switch {
	case err != nil:
		return err
	case m.GetError() != "":
		return fmt.Errorf("%s: %s", id, m.GetError())
	}
	return fmt.Errorf("peer answered with %T", m.GetBody())
}

// noteJoin passes the first commit index, or a lower bound of it, to OnJoin.
func (t *Transport) noteJoin(committed uint64) error {
	if t.CatchUpTo.Load() != 0 || t.OnJoin == nil {
		return nil
	}
	return t.OnJoin(committed)
}

// accepts returns an error for a call that the replica must not answer.
func (t *Transport) accepts(command any) error {
	if err := t.checkHealth(); err != nil {
		return err
	}
	switch command.(type) {
	case *raft.RequestVoteRequest, *raft.RequestPreVoteRequest, *raft.TimeoutNowRequest:
		if t.abstains.Load() {
			return ErrAbstains
		}
	}
	if caller, ok := command.(raft.WithRPCHeader); ok && t.admits != nil && !t.admits(string(caller.GetRPCHeader().ID)) {
		return ErrLeft
	}
	return nil
}

// deliver hands raft a call and waits for the answer. Each call has its own goroutine, so no other group waits.
func (t *Transport) deliver(ctx context.Context, command any, data io.Reader, timeout time.Duration) (any, error) {
	answer := make(chan raft.RPCResponse, 1) // raft never waits for us
	timer := time.NewTimer(timeout)
	defer timer.Stop()
	select {
	case t.inbox <- raft.RPC{Command: command, Reader: data, RespChan: answer}:
	case <-t.closed:
		return nil, fault.ErrStopped
	case <-t.health.Failed():
		return nil, t.checkHealth()
	case <-ctx.Done():
		return nil, ctx.Err()
	case <-timer.C:
		return nil, fmt.Errorf("group %d took no call for %s", t.group, timeout)
	}
	select {
	case r := <-answer:
		if err := t.checkHealth(); err != nil {
			return nil, err // see fault.Health
		}
		return r.Response, r.Error
	case <-t.closed:
		return nil, fault.ErrStopped
	case <-ctx.Done():
		return nil, ctx.Err()
	case <-timer.C:
		return nil, fmt.Errorf("group %d gave no answer for %s", t.group, timeout)
	}
}

// Serve delivers a call if the replica accepts it.
func (t *Transport) Serve(ctx context.Context, command any, timeout time.Duration) (any, error) {
	if err := t.accepts(command); err != nil {
		return nil, err
	}
	if req, ok := command.(*raft.RequestVoteRequest); ok && t.voter.Load().mayVote() {
		req.LeadershipTransfer = true // the only way to have the library vote while it knows a leader
	}
	answer, err := t.deliver(ctx, command, nil, timeout)
	if vote, ok := answer.(*raft.RequestPreVoteResponse); ok && !vote.Granted {
		vote.Granted = t.voter.Load().grants(command.(*raft.RequestPreVoteRequest))
	}
	if vote, ok := answer.(*raft.RequestVoteResponse); ok && !vote.Granted && t.refusedVote != nil {
		t.refusedVote(command.(*raft.RequestVoteRequest))
	}
	return answer, err
}

// stripApplied removes applied entries from a leader's call; they are committed, so they match. Raft would refuse a late
// call that continues a compacted entry, and the leader would send useless snapshots for ever.
//
// It also caps the commit index at the call's last entry, as the Raft paper requires. The library caps it at the end of the
// local log, which may differ from the leader's.
func (t *Transport) stripApplied(req *raft.AppendEntriesRequest) {
	last := req.PrevLogEntry + uint64(len(req.Entries))
	req.LeaderCommitIndex = min(req.LeaderCommitIndex, last)
	term, applied := t.progress()
	if req.Term < term || req.PrevLogEntry > applied {
		return // raft refuses it, or compares
	}
	req.PrevLogEntry, req.PrevLogTerm = 0, 0
	for len(req.Entries) > 0 && req.Entries[0].Index <= applied {
		req.Entries = req.Entries[1:]
	}
}
