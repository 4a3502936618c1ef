package broker

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"

	"geminga/pkg/metadata"
)

// The metadata for callers that may block. An answer that does not come is errMetadata.

// errConflict says that a record has changed since it was read. Server.retry begins again on it.
var errConflict = errors.New("another request has changed the same record, try again")

func unreachable(err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("%w: %w", errMetadata, err)
}

func (d Directory) get(ctx context.Context, key string) (metadata.Item, error) {
	item, err := await(ctx, "read "+key, func(done func(metadata.Item, error)) { d.server.opts.Store.Get(key, done) })
	return item, unreachable(err)
}

func (d Directory) has(ctx context.Context, key string) (bool, error) {
	item, err := d.get(ctx, key)
	return item.Version != 0, err
}

func (d Directory) items(ctx context.Context, prefix string) ([]metadata.Item, error) {
	items, err := await(ctx, "list "+prefix, func(done func([]metadata.Item, error)) { d.server.opts.Store.List(prefix, done) })
	return items, unreachable(err)
}

// commit applies a transaction; a condition that does not hold is errConflict.
func (d Directory) commit(ctx context.Context, txn metadata.Txn) (metadata.Outcome, error) {
	out, err := await(ctx, "write "+txn.Ops[0].Key, func(done func(metadata.Outcome, error)) { d.server.opts.Store.Commit(txn, done) })
	switch {
	case err != nil:
		return out, unreachable(err)
	case errors.Is(out.Err, metadata.ErrBadVersion):
		return out, errConflict
	}
	return out, out.Err
}

// put writes a key that has the version; conflict is the error when it has another one.
func (d Directory) put(ctx context.Context, key string, version int64, value any, conflict error) error {
	b, err := json.Marshal(value)
	if err != nil {
		return err
	}
	if _, err = d.commit(ctx, metadata.Txn{}.If(key, version).Then(metadata.Put(key, b))); errors.Is(err, errConflict) {
		return conflict
	}
	return err
}
