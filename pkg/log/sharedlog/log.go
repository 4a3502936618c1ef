package sharedlog

import (
	"slices"
	"sync/atomic"

	"geminga/pkg/log/backlogcache"
	"geminga/pkg/log/entrycache"
	"geminga/pkg/log/ledgerlist"
	"geminga/pkg/observe/tracing"
	"geminga/pkg/storage/ledger"
	"geminga/pkg/sys/executor"
)

// Log is the read side of a managed ledger: which entries exist, and access to them in the cache and on the bookies.
// The topic's executor updates it; any goroutine may use it.
type Log struct {
	Bookies    Bookies
	EntryCache *entrycache.Cache  // nil: nothing is cached
	Backlog    *backlogcache.Log  // nil: none
	Executor   *executor.Executor // the topic's
	Counters   *Counters
	Archive    Archive // nil: the broker has no object store
	// RestoredThrough is that of the list. The cache may hold another topic's entries under the ids up to it.
	RestoredThrough ledger.ID

	View      atomic.Pointer[View]
	Compacted atomic.Pointer[ledgerlist.Compacted]
	ReadLimit atomic.Pointer[ledger.Position] // nil: none
	LastView  atomic.Int64                    // time of the last View, by the cache's clock
	LastMiss  atomic.Int64                    // when the entry cache last lacked what a reader wanted, by the same clock
	stats     readStats
}

// Snapshot returns the entries that are confirmed now.
func (l *Log) Snapshot() Snapshot { return l.View.Load().Snapshot() }

// ChangeClosed publishes a view in which a closed ledger is changed, unless that is trimmed. On the topic's executor.
func (l *Log) ChangeClosed(id ledger.ID, change func(*Segment)) {
	v := l.View.Load()
	closed := slices.Clone(v.Segments[:len(v.Segments)-1])
	if i := slices.IndexFunc(closed, func(s Segment) bool { return s.Ref.ID == id }); i >= 0 {
		change(&closed[i])
		l.View.Store(v.withClosed(closed))
	}
}

// Lookup appends the start of a span, as far as the entry cache has it, or else the backlog cache.
func (l *Log) Lookup(out []ledger.Entry, want entrycache.Span) []ledger.Entry {
	if l.EntryCache != nil && want.Ledger > l.RestoredThrough {
		if more := l.EntryCache.Lookup(out, want); len(more) > len(out) {
			return more
		}
		l.LastMiss.Store(int64(l.EntryCache.Now()))
	}
	return l.Backlog.Lookup(out, want)
}

// LookupAt appends the entries at the first positions, as far as the cache has them.
func (l *Log) LookupAt(out []ledger.Entry, ps []ledger.Position) []ledger.Entry {
	if l.EntryCache == nil {
		return out
	}
	if l.RestoredThrough != 0 {
		if i := slices.IndexFunc(ps, func(p ledger.Position) bool { return p.Ledger <= l.RestoredThrough }); i >= 0 {
			ps = ps[:i]
		}
	}
	return l.EntryCache.LookupAt(out, ps)
}

// Cache inserts consecutive entries from the bookies, which so many readers are expected to ask for.
func (l *Log) Cache(entries []ledger.Entry, readers int) {
	if id := entries[0].Position.Ledger; id <= l.RestoredThrough || l.CacheFor(id) == nil {
		return
	}
	payloads := make([]ledger.Payload, len(entries))
	for i := range entries {
		payloads[i] = tracing.ForCache(entries[i].Payload)
	}
	l.EntryCache.InsertFetched(l.Executor, entries[0].Position, payloads, readers)
}

// Fetch reads a span of confirmed entries, verifies the response, and counts a cache miss. done runs on another
// goroutine and releases the entries, also after an error.
func (l *Log) Fetch(s Snapshot, want entrycache.Span, done func([]ledger.Entry, error)) {
	l.Read(s, want, func(entries []ledger.Entry, err error) {
		l.countFetched(entries)
		done(entries, want.Verify(entries, err))
	})
}

// FetchAndKeep is Fetch for entries that are likely to be read again. It asks the bookies only for what the backlog cache
// lacks. The Archive has a cache of its own.
func (l *Log) FetchAndKeep(s Snapshot, want entrycache.Span, done func([]ledger.Entry, error)) {
	if s.StoreOnly(ledger.Position{Ledger: want.Ledger, Entry: want.First}) {
		l.Fetch(s, want, done)
		return
	}
	missing := want
	missing.Max.Entries = l.Backlog.Missing(want)
	l.Fetch(s, missing, func(entries []ledger.Entry, err error) {
		if err != nil {
			done(entries, err)
			return
		}
		l.Backlog.Fetched(entries)
		rest := entrycache.Span{Ledger: want.Ledger, First: want.First + ledger.EntryID(len(entries)), StrictBytes: true}
		rest.Max = ledger.Limits{Entries: want.Max.Entries - len(entries), Bytes: want.Max.Bytes - int(PayloadBytes(entries))}
		done(l.Backlog.Lookup(entries, rest), nil)
	})
}

// Readable returns the position up to which s may be read. A limit is set before the entries that it holds back are added, so it
// must be loaded after s.
func (l *Log) Readable(s Snapshot) ledger.Position {
	if limit := l.ReadLimit.Load(); limit != nil {
		return ledger.MinPosition(*limit, s.Last())
	}
	return s.Last()
}
