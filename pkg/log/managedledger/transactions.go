package managedledger

import (
	"geminga/pkg/log/ledgerlist"
	"geminga/pkg/storage/ledger"
)

// Transactions returns what is stored, or nil if no transaction has used the log.
func (m *ManagedLedger) Transactions() *ledgerlist.Transactions { return m.list.info.Transactions }

// UseTransactions makes the builds that know no transactions refuse the list. From now on Keeper.Transactions must return a
// value. done runs when that is stored, and never if the managed ledger ends first.
func (m *ManagedLedger) UseTransactions(done func()) {
	m.assertCurrent()
	m.list.change(func(info *ledgerlist.Info) {
		info.Offsets.InUse = info.OffsetsInUse()
		info.Format = max(info.Format, ledgerlist.FormatTransactions)
		info.Transactions = &ledgerlist.Transactions{} // the put takes it from Keeper.Transactions
	}, done)
}

// SetReadLimit makes cursors and compactions stop after p, and keeps the entries after it from being trimmed; ledger.Latest lifts
// the limit. It must not go below what was readable before. Waiting cursors notice a higher limit when the present call of
// Listener.Completed has returned.
func (m *ManagedLedger) SetReadLimit(p ledger.Position) {
	m.assertCurrent()
	was := m.shared.ReadLimit.Load()
	if p == ledger.Latest {
		m.shared.ReadLimit.Store(nil)
	} else if was == nil || *was != p {
		m.shared.ReadLimit.Store(new(p))
	}
}

// LastReadable is LastConfirmed within the read limit. Any goroutine.
func (m *ManagedLedger) LastReadable() ledger.Position {
	s := m.shared.Snapshot()
	if last := m.shared.Readable(s); last != s.Last() {
		return s.Floor(last)
	}
	return s.Last()
}
