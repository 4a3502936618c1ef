package schema

import (
	"context"
	"errors"
	"fmt"

	"geminga/pkg/storage/metadata"
)

// Store is the cluster's metadata. Each method calls done once, on any goroutine.
type Store interface {
	// Get returns the item; Version 0 means absent.
	Get(key string, done func(metadata.Item, error))
	// List returns all items whose key starts with prefix.
	List(prefix string, done func([]metadata.Item, error))
	// Commit applies a transaction. An error beside the Outcome leaves open whether it was applied.
	Commit(txn metadata.Txn, done func(metadata.Outcome, error))
}

func unavailable(cause error) error { return fmt.Errorf("%w: %w", ErrUnavailable, cause) }

// await makes a call of the Store and waits for its answer.
func await[A, V any](ctx context.Context, call func(A, func(V, error)), argument A) (none V, err error) {
	if err := ctx.Err(); err != nil {
		return none, unavailable(err)
	}
	var value V
	done := make(chan error, 1)
	call(argument, func(v V, err error) {
		value = v
		done <- err
	})
	select {
	case err = <-done:
	case <-ctx.Done():
		err = ctx.Err()
	}
	if err != nil {
		return none, unavailable(err)
	}
	return value, nil
}

func (r *Registry) commit(ctx context.Context, txn metadata.Txn) error {
	outcome, err := await(ctx, r.store.Commit, txn)
	switch {
	case err != nil:
		return fmt.Errorf("%w: %w", err, errUncertain)
	case errors.Is(outcome.Err, metadata.ErrBadVersion):
		return errHeadMoved
	case outcome.Err != nil:
		return fmt.Errorf("%w: %w", ErrInvalid, outcome.Err)
	}
	return nil
}
