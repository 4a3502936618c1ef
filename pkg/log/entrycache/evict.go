package entrycache

import (
	"time"

	"geminga/pkg/sys/executor"
)

// Sweep evicts the blocks whose TTL has expired. While the cache has entries, it runs periodically on an inserter's executor.
func (c *Cache) Sweep() {
	now := c.Now()
	oldest := now - c.Options.TTL
	for i := range c.shards {
		c.release(c.shards[i].evictFromHead(func(b *block) evictAction {
			switch {
			case b.queuedAt > oldest:
				return stop
			case b.insertedAt > oldest:
				b.queuedAt = now
				return requeue
			case b.expectedReads > 0 && b.mayExtend() && c.bytes.Load() <= c.Options.Bytes-c.Options.Bytes/8:
				b.queuedAt = now
				b.extensions++
				return requeue
			}
			return evict
		}))
	}
}

// startSweeping schedules a sweep unless one is scheduled. An insert that races with the last sweep is not missed:
//
//	sweep                             insert
//	1 finds no entries                2 adds an entry
//	                                  3 sees sweeping true, and does nothing
//	4 sweeping = false
//	5 finds the entry, starts again
func (c *Cache) startSweeping(on *executor.Executor) {
	if !c.sweeping.Load() && c.sweeping.CompareAndSwap(false, true) {
		c.scheduleSweep(on)
	}
}

func (c *Cache) scheduleSweep(on *executor.Executor) {
	on.After(max(c.Options.TTL/4, time.Millisecond), executor.Func(func() {
		c.Sweep()
		if c.entries.Load() > 0 {
			c.scheduleSweep(on)
			return
		}
		c.sweeping.Store(false)
		if c.entries.Load() > 0 {
			c.startSweeping(on)
		}
	}))
}

// evictRead evicts about excess bytes of a shard's oldest blocks. It stops at one that was just used, and among the kept ones at
// one that has expected reads. Such a fetched one is kept.
func (c *Cache) evictRead(s *shard, excess int64, now time.Duration) {
	decide := func(b *block, expected evictAction) evictAction {
		switch {
		case excess <= 0 || now-b.usedAt < earlyEvictionDelay:
			return stop
		case b.expectedReads > 0:
			return expected
		}
		excess -= b.bytes
		return evict
	}
	s.mu.Lock()
	taken := s.evictFrom(&s.fetched, nil, func(b *block) evictAction { return decide(b, requeue) })
	taken = s.evictFrom(&s.kept, taken, func(b *block) evictAction { return decide(b, stop) })
	s.mu.Unlock()
	c.release(taken)
}

// evictToWatermark starts with the shard that has just grown and goes on with the others, so that an idle shard's old blocks
// cannot starve a busy one.
func (c *Cache) evictToWatermark(s *shard) {
	target := int64(float64(c.Options.Bytes) * c.Options.Watermark)
	first := 0
	for i := range c.shards {
		if &c.shards[i] == s {
			first = i
		}
	}
	for i := range c.shards {
		excess := c.bytes.Load() - target
		if excess <= 0 {
			return
		}
		c.release(c.shards[(first+i)%cacheShards].evictFromHead(func(b *block) evictAction {
			if excess <= 0 {
				return stop
			}
			excess -= b.bytes
			return evict
		}))
	}
}

// evictAction says what to do with the block at the head of a shard.
type evictAction int

// evictFromHead applies decide to the head block of each queue until it says stop, and returns the evicted blocks as a list.
func (s *shard) evictFromHead(decide func(*block) evictAction) *block {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.evictFrom(&s.fetched, s.evictFrom(&s.kept, nil, decide), decide)
}

// evictFrom is evictFromHead for one queue, and adds to the list taken. The caller holds the shard's lock.
func (s *shard) evictFrom(q *blockQueue, taken *block, decide func(*block) evictAction) *block {
	for q.head != nil {
		b := q.head
		v := decide(b)
		if v == stop {
			break
		}
		q.head = b.next
		if q.head == nil {
			q.tail = nil
		}
		if v == requeue {
			s.kept.append(b)
			continue
		}
		delete(s.blocks, b.key)
		b.next, taken = taken, b
	}
	return taken
}

// release releases the payloads of evicted blocks and returns the blocks to the pool.
func (c *Cache) release(list *block) {
	var bytes, entries int64
	for b := list; b != nil; {
		next := b.next
		bytes += b.bytes
		for i := range b.payloads {
			if b.present&(1<<i) != 0 {
				b.payloads[i].Release()
				entries++
			}
		}
		*b = block{}
		c.free.Put(b)
		b = next
	}
	c.bytes.Add(-bytes)
	c.entries.Add(-entries)
	c.counts.evicted.Add(entries)
}
