package subscription

import (
	"slices"

	"geminga/pkg/messaging/entryformat"
	"geminga/pkg/storage/ledger"
	"geminga/pkg/topics/keyshared"
)

// Kafka's producers, and Pulsar's by default, put messages with different keys into one batch. Key_Shared delivers each message of
// such a mixed batch to the consumer of its own key, as an entry with a split id (decision 048). This file has the way to the
// consumers, and mixedack.go the way back.
//
// While one consumer has all keys, nothing needs routing. It then gets the batch as it is, and holds all its hashes.

// splitsBatches is false for the segments of scalable topics too, whose producers batch by bucket.
func (d *dispatcher) splitsBatches() bool { return d.keys != nil && !d.keys.policy.Buckets }

// mixedAt returns nil unless a mixed batch is at p.
func (d *dispatcher) mixedAt(p ledger.Position) *mixedBatch {
	if d.keys == nil || d.keys.mixed.n == 0 || p.Entry >= keyshared.SplittableEntries {
		return nil
	}
	return d.keys.mixed.get(p)
}

// routeMixed routes a mixed batch that is read for the first time. The unpacker has inspected it.
func (d *dispatcher) routeMixed(e *ledger.Entry) {
	u, p := d.unpacker, e.Position
	b, stored := d.keys.mixed.add(p, u.Size()), ackSet(d.cursor.BatchAckSet(p))
	for _, m := range u.messages {
		if stored == nil || stored.has(m.index) {
			b.unacked.add(m.index)
		}
	}
	d.redeliveries.advance(p)
	if b.unacked.empty() { // only messages that a compaction has removed were left
		d.keys.mixed.remove(b)
		d.hidden = append(d.hidden, p)
		e.Payload.Release()
		return
	}
	d.routeMessages(e, b, u.list(p))
}

// replayMixed routes the messages of a mixed batch that have waited.
func (d *dispatcher) replayMixed(e *ledger.Entry, waited []replayEntry) {
	b := d.mixedAt(e.Position)
	if b == nil {
		e.Payload.Release()
		return
	}
	d.borrowUnpacker().Open(e.Payload.Data) // as it did when the entry was first read
	d.routeMessages(e, b, waited)
}

// routeMessages delivers some messages of the batch that the unpacker has open, or makes them wait. It reuses their slice.
func (d *dispatcher) routeMessages(e *ledger.Entry, b *mixedBatch, messages []replayEntry) {
	k := d.keys
	messages = slices.DeleteFunc(messages, func(m replayEntry) bool { return !b.unacked.has(m.index()) })
	free, anyFree := ackSet(nil), true // of transactions; nil: all
	if d.txns != nil {
		left, ok := d.txns.state.Deliverable(b.at, nil)
		free, anyFree = ackSet(left), ok && (left == nil || b.unacked.intersects(ackSet(left)))
	}
	var sole *Consumer
	if anyFree {
		sole = d.takerOfWhole(b, messages)
	}
	if sole != nil && k.mayGetAll(sole, messages) {
		d.addWholeDelivery(sole, e, b, messages)
		return
	}
	waiting := k.waiting.Len()
	for _, m := range messages {
		switch {
		case sole != nil:
			k.add(m.at, m.ReplayInfo)
		case !anyFree || free != nil && !free.has(m.index()):
			d.txns.withheld[m.at] = m.ReplayInfo
		default:
			d.routeMessage(m)
		}
	}
	if k.waiting.Len() > waiting {
		d.replayHints = append(d.replayHints, b.at)
	}
	e.Payload.Release()
}

func (d *dispatcher) routeMessage(m replayEntry) {
	if c := d.keys.choose(m.at, m.Hash); c != nil {
		d.addSplitDelivery(c, m)
	} else {
		d.keys.add(m.at, m.ReplayInfo)
	}
}

func (m replayEntry) index() int32 {
	_, index, _ := keyshared.ParseSplitID(m.at)
	return index
}

// ownedByOne reports that one consumer gets every key.
func (k *keyDispatcher) ownedByOne() bool { return len(k.owners.Consumers()) == 1 && !k.policy.Sticky }

// takerOfWhole returns the consumer that is to get a batch unsplit, now or later, or nil. That must be the only consumer, and
// messages must be all that is left of the batch.
func (d *dispatcher) takerOfWhole(b *mixedBatch, messages []replayEntry) *Consumer {
	k := d.keys
	if len(d.consumers) != 1 || int32(len(messages)) != b.unacked.left(b.size) {
		return nil
	}
	c := d.consumers[0]
	if !k.ownedByOne() && slices.ContainsFunc(messages, func(m replayEntry) bool { return k.owners.Of(m.Hash) != c }) {
		return nil
	}
	stored := b.size
	if set := ackSet(d.cursor.BatchAckSet(b.at)); set != nil {
		stored = set.left(b.size)
	}
	if stored != int32(len(messages)) || c.wholeAcksOnly && d.deliverable(b.at) != nil {
		return nil
	}
	return c
}

// mayGetAll reports that the only consumer can take all these messages now, and that none of them overtakes another of its key.
func (k *keyDispatcher) mayGetAll(c *Consumer, messages []replayEntry) bool {
	if !c.ready() {
		return false
	}
	return k.policy.OutOfOrder || !slices.ContainsFunc(messages, func(m replayEntry) bool {
		q := k.states.Get(m.Hash).Queue
		return q != nil && k.overtakes(q, m.at)
	})
}

// addWholeDelivery delivers a mixed batch under its own id. messages are its unacknowledged ones.
func (d *dispatcher) addWholeDelivery(c *Consumer, e *ledger.Entry, b *mixedBatch, messages []replayEntry) {
	b.hashes = slices.Grow(b.hashes, int(b.size))[:b.size]
	var redeliveries uint32
	for _, m := range messages {
		b.hashes[m.index()] = m.Hash
		d.keys.hold(c, m.Hash)
		redeliveries = max(redeliveries, d.redeliveries.count(m.at))
	}
	info := entryInfo{messages: b.size, unpacked: true, mixed: true}
	if entryformat.IsKafkaEntry(e.Payload.Data) {
		d.convert(e, &info)
	}
	d.addDelivery(c, e, info)
	c.out[len(c.out)-1].Redelivery += redeliveries
}

// addSplitDelivery delivers one message of the batch that the unpacker has open.
func (d *dispatcher) addSplitDelivery(c *Consumer, m replayEntry) {
	u := d.unpacker
	e := ledger.Entry{Position: m.at, Payload: u.payloadOf(m.index())}
	d.addDeliveryOf(c, &e, entryInfo{messages: 1, hash: m.Hash}, nil)
	c.out[len(c.out)-1].Redelivery += d.redeliveries.count(keyshared.EntryOf(m.at))
	c.outExcess += 1 - 1/float64(u.Size())
}

// takeApart splits a batch that is no longer pending as a whole. It gives each unacknowledged message to put, and releases its
// hash.
func (k *keyDispatcher) takeApart(b *mixedBatch, put func(id ledger.Position, info keyshared.ReplayInfo)) {
	for i := range b.unacked.without(nil) {
		put(b.id(i), keyshared.ReplayInfo{Hash: b.hashes[i], Messages: 1})
		k.release(b.hashes[i])
	}
	b.hashes = b.hashes[:0]
}

// waitAgain queues the entries and messages of a replay that could not be read, except messages that were acknowledged meanwhile.
func (d *dispatcher) waitAgain(unread []replayEntry) {
	for _, m := range unread {
		if b := d.mixedAt(keyshared.EntryOf(m.at)); !keyshared.IsSplitID(m.at) || b != nil && b.unacked.has(m.index()) {
			d.keys.add(m.at, m.ReplayInfo)
		}
	}
}
