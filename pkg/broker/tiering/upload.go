package tiering

import (
	"context"
	"errors"
	"sync/atomic"
	"time"

	"geminga/pkg/messaging/archive"
	"geminga/pkg/messaging/managedledger/ledgerlist"
	"geminga/pkg/messaging/managedledger/sharedlog"
	"geminga/pkg/storage/ledger"
)

// Source reads a ledger from the bookies, or from its store if they do not have it.
func (s *Stores) Source(l ledgerlist.Ledger) archive.Source { return SourceOf(s.env.Bookies, s, l) }

// SourceOf is Stores.Source for a broker whose stores may be nil.
func SourceOf(bookies sharedlog.Bookies, s *Stores, l ledgerlist.Ledger) archive.Source {
	return func(ctx context.Context, first ledger.EntryID, max ledger.Limits) ([]ledger.Entry, error) {
		if err := context.Cause(ctx); err != nil {
			return nil, err
		}
		if s == nil && !l.OnBookies() {
			return nil, ErrNoStores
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
		if l.OnBookies() {
			bookies.Read(l.Ref(), first, ledger.EntryID(l.Entries-1), max, done)
		} else {
			s.Archive.Read([]ledgerlist.Ledger{l}, first, max, done)
		}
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
	uuid, err := s.UUID(ctx)
	if err != nil {
		return l, err
	}
	read := s.Source(l)
	l.Copy = ledgerlist.Copy{Store: name, Cluster: uuid, Series: archive.NewSeries(archive.ForOffload)}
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
	return l, s.noteIfDamaged(name, err)
}

// verifiedFor is how long after its upload a ledger need not be read back a second time.
const verifiedFor = time.Minute

// CheckCopy makes sure that the store still has a ledger whole. It is the last step before the bookies' copy goes.
func (s *Stores) CheckCopy(ctx context.Context, l ledgerlist.Ledger) error {
	store, err := s.Recognize(ctx, l.Copy.Store)
	if err != nil {
		return err
	}
	listing := archive.Listing{}
	err = listing.List(ctx, store, archive.SeriesOf(&l).Prefix())
	switch {
	case err != nil:
	case time.Since(time.UnixMilli(l.Copy.At)) < verifiedFor:
		err = listing.Check(&l)
	default:
		err = listing.Verify(ctx, store, &l, func(int64) {})
	}
	return s.noteIfDamaged(l.Copy.Store, err)
}

func (s *Stores) noteIfDamaged(name string, err error) error {
	if errors.Is(err, archive.ErrDamaged) || errors.Is(err, archive.ErrIncomplete) {
		s.NoteFailure(name, err)
	}
	return err
}
