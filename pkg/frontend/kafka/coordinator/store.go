package coordinator

import (
	"cmp"
	"context"

	"geminga/pkg/storage/metadata"
	"geminga/pkg/storage/metastore"
)

// blockingStore implements groupoffsets.Store.
type blockingStore struct{ async metastore.Async }

func (s blockingStore) List(ctx context.Context, prefix string) ([]metadata.Item, error) {
	return await(ctx, func(done func([]metadata.Item, error)) { s.async.List(prefix, done) })
}

func (s blockingStore) Commit(ctx context.Context, txn metadata.Txn) (metadata.Outcome, error) {
	out, err := await(ctx, func(done func(metadata.Outcome, error)) { s.async.Commit(txn, done) })
	return out, cmp.Or(err, out.Err)
}

// await waits for a request to the metadata.
func await[T any](ctx context.Context, start func(done func(T, error))) (zero T, _ error) {
	type result struct {
		value T
		err   error
	}
	done := make(chan result, 1)
	start(func(v T, err error) { done <- result{v, err} })
	select {
	case r := <-done:
		return r.value, r.err
	case <-ctx.Done():
		return zero, context.Cause(ctx)
	}
}
