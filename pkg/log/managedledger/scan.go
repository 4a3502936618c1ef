package managedledger

import (
	"geminga/pkg/log/sharedlog"
	"geminga/pkg/storage/ledger"
	"geminga/pkg/sys/executor"
)

// Scan calls visit for the entries that are confirmed now, from a position on, until it returns false. visit must not keep the
// payload. Scan bypasses the cache. Any goroutine; visit and done run on exec, done possibly inline.
func (m *ManagedLedger) Scan(exec *executor.Executor, from ledger.Position, visit func(ledger.Entry) bool, done func(error)) {
	m.shared.Scan(exec, from, sharedlog.Snapshot.Ceil, visit, done)
}
