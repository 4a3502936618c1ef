package managedledger

import (
	"geminga/pkg/log/ledgerlist"
	"geminga/pkg/log/sharedlog"
	"geminga/pkg/storage/ledger"
)

// The done of the methods in this file runs when the change is stored, and never if the managed ledger ends first.

// Ledgers returns the list as it is stored. The caller must not change it.
func (m *ManagedLedger) Ledgers() []ledgerlist.Ledger { return m.list.info.Ledgers }

// CurrentBytes returns the size of the ledger that takes adds.
func (m *ManagedLedger) CurrentBytes() int64 { return m.appender.current.bytes }

// SetCopy records the Copy and the Bytes of a closed ledger that the bookies still have. The zero Copy forgets one.
func (m *ManagedLedger) SetCopy(copied ledgerlist.Ledger, done func()) {
	m.changeLedger(copied.ID, func(info *ledgerlist.Info, l *ledgerlist.Ledger) {
		info.UseStores()
		l.Copy, l.Bytes = copied.Copy, copied.Bytes
	}, done)
}

// Release has the bookies delete a ledger of which a store has a copy, unless MayRelease refuses that by then.
func (m *ManagedLedger) Release(id ledger.ID, done func()) {
	m.changeLedger(id, func(info *ledgerlist.Info, l *ledgerlist.Ledger) {
		if l.Copied() && m.MayRelease(id) {
			info.Deleting = append(info.Deleting, ledgerlist.DeletingLedger{ID: id, Group: l.Group})
			info.NextIndex = m.trimmer.keeper.NextIndex()
			l.Group = ledgerlist.NoGroup
		}
	}, func() {
		m.trimmer.scheduleCheck()
		done()
	})
}

// MayRelease is false for a ledger whose entries the next opening replays, since producers must not wait for a store. It is false
// for all while the bookies are far behind with deleting.
func (m *ManagedLedger) MayRelease(id ledger.ID) bool {
	t, s := &m.trimmer, m.shared.Snapshot()
	replayed := t.holding && t.hold.Less(s.Last()) && id >= s.Next(t.hold).Ledger
	return t.keeper != nil && t.mayTrim() && !replayed && len(m.list.info.Deleting) < maxDeleting
}

func (m *ManagedLedger) changeLedger(id ledger.ID, change func(*ledgerlist.Info, *ledgerlist.Ledger), done func()) {
	m.assertCurrent()
	if m.state != stateOpen {
		return
	}
	m.list.change(func(info *ledgerlist.Info) {
		if l := info.Find(id); l != nil && l.Closed && l.OnBookies() {
			change(info, l)
		}
	}, func() {
		if l := m.list.info.Find(id); l != nil && l.Closed {
			m.shared.ChangeClosed(id, func(seg *sharedlog.Segment) { *seg = sharedlog.SegmentOf(l) })
		}
		done()
	})
}

// Released reports that only a store has a ledger, and that no opening has to read it: if it has the last entry, NextIndex
// follows that entry.
func (m *ManagedLedger) Released(id ledger.ID) bool {
	l := m.list.info.Find(id)
	return l != nil && !l.OnBookies() && (id > m.shared.RestoredThrough || m.list.info.Restored.Opened)
}

// Restored returns nil unless the log has come from a backup.
func (m *ManagedLedger) Restored() *ledgerlist.Restored { return m.list.info.Restored }

// UsesStore reports that an object store has the oldest ledger, so that a read may take long. Any goroutine.
func (m *ManagedLedger) UsesStore() bool { return m.shared.Snapshot().Segments[0].Copy != nil }

// NotedBatchIndex returns the last index in the batch at p if that is an ordinary message which an upload has noted.
func (m *ManagedLedger) NotedBatchIndex(p ledger.Position) (int32, bool) {
	l := m.list.info.Find(p.Ledger)
	if l == nil || l.Copy.Last.Entries != int64(p.Entry)+1 {
		return 0, false
	}
	return l.Copy.Last.BatchIndex, true
}
