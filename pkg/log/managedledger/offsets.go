package managedledger

import (
	"time"

	"geminga/pkg/log/ledgerlist"
	"geminga/pkg/messaging/kafkaoffset"
	"geminga/pkg/storage/ledger"
)

// Offsets returns what is stored.
func (m *ManagedLedger) Offsets() ledgerlist.Offsets { return m.list.info.Offsets }

// SaveCheckpoint stores the list, for the sake of its Checkpoint and its Transactions.
func (m *ManagedLedger) SaveCheckpoint() {
	if m.state == stateOpen {
		m.list.refresh()
	}
}

// OffsetsInUse reports whether UseOffsets has succeeded, under any owner.
func (m *ManagedLedger) OffsetsInUse() bool { return m.list.info.OffsetsInUse() }

// UseOffsets makes the builds that know no offsets refuse the list. They would append entries without any, and misread Kafka's.
// done runs when that is stored, and never if the managed ledger ends first.
func (m *ManagedLedger) UseOffsets(done func()) {
	m.assertCurrent()
	m.list.change(func(info *ledgerlist.Info) {
		info.Offsets.InUse = info.Format >= ledgerlist.FormatTransactions
		if !info.Offsets.InUse {
			info.Format = ledgerlist.FormatOffsets
		}
	}, done)
}

// SetStart raises Offsets.Start and Offsets.StartLedger. Retention no longer keeps the ledgers before that one; cursors do. done
// is as in UseOffsets.
func (m *ManagedLedger) SetStart(offset int64, in ledger.ID, done func()) {
	m.assertCurrent()
	m.list.change(func(info *ledgerlist.Info) {
		info.Offsets.Start, info.Offsets.StartLedger = max(info.Offsets.Start, offset), max(info.Offsets.StartLedger, in)
	}, func() {
		done()
		m.Truncate(in, func() {})
	})
}

// HasImports reports whether UseImports has succeeded, under any owner.
func (m *ManagedLedger) HasImports() bool { return m.list.info.Offsets.Imported }

// UseImports makes the builds that know no imported entries refuse the list, and raises Offsets.Start. UseOffsets must have
// succeeded, and done is as there.
func (m *ManagedLedger) UseImports(start int64, done func()) {
	m.assertCurrent()
	m.list.change(func(info *ledgerlist.Info) {
		info.Format = max(info.Format, ledgerlist.FormatImports)
		info.Offsets.InUse, info.Offsets.Imported = true, true
		info.Offsets.Start = max(info.Offsets.Start, start)
	}, done)
}

// HasShares reports whether UseShares has succeeded, under any owner.
func (m *ManagedLedger) HasShares() bool { return m.list.info.Offsets.Shared }

// UseShares makes the builds that know no share groups refuse the list. UseOffsets must have succeeded, and done is as there.
func (m *ManagedLedger) UseShares(done func()) {
	m.assertCurrent()
	m.list.change(func(info *ledgerlist.Info) {
		info.Format = max(info.Format, ledgerlist.FormatShares)
		info.Offsets.InUse, info.Offsets.Shared = true, true
	}, done)
}

// Gaps returns the offsets that restores have left out.
func (m *ManagedLedger) Gaps() kafkaoffset.Gaps { return m.list.info.Gaps }

// AfterGaps returns the offset after those, also after one that AddGap has yet to store.
func (m *ManagedLedger) AfterGaps() int64 { return m.list.info.AfterGaps() }

// OwesGap reports that the log has been restored, and that AddGap has not succeeded since, under any owner.
func (m *ManagedLedger) OwesGap() bool { return m.list.info.ResumeAt != 0 }

// AddGap stores the gap that follows the end of a restored log. done is as in UseOffsets.
func (m *ManagedLedger) AddGap(end int64, done func()) {
	m.assertCurrent()
	m.list.change(func(info *ledgerlist.Info) { info.AddGap(end) }, done)
}

// ConfirmOwner stores the list, which fails if the log has a later owner. done is as in UseOffsets.
func (m *ManagedLedger) ConfirmOwner(done func()) {
	m.assertCurrent()
	m.list.change(func(*ledgerlist.Info) {}, done)
}

// SetTombstoneRetention overrides the time that is given to Compaction.TombstonesNeeded, unless it is 0.
func (m *ManagedLedger) SetTombstoneRetention(keep time.Duration) { m.opts.TombstoneRetention = keep }

// NeedsNumbering reports that the log has no offsets yet, or has entries from before it got them that can still be given some.
func (m *ManagedLedger) NeedsNumbering() bool {
	info := &m.list.info
	return !info.OffsetsInUse() && (info.Offsets.FirstLedger == 0 || info.HasEntriesBefore(info.Offsets.FirstLedger))
}

// BeginNumbering stores the offsets of the entries that have been counted. Nothing is trimmed until EndNumbering, which belongs
// to the next opening. done is as in UseOffsets.
func (m *ManagedLedger) BeginNumbering(earlier []byte, done func()) {
	m.assertCurrent()
	if m.state != stateOpen {
		return
	}
	m.list.change(func(info *ledgerlist.Info) {
		info.Format = max(info.Format, ledgerlist.FormatNumbered)
		info.Offsets.Numbering, info.Offsets.Earlier = true, earlier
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
	s := m.shared.Snapshot()
	m.list.change(func(info *ledgerlist.Info) {
		if after := info.AfterGaps(); after > 0 && n.Start >= after { // else the count is from before the backup
			info.SetGaps(kafkaoffset.Gaps{{To: n.Start}})
		}
		info.NextIndex = uint64(n.End) // only now, since AfterGaps reads it
		info.Offsets = ledgerlist.Offsets{
			FirstLedger: s.Open().Ref.ID, InUse: true, Numbered: true, Earlier: n.Earlier,
			Checkpoint: ledgerlist.Checkpoint{At: s.Last(), LatestTime: n.LatestTime},
		}
		if info.Compacted != nil {
			c := *info.Compacted
			c.StartOffset, c.HasOffsets = n.Start, true
			info.Compacted = &c
		}
	}, func() {
		m.shared.Compacted.Store(m.list.info.Compacted)
		done()
	})
}

// OffsetsInUse is ManagedLedger.OffsetsInUse for the value of a topic's key. It is false if that cannot be read.
func OffsetsInUse(value []byte) bool {
	info, err := ledgerlist.Decode(value)
	return err == nil && info.OffsetsInUse()
}

// CompactedAgo returns a position up to which all entries were stored at least age ago, although the log may no longer have them.
func (m *ManagedLedger) CompactedAgo(age time.Duration) ledger.Position {
	return m.list.info.Offsets.CompactedAgo(age)
}
