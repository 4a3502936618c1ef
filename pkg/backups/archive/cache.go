package archive

import (
	"math"
	"sync"

	"github.com/hashicorp/golang-lru/v2/simplelru"
)

// cacheKey names a list of parts, the index of a part, or a block.
type cacheKey struct {
	store string
	name  string // the prefix of a series, or the key of a part
	n     int64  // the entries of a list, the number of a block, or indexOfPart
}

const indexOfPart = -1

// itemOverhead is counted for each item, so that many small ones do not exceed the cache's size.
const itemOverhead = 512

// item is something that has been loaded, or is being loaded. Its loader sets value or err, and then closes ready.
type item struct {
	key   cacheKey
	ready chan struct{}
	value any
	err   error

	// Guarded by cache.mu.
	bytes    int64
	unread   bool // it was read ahead, and no reader has come for it
	streak   int  // how many blocks in a row its reader has read before it
	followed bool // what follows it has been read ahead
}

// cache holds the items that were used last. Readers of the same item share one request.
type cache struct {
	capacity int64

	mu     sync.Mutex
	items  map[cacheKey]*item
	recent *simplelru.LRU[cacheKey, *item] // the items that are loaded; only those can be evicted
	bytes  int64                           // including the items that are being loaded
	unread int64
}

func newCache(capacity int64) *cache {
	recent, _ := simplelru.NewLRU[cacheKey, *item](math.MaxInt, nil) // it bounds only their number, and fails only for none
	return &cache{capacity: capacity, items: map[cacheKey]*item{}, recent: recent}
}

// claim returns the item of a key. If there was none, the caller must load it and call finish.
func (c *cache) claim(key cacheKey, bytes int64) (_ *item, isNew bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	it := c.items[key]
	if it == nil {
		return c.addLocked(key, bytes), true
	}
	c.recent.Get(key) // counts as a use
	c.markReadLocked(it)
	return it, false
}

// claimAhead is claim for a block that nobody has asked for yet. It returns nil if the block is there, or if half of the cache is
// such blocks.
func (c *cache) claimAhead(key cacheKey, bytes int64, streak int) *item {
	c.mu.Lock()
	defer c.mu.Unlock()
	if it := c.items[key]; it != nil {
		it.streak = max(it.streak, streak)
		return nil
	}
	if c.unread+bytes > c.capacity/2 {
		return nil
	}
	it := c.addLocked(key, bytes)
	it.unread, it.streak = true, streak
	c.unread += it.bytes
	return it
}

func (c *cache) addLocked(key cacheKey, bytes int64) *item {
	it := &item{key: key, ready: make(chan struct{}), bytes: bytes + itemOverhead}
	c.items[key] = it
	c.bytes += it.bytes
	c.evictLocked()
	return it
}

func (c *cache) evictLocked() {
	for c.bytes > c.capacity && c.recent.Len() > 0 {
		_, oldest, _ := c.recent.RemoveOldest()
		c.removeLocked(oldest)
	}
}

func (c *cache) markReadLocked(it *item) {
	if it.unread {
		it.unread = false
		c.unread -= it.bytes
	}
}

func (c *cache) removeLocked(it *item) {
	c.markReadLocked(it)
	delete(c.items, it.key)
	c.bytes -= it.bytes
}

// finish ends the loading of an item, which has turned out to take extra bytes more. One that has failed is forgotten, so that
// the next reader asks again.
func (c *cache) finish(it *item, value any, extra int64, err error) {
	it.value, it.err = value, err
	defer close(it.ready) // last, so that whoever it wakes finds the item kept or forgotten
	c.mu.Lock()
	defer c.mu.Unlock()
	if err != nil {
		c.removeLocked(it)
		return
	}
	it.bytes += extra
	c.bytes += extra
	if it.unread {
		c.unread += extra
	}
	c.recent.Add(it.key, it)
	c.evictLocked()
}

// follow reports, once for each block, that it is time to read beyond it, and how long its streak is. That is at once if the
// block was itself read ahead, and otherwise when a reader has reached its end.
func (c *cache) follow(it *item, atEnd bool) (streak int, due bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	due = !it.followed && (atEnd || it.streak > 0)
	it.followed = it.followed || due
	return it.streak, due
}

// forget removes an item, unless it is being loaded.
func (c *cache) forget(key cacheKey) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.recent.Remove(key) {
		c.removeLocked(c.items[key])
	}
}

func (c *cache) size() int64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.bytes
}

// await returns the item of a key when it is ready. If there was none, it calls load, which must finish it. Damage that another's
// request has found is asked for once more: that request may have begun before a repair, and this call after it.
func (c *cache) await(key cacheKey, bytes int64, load func(*item)) *item {
	for again := false; ; again = true {
		it, isNew := c.claim(key, bytes)
		if isNew {
			load(it)
		}
		<-it.ready
		if isNew || again || !IsDamage(it.err) {
			return it
		}
	}
}

// cached returns the value of a key, and loads it if need be. load also returns the value's size.
func cached[T any](c *cache, key cacheKey, load func() (T, int64, error)) (T, error) {
	it := c.await(key, 0, func(it *item) {
		value, bytes, err := load()
		c.finish(it, value, bytes, err)
	})
	value, _ := it.value.(T)
	return value, it.err
}
