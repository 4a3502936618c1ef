package archive

import (
	"context"
	"fmt"
	"io"
	"slices"
	"sort"

	"geminga/pkg/backups/objectstore"
	"geminga/pkg/log/ledgerlist"
	"geminga/pkg/storage/ledger"
)

// readsAtOnce bounds the requests of all readers of a broker, and with that the blocks in memory that the cache cannot evict.
const readsAtOnce = 64

// Archive reads ledgers from object stores. It implements sharedlog.Archive. Its methods may be called from any goroutine.
type Archive struct {
	life  context.Context
	opts  Options
	cache *cache
	slots chan struct{}
}

// Options are those of an Archive.
type Options struct {
	// Stores returns the store of a name. It must end every request by itself after some time.
	Stores     func(name string) (objectstore.Store, error)
	CacheBytes int64
	// Locate returns the places that may have the series of a Copy, in the order in which to try them. One of them is its Home.
	Locate func(ledgerlist.Copy) []Location
	// Damaged is told of a ledger whose Home lacks an object or has a damaged one, which no request has reported.
	Damaged func(l ledgerlist.Ledger, err error)
}

// Location is a folder in a store. A series keeps its name when it is copied to another, so the name proves its content there too.
type Location struct {
	Store, Cluster string
	// Home says that the series has to be here. In other locations it may be.
	Home bool
}

// Of returns a ledger whose Copy is in this location.
func (at Location) Of(l ledgerlist.Ledger) ledgerlist.Ledger {
	l.Copy.Store, l.Copy.Cluster = at.Store, at.Cluster
	return l
}

// New returns an Archive whose requests end with life.
func New(life context.Context, o Options) *Archive {
	return &Archive{
		life: life, opts: o, slots: make(chan struct{}, readsAtOnce),
		cache: newCache(o.CacheBytes),
	}
}

// CachedBytes returns the memory that the cache takes.
func (a *Archive) CachedBytes() int64 { return a.cache.size() }

// Read implements sharedlog.Archive. It returns entries of one block, from the first location that has them intact.
func (a *Archive) Read(ledgers []ledgerlist.Ledger, first ledger.EntryID, max ledger.Limits, done func([]ledger.Entry, error)) {
	go func() { done(a.readAnywhere(ledgers, first, max)) }()
}

// ReadExactly is Read from the location that the ledger's Copy names, and from no other.
func (a *Archive) ReadExactly(l ledgerlist.Ledger, first ledger.EntryID, max ledger.Limits, done func([]ledger.Entry, error)) {
	go func() { done(a.readLocated([]ledgerlist.Ledger{l}, first, max)) }()
}

func (a *Archive) readAnywhere(ledgers []ledgerlist.Ledger, first ledger.EntryID, max ledger.Limits) ([]ledger.Entry, error) {
	var failure error
	for _, at := range a.opts.Locate(ledgers[0].Copy) {
		located := locatedAt(at, ledgers)
		entries, err := a.readLocated(located, first, max)
		if err == nil {
			return entries, nil
		}
		if at.Home {
			failure = err
		}
		if at.Home && IsDamage(err) {
			a.opts.Damaged(located[0], err)
		}
	}
	return nil, failure
}

// locatedAt returns the first ledger in a location. Those that follow it in the same folder are likely to be there too.
func locatedAt(at Location, ledgers []ledgerlist.Ledger) []ledgerlist.Ledger {
	first := &ledgers[0].Copy
	located := make([]ledgerlist.Ledger, 0, len(ledgers))
	for _, l := range ledgers {
		if l.Copy.Store != first.Store || l.Copy.Cluster != first.Cluster {
			break
		}
		located = append(located, at.Of(l))
	}
	return located
}

func (a *Archive) readLocated(ledgers []ledgerlist.Ledger, first ledger.EntryID, max ledger.Limits) ([]ledger.Entry, error) {
	l := &ledgers[0]
	entries, err := a.read(ledgers, first, max)
	if IsDamage(err) {
		a.cache.forget(partsKey(l)) // a repair may change the parts
	}
	if err != nil {
		return nil, fmt.Errorf("%w: entry %d of ledger %d in the object store %q: %w", ledger.ErrUnreadable, first, l.ID, l.Copy.Store, err)
	}
	return entries, nil
}

func (a *Archive) read(ledgers []ledgerlist.Ledger, first ledger.EntryID, max ledger.Limits) ([]ledger.Entry, error) {
	l := &ledgers[0]
	if first < 0 || int64(first) >= l.Entries {
		return nil, fmt.Errorf("the ledger has %d entries", l.Entries)
	}
	parts, err := a.parts(l)
	if err != nil {
		return nil, err
	}
	p := parts[sort.Search(len(parts), func(i int) bool { return first < parts[i].end })]
	blocks, err := a.index(l, p)
	if err != nil {
		return nil, err
	}
	n := sort.Search(len(blocks), func(i int) bool { return first < blocks[i].end() })
	b := &blocks[n]
	it := a.cache.await(cacheKey{l.Copy.Store, p.key, int64(n)}, b.bytes, func(it *item) {
		a.loadBlocks(l.Copy.Store, p.key, blocks[n:n+1], []*item{it})
	})
	if it.err != nil {
		return nil, it.err
	}
	data, _ := it.value.(*blockData)
	end := min(b.end(), ledger.EntryID(l.Entries))
	entries := data.entries(ledger.Position{Ledger: l.ID, Entry: first}, int(first-b.first), int(end-first), max)
	if streak, due := a.cache.follow(it, first+ledger.EntryID(len(entries)) == end && max.Entries > 1); due {
		a.readAhead(ledgers, end, streak+1)
	}
	return entries, nil
}

// entries returns at most n, beginning with number from, which has the given position.
func (d *blockData) entries(at ledger.Position, from, n int, limits ledger.Limits) []ledger.Entry {
	n = min(n, max(1, limits.Entries))
	entries := make([]ledger.Entry, 0, n)
	for i := range n {
		payload := d.entry(from + i)
		limits.Bytes -= len(payload)
		if i > 0 && limits.Bytes < 0 {
			break
		}
		entries = append(entries, ledger.Entry{Position: at, Payload: ledger.Payload{Data: payload}})
		at.Entry++
	}
	return entries
}

// request runs a request to a store when there is a slot for it.
func (a *Archive) request(name string, do func(objectstore.Store) error) error {
	store, err := a.opts.Stores(name)
	if err != nil {
		return err
	}
	select {
	case a.slots <- struct{}{}:
		defer func() { <-a.slots }()
		return do(store)
	case <-a.life.Done():
		return ledger.ErrShutdown
	}
}

func partsKey(l *ledgerlist.Ledger) cacheKey {
	return cacheKey{l.Copy.Store, SeriesOf(l).Prefix(), l.Entries}
}

// parts includes the missing ones, so that the entries before and after a lost object can still be read.
func (a *Archive) parts(l *ledgerlist.Ledger) ([]part, error) {
	parts, err := cached(a.cache, partsKey(l), func() ([]part, int64, error) {
		ls := Listing{}
		err := a.request(l.Copy.Store, func(store objectstore.Store) error { return ls.List(a.life, store, SeriesOf(l).Prefix()) })
		if err != nil {
			return nil, 0, err
		}
		parts := ls.cover(l)
		if slices.ContainsFunc(parts, part.missing) {
			return parts, 0, ErrIncomplete // which the cache does not keep: a repair may bring them back
		}
		return parts, int64(len(parts)) * 128, nil
	})
	if parts != nil {
		return parts, nil
	}
	return nil, err
}

func (a *Archive) index(l *ledgerlist.Ledger, p part) ([]block, error) {
	if p.missing() {
		return nil, p.errMissing(l)
	}
	return cached(a.cache, cacheKey{l.Copy.Store, p.key, indexOfPart}, func() (blocks []block, _ int64, err error) {
		head := make([]byte, min(p.bytes, int64(maxHeaderBytes)))
		err = a.request(l.Copy.Store, func(store objectstore.Store) error {
			body, err := store.Get(a.life, p.key, 0, int64(len(head)))
			if err != nil {
				return err
			}
			defer body.Close()
			_, err = io.ReadFull(body, head)
			return err
		})
		if err == nil {
			blocks, err = decodeIndex(head, l, p)
		}
		return blocks, int64(len(blocks)) * 40, err
	})
}

// loadBlocks reads consecutive blocks with one request, and finishes the item of each as soon as that has come.
func (a *Archive) loadBlocks(storeName, key string, blocks []block, items []*item) {
	loaded := 0
	err := a.request(storeName, func(store objectstore.Store) error {
		last := &blocks[len(blocks)-1]
		body, err := store.Get(a.life, key, blocks[0].offset, last.offset+last.bytes-blocks[0].offset)
		if err != nil {
			return err
		}
		defer body.Close()
		for ; loaded < len(blocks); loaded++ {
			data, err := readBlock(body, key, &blocks[loaded])
			if err != nil {
				return err
			}
			a.cache.finish(items[loaded], data, 4*int64(len(data.starts)), nil)
		}
		return nil
	})
	for _, it := range items[loaded:] {
		a.cache.finish(it, nil, 0, err)
	}
}
