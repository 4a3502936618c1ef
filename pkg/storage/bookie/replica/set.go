package replica

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"geminga/pkg/storage/bookie/fault"
	"geminga/pkg/storage/bookie/grouplog"
	"geminga/pkg/storage/bookie/groupstate"
	"geminga/pkg/storage/bookie/placement"
	"geminga/pkg/storage/bookie/repair"
	"geminga/pkg/storage/ledger"
	"geminga/pkg/storage/metadata"
	"geminga/pkg/sys/jobs"
	"geminga/rpc/bookiepb"
)

// Set holds the replicas of this bookie. It follows the records below /groups/ and opens the groups that name this bookie.
type Set struct {
	deps   Deps
	self   string
	fail   func(error)                                                            // ends the whole bookie
	Opened func(*Replica)                                                         // called for each replica that starts
	Ask    func(ctx context.Context, id string) (*bookiepb.StatusResponse, error) // another bookie's status
	Ctx    context.Context                                                        // ends when the bookie closes
	// returns nil if the current record does not name this bookie
	Confirm func(ledger.GroupID) error
	// groups from this id on are newer than the journal's damage; 0: unknown
	FirstUnusedGroup ledger.GroupID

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
	return &Set{
		deps: d, self: self, fail: fail, slots: map[ledger.GroupID]*slot{},
		records: make(chan []metadata.GroupInfo, 1), removed: make(chan struct{}, 1),
	}
}

// Get returns the running replica of a group, or nil.
func (set *Set) Get(id ledger.GroupID) *Replica { return set.peek(id).group }

// All returns the running replicas.
func (set *Set) All() []*Replica {
	set.mu.RLock()
	defer set.mu.RUnlock()
	out := make([]*Replica, 0, len(set.slots))
	for _, s := range set.slots {
		if s.state == running {
			out = append(out, s.group)
		}
	}
	return out
}

// Changed passes all group records to Run without blocking. It must not be called concurrently.
func (set *Set) Changed(items map[string]metadata.Item) {
	select {
	case <-set.records: // drop an unprocessed older list
	default:
	}
	set.records <- placement.DecodeAll[metadata.GroupInfo](items, set.deps.Log)
}

// Run opens and removes replicas as the records say, until ctx ends. It retries failures, since no further record may come.
func (set *Set) Run(ctx context.Context) {
	var latest []metadata.GroupInfo
	var again <-chan time.Time
	for {
		select {
		case latest = <-set.records:
		case <-set.removed:
		case <-again:
		case <-ctx.Done():
			return
		}
		again = nil
		if !set.Reconcile(latest) {
			again = time.After(repair.RepairRetry)
		}
	}
}

// Reconcile opens and removes replicas to match the records. It reports whether all is done.
func (set *Set) Reconcile(records []metadata.GroupInfo) bool {
	done := true
	for _, info := range records {
		switch {
		case info.ID == ledger.MetadataGroup:
		case set.peek(info.ID).removing:
			done = false
		case slices.Contains(info.Members(), set.self):
			done = set.Ensure(info) && done
		case set.Has(info.ID) || grouplog.HasData(set.deps.Journal.Group(uint32(info.ID))):
			set.startRemoval(info.ID, set.Leave)
			done = false
		}
	}
	set.mu.Lock()
	set.synced = true
	set.mu.Unlock()
	return done
}

// Ensure opens an absent replica, or gives a running one its new record. It returns false if the remains of an earlier
// replica have to be removed first.
func (set *Set) Ensure(info metadata.GroupInfo) bool {
	set.mu.Lock()
	s := set.slotLocked(info.ID)
	s.record = &info
	now, g, closed := s.state, s.group, set.closed
	set.mu.Unlock()
	switch {
	case now == running:
		g.FollowRecord(info)
	case closed:
	case now == leaving:
		set.startRemoval(info.ID, set.Remove)
		return false
	case now == absent:
		if next := set.open(info.ID); next.recovers() {
			set.mu.Lock()
			defer set.mu.Unlock()
			set.startRecoveryLocked(s, func(ctx context.Context) { set.retry(ctx, info.ID, next) })
		}
	}
	return true
}

// Ready reports whether every replica is ready. At least one must run, unless mayBeEmpty. Rolling restarts go by this.
func (set *Set) Ready(mayBeEmpty bool) bool {
	set.mu.RLock()
	defer set.mu.RUnlock()
	some := mayBeEmpty
	for _, s := range set.slots {
		if !s.ready() {
			return false
		}
		some = some || s.state == running
	}
	return set.synced && some
}

// Drain stops taking commands in all groups and hands their leadership over.
func (set *Set) Drain(ctx context.Context) {
	set.inParallel(func(g *Replica) {
		g.Proposer.refuse()
		// close answers the rest
		_ = jobs.While(ctx, 5*time.Millisecond, func() bool { return g.Leads() && g.Proposer.Pending() > 0 })
		g.Transfer(ctx)
	})
}

func (set *Set) inParallel(do func(*Replica)) {
	var wg sync.WaitGroup
	for _, g := range set.All() {
		wg.Go(func() { do(g) })
	}
	wg.Wait()
}

// Close stops all replicas, waiting no longer than ctx.
func (set *Set) Close(ctx context.Context) {
	set.mu.Lock()
	set.closed = true
	set.mu.Unlock()
	set.inParallel(func(g *Replica) { g.close(ctx) })
	set.Wait(ctx)
}

// Wait returns when no recovery or removal is under way, or ctx ends.
func (set *Set) Wait(ctx context.Context) { jobs.WaitBy(ctx, set.wg.Wait) }

// Sample samples the append rates. It returns fault.ErrStalled if a leader with work has applied nothing for StallTimeout.
func (set *Set) Sample(now time.Time) error {
	for _, g := range set.All() {
		if g.stall.sample(now, g.Busy(), g.FSM.Applies()) > g.opts.StallTimeout {
			return fmt.Errorf("%w: group %d for %s; journalWriteTimeoutSeconds can allow more", fault.ErrStalled,
				g.ID, g.opts.StallTimeout)
		}
		g.rate.sample(now, g.Proposer.proposed.Load())
	}
	return nil
}

// Leave removes the replica of a group whose record no longer names this bookie, and reports whether it is gone. That
// cannot be undone, so it reads the record again first.
func (set *Set) Leave(id ledger.GroupID) bool {
	if err := set.Confirm(id); err != nil {
		set.deps.Log.Warn("cannot confirm the removal of a replica; retrying", "group", id, "error", err)
		return false
	}
	return set.Remove(id)
}

// startRemoval removes a replica in the background: its readers must end first, which may take minutes. Run leaves the replica
// alone meanwhile, and looks again as soon as it is gone.
func (set *Set) startRemoval(id ledger.GroupID, remove func(ledger.GroupID) bool) {
	set.mu.Lock()
	defer set.mu.Unlock()
	if set.closed {
		return
	}
	s := set.slotLocked(id)
	s.removing = true
	set.wg.Go(func() {
		done := remove(id)
		set.mu.Lock()
		s.removing = false
		set.mu.Unlock()
		if done { // else Run retries
			jobs.Signal(set.removed)
		}
	})
}

// Has reports whether a replica runs, is being recovered, or is not fully removed yet.
func (set *Set) Has(id ledger.GroupID) bool { return set.peek(id).state != absent }

// Remove stops a replica and deletes its data. It reports whether that is done.
//
// It confirms the removal again after the replica has stopped: while the first answer was under way, the running replica
// may have been placed here again and made a voter. A leader adds only running replicas, so the second answer stays true.
func (set *Set) Remove(id ledger.GroupID) bool {
	set.mu.Lock()
	s := set.slotLocked(id)
	g, h := s.group, s.recovery
	if set.closed {
		set.mu.Unlock()
		return false
	}
	begun := s.state == leaving // an earlier attempt may have deleted some data
	s.state, s.group, s.cause, s.recovery = leaving, nil, nil, nil
	set.mu.Unlock()
	if h != nil {
		h.cancel()
		h.wg.Wait()
	}
	if g != nil {
		set.deps.Metrics.Groups.Add(-1)
		g.close(context.Background())
	}
	if !begun {
		if err := set.Confirm(id); err != nil { // Run reopens it or retries
			set.deps.Log.Warn("keeping a replica: its removal was not confirmed", "group", id, "error", err)
			set.markAbsent(id)
			return false
		}
	}
	// first: a log without its snapshots is noticed after a crash
	err := groupstate.RemoveSnapshots(set.deps.Opts.FS, groupstate.SnapshotDir(set.deps.Opts.DataDir, id))
	if err == nil {
		err = set.deps.Journal.Group(uint32(id)).Reset(0)
	}
	if err != nil {
		set.deps.Log.Error("cannot delete a replica; retrying", "group", id, "error", err)
		return false
	}
	set.markAbsent(id)
	set.deps.Log.Info("deleted a replica that has moved to another bookie", "group", id)
	return true
}

func (set *Set) markAbsent(id ledger.GroupID) {
	set.mu.Lock()
	defer set.mu.Unlock()
	set.slots[id].state = absent
}

// Unreadable returns an error for each replica with damage that no peer can repair.
func (set *Set) Unreadable() (errs []error) {
	for _, g := range set.All() {
		if s := g.Backfiller.Unreadable(); s != "" {
			errs = append(errs, fmt.Errorf("%w: group %d: %s", ledger.ErrUnreadable, g.ID, s))
		}
	}
	set.mu.RLock()
	defer set.mu.RUnlock()
	for id, s := range set.slots {
		if s.state == stopped {
			errs = append(errs, fmt.Errorf("%w: group %d cannot be opened: %w", ledger.ErrUnreadable, id, s.cause))
		}
	}
	slices.SortFunc(errs, func(a, b error) int { return strings.Compare(a.Error(), b.Error()) })
	return errs
}

// Changes returns a number that changes when there may be space to reclaim.
func (set *Set) Changes() uint64 {
	n := uint64(0)
	for _, g := range set.All() {
		n += g.Snapshots.Count() + g.FSM.Drops() + 1
	}
	return n
}
