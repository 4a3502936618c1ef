package tiering

import (
	"context"
	"fmt"
	"sync/atomic"
	"time"

	"geminga/pkg/backups/archive"
	"geminga/pkg/log/ledgerlist"
	"geminga/pkg/log/sharedlog"
	"geminga/pkg/storage/ledger"
)

// Source reads a ledger from the bookies, or from its store if they do not have it.
func (s *Stores) Source(l ledgerlist.Ledger) archive.Source { return SourceOf(s.env.Bookies, s, l) }

// SourceOf is Stores.Source for a broker whose stores may be nil.
func SourceOf(bookies sharedlog.Bookies, s *Stores, l ledgerlist.Ledger) archive.Source {
	return blocking(func(first ledger.EntryID, max ledger.Limits, done func([]ledger.Entry, error)) {
		switch {
		case l.OnBookies():
			bookies.Read(l.Ref(), first, ledger.EntryID(l.Entries-1), max, done)
		case s == nil:
			done(nil, ErrNoStores)
		default:
			s.Archive.Read([]ledgerlist.Ledger{l}, first, max, done)
		}
	})
}

// ExactSource reads a ledger from the store and the folder that its Copy names, and from nowhere else.
func (s *Stores) ExactSource(l ledgerlist.Ledger) archive.Source {
	return blocking(func(first ledger.EntryID, max ledger.Limits, done func([]ledger.Entry, error)) {
		s.Archive.ReadExactly(l, first, max, done)
	})
}

func blocking(read func(first ledger.EntryID, max ledger.Limits, done func([]ledger.Entry, error))) archive.Source {
	return func(ctx context.Context, first ledger.EntryID, max ledger.Limits) ([]ledger.Entry, error) {
		if err := context.Cause(ctx); err != nil {
			return nil, err
		}
		var entries []ledger.Entry
		var settled atomic.Bool // by the answer, or by giving up
		answer := make(chan error, 1)
		done := func(got []ledger.Entry, err error) {
			if settled.Swap(true) {
				ledger.ReleaseEntries(got)
				return
			}
			entries = got
			answer <- err
		}
		defer context.AfterFunc(ctx, func() { done(nil, context.Cause(ctx)) })()
		read(first, max, done)
		err := <-answer
		return entries, err
	}
}

// Offload uploads a closed ledger as a new series, and returns it with its Copy and its exact size. It gives up as soon as wanted
// returns an error. What a failed upload leaves behind is deleted when the objects are next collected.
func (s *Stores) Offload(ctx context.Context, l ledgerlist.Ledger, name string, wanted func() error) (ledgerlist.Ledger, error) {
	store, err := s.Recognize(ctx, name)
	if err != nil {
		return l, err
	}
	read := s.Source(l)
	l.Copy = ledgerlist.Copy{Store: store.Name, Cluster: store.Cluster, Series: archive.NewSeries(archive.ForOffload)}
	upload := archive.Upload{Store: store, Ledger: l}
	upload.Source = func(ctx context.Context, first ledger.EntryID, max ledger.Limits) ([]ledger.Entry, error) {
		if err := wanted(); err != nil {
			return nil, err
		}
		return read(ctx, first, max)
	}
	l.Bytes, err = upload.Run(ctx)
	l.Copy = upload.Ledger.Copy
	if err == nil {
		err = archive.CheckListed(ctx, store, &l)
	}
	l.Copy.At = time.Now().UnixMilli()
	return l, s.noteIfDamaged(store.Name, err)
}

// verifiedFor is how long after its upload a ledger need not be read back a second time.
const verifiedFor = time.Minute

// CheckCopy makes sure that the store still has a ledger whole. It is the last step before the bookies' copy goes, so it claims the
// store: no earlier copy of this cluster must take the objects for garbage.
func (s *Stores) CheckCopy(ctx context.Context, l ledgerlist.Ledger) error {
	store, err := s.Recognize(ctx, l.Copy.Store)
	if err != nil {
		return err
	}
	if l.Copy.Store != store.Name || l.Copy.Cluster != store.Cluster {
		// A move or a separation that began during the upload may have missed these objects.
		return fmt.Errorf("%w: the cluster has left the place of %s", archive.ErrIncomplete, archive.SeriesOf(&l).Prefix())
	}
	if _, err := s.History.Claim(ctx, store); err != nil {
		return err
	}
	if time.Since(time.UnixMilli(l.Copy.At)) < verifiedFor {
		err = archive.CheckListed(ctx, store, &l)
	} else {
		err = archive.Verify(ctx, store, &l, func(int64) {})
	}
	return s.noteIfDamaged(store.Name, err)
}

func (s *Stores) noteIfDamaged(name string, err error) error {
	if archive.IsDamage(err) {
		s.NoteFailure(name, err)
	}
	return err
}
