package client

import (
	"slices"

	"geminga/rpc/pulsarpb"
)

// acks is what a partition's consumer must remember to acknowledge whole entries.
type acks struct {
	batches map[Position]ackSet     // of the batches that are received and not wholly acknowledged
	chunks  map[Position][]Position // the earlier chunks of a received message, by its last
	unsent  []*pulsarpb.CommandAck  // made while there was no session
}

// maxUnsentAcks bounds acks.unsent. The messages of the others are delivered again.
const maxUnsentAcks = 10_000

// ackSet has a bit set for each message of a batch that is not acknowledged.
type ackSet []int64

func fullAckSet(messages int32) ackSet {
	s := make(ackSet, (messages+63)/64)
	for i := range messages {
		s[i/64] |= 1 << (i % 64)
	}
	return s
}

func (s ackSet) has(i int32) bool { return int(i/64) < len(s) && s[i/64]&(1<<(i%64)) != 0 }

func (s ackSet) clear(i int32) {
	if int(i/64) < len(s) {
		s[i/64] &^= 1 << (i % 64)
	}
}

func (s ackSet) empty() bool {
	return !slices.ContainsFunc(s, func(word int64) bool { return word != 0 })
}

// maxBatchMessages bounds the size of a batch that an id can claim.
const maxBatchMessages = 1 << 20

// partitionOf returns nil for an id that is of none of the consumer's partitions, or could be of several.
func (k *Consumer) partitionOf(id MessageID) *partitionConsumer {
	switch {
	case id.Topic != "":
		return k.partitions[id.Topic]
	case len(k.topics) != 1:
		return nil
	case id.Partition >= 0 && k.topics[0].Partition < 0:
		return k.partitions[k.topics[0].WithPartition(int(id.Partition)).String()]
	}
	return k.partitions[k.topics[0].String()]
}

// Ack acknowledges a message. It waits for no answer, so after a failure the message may come again. It waits only while its
// connection has very much to write.
func (k *Consumer) Ack(id MessageID) { k.ack(id, pulsarpb.CommandAck_Individual) }

// AckCumulative acknowledges a message and all before it in its partition. Only Exclusive and Failover subscriptions allow that.
func (k *Consumer) AckCumulative(id MessageID) { k.ack(id, pulsarpb.CommandAck_Cumulative) }

func (k *Consumer) ack(id MessageID, kind pulsarpb.CommandAck_AckType) {
	var used *conn
	k.mu.Lock()
	if pc := k.partitionOf(id); pc != nil && !k.reader {
		pc.ack(id, kind)
		used = pc.session.conn
	}
	k.mu.Unlock()
	if used != nil {
		used.awaitRoom(k.life)
	}
}

func (pc *partitionConsumer) ack(id MessageID, kind pulsarpb.CommandAck_AckType) {
	if ids := pc.takeAcked(id, kind); len(ids) > 0 {
		pc.sendAck(&pulsarpb.CommandAck{AckType: &kind, MessageId: ids})
	}
}

// takeAcked notes that a message is acknowledged, and returns what the broker must be told: its entry, then any earlier chunks.
func (pc *partitionConsumer) takeAcked(id MessageID, kind pulsarpb.CommandAck_AckType) []*pulsarpb.MessageIdData {
	data := id.encode()
	if id.BatchIndex >= 0 {
		left, known := pc.ackInBatch(id, kind)
		if !known {
			return nil
		}
		if !left.empty() {
			data.AckSet, data.BatchSize = slices.Clone(left), optional(id.BatchSize)
		}
	}
	ids := []*pulsarpb.MessageIdData{data}
	if kind == pulsarpb.CommandAck_Cumulative {
		pc.forgetBefore(id.Position)
	} else {
		ids = append(ids, encodeAll(pc.chunks[id.Position])...)
	}
	delete(pc.chunks, id.Position)
	delete(pc.spills, id.Position)
	return ids
}

// ackInBatch returns the messages of the batch that are left.
func (pc *partitionConsumer) ackInBatch(id MessageID, kind pulsarpb.CommandAck_AckType) (left ackSet, known bool) {
	if left, known = pc.batches[id.Position]; !known {
		if id.BatchIndex >= id.BatchSize || id.BatchSize > maxBatchMessages {
			return nil, false
		}
		left = fullAckSet(id.BatchSize)
	}
	left.clear(id.BatchIndex)
	if kind == pulsarpb.CommandAck_Cumulative {
		for i := range min(id.BatchIndex, int32(64*len(left))) {
			left.clear(i)
		}
	}
	if left.empty() {
		delete(pc.batches, id.Position)
	}
	return left, true
}

func (pc *partitionConsumer) forgetBefore(p Position) {
	for at := range pc.batches {
		if at.compare(p) < 0 {
			delete(pc.batches, at)
		}
	}
	for at := range pc.chunks {
		if at.compare(p) < 0 {
			delete(pc.chunks, at)
		}
	}
}

func (pc *partitionConsumer) sendAck(ack *pulsarpb.CommandAck) {
	switch {
	case !pc.link.topic.IsPersistent():
	case pc.session.conn != nil:
		ack.ConsumerId = new(pc.session.id)
		pc.send(&pulsarpb.BaseCommand{Type: pulsarpb.BaseCommand_ACK.Enum(), Ack: ack})
	case len(pc.unsent) < maxUnsentAcks:
		pc.unsent = append(pc.unsent, ack)
	}
}

func (pc *partitionConsumer) sendUnsentAcks() {
	for _, ack := range pc.unsent {
		pc.sendAck(ack)
	}
	pc.unsent = nil
}

// skip acknowledges entries that hold nothing for the application.
func (pc *partitionConsumer) skip(positions ...Position) {
	if !pc.k.reader {
		pc.sendAck(&pulsarpb.CommandAck{AckType: pulsarpb.CommandAck_Individual.Enum(), MessageId: encodeAll(positions)})
	}
}

// entryDone moves a reader's cursor, which its broker shows as backlog, and by which it tells the end of a terminated topic.
func (pc *partitionConsumer) entryDone(p Position) {
	if pc.k.reader && pc.session.conn != nil && (pc.queued == 0 || p.Entry%256 == 0) {
		pc.sendAck(&pulsarpb.CommandAck{AckType: pulsarpb.CommandAck_Cumulative.Enum(), MessageId: encodeAll([]Position{p})})
	}
}

// Redeliver has messages delivered again, each with the unacknowledged rest of its batch. On an Exclusive or Failover
// subscription, all unacknowledged messages of their partitions come again.
func (k *Consumer) Redeliver(ids ...MessageID) {
	k.mu.Lock()
	defer k.mu.Unlock()
	wanted := map[*partitionConsumer][]Position{}
	for _, id := range ids {
		if pc := k.partitionOf(id); pc != nil && !k.reader && pc.link.topic.IsPersistent() {
			wanted[pc] = append(append(wanted[pc], pc.chunks[id.Position]...), id.Position)
			delete(pc.chunks, id.Position)
			delete(pc.batches, id.Position)
		}
	}
	for pc, positions := range wanted {
		// The next session begins again by itself. It may be subscribing already, with the present epoch.
		if pc.session.conn == nil {
			continue
		}
		if !k.ordered() {
			slices.SortFunc(positions, Position.compare)
			pc.redeliver(slices.Compact(positions))
			continue
		}
		pc.arrived, pc.repeated, pc.spilled = pc.resumePoint(), nil, nil
		pc.rewind()
		pc.discardQueued()
		pc.grant()
	}
}

// resumePoint is where a subscription that is not durable goes on if its broker is lost during a rewind: before the entries
// that the rewind discards.
func (pc *partitionConsumer) resumePoint() *Position {
	if !pc.k.opts.NonDurable {
		return nil
	}
	before := func(p Position) *Position { return &Position{p.Ledger, p.Entry - 1} }
	if ready := pc.k.ready; ready != nil && ready.ID.Topic == pc.topic {
		return before(ready.ID.Position)
	}
	for _, e := range pc.k.queue {
		if e.partition == pc {
			return before(e.position)
		}
	}
	return pc.arrived
}

func (pc *partitionConsumer) rewind() {
	pc.epoch++
	pc.sendRedeliver(&pulsarpb.CommandRedeliverUnacknowledgedMessages{ConsumerEpoch: new(pc.epoch)})
}

func (pc *partitionConsumer) redeliver(positions []Position) {
	for some := range slices.Chunk(positions, 1000) {
		pc.sendRedeliver(&pulsarpb.CommandRedeliverUnacknowledgedMessages{MessageIds: encodeAll(some)})
	}
}

func (pc *partitionConsumer) sendRedeliver(cmd *pulsarpb.CommandRedeliverUnacknowledgedMessages) {
	cmd.ConsumerId = new(pc.session.id)
	pc.send(&pulsarpb.BaseCommand{
		Type: pulsarpb.BaseCommand_REDELIVER_UNACKNOWLEDGED_MESSAGES.Enum(), RedeliverUnacknowledgedMessages: cmd,
	})
}

func encodeAll(positions []Position) (ids []*pulsarpb.MessageIdData) {
	for _, p := range positions {
		ids = append(ids, p.encode())
	}
	return ids
}
