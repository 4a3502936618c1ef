package managedledger

import (
	"time"

	"geminga/pkg/storage/ledger"
	"geminga/pkg/sys/invariant"
)

// Drop releases what a managed ledger holds, as the end of its process would.
func Drop(m *ManagedLedger) {
	if m.state.live() {
		m.end(stateClosed)
	}
}

// CheckInvariants panics in invariants builds if the cursor's state breaks one.
func (c *Cursor) CheckInvariants() {
	if !invariant.Enabled {
		return
	}
	s := c.state.snapshot()
	mark := c.state.mark
	invariant.Assert(s.floor(mark) == mark || mark.Entry == ledger.NoEntry, "mark-delete position %s is no entry", mark)
	invariant.Assert(!c.state.acks.has(s.next(mark)), "entry behind mark-delete position %s is deleted", mark)
	for p := range c.state.batches.sets {
		invariant.Assert(!c.IsDeleted(p), "part of %s, which is deleted", p)
	}
	invariant.Assert(c.Backlog() >= 0, "backlog %d", c.Backlog())
}

// CursorQuietAfter is how long a cursor keeps a ledger that it does not write to.
const CursorQuietAfter = cursorQuietAfter

// MakeBusy sends the cursor's next write to a ledger.
func (c *Cursor) MakeBusy() { c.store.wrote = time.Now() }

// ParkNow parks a Read that has found nothing, and reports whether it stays parked. The Read is then cancelled.
func ParkNow(c *Cursor) bool {
	c.reader.park()
	parked := c.reader.phase == readWaiting
	c.reader.waiting.Store(false)
	c.reader.phase = readIdle
	return parked
}

// Waiter returns what the bookies answer about the current ledger to.
func Waiter(m *ManagedLedger) ledger.Waiter { return m.appender.current }
