package topic

import (
	"slices"
	"time"

	"geminga/pkg/messaging/managedledger"
	"geminga/pkg/messaging/offload"
	"geminga/pkg/messaging/topicstats"
	"geminga/pkg/storage/ledger"
)

// Offload returns the state of the topic's offloading.
func (t *Topic) Offload() *offload.Tracker { return &t.offload }

// BeginOffload gives done the step that is due with the log on which to carry it out, or nil. offload.Tracker.End must follow a
// step. done runs on the topic's executor, perhaps inline.
func (t *Topic) BeginOffload(done func(*managedledger.ManagedLedger, offload.Step)) {
	m, err := t.managedLedger()
	if err != nil {
		done(nil, offload.Step{})
		return
	}
	answer := t.untilClosed(func(err error) {
		if err == nil {
			if step, due := t.offload.Begin(t.offloadLog(), time.Now()); due {
				done(m, step)
				return
			}
		}
		done(nil, offload.Step{})
	})
	if stats := m.Stats(); stats.CopiedBytes == stats.StoreOnlyBytes {
		answer(nil)
		return
	}
	t.dedup.SnapshotNow(func() { answer(nil) }) // the entries after the last snapshot stay on the bookies
}

func (t *Topic) offloadLog() offload.Log {
	m := t.managed
	return offload.Log{Ledgers: m.Ledgers(), OpenBytes: m.CurrentBytes(), Stays: func(id ledger.ID) bool {
		return !m.MayRelease(id) || t.txns.hasPageIn(id)
	}}
}

// summarizeOffload counts the current ledger as closed, which it will be.
func (t *Topic) summarizeOffload(s *Summary) {
	log := t.offloadLog()
	log.Ledgers = slices.Clone(log.Ledgers)
	current := t.managed.LastConfirmed()
	for i := range log.Ledgers {
		if l := &log.Ledgers[i]; !l.Closed && l.ID == current.Ledger && current.Entry != ledger.NoEntry {
			l.Closed, l.Bytes, l.ClosedAt = true, log.OpenBytes, time.Now().UnixMilli()
		}
	}
	log.OpenBytes = 0
	stats := t.managed.Stats()
	s.Offload, s.OffloadDue = t.offload.Rules(), topicstats.Millis(t.offload.Due(log))
	s.CopiedBytes, s.StoreOnlyBytes = stats.CopiedBytes, stats.StoreOnlyBytes
}

func (t *Topic) offloadStats(log *managedledger.Stats) topicstats.Offload {
	status := t.offload.Status()
	st := topicstats.Offload{
		OffloadedStorageSize: log.CopiedBytes, StoreOnlySize: log.StoreOnlyBytes, LastOffloadLedgerID: int64(status.LastLedger),
		LastOffloadSuccessTimeStamp: topicstats.Millis(status.LastSuccess),
		LastOffloadFailureTimeStamp: topicstats.Millis(status.LastFailure),
	}
	if status.LastError != nil {
		st.OffloadError = status.LastError.Error()
	}
	return st
}

// openedRestored stores what the first opening after a restore has read, so that no later one waits for the object store.
func (t *Topic) openedRestored() {
	t.txns.endRestored()
	if r := t.managed.Restored(); r != nil && !r.Opened {
		t.managed.SaveCheckpoint()
		t.dedup.SnapshotNow(func() {})
	}
}

// RestoredAt returns when the topic came from a backup, or the zero time.
func (t *Topic) RestoredAt() time.Time {
	if r := t.managed.Restored(); r != nil {
		return time.UnixMilli(r.At)
	}
	return time.Time{}
}
