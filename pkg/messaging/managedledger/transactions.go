package managedledger

import "geminga/pkg/storage/ledger"

// formatTransactions is Info.Format once a transaction has used a topic. Builds without it would deliver aborted messages, and
// cannot read the notes of cursors.
const formatTransactions = "3"

// Transactions is the part of the list for a log that transactions have used. Like Checkpoint, it is what the log's user has derived
// from the entries up to At, and every put of the list has the newest one.
type Transactions struct {
	At       ledger.Position `json:"at"`
	Snapshot []byte          `json:"snapshot"`
}

// Transactions returns what is stored, or nil if no transaction has used the log.
func (m *ManagedLedger) Transactions() *Transactions { return m.list.info.Transactions }

// UseTransactions makes the builds that know no transactions refuse the list. From now on Keeper.Transactions must return a value.
// done runs when that is stored, and never if the managed ledger ends first.
func (m *ManagedLedger) UseTransactions(done func()) {
	m.assertCurrent()
	m.list.change(func(info *Info) {
		info.Offsets.InUse = info.offsetsInUse()
		info.Format = max(info.Format, formatTransactions)
		info.Transactions = &Transactions{} // the put takes it from Keeper.Transactions
	}, done)
}

// SetReadLimit makes cursors and compactions stop after p, and keeps the entries after it from being trimmed; ledger.Latest lifts
// the limit. It must not go below what was readable before. Waiting cursors notice a higher limit when the present call of
// Listener.Completed has returned.
func (m *ManagedLedger) SetReadLimit(p ledger.Position) {
	m.assertCurrent()
	if was := m.shared.readLimit.Load(); p == ledger.Latest {
		m.shared.readLimit.Store(nil)
	} else if was == nil || *was != p {
		m.shared.readLimit.Store(new(p))
	}
}

// LastReadable is LastConfirmed within the read limit. Any goroutine.
func (m *ManagedLedger) LastReadable() ledger.Position {
	s := m.shared.snapshot()
	if last := m.shared.readable(s); last != s.last() {
		return s.floor(last)
	}
	return s.last()
}

// readable returns the position up to which s may be read. A limit is set before the entries that it holds back are added, so it
// must be loaded after s.
func (l *sharedLog) readable(s snapshot) ledger.Position {
	if limit := l.readLimit.Load(); limit != nil {
		return minPosition(*limit, s.last())
	}
	return s.last()
}
