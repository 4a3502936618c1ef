package cursor

import (
	"geminga/pkg/log/logerror"
	"geminga/pkg/log/sharedlog"
	"geminga/pkg/storage/ledger"
)

// Bisect does a binary search of the log until at most least entries are left, and gives done the first of them. It continues
// after an entry for which precedes is true, and otherwise before it. So precedes is true for the entry before the result, if
// there is one, even if the entries are not sorted. The cursor must have nothing deleted. done runs on the cursor's executor,
// possibly inline, and never after Close.
func (c *Cursor) Bisect(least int64, precedes func(payload []byte) bool, done func(ledger.Position, error)) {
	c.assertCurrent()
	if c.closed {
		done(ledger.Position{}, logerror.ErrClosed)
		return
	}
	s := c.state.snapshot()
	b := &bisection{c: c, s: s, high: s.Total(), least: max(0, least), precedes: precedes, done: done}
	b.next()
}

// bisection looks among the entries [low, high), counted from the first.
type bisection struct {
	c         *Cursor
	s         sharedlog.Snapshot
	low, high int64
	least     int64
	precedes  func([]byte) bool
	done      func(ledger.Position, error)
}

func (b *bisection) next() {
	if b.high-b.low <= b.least || b.high == b.low {
		b.done(b.s.Next(b.s.Nth(b.low)), nil)
		return
	}
	middle := b.low + (b.high-b.low)/2
	b.c.ReadAt([]ledger.Position{b.s.Nth(middle + 1)}, func(entries []ledger.Entry, err error) {
		if s := b.c.state.snapshot(); err == nil && len(entries) == 0 && s.First() != b.s.First() { // trimmed meanwhile
			b.s, b.low, b.high = s, 0, s.Total()
			b.next()
			return
		}
		if err == nil && len(entries) == 0 {
			err = logerror.ErrBadPosition
		}
		if err != nil {
			ledger.ReleaseEntries(entries)
			b.done(ledger.Position{}, err)
			return
		}
		if b.precedes(entries[0].Payload.Data) {
			b.low = middle + 1
		} else {
			b.high = middle
		}
		ledger.ReleaseEntries(entries)
		b.next()
	})
}

// Scan is ManagedLedger.Scan without the deleted entries.
func (c *Cursor) Scan(from ledger.Position, visit func(ledger.Entry) bool, done func(error)) {
	c.assertCurrent()
	undeleted := func(e ledger.Entry) bool { return c.IsDeleted(e.Position) || visit(e) }
	c.log.Scan(c.executor, ledger.MaxPosition(from, c.state.mark.Following()), c.state.firstUndeleted, undeleted, done)
}
