package managedledger

import (
	"geminga/pkg/log/entrycache"
	"geminga/pkg/log/ledgerlist"
	"geminga/pkg/log/sharedlog"
	"geminga/pkg/storage/ledger"
)

// View is a topic at one moment, for readers without a cursor: the compacted ledger, if there is one, followed by the log after
// its horizon. Its entries are numbered from 0. It keeps nothing from being trimmed. Any goroutine may use it.
type View struct {
	shared    *sharedlog.Log
	log       sharedlog.Snapshot
	Compacted *ledgerlist.Compacted // nil: none
	kept      int64                 // entries of the compacted ledger
	logFrom   ledger.Position       // the compacted ledger stands for the entries before this one
	skipped   int64                 // entries of the log up to its horizon
	heldBack  int64                 // entries beyond the read limit, if it leaves those out
	logOnly   bool                  // it leaves the compacted ledger out
	numbers   Numberer
	hidden    func(entry []byte, at ledger.Position) bool
}

// Numberer knows the offsets of entries that were stored before the log had any.
type Numberer interface {
	Has(ledger.Position) bool
	// Stamp releases entries of one ledger, of which Has knows the first. It gives done copies that carry their offsets, at least
	// one.
	Stamp(entries []ledger.Entry, done func([]ledger.Entry, error))
}

// Number makes the view's entries carry their offsets, also the older ones.
func (v *View) Number(n Numberer) { v.numbers = n }

func (v *View) numbered(i int64) bool {
	return v.numbers != nil && v.InLog(i) && v.numbers.Has(v.Position(i))
}

// View returns what is confirmed now. For a while, new entries are cached for its reader. Any goroutine.
func (m *ManagedLedger) View() View {
	if cache := m.env.Cache; cache != nil {
		m.shared.LastView.Store(int64(cache.Now()))
	}
	for {
		// If a compaction ended between these loads, the log could be trimmed beyond the horizon, or end before it.
		v := View{shared: &m.shared, Compacted: m.Compacted(), log: m.shared.Snapshot()}
		if v.Compacted != m.Compacted() {
			continue
		}
		if c := v.Compacted; c != nil {
			v.kept, v.skipped, v.logFrom = c.Entries, v.log.Rank(c.Horizon), c.Horizon.Following()
		}
		return v
	}
}

// ReadableView is View up to the read limit. hidden is for View.Hides.
func (m *ManagedLedger) ReadableView(hidden func(entry []byte, at ledger.Position) bool) View {
	v := m.View()
	v.heldBack, v.hidden = v.log.Total()-v.log.Rank(m.shared.Readable(v.log)), hidden
	return v
}

// Hides reports that an entry of a ReadableView must not be shown.
func (v *View) Hides(entry []byte, at ledger.Position) bool {
	return v.hidden != nil && v.hidden(entry, at)
}

// Uncompacted returns a view of the same moment without the compacted ledger: all entries that the log still has.
func (v *View) Uncompacted() View {
	return View{shared: v.shared, log: v.log, heldBack: v.heldBack, logOnly: true, numbers: v.numbers, hidden: v.hidden}
}

// FirstInLog returns the first entry that the log still has, compacted or not.
func (v *View) FirstInLog() ledger.Position { return v.log.First() }

// CountTrimmed gives done the number of entries in the compacted ledger that the log no longer has. done may run inline.
func (v *View) CountTrimmed(done func(int64, error)) {
	c := v.Compacted
	if c.Last.Less(v.log.First()) {
		done(c.Entries, nil)
		return
	}
	v.shared.SearchCompacted(c, v.log.First(), 0, c.Entries, done)
}

// PreferLog returns a view that has all of the log, after those compacted entries that CountTrimmed has counted.
func (v *View) PreferLog(trimmed int64) View {
	whole := *v
	whole.kept, whole.skipped, whole.logFrom = trimmed, 0, ledger.MinPosition(v.logFrom, v.log.First())
	return whole
}

// Len returns the number of entries.
func (v *View) Len() int64 { return v.kept + v.log.Total() - v.skipped - v.heldBack }

// Outdated reports that some of the entries may have been deleted since.
func (v *View) Outdated() bool {
	return !v.logOnly && v.Compacted != v.shared.Compacted.Load() || v.log.First() != v.shared.Snapshot().First()
}

// InLog reports that entry i does not come from the compacted ledger.
func (v *View) InLog(i int64) bool { return i >= v.kept }

// Position returns where entry i of the log is, or for Len where the next one will be.
func (v *View) Position(i int64) ledger.Position {
	return v.log.Next(v.log.Nth(i - v.kept + v.skipped))
}

// Find returns the number of the first entry at p or after it. If that may be in the compacted ledger, it returns 0 and false.
func (v *View) Find(p ledger.Position) (int64, bool) {
	if v.Compacted != nil && p.Less(v.logFrom) {
		return 0, false
	}
	return min(v.kept+v.log.Rank(p.Preceding())-v.skipped, v.Len()), true
}

// Cached returns entries from i on, as far as the cache has them. The caller releases them.
func (v *View) Cached(i int64, max ledger.Limits) []ledger.Entry {
	if !v.InLog(i) || v.numbered(i) {
		return nil
	}
	return v.shared.Lookup(nil, v.span(i, max))
}

// Cache keeps what Fetch has returned for i, since so many other readers are expected to ask for it.
func (v *View) Cache(i int64, entries []ledger.Entry, readers int) {
	if v.InLog(i) && !v.numbered(i) {
		v.shared.Cache(entries, readers)
	}
}

func (v *View) span(i int64, max ledger.Limits) entrycache.Span {
	p := v.Position(i)
	max.Entries = int(min(int64(max.Entries), v.log.Size(v.log.Find(p.Ledger))-int64(p.Entry)))
	return entrycache.Span{Ledger: p.Ledger, First: p.Entry, Max: max}
}

// Fetch reads entries of one ledger from the bookies, from i on and at least one. done runs on another goroutine and releases
// them, also after an error.
func (v *View) Fetch(i int64, max ledger.Limits, done func([]ledger.Entry, error)) {
	numbers := v.numbers
	if v.numbered(i) {
		v.shared.Fetch(v.log, v.span(i, max), func(entries []ledger.Entry, err error) {
			if err != nil {
				done(entries, err)
				return
			}
			numbers.Stamp(entries, done)
		})
		return
	}
	if v.InLog(i) {
		v.shared.FetchAndKeep(v.log, v.span(i, max), done)
		return
	}
	max.Entries = int(min(int64(max.Entries), v.kept-i))
	v.shared.ReadCompacted(v.Compacted, i, max, func(kept []sharedlog.CompactedEntry, err error) {
		entries := make([]ledger.Entry, len(kept))
		for i := range kept {
			entries[i] = kept[i].Entry
		}
		done(entries, err)
	})
}

// Locate returns where entry i is stored. It reports false for one that Fetch does not return as it is stored.
func (v *View) Locate(i int64) (sharedlog.Location, bool) {
	if !v.InLog(i) {
		return sharedlog.Location{Ledger: v.Compacted.Ledger(), Entry: ledger.EntryID(i), Compacted: true}, true
	}
	return v.log.Locate(v.Position(i)), !v.numbered(i)
}

// CopyOf returns the Copy of the ledger that has a position, or nil.
func (v *View) CopyOf(p ledger.Position) *ledgerlist.Copy {
	return v.log.Segments[v.log.Find(p.Ledger)].Copy
}

// AfterStore returns the number of the first entry from which on the bookies have all.
func (v *View) AfterStore() int64 { return v.afterLast((*sharedlog.Segment).StoreOnly) }

// AfterUploads returns the number of the first entry from which on no object store has any.
func (v *View) AfterUploads() int64 {
	return v.afterLast(func(s *sharedlog.Segment) bool { return s.Copy != nil })
}

func (v *View) afterLast(matches func(*sharedlog.Segment) bool) int64 {
	for i := len(v.log.Segments) - 1; i >= 0 && v.shared.Archive != nil; i-- {
		if matches(&v.log.Segments[i]) {
			n, _ := v.Find(v.log.LastOf(i).Following())
			return n
		}
	}
	return 0
}
