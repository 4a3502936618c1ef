package managedledger

import "geminga/pkg/storage/ledger"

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
type readAhead struct {
	next    ledger.Position
	entries int // of the last fetch
}

// extend returns what to fetch in place of want, from a ledger of size entries.
func (a *readAhead) extend(want span, size int64, cache *Cache) span {
	if cache == nil || cache.options.Bytes < readAheadCache || a.next != (ledger.Position{Ledger: want.ledger, Entry: want.first}) {
		return want
	}
	if n := int(min(2*int64(a.entries), readAheadEntries, size-int64(want.first))); n > want.max.Entries {
		want.max = ledger.Limits{Entries: n, Bytes: readAheadBytes}
	}
	return want
}

// cacheFetched returns the entries that the Read takes, and leaves those read ahead in the cache. It caches the returned ones too
// if other cursors may want them, or if this one is catching up and its dispatcher may replay some.
func (r *cursorReader) cacheFetched(entries []ledger.Entry, extended bool) []ledger.Entry {
	r.ahead = readAhead{after(entries[len(entries)-1].Position), len(entries)}
	n := len(entries)
	if extended {
		n = countWithin(entries, r.max)
		for last := r.shared.readable(r.shared.snapshot()); n > 1 && last.Less(entries[n-1].Position); {
			n--
		}
	}
	if extended || r.shared.openCursors.Load() > 1 {
		r.shared.cache(entries[:n], 0)
	}
	if rest := entries[n:]; len(rest) > 0 {
		r.shared.cache(rest, 1)
		release(rest)
	}
	return entries[:n]
}

// countWithin counts the leading entries that are within the limits. The first always is.
func countWithin(entries []ledger.Entry, left ledger.Limits) int {
	for n, e := range entries {
		if left.Bytes -= len(e.Payload.Data); n > 0 && (n == left.Entries || left.Bytes < 0) {
			return n
		}
	}
	return len(entries)
}
