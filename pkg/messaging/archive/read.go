package archive

import (
	"context"
	"errors"
	"fmt"
	"io"
	"sort"

	"geminga/pkg/messaging/managedledger/ledgerlist"
	"geminga/pkg/storage/ledger"
	"geminga/pkg/storage/objectstore"
)

// readsAtOnce bounds the requests of all readers of a broker, and with that the blocks in memory that the cache cannot evict.
const readsAtOnce = 64

// Archive reads ledgers from object stores. It implements sharedlog.Archive. Its methods may be called from any goroutine.
type Archive struct {
	life    context.Context
	stores  func(name string) (objectstore.Store, error)
	damaged func(store string, err error)
	cache   cache
	slots   chan struct{}
}

// Options are those of an Archive.
type Options struct {
	// Stores returns the store of a name. It must end every request by itself after some time.
	Stores     func(name string) (objectstore.Store, error)
	CacheBytes int64
	// Damaged is told of ErrDamaged and ErrIncomplete, which no request has reported.
	Damaged func(store string, err error)
}

// New returns an Archive whose requests end with life.
func New(life context.Context, o Options) *Archive {
	return &Archive{
		life: life, stores: o.Stores, damaged: o.Damaged, slots: make(chan struct{}, readsAtOnce),
		cache: cache{capacity: o.CacheBytes, items: map[cacheKey]*item{}},
	}
}

// CachedBytes returns the memory that the cache takes.
func (a *Archive) CachedBytes() int64 { return a.cache.size() }

// Read implements sharedlog.Archive. It returns entries of one block.
func (a *Archive) Read(ledgers []ledgerlist.Ledger, first ledger.EntryID, max ledger.Limits, done func([]ledger.Entry, error)) {
	go func() {
		l := &ledgers[0]
		entries, err := a.read(ledgers, first, max)
		if errors.Is(err, ErrDamaged) || errors.Is(err, ErrIncomplete) {
			a.damaged(l.Copy.Store, err)
			a.cache.forget(partsKey(l)) // its sizes may be what was wrong
		}
		if err != nil {
			err = fmt.Errorf("%w: entry %d of ledger %d in the object store %q: %w", ledger.ErrUnreadable, first, l.ID, l.Copy.Store, err)
		}
		done(entries, err)
	}()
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
	it, isNew := a.cache.claim(cacheKey{l.Copy.Store, p.key, int64(n)}, b.bytes)
	if isNew {
		a.loadBlocks(l.Copy.Store, p.key, blocks[n:n+1], []*item{it})
	}
	<-it.ready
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
	store, err := a.stores(name)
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

func (a *Archive) parts(l *ledgerlist.Ledger) ([]part, error) {
	return cached(&a.cache, partsKey(l), func() (parts []part, _ int64, err error) {
		err = a.request(l.Copy.Store, func(store objectstore.Store) error {
			parts, err = listParts(a.life, store, l)
			return err
		})
		return parts, int64(len(parts)) * 128, err
	})
}

func (a *Archive) index(l *ledgerlist.Ledger, p part) ([]block, error) {
	return cached(&a.cache, cacheKey{l.Copy.Store, p.key, indexOfPart}, func() (blocks []block, _ int64, err error) {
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
