package cursor

import (
	"time"

	"geminga/pkg/log/entrycache"
	"geminga/pkg/log/sharedlog"
	"geminga/pkg/storage/ledger"
)

const (
	readAheadBytes   = 2 << 20
	readAheadEntries = 8192
	// readAheadCache is the smallest cache that is worth reading ahead into.
	readAheadCache = 16 * readAheadBytes
)

// readAhead enlarges the fetches of a cursor that is catching up, because permits often allow only a few entries and a request to
// a bookie costs more than those do. The extra entries wait in the cache.
//
// The size doubles with each fetch that starts where the last one ended. It resets after a seek, or when the reader is so slow
// that the cache has evicted its entries. So what is read and wasted is not much more than what is used.
//
// Once fetches are large and follow each other quickly, the next starts when the reader begins with the last (prefetch). So the
// disk works while consumers do.
type readAhead struct {
	first, next ledger.Position // of the last fetch, and after it
	at          time.Duration   // when it came, by the cache's clock
	streaming   bool            // a prefetch is due when the reader has passed first
	prefetching bool            // one is under way
	awaited     bool            // the Read waits for it
}

func (a *readAhead) record(entries []ledger.Entry, cache *entrycache.Cache) {
	if cache == nil {
		return
	}
	first, now := entries[0].Position, cache.Now()
	large := len(entries) >= readAheadEntries/2 || sharedlog.PayloadBytes(entries) >= readAheadBytes/2
	a.streaming = large && first == a.next && now-a.at < cache.Options.TTL && cache.Options.Bytes >= readAheadCache
	a.first, a.next, a.at = first, entries[len(entries)-1].Position.Following(), now
}

// extend returns what to fetch in place of want, from a ledger of size entries.
func (a *readAhead) extend(want entrycache.Span, size int64, cache *entrycache.Cache) entrycache.Span {
	if cache == nil || cache.Options.Bytes < readAheadCache || a.next != (ledger.Position{Ledger: want.Ledger, Entry: want.First}) {
		return want
	}
	if n := int(min(2*int64(a.next.Entry-a.first.Entry), readAheadEntries, size-int64(want.First))); n > want.Max.Entries {
		want.Max = ledger.Limits{Entries: n, Bytes: readAheadBytes}
	}
	return want
}

// cacheFetched returns the entries that the Read takes, and leaves those read ahead in the cache. It caches the returned ones
// too: other cursors may want them, and the dispatcher may postpone some.
func (r *reader) cacheFetched(entries []ledger.Entry, extended bool) []ledger.Entry {
	r.ahead.record(entries, r.shared.CacheFor(entries[0].Position.Ledger))
	n := len(entries)
	if extended {
		n = countWithin(entries, r.max)
		for last := r.shared.Readable(r.shared.Snapshot()); n > 1 && last.Less(entries[n-1].Position); {
			n--
		}
	}
	r.shared.Cache(entries[:n], 0)
	if rest := entries[n:]; len(rest) > 0 {
		r.shared.Cache(rest, 1)
		ledger.ReleaseEntries(rest)
	}
	return entries[:n]
}

// prefetch fetches what follows the last fetch into the cache, if that is due.
func (r *reader) prefetch() {
	a := &r.ahead
	if !a.streaming || a.prefetching || !a.first.Less(r.state.read) {
		return
	}
	a.streaming = false
	s, from := r.state.snapshot(), a.next
	if from.Less(r.state.read) || !s.Exists(from) || r.shared.EntryCache.Has(from) {
		return
	}
	a.prefetching = true
	want := entrycache.Span{
		Ledger: from.Ledger, First: from.Entry, Max: ledger.Limits{Entries: readAheadEntries, Bytes: readAheadBytes},
	}
	r.shared.Fetch(s, want, func(entries []ledger.Entry, err error) {
		r.executor.PostFunc(func() { r.prefetched(entries, err) })
	})
}

// prefetched ignores an error, which the Read's own fetch will meet again.
func (r *reader) prefetched(entries []ledger.Entry, err error) {
	a := &r.ahead
	if err == nil && !r.closed && entries[0].Position == a.next {
		a.record(entries, r.shared.CacheFor(a.next.Ledger))
		r.shared.Cache(entries, 1)
	}
	ledger.ReleaseEntries(entries)
	a.prefetching = false
	if a.awaited {
		a.awaited, r.phase = false, readTrying
		r.pump()
	}
}

// countWithin counts the leading entries that are within the limits. The first always is.
func countWithin(entries []ledger.Entry, left ledger.Limits) int {
	for n, e := range entries {
		left.Bytes -= len(e.Payload.Data)
		if n > 0 && (n == left.Entries || left.Bytes < 0) {
			return n
		}
	}
	return len(entries)
}
