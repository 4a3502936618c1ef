package entrycache

import (
	"testing"
	"testing/synctest"
	"time"

	"geminga/pkg/storage/ledger"
	"geminga/pkg/sys/executor"
)

// TestCacheWaitsForReaders: entries that a reader has not come to, or will come to again, get their time several times
// over; those that all have read do not, nor any in the last eighth of the budget.
func TestCacheWaitsForReaders(t *testing.T) {
	all := ledger.Limits{Entries: blockSize, Bytes: 1 << 20}
	read := func(c *Cache) { ledger.ReleaseEntries(look(c, 1, 0, all)) }
	everything := make([]ledger.Position, blockSize)
	for i := range everything {
		everything[i] = ledger.Position{Ledger: 1, Entry: ledger.EntryID(i)}
	}
	again := func(c *Cache) { c.ExpectReads(everything) }
	for name, tc := range map[string]struct {
		readers int
		budget  int64
		do      []func(*Cache)
		stays   time.Duration // from then on
	}{
		"nobody reads":           {0, 1 << 20, nil, time.Second},
		"a reader is behind":     {1, 1 << 20, nil, (1 + maxExtensions) * time.Second},
		"all have read":          {2, 1 << 20, []func(*Cache){read, read}, time.Second},
		"one of two has read":    {2, 1 << 20, []func(*Cache){read}, (1 + maxExtensions) * time.Second},
		"will be read again":     {1, 1 << 20, []func(*Cache){read, again}, (1 + maxPostponedExtensions) * time.Second},
		"was read again":         {1, 1 << 20, []func(*Cache){read, again, read}, time.Second},
		"the budget is needed":   {1, blockSize * 10, nil, time.Second},
		"read more than thought": {1, 1 << 20, []func(*Cache){read, read, again}, (1 + maxPostponedExtensions) * time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			inCache(t, Options{Bytes: tc.budget, TTL: time.Second}, func(c *Cache, e *executor.Executor) {
				owner := &counter{}
				owner.refs.Store(1)
				c.Insert(e, 1, 0, payloads(owner, blockSize, 9), tc.readers)
				for _, f := range tc.do {
					f(c)
				}
				pass(tc.stays - 100*time.Millisecond)
				synctest.Wait()
				if c.Entries() != blockSize {
					t.Errorf("%d entries before %v", c.Entries(), tc.stays)
				}
				pass(2 * time.Second)
				synctest.Wait()
				if c.Entries() != 0 || owner.refs.Load() != 1 {
					t.Errorf("%d entries after %v", c.Entries(), tc.stays)
				}
			})
		})
	}
}

func TestCacheEvictsWhatAllHaveRead(t *testing.T) {
	const size, all = 1 << 20 / blockSize, 3 * earlyEvictionBytes
	for _, tc := range []struct {
		readers, reads int
		pause          time.Duration
		want           int
	}{
		{1, 1, earlyEvictionDelay / 8, earlyEvictionBytes}, {2, 2, earlyEvictionDelay / 8, earlyEvictionBytes},
		{0, 0, earlyEvictionDelay / 8, earlyEvictionBytes}, {2, 1, earlyEvictionDelay / 8, all}, {1, 1, 0, all},
	} {
		inCache(t, Options{}, func(c *Cache, e *executor.Executor) {
			owner := &counter{}
			owner.refs.Store(1)
			block := payloads(owner, blockSize, size)
			for first := ledger.EntryID(0); first < all/size; first += blockSize {
				pass(tc.pause)
				c.Insert(e, 1, first, block, tc.readers)
				for range tc.reads {
					ledger.ReleaseEntries(look(c, 1, first, ledger.Limits{Entries: blockSize, Bytes: all}))
				}
			}
			if c.Bytes() != int64(tc.want) || int(owner.refs.Load()) != 1+tc.want/size {
				t.Errorf("%+v: %d bytes, %d references", tc, c.Bytes(), owner.refs.Load())
			}
		})
	}
}

// Neither entries that wait for the backlog's reader nor one that it has postponed hold up the eviction of what it has read.
func TestBacklogPassesThroughLittleMemory(t *testing.T) {
	const size = 1 << 20 / blockSize
	inCache(t, Options{Bytes: 1 << 30}, func(c *Cache, e *executor.Executor) {
		owner := &counter{}
		owner.refs.Store(1)
		block := payloads(owner, blockSize, size)
		newest, postponed := ledger.Position{Ledger: 1, Entry: 1 << 20}, ledger.Position{Ledger: 1, Entry: 3}
		c.Insert(e, 1, newest.Entry, block, 1)
		for first := ledger.EntryID(0); first < 100*blockSize; first += blockSize {
			c.InsertFetched(e, ledger.Position{Ledger: 1, Entry: first}, block, 0)
			if first == 0 {
				c.ExpectReads([]ledger.Position{postponed})
			}
			pass(earlyEvictionDelay / 8)
		}
		if c.Bytes() > earlyEvictionBytes || !c.Has(newest) || !c.Has(postponed) {
			t.Errorf("%d bytes; the newest: %t; the postponed: %t", c.Bytes(), c.Has(newest), c.Has(postponed))
		}
	})
}
