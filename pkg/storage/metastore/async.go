package metastore

import (
	"geminga/pkg/storage/metadata"
)

// Async is asynchronous access to the metadata. The rules for done are those of Bookies.
type Async interface {
	// Get returns the item; Version 0 means absent.
	Get(key string, done func(metadata.Item, error))
	// List returns all items whose key starts with prefix, in order of key.
	List(prefix string, done func([]metadata.Item, error))
	// Commit applies a transaction. A failed condition is Outcome.Err = metadata.ErrBadVersion with a nil error; after any
	// other error the transaction may have been applied, or may still be, and the caller must read to find out.
	Commit(txn metadata.Txn, done func(metadata.Outcome, error))
}
