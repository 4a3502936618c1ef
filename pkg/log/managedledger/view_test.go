package managedledger

import (
	"sync/atomic"
	"testing"

	"geminga/pkg/log/ledgerlist"
	"geminga/pkg/log/sharedlog"
	"geminga/pkg/storage/ledger"
)

// A reader whose view is outdated repeats a failed read at once.
func TestACompactionOutdatesOnlyTheViewsThatShowIt(t *testing.T) {
	var shared sharedlog.Log
	shared.View.Store(sharedlog.NewView(nil, ledger.Ref{ID: 1}, new(atomic.Int64)))
	whole := View{shared: &shared, log: shared.Snapshot()}
	logOnly := whole.Uncompacted()
	shared.Compacted.Store(&ledgerlist.Compacted{})
	if !whole.Outdated() || logOnly.Outdated() {
		t.Errorf("outdated: the whole view %t, that of the log %t", whole.Outdated(), logOnly.Outdated())
	}
}
