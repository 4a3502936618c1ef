package topic

import (
	"slices"
	"time"

	"geminga/pkg/backups/offload"
	"geminga/pkg/log/managedledger"
	"geminga/pkg/storage/ledger"
	"geminga/pkg/topics/dedup"
	"geminga/pkg/topics/topicstats"
)

// Offloader knows when a topic's ledgers are due to go to an object store, and which of them must also stay on the bookies. The
// broker does the copying. It runs on the topic's executor.
type Offloader struct {
	*core
	dedup *dedup.Deduplicator // nil: off
	txns  *Transactions

	offload.Tracker
}

// NextStep gives done the step that is due with the log on which to carry it out, or nil. End must follow a
// step. done runs on the topic's executor, perhaps inline.
func (o *Offloader) NextStep(done func(*managedledger.ManagedLedger, offload.Step)) {
	m, err := o.managedLedger()
	if err != nil {
		done(nil, offload.Step{})
		return
	}
	answer := o.untilClosed(func(err error) {
		if err == nil {
			if step, due := o.Begin(o.ledgers(), time.Now()); due {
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
	o.dedup.SnapshotNow(func() { answer(nil) }) // the entries after the last snapshot stay on the bookies
}

func (o *Offloader) ledgers() offload.Log {
	m := o.managed
	return offload.Log{Ledgers: m.Ledgers(), OpenBytes: m.CurrentBytes(), Stays: func(id ledger.ID) bool {
		return !m.MayRelease(id) || o.txns.hasPageIn(id)
	}}
}

// summarize counts the current ledger as closed, which it will be.
func (o *Offloader) summarize(s *Summary) {
	log := o.ledgers()
	log.Ledgers = slices.Clone(log.Ledgers)
	current := o.managed.LastConfirmed()
	for i := range log.Ledgers {
		if l := &log.Ledgers[i]; !l.Closed && l.ID == current.Ledger && current.Entry != ledger.NoEntry {
			l.Closed, l.Bytes, l.ClosedAt = true, log.OpenBytes, time.Now().UnixMilli()
		}
	}
	log.OpenBytes = 0
	stats := o.managed.Stats()
	s.Offload, s.OffloadDue = o.Rules(), topicstats.Millis(o.Due(log))
	s.CopiedBytes, s.StoreOnlyBytes = stats.CopiedBytes, stats.StoreOnlyBytes
}

func (o *Offloader) stats(log *managedledger.Stats) topicstats.Offload {
	status := o.Status()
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
