package backlogcache

import (
	"container/list"
	"slices"
	"sync/atomic"
	"time"

	"geminga/pkg/sys/invariant"
	"geminga/pkg/sys/sparemem"
)

// block holds runs of any logs. It is a ledger.Owner: while it has references it is neither lent nor filled again.
type block struct {
	cache  *Cache
	memory *sparemem.Block
	number int32
	refs   atomic.Int32 // leaves and reaches 0 only under the lock

	// The cache's lock guards the rest.
	size   int     // bytes that are reserved
	runs   int     // that an index still has
	owners []owner // where those may be
	usedAt time.Time
	inUsed *list.Element
	inIdle *list.Element
}

// owner has no pointers, so the garbage collector does not scan millions of them.
type owner struct {
	log  uint64
	page pageKey
}

func first(blocks *list.List) *block { return blocks.Front().Value.(*block) }

// Retain implements ledger.Owner.
func (b *block) Retain() {
	if b.refs.Add(1) <= 1 {
		invariant.Broken("backlogcache: retained after the last release")
	}
}

// Release implements ledger.Owner.
func (b *block) Release() {
	for refs := b.refs.Load(); refs > 1; refs = b.refs.Load() {
		if b.refs.CompareAndSwap(refs, refs-1) {
			return
		}
	}
	b.cache.mu.Lock()
	defer b.cache.mu.Unlock()
	b.cache.unpin(b)
}

func (c *Cache) pin(b *block) {
	if b.refs.Add(1) > 1 {
		return
	}
	c.pinned++
	c.leaveIdle(b)
}

func (c *Cache) unpin(b *block) {
	refs := b.refs.Add(-1)
	if refs < 0 {
		invariant.Broken("backlogcache: released too often")
	}
	if refs != 0 {
		return
	}
	c.pinned--
	if c.closed {
		c.unmapIfDone()
		return
	}
	if b.runs == 0 {
		c.addEmpty(b)
	}
	b.inIdle = c.idle.PushBack(b)
	if c.idle.Len() > c.idleLimit {
		c.lend(first(&c.idle))
	}
}

func (c *Cache) pinLimit() int { return min(mostPinned, c.limit/8) }

func (c *Cache) lend(b *block) {
	c.leaveIdle(b)
	b.memory.Lend(b.size)
}

func (c *Cache) leaveIdle(b *block) {
	if b.inIdle != nil {
		c.idle.Remove(b.inIdle)
		b.inIdle = nil
	}
}

func (c *Cache) leaveUsed(b *block) {
	if b.inUsed != nil {
		c.used.Remove(b.inUsed)
		b.inUsed = nil
	}
}

func (c *Cache) addEmpty(b *block) {
	b.usedAt = time.Now()
	b.owners = b.owners[:0]
	c.empty = append(c.empty, b)
}

func (c *Cache) touch(b *block, now time.Time) {
	b.usedAt = now
	if b.inUsed == nil {
		b.inUsed = c.used.PushBack(b)
		return
	}
	c.used.MoveToBack(b.inUsed)
}

// forget notes that an index no longer has one of the runs of b.
func (c *Cache) forget(b *block) {
	b.runs--
	if b.runs > 0 {
		return
	}
	c.leaveUsed(b)
	if b.refs.Load() == 0 {
		c.addEmpty(b)
	}
}

// evict takes the runs of b out of all indexes.
func (c *Cache) evict(b *block) {
	for _, o := range b.owners {
		if l := c.logs[o.log]; l != nil && b.runs > 0 {
			l.remove(o.page, func(r run) bool { return r.block == b.number })
		}
	}
}

// evictTaken evicts a block of which the kernel has taken a page.
func (c *Cache) evictTaken(b *block, now time.Time) {
	if now.Sub(b.usedAt) < shortLife {
		c.shortUntil = now.Add(shortFor)
	}
	c.stats.ReclaimedBytes += sparemem.BlockSize
	c.evict(b)
}

// reserve returns a pinned block with room for size bytes at an offset, or nil.
func (c *Cache) reserve(size int, from source, now time.Time) (b *block, offset int) {
	if c.open == nil || c.open.size+size > sparemem.BlockSize {
		if !c.makeRoom(from, now) {
			return nil, 0
		}
		c.closeOpen()
		c.open = c.takeBlock()
		if c.open == nil {
			return nil, 0
		}
	}
	b = c.open
	offset = b.size
	b.size += size
	b.usedAt = now
	c.pin(b)
	return b, offset
}

func (c *Cache) closeOpen() {
	if c.open != nil {
		c.unpin(c.open)
		c.open = nil
	}
}

// makeRoom reports whether one more block may be filled.
func (c *Cache) makeRoom(from source, now time.Time) bool {
	limit := c.limit
	if now.Before(c.shortUntil) {
		limit = min(limit, c.idleLimit)
	}
	if c.filled() < limit {
		return true
	}
	for e := c.used.Front(); e != nil; e = e.Next() {
		b := e.Value.(*block)
		if from == fetched && now.Sub(b.usedAt) < staleAfter {
			return false
		}
		if b.refs.Load() == 0 {
			c.evict(b)
			return true
		}
	}
	return false
}

// takeBlock prefers a block that still has its memory, since fresh pages cost more than the copy into them.
func (c *Cache) takeBlock() *block {
	var b *block
	switch {
	case len(c.empty) > 0:
		b = pop(&c.empty)
	case len(c.discarded) > 0:
		b = pop(&c.discarded)
	default:
		memory, err := c.pool.New()
		if err != nil {
			return nil
		}
		b = &block{cache: c, memory: memory, number: int32(len(c.blocks))}
		c.blocks = append(c.blocks, b)
	}
	b.memory.Reset()
	b.size = 0
	c.pin(b)
	return b
}

func pop(blocks *[]*block) *block {
	last := len(*blocks) - 1
	b := (*blocks)[last]
	*blocks = slices.Delete(*blocks, last, last+1)
	return b
}
