package topic

import (
	"time"

	"geminga/pkg/invariant"
	"geminga/pkg/ledger"
	"geminga/pkg/protocol"
)

// dispatch hands entries to consumers. What nobody can take any more goes to the replay set, to be read again when
// somebody can: entries are not held, because they pin memory that is counted elsewhere.
//
// Entries of a replay read have been looked into before; known says what was seen, in the order of positions.
func (s *subscription) dispatch(entries []ledger.Entry, replayed bool, known []replayEntry) {
	s.share.left = 0 // a new round starts with the next consumer
	var bytes, early int
	var now time.Time
	for i := range entries {
		e := &entries[i]
		bytes += len(e.Payload.Data)
		if (replayed || !s.again.highest.Less(e.Position)) && s.cursor.IsDeleted(e.Position) {
			s.settle(e.Position)
			e.Payload.Release()
			continue
		}
		var it entryInfo
		if it, known = knownInfo(known, e.Position); it.messages == 0 {
			it = s.inspect(e.Payload.Data)
		}
		if it.deliverAt > 0 && !replayed {
			if now.IsZero() {
				now = time.Now()
			}
			if s.early(it, now) {
				s.delay(e.Position, it)
				e.Payload.Release()
				early++
				continue
			}
		}
		s.route(e, it)
	}
	if len(s.aside) > 0 {
		s.cursor.WillReadAt(s.aside)
		s.aside = s.aside[:0]
	}
	if !replayed {
		s.delays.run = early
	}
	if len(entries) > 0 {
		s.read.bytes.sample(float64(bytes) / float64(len(entries)))
		s.flushDeliveries()
	}
}

// route gives an entry to a consumer, lets it wait, or passes over it.
func (s *subscription) route(e *ledger.Entry, it entryInfo) {
	if it.chunk.message != 0 {
		s.dispatchChunk(e, it)
		return
	}
	switch c := s.choose(e.Position, it.hash); {
	case c == nil && s.managed != nil && s.managed.Unread(e.Position):
		e.Payload.Release()
	case c == nil:
		s.addToReplay(e.Position, replayInfo{it.hash, it.messages})
		e.Payload.Release()
		s.aside = append(s.aside, e.Position)
	case c.filter != nil && !c.filter.takes(e.Payload.Data):
		e.Payload.Release()
	default:
		s.addDelivery(c, e, it)
	}
}

// choose returns the consumer for the next entry, nil if there is none.
//
// Shared: consumers of the first priority level that has one ready take turns of dispatcherMaxRoundRobinBatchSize
// entries, the one that has waited longest first.
func (s *subscription) choose(p ledger.Position, h keyHash) *Consumer {
	if s.keys != nil {
		return s.keys.choose(p, h)
	}
	if s.single() {
		if c := s.taker(); c != nil && c.budget() > 0 {
			return c
		}
		return nil
	}
	if c := s.share.turn; c != nil && s.share.left > 0 && c.budget() > 0 {
		s.share.left--
		return c
	}
	var best *Consumer
	for _, c := range s.consumers {
		if best != nil && c.PriorityLevel > best.PriorityLevel {
			break
		}
		if (best == nil || c.lastTurn < best.lastTurn) && c.ready() {
			best = c
		}
	}
	s.share.turn = best
	if best != nil {
		s.share.clock++
		best.lastTurn = s.share.clock
		s.share.left = s.opts.DispatcherMaxRoundRobinBatchSize - 1
	}
	return best
}

// addDelivery adds an entry to what the consumer will be handed.
func (s *subscription) addDelivery(c *Consumer, e *ledger.Entry, it entryInfo) {
	messages := it.messages
	acked := ackSet(s.cursor.Part(e.Position))
	if acked != nil {
		messages = acked.left(messages)
	}
	var count uint32
	if len(s.again.counts) > 0 {
		count = s.again.counts[e.Position]
	}
	c.delivered += int64(messages)
	c.outMsgs += int(messages)
	if it.chunked {
		c.outChunks++
	}
	c.out = append(c.out, Delivery{Entry: *e, AckSet: acked, Redelivery: count, Messages: messages})
	if s.again.highest.Less(e.Position) {
		s.again.highest = e.Position
	}
	if !s.single() && !s.nonPersistent {
		if it.chunk.message != 0 && !it.chunk.last {
			messages = 0 // a consumer that is blocked in the middle of a message has nothing to acknowledge
		}
		s.trackPending(c, e.Position, pendingEntry{messages, it.hash})
	}
}

// addToReplay lets an entry wait until somebody can take it.
func (s *subscription) addToReplay(p ledger.Position, it replayInfo) {
	if s.keys != nil {
		s.keys.add(p, it)
		return
	}
	s.again.replay.add(p)
}

// letGo notes that a consumer has an entry of a hash no more.
func (s *subscription) letGo(h keyHash) {
	if s.keys != nil {
		s.keys.release(h)
	}
}

func (s *subscription) trackPending(c *Consumer, p ledger.Position, e pendingEntry) {
	if invariant.Enabled {
		for _, o := range s.consumers {
			_, twice := o.pending.get(p)
			invariant.Assert(!twice, "%v is pending at consumer %q already", p, o.Name)
		}
	}
	c.pending.set(p, e)
	c.unacked += int64(e.messages)
	s.share.unacked += int64(e.messages)
	if s.keys != nil {
		s.keys.hold(c, e.hash)
	}
	if atLimit(c.unacked, s.opts.MaxUnackedMessagesPerConsumer) {
		c.blocked = true
	}
	if atLimit(s.share.unacked, s.opts.MaxUnackedMessagesPerSubscription) {
		s.share.blocked = true
	}
}

// flushDeliveries gives each consumer what was gathered for it, in one call.
func (s *subscription) flushDeliveries() {
	now := time.Now()
	var entries int
	var allMessages, allBytes int64
	for _, c := range s.consumers {
		if len(c.out) == 0 {
			continue
		}
		var bytes, again int64
		for i := range c.out {
			d := &c.out[i]
			bytes += int64(len(d.Entry.Payload.Data))
			if d.Redelivery > 0 {
				again += int64(d.Messages)
			}
		}
		messages := int64(c.outMsgs)
		c.perEntry.sample(c.outMsgs, len(c.out))
		c.counts.delivered(now, messages, bytes, again, c.outChunks)
		s.counts.delivered(now, messages, bytes, again, c.outChunks)
		s.topic.out.add(messages, bytes)
		s.metrics.Out.add(messages, bytes)
		entries, allMessages, allBytes = entries+len(c.out), allMessages+messages, allBytes+bytes
		c.Sink.Deliver(c, c.out)
		clear(c.out)
		c.out, c.outMsgs, c.outChunks = c.out[:0], 0, 0
	}
	if s.rates != nil && entries > 0 {
		s.rates.spend(entries, allMessages, allBytes, now)
	}
}

// settle forgets what is known of an entry that is acknowledged or gone.
func (s *subscription) settle(p ledger.Position) {
	if len(s.again.counts) > 0 {
		delete(s.again.counts, p)
	}
}

// entryInfo is what a dispatcher wants to know of an entry.
type entryInfo struct {
	messages  int32
	hash      keyHash // Key_Shared only
	chunked   bool
	deliverAt int64 // ms; 0: at once
	chunk     chunk
}

// knownInfo finds what was seen of an entry when it was looked into before, no messages: nothing. rest is what is known of
// those behind it.
func knownInfo(known []replayEntry, p ledger.Position) (it entryInfo, rest []replayEntry) {
	for len(known) > 0 && known[0].at.Less(p) {
		known = known[1:]
	}
	if len(known) > 0 && known[0].at == p {
		it = entryInfo{messages: known[0].messages, hash: known[0].hash}
	}
	return it, known
}

// inspect looks into an entry. One that does not parse counts as one message: it is delivered as it is, and the client
// reports it.
func (s *subscription) inspect(payload []byte) entryInfo {
	var section protocol.Section
	var md protocol.Metadata
	it := entryInfo{messages: 1}
	parsed := section.Parse(payload) == nil && md.Parse(section.Metadata) == nil
	if parsed {
		it.messages, it.deliverAt, it.chunked = max(1, md.NumMessages), md.DeliverAt, md.Chunks > 1
	}
	switch {
	case parsed && md.Chunks > 1 && s.kind == Shared && !s.nonPersistent:
		it.chunk = newChunk(&md)
	case s.keys == nil:
	case parsed:
		it.hash = s.keys.hasher.hash(&md)
	default:
		it.hash = s.keys.hasher.none()
	}
	return it
}
