package subscription

import (
	"hash/fnv"
	"maps"

	"geminga/pkg/messaging/entryformat"
	"geminga/pkg/storage/ledger"
)

// chunk identifies the chunked message that an entry belongs to.
type chunk struct {
	message     uint64 // hash of its uuid; 0: not a chunk, or the subscription is not Shared
	first, last bool
}

func newChunk(md *entryformat.Metadata) chunk {
	h := fnv.New64a()
	_, _ = h.Write(md.UUID)
	return chunk{message: max(1, h.Sum64()), first: md.ChunkID == 0, last: md.ChunkID == md.Chunks-1}
}

// chunkTracker keeps the chunks of a message at one consumer of a Shared subscription, because a client can assemble the
// message only from all chunks in order. A chunk that this consumer cannot take yet is parked, and holds back no other.
type chunkTracker struct {
	open    map[uint64]openMessage   // partly delivered
	parked  map[*Consumer]*replaySet // no set is empty
	pruneAt int
}

type openMessage struct {
	consumer *Consumer
	latest   ledger.Position // of the last chunk delivered
}

// abandoned reports that the consumer asked for redelivery of the chunks, or acknowledged them without the last one.
func (m openMessage) abandoned() bool {
	_, pending := m.consumer.pending.get(m.latest)
	return !pending
}

func (k *chunkTracker) park(c *Consumer, p ledger.Position) {
	if k.parked == nil {
		k.parked = map[*Consumer]*replaySet{}
	}
	if k.parked[c] == nil {
		k.parked[c] = &replaySet{}
	}
	k.parked[c].add(p)
}

// delivered records which consumer got a chunk. A producer that dies leaves its message open; that is pruned once the
// client has abandoned it.
func (k *chunkTracker) delivered(c *Consumer, p ledger.Position, part chunk) {
	const least = 1024
	if part.last {
		delete(k.open, part.message)
		return
	}
	if k.open == nil {
		k.open = map[uint64]openMessage{}
	}
	if len(k.open) >= least+k.pruneAt {
		maps.DeleteFunc(k.open, func(_ uint64, m openMessage) bool { return m.abandoned() })
		k.pruneAt = 2 * len(k.open)
	}
	k.open[part.message] = openMessage{c, p}
}

// unpark moves a consumer's first n parked chunks to the replay set.
func (k *chunkTracker) unpark(c *Consumer, n int, replay *replaySet) {
	for _, p := range k.parked[c].take(nil, n) {
		replay.add(p)
	}
	if k.parked[c].len() == 0 {
		delete(k.parked, c)
	}
}

// leave frees the open messages of a consumer that has left, and reports whether it had parked chunks.
func (k *chunkTracker) leave(c *Consumer, replay *replaySet) bool {
	maps.DeleteFunc(k.open, func(_ uint64, m openMessage) bool { return m.consumer == c })
	return k.unparkAll(c, replay)
}

func (k *chunkTracker) unparkAll(c *Consumer, replay *replaySet) bool {
	parked := k.parked[c]
	if parked != nil {
		k.unpark(c, parked.len(), replay)
	}
	return parked != nil
}

func (k *chunkTracker) removeTo(p ledger.Position) {
	for c, parked := range k.parked {
		parked.removeTo(p)
		if parked.len() == 0 {
			delete(k.parked, c)
		}
	}
}

// routeChunk assigns a chunk to the consumer of its message, or leaves it to be read again.
func (d *dispatcher) routeChunk(e *ledger.Entry, info entryInfo) {
	m, ok := d.chunks.open[info.chunk.message]
	if ok && info.chunk.first && m.abandoned() { // any consumer may start the message again
		delete(d.chunks.open, info.chunk.message)
		d.chunks.unparkAll(m.consumer, &d.replay)
	}
	p, c := e.Position, d.chunks.open[info.chunk.message].consumer
	overtakes := d.replay.hasBefore(p) || d.reader.replayInFlight()
	switch {
	case overtakes && !info.chunk.first:
		c = nil
	case c == nil:
		c = d.choose(p, 0)
	case !c.ready() || d.chunks.parked[c].hasBefore(p):
		d.chunks.park(c, p)
		e.Payload.Release()
		return
	}
	if c == nil {
		d.replay.add(p)
		e.Payload.Release()
		return
	}
	d.addDelivery(c, e, info)
	d.chunks.delivered(c, p, info.chunk)
}

// replayParkedChunks queues the parked chunks for replay that their consumers can take now.
func (d *dispatcher) replayParkedChunks() {
	if len(d.chunks.parked) == 0 || d.replay.len() > 0 || d.reader.replayInFlight() {
		return
	}
	for c := range d.chunks.parked {
		if c.ready() {
			want := ledger.Limits{Entries: int(c.budget()), Bytes: min(c.room(), d.opts.DispatcherMaxReadSizeBytes)}
			d.chunks.unpark(c, d.reader.replayLimit(want, d.opts), &d.replay)
		}
	}
}
