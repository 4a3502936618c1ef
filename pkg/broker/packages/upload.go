package packages

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strconv"
	"time"

	"geminga/pkg/log/ledgerlist"
	"geminga/pkg/storage/ledger"
	"geminga/pkg/storage/metadata"
	"geminga/pkg/storage/metastore"
	"geminga/pkg/sys/jobs"
)

// TransferTime is how long an upload or a download may take.
const TransferTime = 30 * time.Minute

// epoch never rises, because no other broker takes a package's ledger over.
const epoch = 1

// uploadRecord is the value of a key of uploads.
type uploadRecord struct {
	Ledger ledgerlist.Ledger `json:"ledger"`
	Began  time.Time         `json:"began"`
}

// Upload is a version that nobody can see yet. Its caller calls Write, then Commit, and in any case Discard.
type Upload struct {
	store *Store
	name  Name
	uploadRecord
	key       string
	committed bool
}

// Begin refuses at once what Commit would refuse after the whole file has come.
func (s *Store) Begin(ctx context.Context, name Name) (*Upload, error) {
	if _, err := s.WhileExists(ctx, name.Namespace); err != nil {
		return nil, err
	}
	if _, err := s.Get(ctx, name); !errors.Is(err, ErrNotFound) {
		return nil, cmp.Or(err, fmt.Errorf("%w: %s", ErrExists, name))
	}
	creating, cancel := context.WithTimeout(ctx, metastore.RetryFor)
	defer cancel()
	ref, err := jobs.Await(creating, "create a ledger", func(done func(ledger.Ref, error)) { s.Bookies.Create(epoch, 0, done) })
	if err != nil {
		return nil, err
	}
	u := &Upload{store: s, name: name, key: metadata.PackageUploadsPrefix + strconv.FormatUint(uint64(ref.ID), 10)}
	u.Ledger, u.Began = ledgerlist.Ledger{ID: ref.ID, Group: ref.Group}, time.Now()
	err = s.Metadata.Retry(ctx, func(ctx context.Context) error { return s.Metadata.Put(ctx, u.key, 0, u.uploadRecord, nil) })
	if err != nil {
		s.Bookies.Delete(ref, func(error) {})
		return nil, err
	}
	return u, nil
}

// Write stores the whole file.
func (u *Upload) Write(ctx context.Context, file io.Reader) error {
	w := newLedgerWriter(u.store.Bookies, u.Ledger.Ref())
	size, err := w.copy(ctx, io.LimitReader(file, u.store.maxBytes+1))
	switch {
	case err != nil:
		return err
	case size == 0:
		return ErrEmpty
	case size > u.store.maxBytes:
		return fmt.Errorf("%w: packagesMaxSizeMB is %d", ErrTooLarge, u.store.maxBytes>>20)
	}
	u.Ledger.Entries, u.Ledger.Bytes, u.Ledger.Closed, u.Ledger.ClosedAt = int64(w.next), size, true, time.Now().UnixMilli()
	return w.close(ctx)
}

// Commit makes the version visible.
func (u *Upload) Commit(ctx context.Context, m Metadata) error {
	if !u.Ledger.Closed {
		return ErrEmpty
	}
	m.CreateTime = cmp.Or(m.CreateTime, u.Ledger.ClosedAt)
	m.ModificationTime = cmp.Or(m.ModificationTime, m.CreateTime)
	p := &Package{Name: u.name, Metadata: m, list: ledgerlist.Info{Ledgers: []ledgerlist.Ledger{u.Ledger}}}
	err := u.store.Metadata.Retry(ctx, func(ctx context.Context) error { return u.tryCommit(ctx, p) })
	u.committed = err == nil
	return err
}

func (u *Upload) tryCommit(ctx context.Context, p *Package) error {
	s := u.store
	record, err := s.Metadata.Get(ctx, u.key)
	if err != nil {
		return err
	}
	switch stored, err := s.Get(ctx, u.name); {
	case err == nil && stored.list.LastID() == u.Ledger.ID: // an earlier try has stored it
		return nil
	case !errors.Is(err, ErrNotFound):
		return cmp.Or(err, fmt.Errorf("%w: %s", ErrExists, u.name))
	case record.Version == 0:
		return fmt.Errorf("the upload of %s was given up: %w", u.name, context.DeadlineExceeded)
	}
	txn, err := s.WhileExists(ctx, u.name.Namespace)
	if err != nil {
		return err
	}
	_, err = s.Metadata.Commit(ctx, txn.If(u.key, record.Version).If(u.name.key(), 0).Then(metadata.Delete(u.key), p.put()))
	return err
}

// Discard frees the ledger unless it has been committed. It works although ctx has ended. If it fails, Store.Run does it later.
func (u *Upload) Discard(ctx context.Context) {
	if u.committed {
		return
	}
	s := u.store
	s.Bookies.Abandon(u.Ledger.Ref())
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), metastore.Timeout)
	defer cancel()
	if record, err := s.Metadata.Get(ctx, u.key); err == nil && record.Version != 0 {
		_ = s.release(ctx, u.key, record.Version, u.Ledger)
	}
}

// Run discards the uploads of brokers that have died, until ctx ends. With clocks that differ it may discard one that goes on,
// whose Commit then fails.
func (s *Store) Run(ctx context.Context) {
	for jobs.Receive(ctx, time.After(TransferTime/3)) {
		items, _ := s.Metadata.List(ctx, metadata.PackageUploadsPrefix) // the next round tries again
		for _, item := range items {
			var r uploadRecord
			if json.Unmarshal(item.Value, &r) == nil && time.Since(r.Began) > 2*TransferTime {
				_ = s.release(ctx, item.Key, item.Version, r.Ledger)
			}
		}
	}
}
