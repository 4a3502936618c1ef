package managedledger

import (
	"geminga/pkg/storage/ledger"
)

// Waiter returns what the bookies answer about the current ledger to.
func Waiter(m *ManagedLedger) ledger.Waiter { return m.appender.current }
