package managedledger

import (
	"encoding/json"
	"time"

	"geminga/pkg/storage/ledger"
)

// formatOffsets is Info.Format once Kafka's clients have used a topic.
const formatOffsets = "2"

// formatNumbered is Info.Format once entries from before the log had offsets are given some. Builds without it would hide them.
const formatNumbered = "4"

// Offsets is the part of the list for a log whose messages have Kafka's offsets. The offsets themselves are in the entries.
type Offsets struct {
	FirstLedger ledger.ID `json:"firstLedger"` // the entries of earlier ledgers carry none; 0: the log has no offsets
	// Start is the offset before which records were deleted on request. The ledgers before StartLedger hold only such records.
	Start       int64      `json:"start,omitempty"`
	StartLedger ledger.ID  `json:"startLedger,omitempty"`
	Checkpoint  Checkpoint `json:"checkpoint,omitzero"`
	InUse       bool       `json:"inUse,omitempty"` // says what formatOffsets does, in a list of a later format
	// Compactions are marks: the time at which the log up to each had been compacted.
	Compactions []byte `json:"compactions,omitempty"`

	// Numbered says that the entries before FirstLedger have offsets too: those of the compacted ledger carry them, and Earlier has
	// those of the log. While Numbering, Earlier has only the first ones, and the next opening counts the rest.
	Numbered  bool   `json:"numbered,omitempty"`
	Numbering bool   `json:"numbering,omitempty"`
	Earlier   []byte `json:"earlier,omitempty"`
}

// Checkpoint is what the log's user has derived from the entries up to At. Every put of the list has the newest one. So it is fenced
// and deleted with the list, and no entry after it is ever trimmed.
type Checkpoint struct {
	At         ledger.Position `json:"at"`
	LatestTime int64           `json:"latestTime,omitempty"`
	Markers    int64           `json:"markers,omitempty"` // of transactions, in a row up to At
	Producers  []byte          `json:"producers,omitempty"`
	Chunked    json.RawMessage `json:"chunked,omitempty"` // builds that do not know it drop it
}

// Offsets returns what is stored.
func (m *ManagedLedger) Offsets() Offsets { return m.list.info.Offsets }

// SaveCheckpoint stores the list, for the sake of its Checkpoint and its Transactions.
func (m *ManagedLedger) SaveCheckpoint() {
	if m.state == stateOpen {
		m.list.refresh()
	}
}

// OffsetsInUse reports whether UseOffsets has succeeded, under any owner.
func (m *ManagedLedger) OffsetsInUse() bool { return m.list.info.offsetsInUse() }

func (i *Info) offsetsInUse() bool { return i.Format == formatOffsets || i.Offsets.InUse }

// UseOffsets makes the builds that know no offsets refuse the list. They would append entries without any, and misread Kafka's.
// done runs when that is stored, and never if the managed ledger ends first.
func (m *ManagedLedger) UseOffsets(done func()) {
	m.assertCurrent()
	m.list.change(func(info *Info) {
		if info.Offsets.InUse = info.Format == formatTransactions; !info.Offsets.InUse {
			info.Format = formatOffsets
		}
	}, done)
}

// SetStart raises Offsets.Start and Offsets.StartLedger. Retention no longer keeps the ledgers before that one; cursors do. done is
// as in UseOffsets.
func (m *ManagedLedger) SetStart(offset int64, in ledger.ID, done func()) {
	m.assertCurrent()
	m.list.change(func(info *Info) {
		info.Offsets.Start, info.Offsets.StartLedger = max(info.Offsets.Start, offset), max(info.Offsets.StartLedger, in)
	}, func() {
		done()
		m.Truncate(in, func() {})
	})
}

// SetTombstoneRetention overrides the time that is given to Compaction.TombstonesNeeded, unless it is 0.
func (m *ManagedLedger) SetTombstoneRetention(keep time.Duration) { m.opts.TombstoneRetention = keep }

const maxCompactionMarks = 64

// compacted notes that the log up to horizon is compacted now.
func (o *Offsets) compacted(horizon ledger.Position) {
	ms, now := decodeMarks(o.Compactions), time.Now().UnixMilli()
	if o.FirstLedger != 0 && horizon.Entry != ledger.NoEntry && len(ms.since(horizon)) == 0 {
		o.Compactions = append(ms.thin(maxCompactionMarks, func(m mark) int64 { return now - m.value }), mark{horizon, now}).encode()
	}
}

// compactedAgo returns the position up to which the log has been compacted for at least age. A negative age is never reached.
func (o *Offsets) compactedAgo(age time.Duration) ledger.Position {
	last := ledger.Earliest
	for _, m := range decodeMarks(o.Compactions) {
		if age < 0 || time.Since(time.UnixMilli(m.value)) < age {
			break
		}
		last = m.at
	}
	return last
}

// NeedsNumbering reports that the log has no offsets yet, or has entries from before it got them that can still be given some.
func (m *ManagedLedger) NeedsNumbering() bool {
	info := &m.list.info
	return !info.offsetsInUse() && (info.Offsets.FirstLedger == 0 || info.hasEntriesBefore(info.Offsets.FirstLedger))
}

func (i *Info) hasEntriesBefore(first ledger.ID) bool {
	if len(i.Ledgers) > 0 && i.Ledgers[0].ID < first {
		return true
	}
	c := i.Compacted
	return c != nil && c.Entries > 0 && c.First.Ledger < first
}

// BeginNumbering stores the offsets of the entries that have been counted. Nothing is trimmed until EndNumbering, which belongs to the
// next opening. done is as in UseOffsets.
func (m *ManagedLedger) BeginNumbering(earlier []byte, done func()) {
	m.assertCurrent()
	if m.state != stateOpen {
		return
	}
	m.list.change(func(info *Info) {
		info.Format, info.Offsets.Numbering, info.Offsets.Earlier = formatNumbered, true, earlier
	}, done)
}

// Numbers are the offsets of all entries that a log has.
type Numbers struct {
	Earlier    []byte
	Start, End int64
	LatestTime int64
}

// EndNumbering makes the current ledger, which must be empty, the first whose entries carry offsets. done is as in UseOffsets.
func (m *ManagedLedger) EndNumbering(n Numbers, done func()) {
	m.assertCurrent()
	s := m.shared.snapshot()
	m.list.change(func(info *Info) {
		info.NextIndex = uint64(n.End)
		info.Offsets = Offsets{
			FirstLedger: s.open().ref.ID, InUse: true, Numbered: true, Earlier: n.Earlier,
			Checkpoint: Checkpoint{At: s.last(), LatestTime: n.LatestTime},
		}
		if info.Compacted != nil {
			c := *info.Compacted
			c.StartOffset, c.HasOffsets = n.Start, true
			info.Compacted = &c
		}
	}, func() {
		m.shared.compacted.Store(m.list.info.Compacted)
		done()
	})
}

// OffsetsInUse is ManagedLedger.OffsetsInUse for the value of a topic's key. It is false if that cannot be read.
func OffsetsInUse(value []byte) bool {
	info, err := DecodeInfo(value)
	return err == nil && info.offsetsInUse()
}

// CompactedAgo returns a position up to which all entries were stored at least age ago, although the log may no longer have them.
func (m *ManagedLedger) CompactedAgo(age time.Duration) ledger.Position {
	return m.list.info.Offsets.compactedAgo(age)
}
