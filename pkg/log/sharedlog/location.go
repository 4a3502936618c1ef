package sharedlog

import (
	"fmt"

	"geminga/pkg/log/entrycache"
	"geminga/pkg/log/ledgerlist"
	"geminga/pkg/storage/ledger"
)

// Location says where an entry is stored, so that a broker which does not own the topic can read it and the entries after it.
type Location struct {
	Ledger    ledgerlist.Ledger // Entries counts only those that are confirmed
	Entry     ledger.EntryID
	Compacted bool // the entries are CompactedEntry records
}

// Locate returns the Location of an entry of the log.
func (s Snapshot) Locate(p ledger.Position) Location {
	i := s.Find(p.Ledger)
	segment := &s.Segments[i]
	at := Location{Ledger: ledgerlist.Ledger{ID: segment.Ref.ID, Group: segment.Ref.Group, Entries: s.Size(i)}, Entry: p.Entry}
	if segment.StoreOnly() {
		at.Ledger.Bytes, at.Ledger.Copy = segment.Bytes, *segment.Copy
	}
	return at
}

// Read gives done at least one entry from the location on, within the limits. archive may be nil. done may run inline. It
// releases the entries, and gets none with an error.
func (at Location) Read(bookies Bookies, archive Archive, limits ledger.Limits, done func([]ledger.Entry, error)) {
	want := entrycache.Span{Ledger: at.Ledger.ID, First: at.Entry, Max: limits}
	verify := func(entries []ledger.Entry, err error) {
		err = want.Verify(entries, err)
		for i := 0; at.Compacted && i < len(entries) && err == nil; i++ {
			var kept CompactedEntry
			if kept, err = decodeCompactedEntry(entries[i]); err == nil {
				entries[i] = kept.Entry
			}
		}
		if err != nil {
			ledger.ReleaseEntries(entries)
			entries = nil
		}
		done(entries, err)
	}
	switch {
	case at.Ledger.OnBookies():
		last := min(ledger.EntryID(at.Ledger.Entries), at.Entry+ledger.EntryID(limits.Entries)) - 1
		bookies.Read(at.Ledger.Ref(), at.Entry, last, limits, verify)
	case archive == nil:
		done(nil, fmt.Errorf("%w: %w", ledger.ErrUnreadable, ErrNoArchive))
	default:
		archive.Read([]ledgerlist.Ledger{at.Ledger}, at.Entry, limits, verify)
	}
}
