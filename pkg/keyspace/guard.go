package keyspace

import (
	"geminga/pkg/storage/metadata"
	"geminga/pkg/storage/metastore"
	"geminga/pkg/sys/invariant"
)

// Guard returns a store that panics when a key is written that the table does not have. It checks only in builds with the tag
// invariants, so every test that starts a broker also tests that the table is complete.
func (t *Table) Guard(store metastore.Async) metastore.Async {
	if !invariant.Enabled {
		return store
	}
	return guardedStore{store, t}
}

type guardedStore struct {
	metastore.Async
	table *Table
}

func (s guardedStore) Commit(txn metadata.Txn, done func(metadata.Outcome, error)) {
	for _, op := range txn.Ops {
		err := s.table.CheckKey(op.Key)
		invariant.Assert(err == nil || op.Kind == metadata.OpDelete, "%v", err)
	}
	s.Async.Commit(txn, done)
}
