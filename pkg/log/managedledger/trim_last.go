package managedledger

import (
	"encoding/json"
	"time"

	"geminga/pkg/log/ledgerlist"
	"geminga/pkg/log/sharedlog"
	"geminga/pkg/storage/ledger"
)

// Keeper is what the log's user derives from its newest entries, and has to keep otherwise when those are trimmed.
type Keeper struct {
	NextIndex func() uint64 // is stored with the list; see ManagedLedger.NextIndex
	// Release asks to move Hold to the log's end.
	Release func()
	// Checkpoint covers all completed ops. It is nil for a log without offsets.
	Checkpoint func() ledgerlist.Checkpoint
	// Transactions covers all completed ops too. It is called only after UseTransactions, by this owner or an earlier one.
	Transactions func() *ledgerlist.Transactions
	// Replication is stored with every put of the list, like Checkpoint. It may be nil.
	Replication func() json.RawMessage
	// Readers gives done the first entry that a reader without a cursor needs, on the topic's executor. It is asked before each
	// trim. HasGroups reports that some of those readers store their positions. Both may be nil.
	Readers   func(done func(first ledger.Position))
	HasGroups func() bool
}

// TrimToEnd lets trimming take the ledger with the last entry too. Call it when nothing has to be recovered from that entry.
func (m *ManagedLedger) TrimToEnd(k Keeper) {
	m.assertCurrent()
	t := &m.trimmer
	t.keeper = &k
	if t.retains() || len(m.cursors.Durable()) > 0 { // else the topic may have been opened for its first subscription
		t.trim()
	}
	t.scheduleCheck()
	m.measureForRetention(func() {})
}

// NextIndex returns what Keeper.NextIndex gave when ledgers were last trimmed.
func (m *ManagedLedger) NextIndex() uint64 { return m.list.info.NextIndex }

// ReplicationState returns what Keeper.Replication gave when the list was last stored.
func (m *ManagedLedger) ReplicationState() json.RawMessage { return m.list.info.Replication }

// ReplicationStateIn is ManagedLedger.ReplicationState for the value of a topic's key. It is nil if that cannot be read.
func ReplicationStateIn(value []byte) json.RawMessage {
	info, err := ledgerlist.Decode(value)
	if err != nil {
		return nil
	}
	return info.Replication
}

// SaveReplicationState stores the list. done runs when that is stored, and never if the managed ledger ends first.
func (m *ManagedLedger) SaveReplicationState(done func()) {
	m.assertCurrent()
	m.list.change(func(*ledgerlist.Info) {}, done)
}

func (t *trimmer) retains() bool { return t.opts.RetentionTime != 0 && t.opts.RetentionBytes != 0 }

// lastKeptFor is how long after the last entry its ledger stays, even if nobody needs it. A topic in use thus does not replace
// its ledger whenever its subscriptions have caught up.
//
// Readers, and a first subscription that is yet to come, have acknowledged nothing. Unless retention says what they get, they
// get the time for which the ledger could have stayed open, whether the topic has moved or not.
func (t *trimmer) lastKeptFor(requested bool) time.Duration {
	durable := len(t.cursors.Durable())
	subscribed := durable > 0 || requested && t.keeper.HasGroups != nil && t.keeper.HasGroups()
	switch {
	case !t.retains() && (!subscribed && t.shared.Compacted.Load() == nil || t.cursors.CountOpen() > durable):
		return t.opts.MaxRolloverTime
	case requested:
		return 0
	}
	return t.opts.RetentionCheckInterval
}

// keepsLast reports that the ledger with the last entry stays for that entry's sake.
func (t *trimmer) keepsLast(s sharedlog.Snapshot) bool {
	return t.keeper == nil || time.Since(t.arrivals.storedAt(s.Last())) < t.lastKeptFor(t.requests > 0)
}

// currentUnneeded reports that the current ledger has entries, and would be trimmed if it were closed.
func (t *trimmer) currentUnneeded() bool {
	s := t.shared.Snapshot()
	from, ok := t.firstNeeded(s)
	return ok && s.End >= 0 && s.Last().Less(from) && !t.retained(s.Last(), 0)
}

// freeIdle takes the next step towards trimming the newest entries of an idle topic.
func (t *trimmer) freeIdle() {
	switch s := t.shared.Snapshot(); {
	case s.Total() == 0 || t.keepsLast(s):
	case t.holding && t.hold.Less(s.Last()):
		t.keeper.Release()
	case t.currentUnneeded():
		t.roll(func() {})
	}
}

// EndOfOldestLedger returns the last entry of the ledger that is trimmed next.
func (m *ManagedLedger) EndOfOldestLedger() ledger.Position { return m.shared.Snapshot().LastOf(0) }

// TrimDue returns when the oldest ledger is trimmed if nothing but time passes, or false if that never happens. It does not ask
// Keeper.Readers.
func (m *ManagedLedger) TrimDue() (time.Time, bool) {
	m.assertCurrent()
	t, s := &m.trimmer, m.shared.Snapshot()
	end := s.LastOf(0)
	if from, ok := t.firstUnread(s); !ok || s.Total() == 0 || !end.Less(from) {
		return time.Time{}, false
	}
	var wait time.Duration
	if t.retained(end, t.newerBytes(s)-s.Segments[0].Bytes) {
		if wait = t.opts.RetentionTime; wait < 0 {
			return time.Time{}, false
		}
	}
	if end == s.Last() {
		wait = max(wait, t.lastKeptFor(false))
	}
	due := m.arrivals.storedAt(end).Add(wait)
	if grace := t.graceEnd(end); grace.After(due) {
		return grace, true
	}
	return due, true
}
