package topic

import (
	"hash/fnv"
	"maps"

	"geminga/pkg/ledger"
	"geminga/pkg/protocol"
)

// A client puts a chunked message together only if it gets all chunks, in order. So on a Shared subscription the consumer
// that gets the first chunk gets the others. A chunk that it cannot take yet is parked with it, and holds back nobody else.

// chunk says of which message an entry is a part.
type chunk struct {
	message     uint64 // hash of its uuid; 0: the entry is no chunk, or the subscription is not Shared
	first, last bool
}

func newChunk(md *protocol.Metadata) chunk {
	h := fnv.New64a()
	_, _ = h.Write(md.UUID)
	return chunk{message: max(1, h.Sum64()), first: md.ChunkID == 0, last: md.ChunkID == md.Chunks-1}
}

// chunkTracker is the chunked messages of which a part is delivered.
type chunkTracker struct {
	open    map[uint64]openMessage
	parked  map[*Consumer]*replaySet // none is empty
	pruneAt int
}

type openMessage struct {
	consumer *Consumer
	latest   ledger.Position // delivered
}

// abandoned reports that the consumer has given its chunks back, or has acknowledged them without the last one.
func (m openMessage) abandoned() bool {
	_, pending := m.consumer.pending.get(m.latest)
	return !pending
}

// dispatchChunk gives a chunk to the consumer of its message, or lets it wait.
func (s *subscription) dispatchChunk(e *ledger.Entry, it entryInfo) {
	if m, ok := s.chunks.open[it.chunk.message]; ok && it.chunk.first && m.abandoned() { // any consumer may begin it anew
		delete(s.chunks.open, it.chunk.message)
		s.chunks.unparkAll(m.consumer, &s.again.replay)
	}
	p, c := e.Position, s.chunks.open[it.chunk.message].consumer
	overtakes := s.again.replay.hasBefore(p) || len(s.read.replaying) > 0
	switch {
	case overtakes && !it.chunk.first:
		c = nil
	case c == nil:
		c = s.choose(p, 0)
	case !c.ready() || s.chunks.parked[c].hasBefore(p):
		s.chunks.park(c, p)
		e.Payload.Release()
		return
	}
	if c == nil {
		s.again.replay.add(p)
		e.Payload.Release()
		return
	}
	s.addDelivery(c, e, it)
	s.chunks.delivered(c, p, it.chunk)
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

// delivered notes who has a chunk. A producer that dies leaves a message open; it is forgotten once the client has dropped
// its chunks by acknowledging them.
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

// serveChunks has the parked chunks read again that their consumers can take now.
func (s *subscription) serveChunks() {
	if len(s.chunks.parked) == 0 || s.again.replay.len() > 0 || len(s.read.replaying) > 0 {
		return
	}
	for c := range s.chunks.parked {
		if c.ready() {
			s.chunks.unpark(c, min(int(c.budget()), s.replayLimit(min(c.room(), s.opts.DispatcherMaxReadSizeBytes))), &s.again.replay)
		}
	}
}

// leave frees the messages of a consumer that has gone, and reports whether chunks waited for it.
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
