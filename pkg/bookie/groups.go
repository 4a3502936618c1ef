package bookie

import (
	"context"
	"encoding/json"
	"errors"
	"slices"
	"sync"
	"time"

	"geminga/pkg/ledger"
	"geminga/pkg/metadata"
	"geminga/rpc/bookiepb"
)

// groups holds the replicas of this bookie. It follows the records below /groups/ and opens the groups that name this bookie.
type groups struct {
	deps    groupDeps
	self    string
	fail    func(error)                                                            // ends the whole bookie
	opened  func(*group)                                                           // called for each replica that starts running
	ask     func(ctx context.Context, id string) (*bookiepb.StatusResponse, error) // another bookie's status
	ctx     context.Context                                                        // of recoveries
	confirm func(ledger.GroupID) error                                             // returns nil if the metadata says now that no replica belongs here
	unborn  ledger.GroupID                                                         // no group from this id on existed when the journal was opened; 0: not known

	records chan []metadata.GroupInfo // holds the latest records
	parted  chan struct{}             // signals that a replica was removed

	mu     sync.RWMutex
	slots  map[ledger.GroupID]*slot
	synced bool // the records have been seen once
	closed bool
	wg     sync.WaitGroup
}

func newGroups(d groupDeps, self string, fail func(error)) *groups {
	gs := &groups{
		self: self, fail: fail, slots: map[ledger.GroupID]*slot{},
		records: make(chan []metadata.GroupInfo, 1), parted: make(chan struct{}, 1),
	}
	d.failed = gs.failed
	gs.deps = d
	return gs
}

// get returns the running replica of a group, or nil.
func (gs *groups) get(id ledger.GroupID) *group { return gs.peek(id).group }

func (gs *groups) all() []*group {
	gs.mu.RLock()
	defer gs.mu.RUnlock()
	out := make([]*group, 0, len(gs.slots))
	for _, s := range gs.slots {
		if s.state == running {
			out = append(out, s.group)
		}
	}
	return out
}

// changed is called with all group records, by one goroutine. It does not wait for what follows from them: see keep.
func (gs *groups) changed(items map[string]metadata.Item) {
	select {
	case <-gs.records: // older ones, not looked at yet
	default:
	}
	gs.records <- decodeAll[metadata.GroupInfo](items, gs.deps.log)
}

// keep does what the records say until ctx ends. What cannot be done is tried again after a while, because no record may
// change any more: on a full disk, what is to be forgotten may be all that gives space back.
func (gs *groups) keep(ctx context.Context) {
	var latest []metadata.GroupInfo
	var again <-chan time.Time
	for {
		select {
		case latest = <-gs.records:
		case <-gs.parted:
		case <-again:
		case <-ctx.Done():
			return
		}
		again = nil
		if !gs.obey(latest) {
			again = time.After(repairRetry)
		}
	}
}

// obey does what the records say, and returns whether nothing is left to do.
func (gs *groups) obey(records []metadata.GroupInfo) bool {
	done := true
	for _, info := range records {
		switch {
		case info.ID == ledger.MetadataGroup:
		case gs.peek(info.ID).removing:
			done = false
		case slices.Contains(info.Members(), gs.self):
			done = gs.ensure(info) && done
		case gs.has(info.ID) || keeps(gs.deps.journal.Group(uint32(info.ID))):
			gs.part(info.ID, gs.leave)
			done = false
		}
	}
	gs.mu.Lock()
	gs.synced = true
	gs.mu.Unlock()
	return done
}

// ensure opens an absent replica, or gives a running one its new record. It returns false if the remains of an earlier
// replica have to be removed first.
func (gs *groups) ensure(info metadata.GroupInfo) bool {
	gs.mu.Lock()
	s := gs.slotLocked(info.ID)
	s.record = &info
	now, g, closed := s.state, s.group, gs.closed
	gs.mu.Unlock()
	switch {
	case now == running:
		g.followRecord(info)
	case closed:
	case now == leaving:
		gs.part(info.ID, gs.forget)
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

// allLed reports whether every replica is ready. At least one must run, unless mayBeEmpty. Rolling restarts go by this.
func (gs *groups) allLed(mayBeEmpty bool) bool {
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

// refuse stops taking commands in all groups and hands their leadership over.
func (gs *groups) refuse(ctx context.Context) {
	var wg sync.WaitGroup
	for _, g := range gs.all() {
		wg.Go(func() {
			g.refuse(ctx)
			g.transfer(ctx)
		})
	}
	wg.Wait()
}

// close stops all replicas. What hangs longer than ctx allows is left behind.
func (gs *groups) close(ctx context.Context) {
	gs.mu.Lock()
	gs.closed = true
	gs.mu.Unlock()
	var wg sync.WaitGroup
	for _, g := range gs.all() {
		wg.Go(func() { g.close(ctx) })
	}
	wg.Wait()
	waitBy(ctx, &gs.wg)
}

// stalled returns a group that leads with work and has applied nothing for longer than limit.
func (gs *groups) stalled(now time.Time, limit time.Duration) (ledger.GroupID, bool) {
	for _, g := range gs.all() {
		if g.stalled(now) > limit {
			return g.id, true
		}
	}
	return 0, false
}

// measure looks how fast the groups grow.
func (gs *groups) measure(now time.Time) {
	for _, g := range gs.all() {
		g.rate.look(now, g.proposer.proposed.Load())
	}
}

// decodeAll decodes JSON items and leaves away, with a log line, what cannot be decoded.
func decodeAll[T any](items map[string]metadata.Item, log interface{ Error(string, ...any) }) []T {
	out := make([]T, 0, len(items))
	for key, it := range items {
		var v T
		if err := json.Unmarshal(it.Value, &v); err != nil {
			log.Error("cannot read a metadata record", "key", key, "error", err)
			continue
		}
		out = append(out, v)
	}
	return out
}

// errClosed is the reason when a bookie closes before what was asked for came true.
var errClosed = errors.New("bookie is closed")
