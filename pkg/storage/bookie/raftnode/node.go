package raftnode

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math"
	"reflect"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"geminga/pkg/storage/bookie/fault"
	"geminga/pkg/storage/bookie/peers"
	"geminga/pkg/storage/bookie/settings"
	"geminga/pkg/storage/journal"
	"geminga/pkg/storage/ledger"
	"geminga/pkg/sys/jobs"
)

// Node is one running raft.Raft, of a ledger group or the metadata group.
type Node struct {
	ID        ledger.GroupID
	Raft      *raft.Raft
	Transport *Transport
	Health    *fault.Health
	Log       *slog.Logger
	Wait      time.Duration // deadline of barriers

	notify    chan bool
	Stop      chan struct{}
	wg        sync.WaitGroup
	Ready     atomic.Uint64 // term in which this leader has applied a barrier, or 0
	onReady   func(leading bool)
	reloading sync.Mutex // serializes ReloadConfig
}

// ReloadConfig changes raft's reloadable settings atomically.
func (n *Node) ReloadConfig(change func(*raft.ReloadableConfig)) error {
	n.reloading.Lock()
	defer n.reloading.Unlock()
	conf := n.Raft.ReloadableConfig()
	change(&conf)
	return n.Raft.ReloadConfig(conf)
}

// SetElectionTimeout applies the result of timeout, which runs under a lock. With NeverCampaign the replica abstains.
func (n *Node) SetElectionTimeout(timeout func() time.Duration) error {
	return n.ReloadConfig(func(c *raft.ReloadableConfig) {
		c.ElectionTimeout = timeout()
		c.HeartbeatTimeout = c.ElectionTimeout
		n.Transport.abstains.Store(c.ElectionTimeout == NeverCampaign)
	})
}

// Options is what differs between groups.
type Options struct {
	ID        ledger.GroupID
	Timeout   time.Duration // heartbeat and election timeout
	FSM       raft.FSM
	Store     Store
	Log       sizedLog        // enables readAhead and schedule; may be nil
	Lagging   *Lagging        // followers that hold back compaction; may be nil
	FullDisk  *FullDiskFilter // may be nil
	Snapshots raft.SnapshotStore
	Every     uint64 // entries between snapshots, 0: none
	Trailing  uint64 // entries that stay in the log behind a snapshot
	OnReady   func(leading bool)
	Abstains  bool              // it takes no part in elections
	Admits    func(string) bool // see Transport
	Preferred bool              // it campaigns first after a start
	Closing   context.Context   // ends when the bookie closes; may be nil
}

func raftConfig(self string, timeout time.Duration, o settings.RaftOptions) *raft.Config {
	c := raft.DefaultConfig()
	c.LocalID = raft.ServerID(self)
	c.HeartbeatTimeout, c.ElectionTimeout = timeout, timeout
	// The lease cannot be reloaded, and must still fit if this replica becomes the preferred one.
	c.LeaderLeaseTimeout = max(min(timeout, o.PreferredTimeout)*2/3, 5*time.Millisecond)
	// How often an idle leader sends its commit index: this trades idle CPU for the lag of follower reads.
	c.CommitTimeout = min(100*time.Millisecond, timeout/4)
	c.MaxAppendEntries = o.MaxAppendEntries
	// A removed replica stops when the metadata says so, never by itself.
	c.ShutdownOnRemove = false
	c.NoLegacyTelemetry = true
	return c
}

// Start runs raft over a bootstrapped store. The caller sets Health, Log, Wait and Stop first.
func (n *Node) Start(links *peers.Links, o settings.RaftOptions, no Options) error {
	n.ID, n.onReady = no.ID, no.OnReady
	n.Transport = newTransport(no.ID, links, n.Health, o)
	n.Transport.abstains.Store(no.Abstains)
	n.Transport.fullDisk, n.Transport.admits = no.FullDisk, no.Admits
	n.Transport.Lagging = cmp.Or(no.Lagging, n.Transport.Lagging)
	n.notify = make(chan bool, 8)
	c := raftConfig(links.Self.BookieID, no.Timeout, o)
	c.Logger = NewRaftLogger(n.Log)
	c.NotifyCh = n.notify
	// A ledger group proposes from one goroutine. Without a queue, each of its proposals would get a sync of its own.
	c.BatchApplyCh = no.ID != ledger.MetadataGroup
	c.SnapshotThreshold, c.SnapshotInterval = no.Every, 30*time.Second
	c.TrailingLogs = no.Trailing
	if no.Every == 0 {
		c.SnapshotThreshold, c.SnapshotInterval = math.MaxUint64, 24*time.Hour
	}
	logs := no.Store
	if no.Log != nil {
		n.Transport.schedule = &schedule{committed: func() uint64 { return n.Raft.CommitIndex() }, voters: n.Voters}
		logs = scheduledStore{logs, n.Transport.schedule}
	}
	if no.Closing != nil { // raft stores its term as it starts, and would wait for a full disk before anybody can close this node
		defer context.AfterFunc(no.Closing, func() { n.Health.Fail(fault.ErrStopped) })()
	}
	var r *raft.Raft
	err := fault.CatchPanic(func() (err error) { // raft panics on a gap between snapshot and log
		r, err = raft.NewRaft(c, no.FSM, logs, no.Store, no.Snapshots, n.Transport)
		return err
	})
	if s, ok := no.Snapshots.(*LockedSnapshots); ok && err != nil {
		err = s.markTransient(err)
	}
	if err != nil {
		return err
	}
	n.Raft = r
	if no.Log != nil {
		n.Transport.ahead.Store(newReadAhead(no.Log, o.MaxAppendEntries, r))
	}
	n.Transport.progress = func() (term, applied uint64) { return r.CurrentTerm(), r.AppliedIndex() }
	n.Transport.follows.Store(new(func(id raft.ServerID, term uint64) bool {
		return n.Leads() && r.CurrentTerm() == term && slices.Contains(n.Servers(), string(id))
	}))
	n.Transport.refusedVote = n.standIn
	n.wg.Go(n.watchLeadership)
	shortest := o.PreferredTimeout
	if no.ID == ledger.MetadataGroup {
		shortest = no.Timeout
	}
	n.Transport.voter.Store(&silentVoter{n, shortest * 2 / 3})
	n.wg.Go(func() { n.replaceSilentLeaders(shortest) })
	if !no.Abstains {
		n.wg.Go(func() { n.campaignAtStart(no.Timeout, no.Preferred) })
	}
	return nil
}

// watchLeadership drains raft's leadership channel, and marks a leader ready once a barrier of its term is applied.
//
// A single voter campaigns at once. It keeps the normal timeouts, because the group may grow and raft cannot change a
// running leader's lease.
func (n *Node) watchLeadership() {
	barrier := make(chan uint64, 1) // term of a barrier that was applied; 0: it failed
	leading, waiting := false, false
	idle := time.After(0) // fires while there is no leader
	for {
		select {
		case leading = <-n.notify:
			n.Transport.Followers.reset()
			if !leading {
				n.setReady(0)
				idle = time.After(aloneRetry)
			}
		case <-idle:
			if n.IsAlone() {
				n.wg.Go(func() { n.Campaign("", n.Wait) })
			}
		case term := <-barrier:
			waiting = false
			if leading && term != 0 && term == n.Raft.CurrentTerm() {
				n.setReady(term)
			}
		case <-n.Stop:
			n.setReady(0)
			return
		}
		if leading && !waiting && n.Ready.Load() == 0 {
			waiting = true
			go func() { barrier <- n.termBarrier() }() // ends with Stop
		}
	}
}

// termBarrier waits until the whole log is applied and returns the term. After a failure it backs off and returns 0.
func (n *Node) termBarrier() uint64 {
	term := n.Raft.CurrentTerm()
	if n.Barrier() == nil {
		return term
	}
	select {
	case <-time.After(20 * time.Millisecond):
	case <-n.Stop:
	}
	return 0
}

const aloneRetry = 100 * time.Millisecond

// IsAlone reports whether this replica is the only voter.
func (n *Node) IsAlone() bool { return slices.Equal(n.Voters(), []string{n.Transport.Self}) }

func (n *Node) setReady(term uint64) {
	if n.Ready.Swap(term) == term {
		return
	}
	if term != 0 {
		n.Log.Info("leading", "group", GroupName(n.ID), "term", term)
	} else {
		n.Log.Info("not leading any more", "group", GroupName(n.ID))
	}
	if n.onReady != nil {
		n.onReady(term != 0)
	}
}

// GroupName names a group in logs and metrics.
func GroupName(id ledger.GroupID) string {
	if id == ledger.MetadataGroup {
		return "metadata"
	}
	return strconv.FormatUint(uint64(id), 10)
}

// Leads reports whether raft takes proposals here, ready or not.
func (n *Node) Leads() bool { return n.Health.OK() && n.Raft.State() == raft.Leader }

// IsReady reports whether this replica leads and has applied everything that was committed before it led.
func (n *Node) IsReady() bool { return n.Leads() && n.Ready.Load() == n.Raft.CurrentTerm() }

// CatchingUp reports whether a follower has yet to apply the first commit index that it heard after its start.
func (n *Node) CatchingUp() bool {
	goal := n.Transport.CatchUpTo.Load()
	return !n.Leads() && (goal == 0 || n.Raft.AppliedIndex() < goal)
}

// LeaderHint is the address of the leader, if another one is known.
func (n *Node) LeaderHint() string {
	id := n.Leader()
	if id == "" || id == n.Transport.Self {
		return ""
	}
	addr, _ := n.Transport.Links.Book.Address(id)
	return addr
}

const verifyPause = 5 * time.Millisecond

// Verify returns nil once a quorum has confirmed, after the call began, that this replica is the ready leader. It repeats
// raft's check until the followers' answers prove it.
func (n *Node) Verify(ctx context.Context) error {
	if !n.IsReady() {
		return ledger.ErrNotLeader
	}
	began := n.Transport.Followers.Calls()
	for again := false; ; again = true {
		answered, err := n.Await(ctx, func() error { return n.Result(n.Raft.VerifyLeader()) })
		term, voters := n.Ready.Load(), n.Voters()
		switch {
		case answered && (err != nil || !n.IsReady() || n.Rank("") < 0): // a leader that removed itself may have no voters to ask
			return ledger.ErrNotLeader
		case err != nil || n.Transport.Followers.confirm(voters, n.Transport.Self, term, began):
			return err
		case again:
			if err := jobs.Pause(ctx, verifyPause); err != nil {
				return err
			}
		}
	}
}

// Apply is Raft.Apply, with a future that also ends when the node stops.
func (n *Node) Apply(command []byte, timeout time.Duration) raft.ApplyFuture {
	return endsWith(n.Raft.Apply(command, timeout), n.Stop)
}

// Barrier waits until all that was proposed before is applied, or the node stops.
func (n *Node) Barrier() error { return n.Result(n.Raft.Barrier(n.Wait)) }

// Result waits for a future, or until the node stops.
func (n *Node) Result(future raft.Future) error { return endsWith(future, n.Stop).Error() }

// endsWith makes a future fail with raft.ErrRaftShutdown once stop is closed. Raft never answers the proposals that are left in
// its queue. Its futures have a field for this, which it sets only for snapshots (TestQueuedProposalsEnd).
func endsWith[F raft.Future](future F, stop chan struct{}) F {
	if v := reflect.ValueOf(future); v.Kind() == reflect.Pointer { // else it has failed already
		v.Elem().Field(0).FieldByName("ShutdownCh").Set(reflect.ValueOf(stop)) // a search through embedded structs is slow
	}
	return future
}

// Await bounds a wait for a future. answered says whether the error is raft's.
func (n *Node) Await(ctx context.Context, ask func() error) (answered bool, err error) {
	done := make(chan error, 1)
	go func() { done <- ask() }() // it ends with the node at the latest, if it uses Result or Apply
	select {
	case err := <-done:
		return true, err
	case <-time.After(n.Wait):
		return false, ledger.ErrUnknown
	case <-n.Stop:
		return false, ledger.ErrShutdown
	case <-ctx.Done():
		return false, ctx.Err()
	}
}

// Transfer asks another replica to lead. It is for shutdown only: after an interrupted transfer raft refuses all proposals.
func (n *Node) Transfer(ctx context.Context) {
	if n.Leads() && len(n.Servers()) > 1 {
		n.Transport.Hurry()
		jobs.WaitBy(ctx, func() { _ = n.Result(n.Raft.LeadershipTransfer()) }) // if it fails there is an election
	}
}

// Configuration returns the latest configuration, committed or not. Raft answers this at once and without an error.
func (n *Node) Configuration() []raft.Server {
	return n.Raft.GetConfiguration().Configuration().Servers
}

// Servers returns the ids of all replicas in the configuration.
func (n *Node) Servers() (ids []string) {
	for _, s := range n.Configuration() {
		ids = append(ids, string(s.ID))
	}
	return ids
}

// Voters returns the ids of the replicas that have a vote.
func (n *Node) Voters() (ids []string) {
	for _, s := range n.Configuration() {
		if s.Suffrage == raft.Voter {
			ids = append(ids, string(s.ID))
		}
	}
	return ids
}

// Close stops raft and waits for it, unless a store hangs longer than ctx allows.
func (n *Node) Close(ctx context.Context) {
	close(n.Stop)
	stopping := n.Raft.Shutdown()
	close(n.Transport.closed)                               // ends all waiting calls, so that the shutdown can finish
	if !jobs.WaitBy(ctx, func() { _ = stopping.Error() }) { // it never fails
		n.Log.Warn("a group did not stop in time", "group", GroupName(n.ID))
	}
	n.wg.Wait()
}

// Rank counts the voters that campaign before this replica when a peer has died. It is -1 if this one has no vote.
func (n *Node) Rank(peer string) int {
	self := n.Transport.Self
	return slices.Index(slices.DeleteFunc(n.Voters(), func(id string) bool { return id == peer && id != self }), self)
}

// Leader returns the leader's id, empty if none is known.
func (n *Node) Leader() string {
	_, id := n.Raft.LeaderWithID()
	return string(id)
}

// Campaign starts an election now, unless the replica abstains or knows a new leader. Peers vote without awaiting their timeout.
func (n *Node) Campaign(peer string, timeout time.Duration) {
	leader := n.Leader()
	if leader != peer && leader != "" || n.Raft.State() != raft.Follower || !n.Health.OK() || n.Transport.abstains.Load() {
		return
	}
	select {
	case n.Transport.inbox <- raft.RPC{Command: n.Transport.timeoutNowRequest(), RespChan: make(chan raft.RPCResponse, 1)}:
	case <-n.Transport.closed:
	case <-time.After(timeout): // raft's main loop is busy; the election timeout still fires
	}
}

// standInDelay keeps apart the replicas that stand in for the same candidate.
const standInDelay = 20 * time.Millisecond

// standIn campaigns in place of a candidate that was called by Campaign and has too short a log, as a late follower mostly has.
func (n *Node) standIn(req *raft.RequestVoteRequest) {
	if !req.LeadershipTransfer || req.LastLogIndex >= n.Raft.LastIndex() {
		return
	}
	time.AfterFunc(time.Duration(n.Rank(string(req.ID)))*standInDelay, func() {
		if n.Raft.CurrentTerm() == req.Term {
			n.Campaign("", n.Wait)
		}
	})
}

// ConfigurationOf makes all of ids voters.
func ConfigurationOf(ids []string) raft.Configuration {
	var c raft.Configuration
	for _, id := range ids {
		c.Servers = append(c.Servers, raft.Server{Suffrage: raft.Voter, ID: raft.ServerID(id), Address: raft.ServerAddress(id)})
	}
	return c
}

// NeverCampaign is the election timeout of a replica that abstains from elections.
const NeverCampaign = 24 * time.Hour

// Reconfigure waits for a configuration change, and restarts the replica if the disk was full. Raft keeps using
// a configuration that it could not store, so its next change would alter two voters and allow two majorities:
//
//	leader b                            its log              the others'
//	d gets a vote: disk full  a b c d   a b c + d(no vote)   a b c + d(no vote)
//	leads again, removes a    b c d     b c d                until that comes, a and c can elect a leader without b and d
func (n *Node) Reconfigure(ctx context.Context, change func() raft.Future) error {
	_, err := n.Await(ctx, func() error {
		err := n.Result(change())
		if errors.Is(err, journal.ErrNoSpace) {
			n.Health.Fail(fmt.Errorf("%w: %w", fault.ErrConfigNotStored, err))
		}
		return err
	})
	return err
}
