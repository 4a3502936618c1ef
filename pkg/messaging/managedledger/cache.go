package managedledger

import (
	"sync"
	"sync/atomic"
	"time"

	"geminga/pkg/storage/ledger"
	"geminga/pkg/sys/executor"
)

// CacheOptions are the settings of a Cache.
type CacheOptions struct {
	Bytes       int64         // managedLedgerCacheSizeMB; default 64 MiB
	CopyEntries bool          // managedLedgerCacheCopyEntries
	TTL         time.Duration // managedLedgerCacheEvictionTimeThresholdMillis; default 1 s
	Watermark   float64       // managedLedgerCacheEvictionWatermark; default 0.9
}

// EnsureDefaults fills what is zero.
func (o *CacheOptions) EnsureDefaults() {
	def(&o.Bytes, 64<<20)
	def(&o.TTL, time.Second)
	def(&o.Watermark, 0.9)
}

// Cache holds recent entries of all managed ledgers of a broker within one budget. Any goroutine may call it.
//
// Entries are stored in pooled blocks of 64 consecutive entries, which costs one map lookup per block and no allocation.
// Each shard queues its blocks by age, and evicts whole blocks from the head. What was fetched from the bookies begins in a queue of
// its own, so that a backlog passes through little memory while newer entries wait for its reader. Blocks are evicted:
//
//   - After the TTL (Sweep). A block that had an insert within the TTL moves to the tail instead. So does one with expected
//     reads, up to maxExtensions times as in Pulsar, while an eighth of the budget is free. Otherwise a consumer that lags
//     briefly would have to read from the bookies, which is slower still, and would never catch up.
//     One with entries that a dispatcher has postponed gets maxPostponedExtensions.
//   - Above earlyEvictionBytes, once no read is expected (evictRead). Their buffers are reused for the next messages, so a
//     broker whose consumers keep up stays small.
//   - Above the budget, down to the watermark (evictToWatermark).
//
// Each of these has its own reference to an entry's payload:
//
//	the ring       from Add until Listener.Completed has returned
//	the storage    from Bookies.Append until the entry is acknowledged or abandoned
//	a block        from insert until the block is evicted (a private copy is not counted)
//	a reader       from lookup, or Bookies.Read, until it releases the entry
//
// A lookup retains under the shard's lock, and eviction removes a block under that lock before it releases the payloads.
// So a lookup never retains a freed payload, and a reader's entries stay valid after eviction.
//
// Locks: one per shard, a leaf. No lock is held while another is taken, nor while payloads are released.
type Cache struct {
	options  CacheOptions
	copying  atomic.Bool
	bytes    atomic.Int64
	entries  atomic.Int64
	counts   cacheCounts
	shards   [cacheShards]shard
	free     sync.Pool   // *block
	start    time.Time   // block times count from here
	sweeping atomic.Bool // a sweep is scheduled
}

type cacheCounts struct{ hits, misses, hitBytes, missBytes, inserted, evicted atomic.Int64 }

const (
	cacheShards = 32
	blockSize   = 64

	earlyEvictionBytes = 16 << 20
	earlyEvictionDelay = 50 * time.Millisecond // since a block's last use: time for a dispatcher to announce replays (expectReads)

	maxExtensions = 5 // managedLedgerCacheEvictionExtendTTLOfEntriesWithRemainingExpectedReadsMaxTimes of Pulsar

	maxPostponedExtensions = 30
)

type shard struct {
	mu            sync.Mutex // guards all below
	blocks        map[blockKey]*block
	kept, fetched blockQueue
	_             [64]byte // own cache line
}

type blockQueue struct{ head, tail *block } // oldest and newest

type blockKey struct {
	ledger ledger.ID
	number int64 // entry / blockSize
}

// block holds up to 64 consecutive entries; payloads[i] is valid if bit i of present is set.
type block struct {
	key           blockKey
	next          *block
	queuedAt      time.Duration // when it was created or last moved to the tail
	insertedAt    time.Duration
	present       uint64
	bytes         int64
	expectedReads int
	usedAt        time.Duration // last insert or read
	extensions    int           // how often expected reads have extended its TTL
	postponed     bool          // see expectReads
	payloads      [blockSize]ledger.Payload
}

func (b *block) mayExtend() bool {
	return b.extensions < maxExtensions || b.postponed && b.extensions < maxPostponedExtensions
}

// NewCache returns an empty cache.
func NewCache(o CacheOptions) (*Cache, error) {
	o.EnsureDefaults()
	c := &Cache{options: o, start: time.Now()}
	c.copying.Store(o.CopyEntries)
	c.free.New = func() any { return new(block) }
	for i := range c.shards {
		c.shards[i].blocks = make(map[blockKey]*block)
	}
	return c, nil
}

// SetCopyEntries sets whether later inserts copy a payload or retain its buffer. Cached entries stay as they are.
func (c *Cache) SetCopyEntries(copying bool) { c.copying.Store(copying) }

// Bytes returns the payload bytes cached.
func (c *Cache) Bytes() int64 { return c.bytes.Load() }

// Entries returns the number of entries cached.
func (c *Cache) Entries() int64 { return c.entries.Load() }

// Close evicts everything.
func (c *Cache) Close() {
	for i := range c.shards {
		c.release(c.shards[i].evictFromHead(func(*block) evictAction { return evict }))
	}
}

// Sweep evicts the blocks whose TTL has expired. While the cache has entries, it runs periodically on an inserter's executor.
func (c *Cache) Sweep() {
	now := c.now()
	oldest := now - c.options.TTL
	for i := range c.shards {
		c.release(c.shards[i].evictFromHead(func(b *block) evictAction {
			switch {
			case b.queuedAt > oldest:
				return stop
			case b.insertedAt > oldest:
				b.queuedAt = now
				return requeue
			case b.expectedReads > 0 && b.mayExtend() && c.bytes.Load() <= c.options.Bytes-c.options.Bytes/8:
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
	on.After(max(c.options.TTL/4, time.Millisecond), executor.Func(func() {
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

func (c *Cache) shard(id ledger.ID) *shard {
	return &c.shards[uint64(id)*0x9E3779B97F4A7C15>>59] // top 5 bits: 32 shards
}

func (c *Cache) now() time.Duration { return time.Since(c.start) }

// expiryHorizon returns the time before which inserted entries have expired, even with all TTL extensions.
func (c *Cache) expiryHorizon() time.Duration { return c.now() - (maxExtensions+1)*c.options.TTL }

// insert caches a ledger's entries from first on, and expects each to be read by that many readers. If no sweep is
// scheduled, it schedules one on the given executor.
func (c *Cache) insert(on *executor.Executor, id ledger.ID, first ledger.EntryID, payloads []ledger.Payload, readers int) {
	c.insertInto(&c.shard(id).kept, ledger.Position{Ledger: id, Entry: first}, payloads, readers)
	c.startSweeping(on)
}

// insertFetched is insert for entries that come from the bookies.
func (c *Cache) insertFetched(on *executor.Executor, first ledger.Position, payloads []ledger.Payload, readers int) {
	c.insertInto(&c.shard(first.Ledger).fetched, first, payloads, readers)
	c.startSweeping(on)
}

func (c *Cache) insertInto(q *blockQueue, first ledger.Position, payloads []ledger.Payload, readers int) {
	id := first.Ledger
	if c.copying.Load() {
		payloads = copied(payloads)
	}
	s, now := c.shard(id), c.now()
	var bytes, entries int64
	s.mu.Lock()
	var b *block
	for i, p := range payloads {
		e := int64(first.Entry) + int64(i)
		if b == nil || b.key.number != e/blockSize {
			b = s.block(blockKey{id, e / blockSize}, q, c, now)
		}
		bit := uint64(1) << (e % blockSize)
		if b.present&bit != 0 {
			continue
		}
		p.Retain()
		b.insertedAt, b.usedAt = now, now
		b.payloads[e%blockSize] = p
		b.present |= bit
		b.bytes += int64(len(p.Data))
		b.expectedReads += readers
		bytes += int64(len(p.Data))
		entries++
	}
	s.mu.Unlock()
	c.counts.inserted.Add(entries)
	c.entries.Add(entries)
	if excess := c.bytes.Add(bytes) - earlyEvictionBytes; excess > 0 {
		c.evictRead(s, excess, now)
	}
	if c.bytes.Load() > c.options.Bytes {
		c.evictToWatermark(s)
	}
}

// copied puts copies of all payloads into one garbage-collected buffer.
func copied(payloads []ledger.Payload) []ledger.Payload {
	size := 0
	for _, p := range payloads {
		size += len(p.Data)
	}
	memory := make([]byte, 0, size)
	out := make([]ledger.Payload, len(payloads))
	for i, p := range payloads {
		at := len(memory)
		memory = append(memory, p.Data...)
		out[i].Data = memory[at:len(memory):len(memory)]
	}
	return out
}

// block returns the block of a key, creating it if needed. The caller holds the shard's lock.
func (s *shard) block(key blockKey, q *blockQueue, c *Cache, now time.Duration) *block {
	if b := s.blocks[key]; b != nil {
		return b
	}
	b := c.free.Get().(*block)
	b.key, b.queuedAt = key, now
	s.blocks[key] = b
	q.append(b)
	return b
}

func (q *blockQueue) append(b *block) {
	b.next = nil
	if q.tail == nil {
		q.head = b
	} else {
		q.tail.next = b
	}
	q.tail = b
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
	target := int64(float64(c.options.Bytes) * c.options.Watermark)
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

const (
	stop evictAction = iota
	evict
	requeue // at the tail of the kept blocks
)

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
		if q.head = b.next; q.head == nil {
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

// expectReads adds one expected read for each position that is cached.
func (c *Cache) expectReads(ps []ledger.Position) {
	c.visit(ps, func(b *block, p ledger.Position) bool {
		if b != nil && b.present&(1<<(p.Entry%blockSize)) != 0 {
			b.expectedReads++
			b.postponed = true
		}
		return true
	})
}

// has reports that an entry is cached.
func (c *Cache) has(p ledger.Position) (found bool) {
	c.visit([]ledger.Position{p}, func(b *block, _ ledger.Position) bool {
		found = b != nil && b.present&(1<<(p.Entry%blockSize)) != 0
		return false
	})
	return found
}

// visit calls f with each position and its block, or nil, under the shard's lock, until f returns false. Consecutive
// positions in one block share a map lookup.
func (c *Cache) visit(ps []ledger.Position, f func(*block, ledger.Position) bool) {
	var locked *shard
	var b *block
	for _, p := range ps {
		key := blockKey{p.Ledger, int64(p.Entry) / blockSize}
		if s := c.shard(p.Ledger); s != locked {
			if locked != nil {
				locked.mu.Unlock()
			}
			s.mu.Lock()
			locked, b = s, nil
		}
		if b == nil || b.key != key {
			b = locked.blocks[key]
		}
		if !f(b, p) {
			break
		}
	}
	if locked != nil {
		locked.mu.Unlock()
	}
}

// lookupAt appends the entries at ps, retained for the caller, and stops at the first miss.
func (c *Cache) lookupAt(out []ledger.Entry, ps []ledger.Position) []ledger.Entry {
	was, size, now := len(out), 0, c.now()
	c.visit(ps, func(b *block, p ledger.Position) bool {
		at := p.Entry % blockSize
		if b == nil || b.present&(1<<at) == 0 {
			return false
		}
		payload := b.payloads[at]
		size += len(payload.Data)
		b.expectedReads, b.usedAt = max(0, b.expectedReads-1), now
		payload.Retain()
		out = append(out, ledger.Entry{Position: p, Payload: payload})
		return true
	})
	c.counts.hits.Add(int64(len(out) - was))
	c.counts.hitBytes.Add(int64(size))
	return out
}

// span is a range of entries of one ledger to look up, within limits.
type span struct {
	ledger      ledger.ID
	first       ledger.EntryID
	max         ledger.Limits
	strictBytes bool // max.Bytes applies to the first entry too
}

// lookup appends consecutive entries from want.first on, retained for the caller, and stops at the first miss or limit.
func (c *Cache) lookup(out []ledger.Entry, want span) []ledger.Entry {
	s, was, now := c.shard(want.ledger), len(out), c.now()
	size := 0
	s.mu.Lock()
	var b *block
	for i := range want.max.Entries {
		e := int64(want.first) + int64(i)
		if b == nil || e%blockSize == 0 {
			if b = s.blocks[blockKey{want.ledger, e / blockSize}]; b == nil {
				break
			}
		}
		if b.present&(1<<(e%blockSize)) == 0 {
			break
		}
		p := b.payloads[e%blockSize]
		if size+len(p.Data) > want.max.Bytes && (i > 0 || want.strictBytes) {
			break
		}
		size += len(p.Data)
		b.expectedReads, b.usedAt = max(0, b.expectedReads-1), now
		p.Retain()
		out = append(out, ledger.Entry{Position: ledger.Position{Ledger: want.ledger, Entry: ledger.EntryID(e)}, Payload: p})
	}
	s.mu.Unlock()
	c.counts.hits.Add(int64(len(out) - was))
	c.counts.hitBytes.Add(int64(size))
	return out
}
