package managedledger

import (
	"time"

	"geminga/pkg/log/cursor"
	"geminga/pkg/log/ledgerlist"
	"geminga/pkg/storage/metadata"
)

// CreateOps returns the operations that create an empty managed ledger, for a caller that commits them under its own conditions.
// cursors are the items of another topic's cursors: the new topic gets one of the same name and properties for each, before its
// first entry. The last operation creates the topic's key.
func CreateOps(key string, cursors []metadata.Item) ([]metadata.Operation, error) {
	ops, err := cursor.CreateOps(key, cursors)
	if err != nil {
		return nil, err
	}
	value, err := (&ledgerlist.Info{CreatedAt: time.Now().UnixMilli()}).Encode()
	return append(ops, metadata.Put(key, value)), err
}
