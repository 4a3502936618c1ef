package versionedkey

import (
	"bytes"
	"errors"
	"fmt"
	"time"

	"geminga/pkg/log/logerror"
	"geminga/pkg/storage/ledger"
	"geminga/pkg/storage/metadata"
	"geminga/pkg/storage/metastore"
	"geminga/pkg/sys/executor"
)

// Key writes a metadata key by compare-and-set, on the version that its owner last wrote or read. It runs on one executor.
//
// After an unknown outcome the put may have been applied, may still be, or never. The key is then read back:
//
//	our value is there       → the put was applied
//	the version is unchanged → the put is sent again. If the first still arrives, only one of the two succeeds, because both
//	                           expect the same version
//	anything else            → somebody else writes this key: errConflict
//
// So an owner's values must differ from each other, unless it does not matter which of two equal ones was written.
type Key struct {
	Store    metastore.Async
	Executor *executor.Executor
	Name     string
	Version  int64
	PutAt    int64 // Unix milliseconds

	value   []byte // being put; nil: being deleted
	others  []metadata.Operation
	done    func(error)
	retries int
	stopped bool
}

const (
	retryFirst = 5 * time.Millisecond
	retryMax   = time.Second
)

// Backoff doubles from retryFirst to retryMost.
func Backoff(n int) time.Duration { return min(retryFirst<<min(n, 20), retryMax) }

// Put writes the value; only one put may be under way. done gets nil, errConflict, or an error that no retry can fix.
func (k *Key) Put(value []byte, done func(error)) { k.PutWith(value, nil, done) }

// PutWith is Put in one transaction with operations on other keys.
func (k *Key) PutWith(value []byte, others []metadata.Operation, done func(error)) {
	k.value, k.others, k.done, k.retries = value, others, done, 0
	k.PutAt = time.Now().UnixMilli()
	k.commit()
}

// Remove deletes the key. done as in put.
func (k *Key) Remove(done func(error)) { k.Put(nil, done) }

// Stop fails a put under way with ErrClosed; its outcome stays unknown.
func (k *Key) Stop() {
	k.stopped = true
	k.finish(logerror.ErrClosed)
}

func (k *Key) commit() {
	op := metadata.Put(k.Name, k.value)
	if k.value == nil {
		op = metadata.Delete(k.Name)
	}
	txn := metadata.Txn{}.If(k.Name, k.Version).Then(op).Then(k.others...)
	k.Store.Commit(txn, func(out metadata.Outcome, err error) {
		k.Executor.PostFunc(func() { k.committed(out, err) })
	})
}

func (k *Key) committed(out metadata.Outcome, err error) {
	switch {
	case k.stopped:
	case errors.Is(err, ledger.ErrShutdown):
		k.finish(err)
	case err != nil:
		k.retry(k.readBack)
	case out.Err == nil:
		k.Version = out.Versions[0]
		k.finish(nil)
	case errors.Is(out.Err, metadata.ErrBadVersion):
		// Either somebody else has put, or an earlier attempt of ours has.
		k.readBack()
	default:
		k.finish(fmt.Errorf("managedledger: put %s: %w", k.Name, out.Err))
	}
}

func (k *Key) readBack() {
	k.Store.Get(k.Name, func(item metadata.Item, err error) {
		k.Executor.PostFunc(func() { k.compare(item, err) })
	})
}

func (k *Key) compare(item metadata.Item, err error) {
	switch {
	case k.stopped:
	case errors.Is(err, ledger.ErrShutdown):
		k.finish(err)
	case err != nil:
		k.retry(k.readBack)
	case item.Version == k.Version:
		k.retry(k.commit)
	case k.value == nil && item.Version == 0,
		k.value != nil && item.Version != 0 && bytes.Equal(item.Value, k.value):
		k.Version = item.Version
		k.finish(nil)
	default:
		k.finish(fmt.Errorf("%w: %s at version %d, not %d", logerror.ErrConflict, k.Name, item.Version, k.Version))
	}
}

func (k *Key) retry(step func()) {
	k.Executor.After(Backoff(k.retries), executor.Func(func() {
		if !k.stopped {
			step()
		}
	}))
	k.retries++
}

func (k *Key) finish(err error) {
	if done := k.done; done != nil {
		k.done, k.value, k.others = nil, nil, nil
		done(err)
	}
}
