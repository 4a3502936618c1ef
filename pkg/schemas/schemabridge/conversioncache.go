package schemabridge

import (
	"sync"
	"time"

	"geminga/pkg/kafkalog/kafkabatch"
	"geminga/pkg/storage/ledger"
)

// The conversion cache lets the Kafka consumers of a partition share the batches that Pulsar's entries were converted to.
//
// Groups that follow the same partition ask for an entry within moments of each other. So the cache is small and forgets after
// seconds, and a consumer that is further behind converts the entry again.

const (
	// minEntry is the size below which converting an entry costs no more than finding it.
	minEntry = 256
	// A generation of the cache ends when it has so many bytes, or is so old. There are two.
	generationBytes, generationTime = 16 << 20, 2 * time.Second
	itemBytes                       = 200
)

// conversionCache holds the conversions of the last seconds, for all partitions of a broker. The zero value is ready, and any goroutine may
// use it.
type conversionCache struct {
	mu           sync.Mutex
	newer, older map[key]*item
	bytes        int // of newer
	timer        *time.Timer
}

// key has a checksum, because a compacted entry has the offsets of its original.
type key struct {
	log       any
	offset    int64
	checksum  uint32
	compacted bool
}

type item struct {
	once  sync.Once
	batch []byte
}

// Fetched is kafkabatch.AppendFetched for an entry of a log, which is any comparable value. See kafkabatch.Conversion for
// compacted. The batch must not be changed.
func (c *conversionCache) Fetched(log any, entry []byte, compacted bool) []byte {
	how := kafkabatch.Conversion{Compacted: compacted}
	first, _, numbered := kafkabatch.Offsets(entry)
	if len(entry) < minEntry || !numbered {
		return how.AppendFetched(nil, entry)
	}
	found := c.item(key{log, first, ledger.Checksum(entry), compacted})
	found.once.Do(func() {
		found.batch = how.AppendFetched(nil, entry)
		c.count(itemBytes + cap(found.batch))
	})
	return found.batch
}

func (c *conversionCache) item(k key) *item {
	c.mu.Lock()
	defer c.mu.Unlock()
	if found := c.newer[k]; found != nil {
		return found
	}
	if found := c.older[k]; found != nil {
		return found
	}
	if c.newer == nil {
		c.newer = map[key]*item{}
	}
	if c.timer == nil {
		c.timer = time.AfterFunc(generationTime, c.age)
	}
	made := &item{}
	c.newer[k] = made
	return made
}

func (c *conversionCache) count(bytes int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.bytes += bytes
	if c.bytes >= generationBytes {
		c.newer, c.older, c.bytes = nil, c.newer, 0
	}
}

func (c *conversionCache) age() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.newer, c.older, c.bytes = nil, c.newer, 0
	if c.older == nil {
		c.timer = nil
		return
	}
	c.timer.Reset(generationTime)
}
