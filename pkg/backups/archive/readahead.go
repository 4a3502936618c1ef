package archive

import (
	"sort"

	"geminga/pkg/log/ledgerlist"
	"geminga/pkg/storage/ledger"
)

// A reader that goes on from block to block has the following ones read before it asks, so that it does not wait for the first
// byte of each request. The window doubles with each block of its streak. One that seeks about wastes little.
const (
	maxWindow     = 96 << 20
	requestBlocks = 8 // the most of one request
	partsAhead    = 32
)

// window is what is left to read ahead. Its errors are ignored: the reader meets them again.
type window struct {
	bytes  int64
	streak int
}

// readAhead begins to load what follows, from an entry of the first ledger on. It does not wait.
func (a *Archive) readAhead(ledgers []ledgerlist.Ledger, from ledger.EntryID, streak int) {
	w := window{bytes: min(blockBytes<<min(streak, 20), maxWindow, a.cache.capacity/3), streak: streak}
	for i := 0; i < min(len(ledgers), 1+streak) && w.bytes > 0; i++ {
		l := &ledgers[i]
		if left := l.Entries - int64(from); left > 0 {
			go a.readLedgerAhead(l, from, w)
			w.bytes -= int64(float64(l.Bytes) * float64(left) / float64(l.Entries))
		}
		from = 0
	}
}

func (a *Archive) readLedgerAhead(l *ledgerlist.Ledger, from ledger.EntryID, w window) {
	parts, _ := a.parts(l)
	parts = parts[sort.Search(len(parts), func(i int) bool { return from < parts[i].end }):]
	for i := 0; i < min(len(parts), 1+w.streak, partsAhead) && w.bytes > 0; i++ {
		p := parts[i]
		go a.readPartAhead(l, p, from, w)
		w.bytes -= p.bytes * int64(p.end-max(from, p.first)) / int64(p.end-p.first)
	}
}

func (a *Archive) readPartAhead(l *ledgerlist.Ledger, p part, from ledger.EntryID, w window) {
	blocks, _ := a.index(l, p)
	n := sort.Search(len(blocks), func(i int) bool { return from < blocks[i].end() })
	var items []*item
	send := func() {
		if len(items) > 0 {
			go a.loadBlocks(l.Copy.Store, p.key, blocks[n-len(items):n], items)
			items = nil
		}
	}
	// A request that the window has begun is completed, or a window that moves by one block would ask for one block at a time.
	for ; n < len(blocks) && (w.bytes > 0 || w.streak > 2 && n%requestBlocks != 0); n++ {
		if n%requestBlocks == 0 {
			send()
		}
		w.bytes -= blocks[n].bytes
		if it := a.cache.claimAhead(cacheKey{l.Copy.Store, p.key, int64(n)}, blocks[n].bytes, w.streak); it != nil {
			items = append(items, it)
		} else {
			send()
		}
	}
	send()
}
