package metastore

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"geminga/pkg/storage/metadata"
	"geminga/pkg/sys/jobs"
)

// Store reads and writes the metadata for callers that may block. A call that gets no answer fails with ErrUnreachable.
type Store struct {
	Async Async // for callers that must not block
	Watch Watch // nil: changes are not watched
	Life  *Lifecycle
}

// Errors after which Store.Retry starts over.
var (
	ErrUnreachable = NewRetryableLocally("metadata is not reachable at the moment")
	// ErrConflict says that a record has changed since it was read.
	ErrConflict = NewRetryableLocally("another request has changed the same record, try again")
	// ErrNoOwner says that the owner record of a bundle is changing.
	ErrNoOwner = NewRetryableLocally("topic has no owner yet, look it up again")
)

// Timeout bounds a read of the metadata where the broker can go on without it. An election takes less.
const Timeout = 2 * time.Second

// New returns a store whose requests are not retried once the broker is closing. watch may be nil.
func New(store Async, watch Watch, life *Lifecycle) *Store {
	return &Store{store, watch, life}
}

// Unreachable makes an ErrUnreachable of the reason why no answer came.
func Unreachable(err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("%w: %w", ErrUnreachable, err)
}

// Get reads a key; Version is 0 if there is none.
func (m *Store) Get(ctx context.Context, key string) (metadata.Item, error) {
	item, err := jobs.Await(ctx, "read "+key, func(done func(metadata.Item, error)) { m.Async.Get(key, done) })
	return item, Unreachable(err)
}

// Has reports whether a key exists.
func (m *Store) Has(ctx context.Context, key string) (bool, error) {
	item, err := m.Get(ctx, key)
	return item.Version != 0, err
}

// List reads the keys below a prefix, in order.
func (m *Store) List(ctx context.Context, prefix string) ([]metadata.Item, error) {
	items, err := jobs.Await(ctx, "list "+prefix, func(done func([]metadata.Item, error)) { m.Async.List(prefix, done) })
	return items, Unreachable(err)
}

// Commit applies a transaction; a condition that does not hold is ErrConflict.
func (m *Store) Commit(ctx context.Context, txn metadata.Txn) (metadata.Outcome, error) {
	out, err := jobs.Await(ctx, "write "+txn.Ops[0].Key, func(done func(metadata.Outcome, error)) { m.Async.Commit(txn, done) })
	switch {
	case err != nil:
		return out, Unreachable(err)
	case errors.Is(out.Err, metadata.ErrBadVersion):
		return out, ErrConflict
	}
	return out, out.Err
}

// Put stores value as JSON if the key has the given version, and returns conflict if not.
func (m *Store) Put(ctx context.Context, key string, version int64, value any, conflict error) error {
	b, err := json.Marshal(value)
	if err != nil {
		return err
	}
	if _, err = m.Commit(ctx, metadata.Txn{}.If(key, version).Then(metadata.Put(key, b))); errors.Is(err, ErrConflict) {
		return conflict
	}
	return err
}

// Ping checks that the metadata can be read.
func (m *Store) Ping(ctx context.Context) error {
	answer := make(chan error, 1)
	m.Async.Get(metadata.ClusterKey, func(_ metadata.Item, err error) { answer <- err })
	select {
	case err := <-answer:
		return Unreachable(err)
	case <-ctx.Done():
		return Unreachable(ctx.Err())
	}
}

// RetryFor is how long a request is retried. Clients time out after 30 s, and should get the error before that.
const RetryFor = 18 * time.Second

// Retry calls try until it succeeds, fails for good, or RetryFor is over. It blocks.
func (m *Store) Retry(ctx context.Context, try func(context.Context) error) error {
	began := time.Now()
	for pause := 10 * time.Millisecond; ; pause = min(2*pause, time.Second) {
		err := try(ctx)
		if !RetryableLocally(err) || m.Life.Closing.Load() || time.Since(began) > RetryFor || !jobs.Receive(ctx, time.After(pause)) {
			return err
		}
	}
}

// Watch calls items with what is below prefix: first all of it, then every change (Version 0: deleted), until ctx ends.
// synced is true once the first are complete. It returns at once and reconnects by itself.
type Watch func(ctx context.Context, prefix string, items func(items []metadata.Item, synced bool))
