package managedledger

import (
	"time"

	"geminga/pkg/storage/ledger"
)

// The done of Trim, Roll and Truncate may run inline, and never runs if the managed ledger ends first.

// SetRetention changes Options.RetentionTime and Options.RetentionBytes.
func (m *ManagedLedger) SetRetention(age time.Duration, bytes int64) {
	m.assertCurrent()
	if age != m.opts.RetentionTime || bytes != m.opts.RetentionBytes {
		m.opts.RetentionTime, m.opts.RetentionBytes = age, bytes
		m.trimmer.trim()
		m.measureForRetention(func() {})
	}
}

// Hold keeps the entries after p, wherever the cursors are, until another call moves it. It is for readers that have no cursor
// between two openings of the topic.
func (m *ManagedLedger) Hold(p ledger.Position) {
	m.assertCurrent()
	t, s := &m.trimmer, m.shared.Snapshot()
	moved := !t.holding || s.Next(p).Ledger != s.Next(t.hold).Ledger
	t.hold, t.holding = p, true
	if moved {
		t.trim()
	}
}

// Trim removes the ledgers that nobody needs now, the current one too, without waiting for the next check.
func (m *ManagedLedger) Trim(done func()) {
	m.assertCurrent()
	t := &m.trimmer
	t.requests++
	trim := func() {
		t.trimAndWait(func() {
			t.requests--
			done()
		})
	}
	m.measureForRetention(func() {
		switch {
		case m.state != stateOpen:
		case t.currentUnneeded():
			m.Roll(trim)
		default:
			trim()
		}
	})
}

// Roll switches to a new ledger, unless the current one is empty or the list is full.
func (m *ManagedLedger) Roll(done func()) {
	m.assertCurrent()
	if m.appender.current.entries() == 0 || m.list.info.Unpaged() >= m.opts.MaxLedgers {
		done()
		return
	}
	m.appender.current.onRolled = append(m.appender.current.onRolled, done)
	m.appender.advance()
}

// Truncate is a Trim in which only cursors and Hold keep the ledgers before the given one. Retention, compaction and the last
// entry do not.
func (m *ManagedLedger) Truncate(before ledger.ID, done func()) {
	m.trimmer.truncateBefore = max(m.trimmer.truncateBefore, before)
	m.trimmer.trimAndWait(done)
}

// Retention returns what SetRetention has set.
func (m *ManagedLedger) Retention() (time.Duration, int64) {
	return m.opts.RetentionTime, m.opts.RetentionBytes
}

// Retains reports that retention keeps any entry that nobody needs.
func (m *ManagedLedger) Retains() bool { return m.trimmer.retains() }

// BeyondRetention returns the last entry that retention would delete if nobody needed it. It is false if there is none, and if
// there is no retention at all.
func (m *ManagedLedger) BeyondRetention() (last ledger.Position, found bool) {
	m.assertCurrent()
	t, s := &m.trimmer, m.shared.Snapshot()
	if !t.retains() || s.Total() == 0 {
		return last, false
	}
	newerBytes := t.newerBytes(s)
	for i, seg := range s.Segments {
		newerBytes -= seg.Bytes
		end := s.LastOf(i)
		if i == len(s.Segments)-1 {
			end, newerBytes = s.Last(), 0
		}
		if t.retained(end, newerBytes) || t.justRestored(end) {
			break
		}
		last, found = end, true
	}
	return last, found
}

// PauseTrimming keeps all entries until resume is called. done runs when no trim is under way any more, as that of Trim does.
func (m *ManagedLedger) PauseTrimming(done func()) (resume func()) {
	m.assertCurrent()
	t := &m.trimmer
	t.pauses++
	t.trimAndWait(done)
	return func() { t.pauses-- }
}

// Segment is a size and an age at which the current ledger is closed, so that retention can take its entries. 0: no limit.
type Segment struct {
	Bytes int64
	Age   time.Duration
}

// SetSegment changes the limits. They are checked every RetentionCheckInterval.
func (m *ManagedLedger) SetSegment(s Segment) { m.trimmer.segment = s }

// maxSegments keeps small segments from filling the list. Beyond so many ledgers, only the broker's settings close one.
const maxSegments = 1000

func (t *trimmer) closeSegment() {
	s, limit := t.shared.Snapshot(), t.segment
	if s.End < 0 || t.list.info.Unpaged() >= maxSegments {
		return
	}
	age := time.Since(t.arrivals.storedAt(ledger.Position{Ledger: s.Open().Ref.ID}))
	if limit.Bytes > 0 && t.currentBytes() >= limit.Bytes || limit.Age > 0 && age >= limit.Age {
		t.roll(func() {})
	}
}
