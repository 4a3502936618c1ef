package managedledger

import (
	"time"

	"geminga/pkg/ledger"
)

// The done of Trim, Roll and Truncate may come inline, and does not come if the managed ledger ends first.

// SetRetention changes Options.RetentionTime and Options.RetentionBytes.
func (m *ManagedLedger) SetRetention(age time.Duration, bytes int64) {
	m.assertCurrent()
	if age != m.opts.RetentionTime || bytes != m.opts.RetentionBytes {
		m.opts.RetentionTime, m.opts.RetentionBytes = age, bytes
		m.trimmer.trim()
	}
}

// Hold keeps the entries after p, wherever the cursors are, until another call moves it. It is for readers that have no cursor
// between two openings of the topic.
func (m *ManagedLedger) Hold(p ledger.Position) {
	m.assertCurrent()
	t, s := &m.trimmer, m.shared.snapshot()
	moved := !t.holding || s.next(p).Ledger != s.next(t.hold).Ledger
	t.hold, t.holding = p, true
	if moved {
		t.trim()
	}
}

// Trim takes the ledgers that nobody needs out of the list now, and not at the next check.
func (m *ManagedLedger) Trim(done func()) {
	m.assertCurrent()
	if m.trimmer.trim(); !m.trimmer.putting {
		done()
		return
	}
	m.list.change(func(*Info) {}, func() { m.Trim(done) })
}

// Roll goes on in a new ledger, unless the current one is empty or the list is full.
func (m *ManagedLedger) Roll(done func()) {
	m.assertCurrent()
	if m.appender.current.entries() == 0 || len(m.list.info.Ledgers) >= m.opts.MaxLedgers {
		done()
		return
	}
	m.appender.current.onRolled = append(m.appender.current.onRolled, done)
	m.appender.advance()
}

// Truncate is Trim that keeps the ledgers before one only for cursors and Hold: not for retention, nor for the last entry.
func (m *ManagedLedger) Truncate(before ledger.ID, done func()) {
	m.trimmer.truncateBefore = max(m.trimmer.truncateBefore, before)
	m.Trim(done)
}

// StoredBefore returns the last entry of the ledgers that were closed before a time; ledger.Earliest when there are none.
func (m *ManagedLedger) StoredBefore(t time.Time) ledger.Position {
	m.assertCurrent()
	last := ledger.Earliest
	for _, l := range m.list.info.Ledgers {
		if !l.Closed || l.ClosedAt >= t.UnixMilli() {
			break
		}
		if l.ClosedAt != 0 {
			last = ledger.Position{Ledger: l.ID, Entry: ledger.EntryID(l.Entries - 1)}
		}
	}
	return last
}
