package sharedlog

import (
	"errors"
	"fmt"

	"geminga/pkg/log/entrycache"
	"geminga/pkg/log/ledgerlist"
	"geminga/pkg/storage/ledger"
)

// Archive reads ledgers from object stores. The rules for done are those of Bookies.
type Archive interface {
	// Read is Bookies.Read for the first of the ledgers. The others follow it in its log, and may be read ahead.
	Read(ledgers []ledgerlist.Ledger, first ledger.EntryID, max ledger.Limits, done func([]ledger.Entry, error))
}

// ErrNoArchive says that a ledger is in an object store, and that this broker has none.
var ErrNoArchive = errors.New("the messages are in an object store, and the settings of this broker name none")

// ledgersAhead is how many of the following ledgers an Archive is told of.
const ledgersAhead = 16

// SegmentOf returns the segment of a closed ledger.
func SegmentOf(l *ledgerlist.Ledger) Segment {
	s := Segment{Ref: l.Ref(), Entries: l.Entries, Bytes: l.Bytes}
	if l.Copied() {
		s.Copy = new(l.Copy)
	}
	return s
}

// StoreOnly reports that an object store has the ledger, and the bookies do not.
func (s *Segment) StoreOnly() bool { return s.Copy != nil && s.Ref.Group == ledgerlist.NoGroup }

// StoreOnly reports that the first entry at or after p can be read only from an object store.
func (s Snapshot) StoreOnly(p ledger.Position) bool {
	return s.Segments[s.Find(s.Ceil(p).Ledger)].StoreOnly()
}

// Read reads a span of a ledger of s: from the bookies if they have it, and otherwise from its store. done runs on another
// goroutine.
func (l *Log) Read(s Snapshot, want entrycache.Span, done func([]ledger.Entry, error)) {
	i := s.Find(want.Ledger)
	switch {
	case i == len(s.Segments) || s.Segments[i].Ref.ID != want.Ledger:
		l.fail(ledger.ErrNoLedger, done)
	case s.Segments[i].StoreOnly():
		l.readArchive(ledgersFrom(s.Segments[i:]), want, done)
	case l.Archive == nil:
		l.Bookies.Read(s.Segments[i].Ref, want.First, ledger.EntryID(s.Size(i)-1), want.Max, done)
	default:
		l.Bookies.Read(s.Segments[i].Ref, want.First, ledger.EntryID(s.Size(i)-1), want.Max, func(entries []ledger.Entry, err error) {
			if err == nil || !l.readCopy(want, done) {
				done(entries, err)
			}
		})
	}
}

// readCopy reads from the store after the bookies have failed, and reports whether there is a copy. They may have deleted the
// ledger since the reader took its snapshot.
func (l *Log) readCopy(want entrycache.Span, done func([]ledger.Entry, error)) bool {
	s := l.Snapshot()
	i := s.Find(want.Ledger)
	if i == len(s.Segments) || s.Segments[i].Ref.ID != want.Ledger || s.Segments[i].Copy == nil {
		return false
	}
	l.readArchive(ledgersFrom(s.Segments[i:]), want, done)
	return true
}

func ledgersFrom(segments []Segment) []ledgerlist.Ledger {
	var ledgers []ledgerlist.Ledger
	for i := range min(len(segments), 1+ledgersAhead) {
		s := &segments[i]
		if i > 0 && !s.StoreOnly() {
			break
		}
		ledgers = append(ledgers, ledgerlist.Ledger{ID: s.Ref.ID, Entries: s.Entries, Bytes: s.Bytes, Copy: *s.Copy})
	}
	return ledgers
}

func (l *Log) readArchive(ledgers []ledgerlist.Ledger, want entrycache.Span, done func([]ledger.Entry, error)) {
	if l.Archive == nil {
		l.fail(fmt.Errorf("%w: %w", ledger.ErrUnreadable, ErrNoArchive), done)
		return
	}
	l.Archive.Read(ledgers, want.First, want.Max, done)
}

func (l *Log) fail(err error, done func([]ledger.Entry, error)) {
	l.Executor.PostFunc(func() { done(nil, err) })
}

// CacheFor returns the cache for the entries of a ledger, or nil for one that is only in a store. The Archive has its own.
func (l *Log) CacheFor(id ledger.ID) *entrycache.Cache {
	if l.Archive != nil && l.Snapshot().StoreOnly(ledger.Position{Ledger: id}) {
		return nil
	}
	return l.EntryCache
}
