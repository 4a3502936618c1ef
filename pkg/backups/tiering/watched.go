package tiering

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"geminga/pkg/backups/archive"
	"geminga/pkg/backups/objectstore"
)

// A request may take requestTime, and a second more for each slowestRate bytes, so that a store that hangs is noticed.
const (
	requestTime = 20 * time.Second
	slowestRate = 256 << 10
	batchTime   = time.Minute      // for one request that lists or deletes 1,000 objects
	listTime    = 30 * time.Minute // for all pages of a listing
	warnEvery   = time.Minute
)

type operation int

const (
	putting operation = iota
	getting
	listing
	deleting
	checking
	operations
)

func (o operation) String() string { return [...]string{"put", "get", "list", "delete", "check"}[o] }

// watched is a store whose requests are bounded in time and counted.
type watched struct {
	named Store
	log   *slog.Logger

	requests, failures  [operations]atomic.Int64
	written, read       atomic.Int64
	warned, warnedOfKey atomic.Int64 // Unix seconds
	lastFailure         atomic.Pointer[failure]
}

type failure struct {
	at  time.Time
	err error
}

func timeFor(bytes int64) time.Duration {
	return requestTime + time.Duration(bytes/slowestRate)*time.Second
}

// count takes the outcome of a request, and returns its error with the store's name.
func (w *watched) count(op operation, err error) error {
	w.requests[op].Add(1)
	if problem := objectstore.CredentialsProblem(w.named.Store); err == nil && problem != nil && warningIsDue(&w.warnedOfKey) {
		w.log.Warn("the object store works with the key that it has, but reading its credentials fails", "error", problem)
	}
	return w.failed(op, err)
}

func warningIsDue(warned *atomic.Int64) bool {
	now, last := time.Now().Unix(), warned.Load()
	return now-last >= int64(warnEvery.Seconds()) && warned.CompareAndSwap(last, now)
}

func (w *watched) failed(op operation, err error) error {
	if err == nil || errors.Is(err, context.Canceled) || errors.Is(err, objectstore.ErrNotFound) {
		return err
	}
	w.failures[op].Add(1)
	w.lastFailure.Store(&failure{time.Now(), err})
	if warningIsDue(&w.warned) {
		w.log.Warn("the object store fails; offloading, backups and reads of old messages wait for it", "operation", op.String(),
			"error", err)
	}
	return fmt.Errorf("%s in %s: %w", op, w.named.Address, err)
}

func (w *watched) Put(ctx context.Context, key string, data []byte) error {
	ctx, cancel := context.WithTimeout(ctx, timeFor(int64(len(data))))
	defer cancel()
	err := w.named.Put(ctx, key, data)
	if err == nil {
		w.written.Add(int64(len(data)))
	}
	return w.count(putting, err)
}

func (w *watched) Get(ctx context.Context, key string, offset, length int64) (io.ReadCloser, error) {
	ctx, cancel := context.WithCancelCause(ctx)
	b := &watchedBody{store: w, ctx: ctx, cancel: cancel}
	b.silence = time.AfterFunc(requestTime, func() { cancel(noAnswer(requestTime)) })
	var err error
	b.body, err = w.named.Get(ctx, key, offset, length)
	if err != nil {
		err = w.count(getting, explainEnd(ctx, err))
		b.end()
		return nil, err
	}
	b.silence.Stop()
	return b, w.count(getting, nil)
}

// watchedBody ends its request when a call has waited for requestTime. The time between calls does not count.
type watchedBody struct {
	store   *watched
	body    io.ReadCloser
	ctx     context.Context
	cancel  context.CancelCauseFunc
	silence *time.Timer
}

func (b *watchedBody) Read(p []byte) (int, error) {
	b.silence.Reset(requestTime)
	n, err := b.body.Read(p)
	b.silence.Stop()
	b.store.read.Add(int64(n))
	if err != nil && !errors.Is(err, io.EOF) {
		err = b.store.failed(getting, explainEnd(b.ctx, err))
	}
	return n, err
}

func (b *watchedBody) Close() error {
	defer b.end()
	b.silence.Reset(requestTime)
	return b.body.Close()
}

func (b *watchedBody) end() {
	b.silence.Stop()
	b.cancel(nil)
}

// whileProgressing runs a call that may take many requests. It ends the call when the store reports no progress for so long.
func whileProgressing(ctx context.Context, patience time.Duration, call func(context.Context) error) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	silence := time.AfterFunc(patience, func() { cancel(noAnswer(patience)) })
	defer silence.Stop()
	if err := call(objectstore.WithProgress(ctx, func() { silence.Reset(patience) })); err != nil {
		return explainEnd(ctx, err)
	}
	return nil
}

func noAnswer(waited time.Duration) error {
	return fmt.Errorf("no answer for %v: %w", waited, context.DeadlineExceeded)
}

// explainEnd replaces the error of a request that was cancelled because the store was silent, since that is a failure.
func explainEnd(ctx context.Context, err error) error { return cmp.Or(context.Cause(ctx), err) }

func (w *watched) List(ctx context.Context, prefix string) (objects []objectstore.Object, _ error) {
	patience := requestTime
	if strings.HasPrefix(prefix, archive.LedgersPrefix) && strings.Count(prefix, "/") <= 2 {
		patience = batchTime
	}
	ctx, cancel := context.WithTimeout(ctx, listTime)
	defer cancel()
	err := whileProgressing(ctx, patience, func(ctx context.Context) (err error) {
		objects, err = w.named.List(ctx, prefix)
		return err
	})
	return objects, w.count(listing, err)
}

func (w *watched) Delete(ctx context.Context, keys ...string) error {
	const keysAtOnce = 1000
	for some := range slices.Chunk(keys, keysAtOnce) {
		err := whileProgressing(ctx, batchTime, func(ctx context.Context) error { return w.named.Delete(ctx, some...) })
		if err := w.count(deleting, err); err != nil {
			return err
		}
	}
	return nil
}

// KeepsVersions counts no failure, because a store that works may refuse to tell.
func (w *watched) KeepsVersions(ctx context.Context) (bool, error) {
	ctx, cancel := context.WithTimeout(ctx, requestTime)
	defer cancel()
	keeps, err := objectstore.KeepsVersions(ctx, w.named.Store)
	if err != nil {
		return false, fmt.Errorf("ask %s whether it keeps versions: %w", w.named.Address, err)
	}
	return keeps, nil
}
