package cursor

import (
	"fmt"
	"math"
	"sync/atomic"
	"time"

	"geminga/pkg/log/ledgerlist"
	"geminga/pkg/log/logerror"
	"geminga/pkg/log/sharedlog"
	"geminga/pkg/storage/ledger"
	"geminga/pkg/sys/executor"
	"geminga/pkg/sys/invariant"
)

// Cursor is a reader's position in a managed ledger. All methods run on its subscription's executor unless they say otherwise.
// As in Pulsar, an entry is "deleted" when the cursor has acknowledged it.
//
// INVARIANT: the stored state of a durable cursor is one that it has had, and is no older than any receipt it has given.
type Cursor struct {
	set        *Set
	log        *sharedlog.Log
	name       string
	executor   *executor.Executor
	properties map[string]string
	closed     bool

	state  state
	reader reader
	replay *replay // a finished one, for reuse; or nil
	store  *store  // nil: not durable

	stored      atomic.Pointer[ledger.Position] // the stored mark-delete position, for the trimmer; nil: unknown
	logOnly     atomic.Bool                     // see storedInfo.LogOnly
	markDeleted time.Time                       // when an acknowledgement last moved the mark

	restored *ledgerlist.Outcomes // see Restored
}

func newCursor(set *Set, o Options) *Cursor {
	log := set.env.Log
	c := &Cursor{set: set, log: log, name: o.Name, executor: o.Executor, properties: o.Properties, state: state{shared: log}}
	c.state.reset(log.Snapshot(), o.Initial, o.Inclusive)
	c.reader = reader{executor: o.Executor, shared: log, state: &c.state, markMoved: func() { c.persist(true, nil) }}
	c.reader.lastRead.Store(math.MinInt64)
	return c
}

// Name returns the name. Any goroutine.
func (c *Cursor) Name() string { return c.name }

// Properties returns the cursor's properties, which the caller must not change.
func (c *Cursor) Properties() map[string]string { return c.properties }

// SetProperties replaces the properties. done is as in MarkDelete.
func (c *Cursor) SetProperties(properties map[string]string, done func(error)) {
	c.assertCurrent()
	if c.closed {
		answer(done, logerror.ErrClosed)
		return
	}
	c.properties = properties
	if c.store != nil {
		c.store.propertiesChanged = true
	}
	c.persist(true, done)
}

// Durable reports whether the cursor's state is stored. Any goroutine.
func (c *Cursor) Durable() bool { return c.store != nil }

// Executor returns the executor that the cursor runs on. Any goroutine.
func (c *Cursor) Executor() *executor.Executor { return c.executor }

// MarkDeleted returns the position up to which everything is deleted.
func (c *Cursor) MarkDeleted() ledger.Position { return c.state.mark }

// ReadPosition returns the first entry that Read will look at; it may not exist yet.
func (c *Cursor) ReadPosition() ledger.Position {
	s := c.state.snapshot() // first: it may move the read position
	return s.Ceil(c.state.read)
}

// IsDeleted reports whether the entry is deleted.
func (c *Cursor) IsDeleted(p ledger.Position) bool { return c.state.isDeleted(p) }

// HasMore reports that a Read would find entries at once.
func (c *Cursor) HasMore() bool { return c.state.hasMore() }

// MarkDelete deletes everything up to and including p. If p is deleted already, it changes nothing and succeeds. done runs on
// the cursor's executor, possibly inline, when the deletion is durable; it is nil if no receipt is wanted.
func (c *Cursor) MarkDelete(p ledger.Position, done func(error)) {
	c.assertCurrent()
	s := c.state.snapshot()
	if err := c.check(s, p); err != nil {
		answer(done, err)
		return
	}
	changed := c.state.advanceTrimmedMark(s, p)
	if c.state.deleteThrough(s, p) {
		c.countMarkDelete()
		changed = true
	}
	c.persist(c.state.deleteCompactedOut(s) || changed, done)
}

// Delete deletes individual entries, and ignores positions that do not exist. done is as in MarkDelete, and also covers every
// earlier DeleteBatchIndexes.
func (c *Cursor) Delete(ps []ledger.Position, done func(error)) {
	c.assertCurrent()
	s := c.state.snapshot()
	for _, p := range ps {
		if err := c.check(s, p); err != nil {
			answer(done, err)
			return
		}
	}
	mark := c.state.mark
	changed := c.state.deleteEntries(s, ps)
	if c.state.mark != mark {
		c.countMarkDelete()
	}
	c.persist(c.state.deleteCompacted(s, ps) || changed, done)
}

func (c *Cursor) check(s sharedlog.Snapshot, p ledger.Position) error {
	if c.closed {
		return logerror.ErrClosed
	}
	if p.Compare(s.Last()) > 0 && p.Entry != ledger.NoEntry {
		return fmt.Errorf("%w: %s, last is %s", logerror.ErrBadPosition, p, s.Last())
	}
	return nil
}

// Rewind makes Read start after the mark-delete position again. A Read under way drops its entries and reads again.
func (c *Cursor) Rewind() {
	c.assertCurrent()
	c.state.rewind()
	c.reader.restart()
}

// Seek makes p the next entry to read: everything before it is deleted, and nothing from it on. ledger.Earliest is the first
// entry, and ledger.Latest the position after the last. done is as in MarkDelete.
func (c *Cursor) Seek(p ledger.Position, done func(error)) {
	c.assertCurrent()
	if c.closed {
		answer(done, logerror.ErrClosed)
		return
	}
	c.state.reset(c.state.snapshot(), p, true)
	if stored := c.stored.Load(); stored != nil && c.state.mark.Less(*stored) {
		c.setStoredMark(c.state.mark) // at once, or these entries could be trimmed before the state is stored
	}
	c.reader.restart()
	c.persist(true, done)
}

// persist calls done, which may be nil, when the current state is durable. An unchanged state may be still on its way.
func (c *Cursor) persist(changed bool, done func(error)) {
	switch {
	case c.store == nil:
		answer(done, nil)
	case changed:
		c.store.changed(done)
	default:
		c.store.whenDurable(done)
	}
}

// setStoredMark lets the trimmer remove the ledgers up to mark.
func (c *Cursor) setStoredMark(mark ledger.Position) {
	was := c.stored.Load()
	if was != nil && *was == mark {
		return
	}
	c.stored.Store(&mark)
	if s := c.state.snapshot(); was == nil || s.Next(*was).Ledger != s.Next(mark).Ledger {
		c.set.env.Owner.MarkMoved()
	}
}

// Close ends the cursor, and stores the state of a durable one. The done of an outstanding Read is never called. done runs on
// the cursor's executor, possibly inline.
func (c *Cursor) Close(done func(error)) {
	c.assertCurrent()
	if c.closed {
		answer(done, logerror.ErrClosed)
		return
	}
	c.end()
	if c.store == nil {
		answer(done, nil)
		return
	}
	c.store.close(done)
}

// end stops everything except the store.
func (c *Cursor) end() {
	c.closed = true
	c.reader.close()
	c.log.Executor.PostFunc(func() { c.set.remove(c) })
}

// drop ends a deleted cursor without storing anything.
func (c *Cursor) drop() {
	if !c.closed {
		c.end()
	}
	if c.store != nil {
		c.store.fail(logerror.ErrClosed)
	}
}

func (c *Cursor) assertCurrent() {
	if invariant.Enabled {
		c.executor.AssertCurrent()
	}
}

func answer(done func(error), err error) {
	if done != nil {
		done(err)
	}
}

// CheckInvariants panics in invariants builds if the cursor's state breaks one.
func (c *Cursor) CheckInvariants() {
	if !invariant.Enabled {
		return
	}
	s := c.state.snapshot()
	mark := c.state.mark
	invariant.Assert(s.Floor(mark) == mark || mark.Entry == ledger.NoEntry, "mark-delete position %s is no entry", mark)
	invariant.Assert(!c.state.acks.has(s.Next(mark)), "entry behind mark-delete position %s is deleted", mark)
	for p := range c.state.batches.sets {
		invariant.Assert(!c.IsDeleted(p), "part of %s, which is deleted", p)
	}
	invariant.Assert(c.Backlog() >= 0, "backlog %d", c.Backlog())
}
