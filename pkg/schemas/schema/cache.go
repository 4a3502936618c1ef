package schema

import (
	"container/list"
	"context"
	"sync"
)

// entryOverhead is about what an entry of a cache takes beside its value.
const entryOverhead = 512

// cache keeps values that never change, up to a number of bytes; the one used longest ago goes first.
type cache[K comparable, V any] struct {
	limit   int
	loading keyedLock[K]

	mu      sync.Mutex
	size    int
	entries map[K]*list.Element
	order   list.List // of cacheEntry, the one used last in front
}

type cacheEntry[K comparable, V any] struct {
	key   K
	value V
	size  int
}

func newCache[K comparable, V any](limit int) *cache[K, V] {
	return &cache[K, V]{limit: limit, entries: map[K]*list.Element{}}
}

// get returns the value of a key. Of all callers that miss it, one at a time calls load for the value and its size.
// An error is not kept.
func (c *cache[K, V]) get(ctx context.Context, key K, load func() (V, int, error)) (V, error) {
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
		c.add(cacheEntry[K, V]{key, value, size + entryOverhead})
	}
	return value, err
}

func (c *cache[K, V]) peek(key K) (value V, ok bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	e := c.entries[key]
	if e == nil {
		return value, false
	}
	c.order.MoveToFront(e)
	return e.Value.(cacheEntry[K, V]).value, true
}

func (c *cache[K, V]) add(entry cacheEntry[K, V]) {
	if entry.size > c.limit {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.entries[entry.key] = c.order.PushFront(entry)
	for c.size += entry.size; c.size > c.limit; {
		oldest := c.order.Remove(c.order.Back()).(cacheEntry[K, V])
		delete(c.entries, oldest.key)
		c.size -= oldest.size
	}
}
