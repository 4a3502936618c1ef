package compaction

import (
	"fmt"
	"hash/maphash"

	"geminga/pkg/messaging/entryformat"
	"geminga/pkg/storage/ledger"
)

// KeysPerRound is how many keys, of any length, fit into a table of 48 MiB.
const KeysPerRound = 1_800_000

// Compactor is one round of compaction.
type Compactor struct {
	keepKeyless     bool
	kafka           bool // see SharedWithKafka
	maxKeys         int
	compactedUpTo   ledger.Position
	tombstonesAfter ledger.Position
	storedSince     int64 // ms
	expiredUpTo     ledger.Position
	excess          int64
	seeds           [2]maphash.Seed
	latest          keyTable             // of the entries after compactedUpTo
	lastChunks      map[digest]messageID // by chunkDigest
	noted, judged   messageID            // the last entry of each pass
	scratch         []byte

	Removed     int64           // messages, by Keep so far
	LastApplied ledger.Position // the last tombstone that is removed with its key, by Keep so far
}

// New returns a Compactor that keeps or removes messages without a key, and has room for maxKeys.
func New(keepKeyless bool, maxKeys int) *Compactor {
	return &Compactor{
		keepKeyless: keepKeyless, maxKeys: maxKeys,
		compactedUpTo: ledger.Earliest, tombstonesAfter: ledger.Latest, LastApplied: ledger.Earliest, expiredUpTo: ledger.Earliest,
		seeds: [2]maphash.Seed{maphash.MakeSeed(), maphash.MakeSeed()}, lastChunks: map[digest]messageID{},
	}
}

// CompactedUpTo says that the entries up to p are the result of an earlier round. No key is twice among them, so their keys need
// no room. It must precede Note.
func (c *Compactor) CompactedUpTo(p ledger.Position) { c.compactedUpTo = p }

// KeepTombstonesAfter makes a tombstone after p stay as the latest message of its key. It must precede Keep.
func (c *Compactor) KeepTombstonesAfter(p ledger.Position) { c.tombstonesAfter = p }

// RemoveStoredBefore makes Keep remove the entries that the broker has stored before a time, in ms. Kafka's batches carry that
// time. Of Pulsar's, which carry only their producer's, it removes those up to a position.
func (c *Compactor) RemoveStoredBefore(millis int64, upTo ledger.Position) {
	c.storedSince, c.expiredUpTo = millis, upTo
}

// RemoveOldest makes Keep remove the first entries of the earlier round's result, as long as they have at most so many bytes
// together.
func (c *Compactor) RemoveOldest(bytes int64) { c.excess = bytes }

// expired takes each entry once, in order.
func (c *Compactor) expired(e *entry, at ledger.Position, payload []byte) bool {
	c.excess -= int64(len(payload))
	if c.excess >= 0 && !c.compactedUpTo.Less(at) || !c.expiredUpTo.Less(at) {
		return true
	}
	return entryformat.IsKafkaEntry(payload) && int64(e.meta.PublishTime) < c.storedSince
}

// chunkDigest identifies the message that a chunk belongs to. Its uuid is not enough: that is the producer's name and a sequence
// id, which restarts at 0 when the producer restarts.
func (c *Compactor) chunkDigest(m *entryformat.Metadata) digest {
	return c.digest(fmt.Appendf(nil, "%q%q%d", m.UUID, m.PartitionKey, m.PublishTime))
}

// Note takes the entries of the first pass, in order. It returns false if it has no room for one; the round then ends before that
// entry. There is always room for the first new key's entry. A chunked message counts where its last chunk is.
func (c *Compactor) Note(at ledger.Position, payload []byte) bool {
	e, isNew := parseMetadata(payload), c.compactedUpTo.Less(at)
	if isNew {
		e.parseMessages(payload)
		if c.latest.len > 0 && c.latest.len+len(e.messages)*c.namesEach() > c.maxKeys {
			return false
		}
	}
	c.noted += 1 << indexBits
	if e.meta.Chunks > 1 {
		if e.meta.ChunkID < e.meta.Chunks-1 {
			return true
		}
		c.lastChunks[c.chunkDigest(&e.meta)] = c.noted
	}
	for i := range e.messages {
		if m := &e.messages[i]; !m.removed && m.key != nil {
			c.noteLatest(m, c.noted+messageID(i))
		}
	}
	return true
}

// Rest is what is left of an entry.
type Rest struct {
	Payload   []byte  // nil: nothing. It may be the payload that was given
	Messages  []int64 // set bits are the messages that are left of a batch; nil: all
	LastIndex int32   // of the last of them; -1: no batch
}

// Keep takes the same entries in the second pass.
func (c *Compactor) Keep(at ledger.Position, payload []byte) (Rest, error) {
	c.judged += 1 << indexBits
	e, id, whole := parseMetadata(payload), c.judged, Rest{Payload: payload, LastIndex: -1}
	expired := c.expired(&e, at, payload)
	if e.meta.IsMarker {
		return Rest{}, nil
	}
	if e.meta.Batch {
		whole.LastIndex = e.meta.NumMessages - 1
	}
	if e.meta.Chunks > 1 {
		if id = c.lastChunks[c.chunkDigest(&e.meta)]; id == 0 {
			return whole, nil // its last chunk may still come
		}
	}
	e.parseMessages(payload)
	rest, left, removed := Rest{Payload: payload, Messages: make([]int64, (len(e.messages)+63)/64)}, 0, c.Removed
	for i := range e.messages {
		switch m := &e.messages[i]; {
		case m.removed:
		case c.keeps(m, at, id+messageID(i)) && !expired:
			rest.Messages[i/64] |= 1 << (i % 64)
			left, rest.LastIndex = left+1, int32(i)
		default:
			m.removed = true
			c.Removed++
		}
	}
	var err error
	switch {
	case left == len(e.messages):
		return whole, nil
	case left == 0:
		return Rest{}, nil
	case removed != c.Removed:
		rest.Payload, err = e.rewrite(payload)
	}
	return rest, err
}

func (c *Compactor) keeps(m *message, at ledger.Position, id messageID) bool {
	if m.key == nil {
		return c.keepKeyless && !c.replaced(m, id)
	}
	if m.tombstone && !c.tombstonesAfter.Less(at) {
		c.LastApplied = at
		return false
	}
	return !c.replaced(m, id)
}
