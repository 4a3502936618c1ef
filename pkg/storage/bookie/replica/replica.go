package replica

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"geminga/pkg/storage/bookie/datadir"
	"geminga/pkg/storage/bookie/fault"
	"geminga/pkg/storage/bookie/grouplog"
	"geminga/pkg/storage/bookie/groupstate"
	"geminga/pkg/storage/bookie/meters"
	"geminga/pkg/storage/bookie/peers"
	"geminga/pkg/storage/bookie/raftnode"
	"geminga/pkg/storage/bookie/repair"
	"geminga/pkg/storage/bookie/settings"
	"geminga/pkg/storage/journal"
	"geminga/pkg/storage/ledger"
	"geminga/pkg/storage/metadata"
	"geminga/pkg/sys/jobs"
	"geminga/rpc/bookiepb"
)

// Replica is a replica of a ledger group.
type Replica struct {
	raftnode.Node
	deps        Deps
	opts        *settings.Options
	record      atomic.Pointer[metadata.GroupInfo] // as last seen
	established atomic.Bool                        // see admits
	joinIndex   atomic.Uint64                      // see recordJoin; 0 if there is none
	Store       grouplog.Store
	Snapshots   *groupstate.SnapshotStore
	FSM         *groupstate.FSM
	Backfiller  *repair.Backfiller
	Proposer    *proposer
	fullWait    fullFollowerWait
	stopped     chan struct{} // closed when the replica stops serving
	Work        jobs.Group    // background work, which close waits for

	stall stall // owned by the watchdog
	rate  rate
}

// Deps is what the replicas of a bookie share.
type Deps struct {
	Opts     *settings.Options
	Journal  *journal.Journal
	Links    *peers.Links
	Metrics  *meters.Metrics
	Log      *slog.Logger
	ReadOnly *datadir.ReadOnly
	Reserve  *datadir.Reserve
}

func openReplica(closing context.Context, d Deps, info metadata.GroupInfo, failed func(ledger.GroupID, error)) (*Replica, error) {
	jg := d.Journal.Group(uint32(info.ID))
	if err := grouplog.CheckSalvaged(jg, &info, d.Links.Self.BookieID); err != nil {
		return nil, fmt.Errorf("group %d: %w", info.ID, err)
	}
	if grouplog.HasWrongState(jg) {
		return nil, fmt.Errorf("group %d: %w", info.ID, fault.ErrStateDiffers)
	}
	snaps, err := groupstate.OpenSnapshotStore(d.Opts.FS, groupstate.SnapshotDir(d.Opts.DataDir, info.ID), d.Log)
	if err != nil {
		return nil, fmt.Errorf("snapshots of group %d: %w", info.ID, err)
	}
	if err := grouplog.CompactHoles(jg, snaps); err != nil {
		return nil, fmt.Errorf("%w: group %d: %w", fault.ErrDamaged, info.ID, err)
	}
	g := &Replica{deps: d, opts: d.Opts, Snapshots: snaps, stopped: make(chan struct{})}
	self := d.Links.Self.BookieID
	g.record.Store(&info)
	g.Health = fault.NewHealth(func(err error) {
		if fault.JudgeFinal(err) == fault.Exit || !g.Ended() { // a late error must not stop this replica's successor
			failed(info.ID, err)
		}
	})
	g.Log, g.Wait, g.Stop = d.Log, d.Opts.ApplyTimeout, make(chan struct{})
	g.FSM = groupstate.NewFSM(g.Health)
	g.Store = grouplog.NewStore(jg, d.Opts.RecentBytes, snaps, g.FSM.Logged)
	g.Store.Clearing = func() func(bool) { return g.Backfiller.Replacing() }
	g.Backfiller = repair.NewBackfiller(repair.Deps{
		Replica: g, ID: info.ID, Node: &g.Node, Store: g.Store, FSM: g.FSM, Opts: d.Opts, Metrics: d.Metrics,
		Reserve: d.Reserve, Log: d.Log,
	})
	g.Backfiller.Verifier.LoadQuarantine()
	g.FSM.Replacing, g.FSM.Complete, g.FSM.Files = g.Backfiller.Replacing, g.Backfiller.Trusted, snaps
	snaps.OnDamage = g.Backfiller.Index.ReportDamage
	if err := grouplog.Bootstrap(g.Store, info.Founding(self)); err != nil {
		return nil, fmt.Errorf("group %d: %w", info.ID, err)
	}
	joinIndex, err := g.Store.GetUint64([]byte(grouplog.JoinIndexKey))
	if err != nil {
		return nil, fmt.Errorf("group %d: %w", info.ID, err)
	}
	g.joinIndex.Store(joinIndex)
	g.Proposer = newProposer(d.Opts, d.Metrics)
	g.Proposer.refuses = g.Refuses
	guarded := &raftnode.GuardedStore{Store: g.Proposer.timed(g.Store), Health: g.Health, Reserve: d.Reserve, Stop: g.Stop}
	err = g.Start(d.Links, d.Opts.Raft, raftnode.Options{
		ID: info.ID, Timeout: g.timeout(self), FSM: g.FSM,
		Store:     guarded,
		Log:       g.Store,
		Lagging:   g.Store.Lagging,
		FullDisk:  &raftnode.FullDiskFilter{Released: d.Reserve.Released, Last: jg.LastIndex},
		Snapshots: &raftnode.LockedSnapshots{SnapshotStore: snaps, Log: g.Store, Diverged: g.Health.Fail, RetryRead: guarded.RetryRead},
		OnReady:   d.Metrics.Leading,
		Admits:    g.admits,
		Abstains:  g.joining(),
		Preferred: slices.Index(info.Replicas, self) == 0,
		Closing:   closing,
	})
	if err != nil {
		return nil, fmt.Errorf("group %d: %w", info.ID, err)
	}
	g.Transport.OnJoin = func(committed uint64) error { return g.recordJoin(committed, guarded) }
	g.Proposer.start(g.Apply, g.Leads)
	return g, nil
}

// FollowRecord adopts a newer record, which may name another preferred leader.
func (g *Replica) FollowRecord(info metadata.GroupInfo) {
	g.record.Store(&info)
	g.UpdateTimeouts()
}

// submit queues commands behind all that were submitted before.
func (g *Replica) submit(ctx context.Context, s *submission) error {
	if !g.Health.OK() {
		return fmt.Errorf("%w: %w", ledger.ErrNoGroup, fault.ErrDamaged)
	}
	if g.Leads() && g.Refuses() && raftnode.AddsData(s.data) { // a follower answers NOT_LEADER instead
		return ledger.ErrReadOnly
	}
	return g.Proposer.submit(ctx, s)
}

// behind reports whether a follower is still catching up after its start. One with a full disk is not waited for.
func (g *Replica) behind() bool {
	return g.CatchingUp() && g.Raft.LastIndex() > 0 && !g.deps.Reserve.Released()
}

// Ended reports whether the replica has stopped serving.
func (g *Replica) Ended() bool {
	select {
	case <-g.stopped:
		return true
	default:
		return false
	}
}

// UntilStopped returns a context that is cancelled when the replica stops.
func (g *Replica) UntilStopped(ctx context.Context) (context.Context, context.CancelFunc) {
	return jobs.Until(ctx, g.stopped)
}

func (g *Replica) close(ctx context.Context) {
	g.Proposer.refuse()
	close(g.stopped)
	g.Node.Close(ctx)
	g.Proposer.close()
	if !g.Work.FinishBy(ctx) {
		g.Log.Warn("a replica's background work did not stop in time", "group", g.ID)
	}
}

// Info returns the group's record as last seen.
func (g *Replica) Info() *metadata.GroupInfo { return g.record.Load() }

// Describe adds to a status what only ledger groups have.
func (g *Replica) Describe(st *bookiepb.GroupStatus) {
	st.Filling, st.Missing = !g.Backfiller.Complete() || g.Transport.Abstains() ||
		g.Backfiller.AwaitsLost(), uint64(g.Backfiller.Missing())
	st.Unreadable, st.Bytes = g.Backfiller.Unreadable(), g.FSM.EntryBytes()
	record := g.Info()
	st.Applied, st.Ledgers, st.Replicas, st.Former = g.FSM.Applied(), uint64(g.FSM.Ledgers()), record.Replicas, record.Former
	st.LastIndex, st.AppendRate, st.Growing = g.Raft.LastIndex(), g.rate.perSecond(), len(record.Growing) > 0
	st.ReadOnly, st.Behind = st.Ready && g.Refuses(), g.behind()
}

// Refuses reports whether the leader takes no entries: it is read-only, or its quorum is full.
func (g *Replica) Refuses() bool { return g.deps.ReadOnly.Refuses() || g.QuorumFull() }

func (g *Replica) fullFollowers() (ids []raft.ServerID) {
	if g.deps.Links.Disks.Full() == 0 {
		return nil
	}
	since := time.Now().Add(-g.opts.Raft.FollowerTimeout)
	for _, s := range g.Configuration() {
		if full, ok := g.deps.Links.Disks.Of(string(s.ID), since); ok && full {
			ids = append(ids, s.ID)
		}
	}
	return ids
}

// QuorumFull reports whether a commit would need a nearly full disk. A follower cannot skip entries and would store them to the
// last byte, leaving no room to reclaim space, so the leader has to stop.
//
//	a room  b room    c full     goes on; c stores what it can
//	a room  b full    c full     refused
//	a room  b full    c silent   refused: whatever is committed goes to b
//	a room  b silent  c silent   not refused: no disk is full, and raft decides
func (g *Replica) QuorumFull() bool {
	if g.deps.Links.Disks.Full() == 0 && !g.deps.ReadOnly.DiskFull.Load() {
		return false
	}
	voters, withRoom, full := 0, 0, 0
	since := time.Now().Add(-g.opts.Raft.FollowerTimeout) // older reports do not count
	for _, s := range g.Configuration() {
		if s.Suffrage != raft.Voter {
			continue
		}
		voters++
		isFull, ok := g.deps.Links.Disks.Of(string(s.ID), since)
		if string(s.ID) == g.Transport.Self {
			isFull, ok = g.deps.ReadOnly.DiskFull.Load(), true
		}
		switch {
		case ok && isFull:
			full++
		case ok:
			withRoom++
		}
	}
	return full > 0 && 2*withRoom <= voters
}
