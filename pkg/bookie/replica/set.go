package replica

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"geminga/pkg/bookie/grouplog"
	"geminga/pkg/bookie/groupstate"
	"geminga/pkg/bookie/mend"
	"geminga/pkg/bookie/placement"
	"geminga/pkg/ledger"
	"geminga/pkg/lifetime"
	"geminga/pkg/metadata"
	"geminga/rpc/bookiepb"
)

// Set holds the replicas of this bookie. It follows the records below /groups/ and opens the groups that name this bookie.
type Set struct {
	deps             Deps
	self             string
	fail             func(error)                                                            // ends the whole bookie
	Opened           func(*Replica)                                                         // called for each replica that starts running
	Ask              func(ctx context.Context, id string) (*bookiepb.StatusResponse, error) // another bookie's status
	Ctx              context.Context                                                        // of recoveries
	Confirm          func(ledger.GroupID) error                                             // returns nil if the metadata says now that no replica belongs here
	FirstUnusedGroup ledger.GroupID                                                         // no group from this id on existed when the journal was opened; 0: not known

	records chan []metadata.GroupInfo // holds the latest records
	removed chan struct{}             // signals that a replica was removed

	mu     sync.RWMutex
	slots  map[ledger.GroupID]*slot
	synced bool // the records have been seen once
	closed bool
	wg     sync.WaitGroup
}

// NewSet returns an empty set. It calls fail for an error that must end the bookie.
func NewSet(d Deps, self string, fail func(error)) *Set {
	gs := &Set{
		self: self, fail: fail, slots: map[ledger.GroupID]*slot{},
		records: make(chan []metadata.GroupInfo, 1), removed: make(chan struct{}, 1),
	}
	d.failed = gs.Failed
	gs.deps = d
	return gs
}

// Get returns the running replica of a group, or nil.
func (gs *Set) Get(id ledger.GroupID) *Replica { return gs.peek(id).group }

// All returns the running replicas.
func (gs *Set) All() []*Replica {
	gs.mu.RLock()
	defer gs.mu.RUnlock()
	out := make([]*Replica, 0, len(gs.slots))
	for _, s := range gs.slots {
		if s.state == running {
			out = append(out, s.group)
		}
	}
	return out
}

// Changed is called with all group records, by one goroutine. It does not wait for what follows from them: see Run.
func (gs *Set) Changed(items map[string]metadata.Item) {
	select {
	case <-gs.records: // older ones, not looked at yet
	default:
	}
	gs.records <- placement.DecodeAll[metadata.GroupInfo](items, gs.deps.Log)
}

// Run opens and removes replicas as the records say, until ctx ends. It retries failures, since no further record may come.
func (gs *Set) Run(ctx context.Context) {
	var latest []metadata.GroupInfo
	var again <-chan time.Time
	for {
		select {
		case latest = <-gs.records:
		case <-gs.removed:
		case <-again:
		case <-ctx.Done():
			return
		}
		again = nil
		if !gs.Reconcile(latest) {
			again = time.After(mend.RepairRetry)
		}
	}
}

// Reconcile does what the records say, and returns whether nothing is left to do.
func (gs *Set) Reconcile(records []metadata.GroupInfo) bool {
	done := true
	for _, info := range records {
		switch {
		case info.ID == ledger.MetadataGroup:
		case gs.peek(info.ID).removing:
			done = false
		case slices.Contains(info.Members(), gs.self):
			done = gs.Ensure(info) && done
		case gs.Has(info.ID) || grouplog.HasData(gs.deps.Journal.Group(uint32(info.ID))):
			gs.startRemoval(info.ID, gs.Leave)
			done = false
		}
	}
	gs.mu.Lock()
	gs.synced = true
	gs.mu.Unlock()
	return done
}

// Ensure opens an absent replica, or gives a running one its new record. It returns false if the remains of an earlier
// replica have to be removed first.
func (gs *Set) Ensure(info metadata.GroupInfo) bool {
	gs.mu.Lock()
	s := gs.slotLocked(info.ID)
	s.record = &info
	now, g, closed := s.state, s.group, gs.closed
	gs.mu.Unlock()
	switch {
	case now == running:
		g.FollowRecord(info)
	case closed:
	case now == leaving:
		gs.startRemoval(info.ID, gs.Remove)
		return false
	case now == absent:
		if next := gs.open(info.ID); next.recovers() {
			gs.mu.Lock()
			defer gs.mu.Unlock()
			gs.ownLocked(s, func(ctx context.Context) { gs.retry(ctx, info.ID, next) })
		}
	}
	return true
}

// Ready reports whether every replica is ready. At least one must run, unless mayBeEmpty. Rolling restarts go by this.
func (gs *Set) Ready(mayBeEmpty bool) bool {
	gs.mu.RLock()
	defer gs.mu.RUnlock()
	some := mayBeEmpty
	for _, s := range gs.slots {
		if !s.ready() {
			return false
		}
		some = some || s.state == running
	}
	return gs.synced && some
}

// Refuse stops taking commands in all groups and hands their leadership over.
func (gs *Set) Refuse(ctx context.Context) {
	var wg sync.WaitGroup
	for _, g := range gs.All() {
		wg.Go(func() {
			g.refuse(ctx)
			g.Transfer(ctx)
		})
	}
	wg.Wait()
}

// Close stops all replicas, waiting no longer than ctx.
func (gs *Set) Close(ctx context.Context) {
	gs.mu.Lock()
	gs.closed = true
	gs.mu.Unlock()
	var wg sync.WaitGroup
	for _, g := range gs.All() {
		wg.Go(func() { g.close(ctx) })
	}
	wg.Wait()
	gs.Wait(ctx)
}

// Wait returns when no recovery or removal is under way, or ctx ends.
func (gs *Set) Wait(ctx context.Context) { lifetime.WaitBy(ctx, &gs.wg) }

// Stalled returns a group that leads with work and has applied nothing for longer than limit.
func (gs *Set) Stalled(now time.Time, limit time.Duration) (ledger.GroupID, bool) {
	for _, g := range gs.All() {
		if g.stalled(now) > limit {
			return g.ID, true
		}
	}
	return 0, false
}

// Measure looks how fast the groups grow.
func (gs *Set) Measure(now time.Time) {
	for _, g := range gs.All() {
		g.rate.look(now, g.Proposer.proposed.Load())
	}
}

// Leave removes the replica of a group whose record names this bookie neither in Replicas nor in Former. That cannot be undone, so
// it asks the metadata first, and Remove asks again once the replica has stopped.
//
//	record names us ──▶ running ──record names us no more──▶ leaving ──closed, confirmed──▶ forgotten
//	     ▲                                                                                     │
//	     └────────────────────────── placed here again: gets all from the leader ──────────────┘
//
// It returns whether nothing is left.
func (gs *Set) Leave(id ledger.GroupID) bool {
	if err := gs.Confirm(id); err != nil {
		gs.deps.Log.Warn("it is not certain that a replica may be forgotten; it is tried again", "group", id, "error", err)
		return false
	}
	return gs.Remove(id)
}

// startRemoval removes a replica in the background: its readers must end first, which may take minutes. Run leaves the replica
// alone meanwhile, and looks again as soon as it is gone.
func (gs *Set) startRemoval(id ledger.GroupID, forget func(ledger.GroupID) bool) {
	gs.mu.Lock()
	defer gs.mu.Unlock()
	if gs.closed {
		return
	}
	s := gs.slotLocked(id)
	s.removing = true
	gs.wg.Go(func() {
		done := forget(id)
		gs.mu.Lock()
		s.removing = false
		gs.mu.Unlock()
		if !done {
			return // it is tried again after a while
		}
		lifetime.Signal(gs.removed)
	})
}

// Has reports whether a replica runs, is being recovered, or is not fully removed yet.
func (gs *Set) Has(id ledger.GroupID) bool { return gs.peek(id).state != absent }

// Remove ends all that works with a replica, waits for it, and forgets the replica. It returns whether that is done.
//
// A replica that runs may be counted on again before it is known here that it should:
//
//	this bookie                                        the group's leader
//	are we a member? no, says the answer on its way
//	                                                   a record that places us here again
//	                                                   we run a replica, and it has all: it gets a vote
//	the answer is here: forget what others count on
//
// A leader adds only a running replica. So an answer got after ours has stopped holds as long as none runs.
func (gs *Set) Remove(id ledger.GroupID) bool {
	gs.mu.Lock()
	s := gs.slotLocked(id)
	g, h := s.group, s.recovery
	if gs.closed {
		gs.mu.Unlock()
		return false
	}
	begun := s.state == leaving // before: some of it may be gone already
	s.state, s.group, s.cause, s.recovery = leaving, nil, nil, nil
	gs.mu.Unlock()
	if h != nil {
		h.cancel()
		h.wg.Wait()
	}
	if g != nil {
		gs.deps.Metrics.Opened(-1)
		g.close(context.Background())
	}
	if !begun {
		if err := gs.Confirm(id); err != nil { // it is opened again with the next record, or forgotten later
			gs.deps.Log.Warn("a replica that was to be forgotten is kept", "group", id, "error", err)
			gs.markAbsent(id)
			return false
		}
	}
	err := groupstate.RemoveSnapshots(gs.deps.Opts.FS, groupstate.SnapshotDir(gs.deps.Opts.DataDir, id)) // first: without them a log is noticed
	if err == nil {
		err = gs.deps.Journal.Group(uint32(id)).Reset(0)
	}
	if err != nil {
		gs.deps.Log.Error("cannot forget a replica; it is tried again", "group", id, "error", err)
		return false
	}
	gs.markAbsent(id)
	gs.deps.Log.Info("replica of group has moved away and is forgotten here", "group", id)
	return true
}

// markAbsent lets a replica be opened again.
func (gs *Set) markAbsent(id ledger.GroupID) {
	gs.mu.Lock()
	defer gs.mu.Unlock()
	gs.slots[id].state = absent
}

// Unreadable returns what cannot be read of the replicas that are here, and nobody else can help with.
func (gs *Set) Unreadable() (errs []error) {
	for _, g := range gs.All() {
		if s := g.Filler.Unreadable(); s != "" {
			errs = append(errs, fmt.Errorf("%w: group %d: %s", ledger.ErrUnreadable, g.ID, s))
		}
	}
	gs.mu.RLock()
	defer gs.mu.RUnlock()
	for id, s := range gs.slots {
		if s.state == stopped {
			errs = append(errs, fmt.Errorf("%w: group %d cannot be opened: %w", ledger.ErrUnreadable, id, s.cause))
		}
	}
	slices.SortFunc(errs, func(a, b error) int { return strings.Compare(a.Error(), b.Error()) })
	return errs
}

// Changes counts what may have left space to be given back.
func (gs *Set) Changes() uint64 {
	n := uint64(0)
	for _, g := range gs.All() {
		n += g.Snapshots.Count() + g.FSM.Drops.Load() + 1
	}
	return n
}
