package backlogcache

import (
	"maps"
	"slices"
	"sort"

	"geminga/pkg/storage/ledger"
)

// pageEntries bounds the work of finding, adding and removing a run.
const pageEntries = 256

type pageKey struct {
	ledger ledger.ID
	number int64
}

func (k pageKey) start() ledger.EntryID { return ledger.EntryID(k.number * pageEntries) }

func pageOf(p ledger.Position) (key pageKey, index int) {
	return pageKey{p.Ledger, int64(p.Entry) / pageEntries}, int(p.Entry % pageEntries)
}

// run is consecutive entries of one page that lie together in a block, each after its length.
type run struct {
	block        int32
	offset, size uint32
	first, end   uint16 // within the page
}

// extent is from the lowest entry of a ledger that was fetched to just after the highest.
type extent struct{ first, end ledger.EntryID }

// Log is the part of the cache that belongs to one open managed ledger. A nil Log stores nothing.
type Log struct {
	cache *Cache
	id    uint64

	// The cache's lock guards the rest.
	pages   map[pageKey][]run // in order and without overlaps; nil after Close
	fetches map[ledger.ID]extent
	credit  int // bytes by which earlier runs were longer than Options.MeanRun
}

// NewLog returns an empty Log, which must be closed.
func (c *Cache) NewLog() *Log {
	if c == nil {
		return nil
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.closed {
		return nil
	}
	c.lastLog++
	l := &Log{cache: c, id: c.lastLog, pages: map[pageKey][]run{}, fetches: map[ledger.ID]extent{}}
	c.logs[l.id] = l
	return l
}

// Drop removes the entries of ledgers, whose ids ascend.
func (l *Log) Drop(ids []ledger.ID) {
	if l == nil {
		return
	}
	l.cache.mu.Lock()
	defer l.cache.mu.Unlock()
	l.drop(func(id ledger.ID) bool {
		_, named := slices.BinarySearch(ids, id)
		return named
	})
}

// Close removes all entries, and refuses further ones. Those that readers have stay valid.
func (l *Log) Close() {
	if l == nil {
		return
	}
	l.cache.mu.Lock()
	defer l.cache.mu.Unlock()
	l.drop(func(ledger.ID) bool { return true })
	l.pages = nil
	delete(l.cache.logs, l.id)
}

func (l *Log) drop(gone func(ledger.ID) bool) {
	maps.DeleteFunc(l.fetches, func(id ledger.ID, _ extent) bool { return gone(id) })
	for key := range l.pages {
		if gone(key.ledger) {
			l.remove(key, func(run) bool { return true })
		}
	}
}

func (l *Log) remove(key pageKey, matches func(run) bool) {
	runs := slices.DeleteFunc(l.pages[key], func(r run) bool {
		if !matches(r) {
			return false
		}
		l.cache.forget(l.cache.blocks[r.block])
		return true
	})
	if len(runs) == 0 {
		delete(l.pages, key)
		return
	}
	l.pages[key] = runs
}

// find returns the place of the first run that ends after an entry, and whether that run has the entry.
func find(runs []run, index int) (i int, has bool) {
	i = sort.Search(len(runs), func(i int) bool { return int(runs[i].end) > index })
	return i, i < len(runs) && int(runs[i].first) <= index
}
