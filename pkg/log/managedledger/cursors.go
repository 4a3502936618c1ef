package managedledger

import (
	"slices"

	"geminga/pkg/log/cursor"
	"geminga/pkg/log/logerror"
	"geminga/pkg/storage/ledger"
)

// OpenCursor opens, recovers or creates a cursor. done runs on the cursor's executor, never inline. An error that is
// ErrLost says that a newer owner exists.
func (m *ManagedLedger) OpenCursor(o cursor.Options, done func(*cursor.Cursor, error)) {
	m.assertCurrent()
	if m.state != stateOpen {
		o.Executor.PostFunc(func() { done(nil, logerror.ErrClosed) })
		return
	}
	m.cursors.Open(o, done)
}

// DeleteCursor permanently removes a durable cursor, whether it is open or not. done runs on the executor, never inline.
func (m *ManagedLedger) DeleteCursor(name string, done func(error)) {
	m.assertCurrent()
	m.cursors.Delete(name, done)
}

// Cursors returns the names of the durable cursors.
func (m *ManagedLedger) Cursors() []string { return slices.Clone(m.cursors.Durable()) }

// HasConsumersCursor reports that a stored cursor, which is not open yet, is no replicator's.
func (m *ManagedLedger) HasConsumersCursor(name string) bool { return m.cursors.HasConsumers(name) }

func (m *ManagedLedger) cursorEnv() cursor.Env {
	o := &m.opts
	return cursor.Env{
		Key: m.key, Epoch: m.env.Epoch, Log: &m.shared, Store: m.env.Store, Owner: ownerOfCursors{m}, Logger: m.log,
		Settings: cursor.Settings{
			OpenTimeout: o.OpenTimeout, CloseTimeout: o.CloseTimeout, LedgerStallTimeout: o.LedgerStallTimeout,
			MaxEntriesPerLedger: o.CursorMaxEntriesPerLedger, FlushInterval: o.CursorFlushInterval,
			MaxUnackedRanges: o.MaxUnackedRanges, MaxBatchDeletedIndexes: o.MaxBatchDeletedIndexes,
			MaxUnackedRangesInMetadata: o.MaxUnackedRangesInMetadata,
		},
	}
}

// ownerOfCursors brings what cursors report to the topic's executor.
type ownerOfCursors struct{ m *ManagedLedger }

func (o ownerOfCursors) MarkMoved() { o.m.env.Executor.PostFunc(o.m.trimmer.trim) }

func (o ownerOfCursors) Discard(ref ledger.Ref) { o.m.trimmer.discard(ref) }

func (o ownerOfCursors) Lost(err error) { o.m.env.Executor.PostFunc(func() { o.m.lose(err) }) }
