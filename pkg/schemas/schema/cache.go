package schema

import (
	"context"
	"math"
	"sync"

	"github.com/hashicorp/golang-lru/v2/simplelru"
)

// entryOverhead is about what an entry of a cache takes beside its value.
const entryOverhead = 512

// Cache keeps values that never change, up to a number of bytes. The least recently used one goes first.
type Cache[K comparable, V any] struct {
	limit   int
	loading keyedLock[K]

	mu      sync.Mutex
	size    int
	entries *simplelru.LRU[K, cacheEntry[V]]
}

type cacheEntry[V any] struct {
	value V
	size  int
}

// NewCache returns an empty one.
func NewCache[K comparable, V any](limit int) *Cache[K, V] {
	entries, _ := simplelru.NewLRU[K, cacheEntry[V]](math.MaxInt, nil) // it bounds only their number, and fails only for none
	return &Cache[K, V]{limit: limit, entries: entries}
}

// Get returns the value of a key. Of all callers that miss it, one at a time calls load for the value and its size.
// An error is not kept.
func (c *Cache[K, V]) Get(ctx context.Context, key K, load func() (V, int, error)) (V, error) {
	value, ok := c.peek(key)
	if ok {
		return value, nil
	}
	unlock, err := c.loading.lock(ctx, key)
	if err != nil {
		return value, err
	}
	defer unlock()
	if value, ok = c.peek(key); ok {
		return value, nil
	}
	value, size, err := load()
	if err == nil {
		c.add(key, cacheEntry[V]{value, size + entryOverhead})
	}
	return value, err
}

func (c *Cache[K, V]) peek(key K) (value V, ok bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	e, ok := c.entries.Get(key)
	return e.value, ok
}

func (c *Cache[K, V]) add(key K, entry cacheEntry[V]) {
	if entry.size > c.limit {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.entries.Add(key, entry)
	for c.size += entry.size; c.size > c.limit; {
		_, oldest, _ := c.entries.RemoveOldest()
		c.size -= oldest.size
	}
}
