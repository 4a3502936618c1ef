package managedledger

import (
	"geminga/pkg/log/ledgerlist"
)

// Compacted returns the result of the last compaction, or nil. Any goroutine.
func (m *ManagedLedger) Compacted() *ledgerlist.Compacted { return m.shared.Compacted.Load() }

// DropCompacted deletes the compacted ledger, and makes a compaction under way fail. done runs when that is stored, and never
// if the managed ledger ends first.
func (m *ManagedLedger) DropCompacted(done func()) {
	m.assertCurrent()
	m.list.change((*ledgerlist.Info).DropCompacted, func() {
		m.shared.Compacted.Store(m.list.info.Compacted)
		m.trimmer.trim()
		done()
	})
}

// AwaitCompaction sets whether trimming keeps the log for a first compaction.
func (m *ManagedLedger) AwaitCompaction(await bool) { m.opts.AwaitCompaction = await }
