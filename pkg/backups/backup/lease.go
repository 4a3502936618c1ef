package backup

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"sync"
	"time"

	"geminga/pkg/storage/metadata"
	"geminga/pkg/storage/metastore"
	"geminga/pkg/sys/jobs"
)

const (
	renewEvery = 2 * time.Second
	// leaseLapse is how long a lease must be seen unchanged before another broker takes it. No safety depends on that time: whatever
	// a holder does for good is followed or preceded by a renewal, which fails once it has been replaced.
	leaseLapse = 15 * time.Second
	leasePoll  = 100 * time.Millisecond
)

var errLeaseLost = errors.New("another broker has taken over the backups")

// lease is the right to change the cluster's backups and to delete its objects.
type lease struct {
	meta *metastore.Store
	lose context.CancelCauseFunc

	turn    chan struct{} // holds one while the two below are in use
	value   Lease
	version int64
}

// withLease waits for the lease, and runs work with a context that ends if it is lost.
func (s *Service) withLease(ctx context.Context, work func(context.Context, *lease) error) error {
	ctx, cancel := context.WithCancelCause(ctx)
	l := &lease{meta: s.env.Metadata, lose: cancel, turn: make(chan struct{}, 1), value: Lease{Holder: rand.Text()}}
	if err := l.acquire(ctx); err != nil {
		cancel(nil)
		return err
	}
	var renewing sync.WaitGroup
	renewing.Go(func() {
		for jobs.Receive(ctx, time.After(renewEvery)) {
			_ = l.renew(ctx) // it ends ctx if the lease is lost
		}
	})
	err := work(ctx, l)
	if err != nil && errors.Is(context.Cause(ctx), errLeaseLost) {
		err = errLeaseLost
	}
	cancel(nil)
	renewing.Wait()
	l.release(context.WithoutCancel(ctx))
	return err
}

func (l *lease) acquire(ctx context.Context) error {
	seen, since := int64(0), time.Now()
	for {
		item, err := l.meta.Get(ctx, LeaseKey)
		if err != nil {
			return err
		}
		if item.Version != seen {
			seen, since = item.Version, time.Now()
		}
		if item.Version == 0 || time.Since(since) >= leaseLapse {
			l.version = item.Version
			if err := l.put(ctx); !errors.Is(err, errLeaseLost) {
				return err
			}
		}
		if !jobs.Receive(ctx, time.After(leasePoll)) {
			return context.Cause(ctx)
		}
	}
}

// put stores the value on the version that this holder knows, or on one that a put of its own with a lost answer has made.
func (l *lease) put(ctx context.Context) error {
	value, err := json.Marshal(l.value)
	if err != nil {
		return err
	}
	return l.meta.Retry(ctx, func(ctx context.Context) error {
		out, err := l.meta.Commit(ctx, metadata.Txn{}.If(LeaseKey, l.version).Then(metadata.Put(LeaseKey, value)))
		if err == nil {
			l.version = out.Versions[0]
		}
		if !errors.Is(err, metastore.ErrConflict) {
			return err
		}
		return cmp.Or(l.readVersion(ctx), err)
	})
}

func (l *lease) readVersion(ctx context.Context) error {
	item, err := l.meta.Get(ctx, LeaseKey)
	if err != nil {
		return err
	}
	var stored Lease
	if json.Unmarshal(item.Value, &stored) != nil || stored.Holder != l.value.Holder {
		return errLeaseLost
	}
	l.version = item.Version
	return nil
}

// renew proves that nobody else has held the lease since it was acquired.
func (l *lease) renew(ctx context.Context) error { return l.change(ctx, func(*Lease) {}) }

// change is renew with another message to the brokers.
func (l *lease) change(ctx context.Context, edit func(*Lease)) error {
	l.turn <- struct{}{}
	defer func() { <-l.turn }()
	edit(&l.value)
	err := l.put(ctx)
	if errors.Is(err, errLeaseLost) {
		l.lose(err)
	}
	return err
}

// release ignores errors, after which the lease lapses.
func (l *lease) release(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, metastore.Timeout)
	defer cancel()
	if l.readVersion(ctx) == nil {
		_, _ = l.meta.Commit(ctx, metadata.Txn{}.If(LeaseKey, l.version).Then(metadata.Delete(LeaseKey)))
	}
}
