package entrycache

import (
	"cmp"
	"sync"
	"sync/atomic"
	"time"

	"geminga/pkg/storage/ledger"
	"geminga/pkg/sys/executor"
)

// Options are the settings of a Cache.
type Options struct {
	Bytes       int64         // managedLedgerCacheSizeMB; default 64 MiB
	CopyEntries bool          // managedLedgerCacheCopyEntries
	TTL         time.Duration // managedLedgerCacheEvictionTimeThresholdMillis; default 1 s
	Watermark   float64       // managedLedgerCacheEvictionWatermark; default 0.9
}

// EnsureDefaults fills what is zero.
func (o *Options) EnsureDefaults() {
	o.Bytes = cmp.Or(o.Bytes, 64<<20)
	o.TTL = cmp.Or(o.TTL, time.Second)
	o.Watermark = cmp.Or(o.Watermark, 0.9)
}

// Cache holds recent entries of all managed ledgers of a broker within one budget. Any goroutine may call it.
//
// Entries are stored in pooled blocks of 64 consecutive entries, which costs one map lookup per block and no allocation.
// Each shard queues its blocks by age, and evicts whole blocks from the head. What was fetched from the bookies begins in a queue
// of its own, so that a backlog passes through little memory while newer entries wait for its reader. Blocks are evicted:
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
	Options  Options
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

// New returns an empty cache.
func New(o Options) (*Cache, error) {
	o.EnsureDefaults()
	c := &Cache{Options: o, start: time.Now()}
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

func (c *Cache) shard(id ledger.ID) *shard {
	return &c.shards[uint64(id)*0x9E3779B97F4A7C15>>59] // top 5 bits: 32 shards
}

// Now reads the cache's clock, which is the time since it was made.
func (c *Cache) Now() time.Duration { return time.Since(c.start) }

// ExpiryHorizon returns the time before which inserted entries have expired, even with all TTL extensions.
func (c *Cache) ExpiryHorizon() time.Duration { return c.Now() - (maxExtensions+1)*c.Options.TTL }

// Insert caches a ledger's entries from first on, and expects each to be read by that many readers. If no sweep is
// scheduled, it schedules one on the given executor.
func (c *Cache) Insert(on *executor.Executor, id ledger.ID, first ledger.EntryID, payloads []ledger.Payload, readers int) {
	c.insertInto(&c.shard(id).kept, ledger.Position{Ledger: id, Entry: first}, payloads, readers)
	c.startSweeping(on)
}

// InsertFetched is insert for entries that come from the bookies.
func (c *Cache) InsertFetched(on *executor.Executor, first ledger.Position, payloads []ledger.Payload, readers int) {
	c.insertInto(&c.shard(first.Ledger).fetched, first, payloads, readers)
	c.startSweeping(on)
}

func (c *Cache) insertInto(q *blockQueue, first ledger.Position, payloads []ledger.Payload, readers int) {
	id := first.Ledger
	if c.copying.Load() {
		payloads = copied(payloads)
	}
	s, now := c.shard(id), c.Now()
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
	if c.bytes.Load() > c.Options.Bytes {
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

const (
	stop evictAction = iota
	evict
	requeue // at the tail of the kept blocks
)
