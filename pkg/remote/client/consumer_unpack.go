package client

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"math/bits"
	"slices"

	"google.golang.org/protobuf/proto"

	"geminga/pkg/messaging/entryformat"
	"geminga/pkg/sys/protoscan"
	"geminga/rpc/pulsarpb"
)

// entry is an entry as it has arrived. It stays compressed until the application asks for its messages.
type entry struct {
	partition    *partitionConsumer
	position     Position
	section      entryformat.Section
	meta         entryformat.Metadata
	unacked      ackSet // nil: all
	redeliveries int
	permits      int // that it has cost
	size         int
	err          error // why it cannot be read

	earlierChunks []Position
}

// entryOverhead is about what an entry takes in memory beside its bytes.
const entryOverhead = 512

func newEntry(pc *partitionConsumer, cmd *pulsarpb.CommandMessage, payload []byte) *entry {
	e := &entry{
		partition: pc, position: positionOf(cmd.MessageId), unacked: cmd.AckSet, redeliveries: int(cmd.GetRedeliveryCount()),
		permits: 1, size: len(payload) + entryOverhead,
	}
	e.err = e.section.Parse(payload)
	if e.err == nil {
		e.err = cmp.Or(e.section.Verify(), e.meta.Parse(e.section.Metadata))
	}
	if e.err == nil {
		e.permits = int(max(1, e.meta.NumMessages))
	}
	if len(e.unacked) > 0 {
		left := 0
		for _, word := range e.unacked {
			left += bits.OnesCount64(uint64(word))
		}
		e.permits = min(e.permits, left)
	}
	return e
}

func (k *Consumer) dequeue() *entry {
	e := k.queue[0]
	pc := e.partition
	k.queue[0], k.queue = nil, k.queue[1:]
	k.queueBytes, pc.queued = k.queueBytes-e.size, pc.queued-e.permits
	pc.grant()
	k.feedStarved()
	return e
}

// unpackNext makes the oldest entry the ready one. It releases the lock for that, which the connection's reader needs.
func (k *Consumer) unpackNext() {
	e := k.dequeue()
	pc := e.partition
	if e.err == nil && e.meta.Chunks > 1 && !k.joinChunk(e) {
		return
	}
	generation, from := pc.generation, pc.from
	k.mu.Unlock()
	u, err := e.unpack(from)
	k.mu.Lock()
	if pc.generation != generation {
		return
	}
	if err != nil && k.opts.StopAtDamage {
		k.damage = e.damaged(err)
		return
	} else if err != nil {
		k.client.opts.Logger.Warn("an entry cannot be read and is skipped", "topic", pc.topic, "ledger", e.position.Ledger, "entry",
			e.position.Entry, "error", err)
	}
	if e.position.compare(from.id.Position) > 0 { // if the subscription is moved back later, nothing is left out
		pc.from.inclusive, pc.from.id.BatchIndex = true, -1
	}
	k.ready = u
	if u == nil {
		pc.skip(append(e.earlierChunks, e.position)...)
		pc.entryDone(e.position)
	} else if !k.reader && pc.link.topic.IsPersistent() {
		pc.expectAcks(e, u)
	}
}

func (pc *partitionConsumer) expectAcks(e *entry, u *unpacked) {
	if u.left != nil {
		if pc.batches == nil {
			pc.batches = map[Position]ackSet{}
		}
		pc.batches[e.position] = slices.Clone(u.left)
	}
	if len(e.earlierChunks) > 0 {
		if pc.chunks == nil {
			pc.chunks = map[Position][]Position{}
		}
		pc.chunks[e.position] = e.earlierChunks
	}
}

// unpacked is an entry with at least one message for the application. Those of a batch are made one at a time, since a small
// entry can hold very many.
type unpacked struct {
	Message        // of a batch: what its messages share; Payload is the rest of its body, and BatchIndex the next message
	left    ackSet // the messages of a batch that are still to be received; else nil
	count   int    // of those
}

// unpack returns nil if every message is acknowledged, compacted away or before the start.
func (e *entry) unpack(from start) (*unpacked, error) {
	if e.err != nil || e.meta.IsMarker {
		return nil, e.err
	}
	meta := &pulsarpb.MessageMetadata{}
	if err := proto.Unmarshal(e.section.Metadata, meta); err != nil {
		return nil, err
	}
	u := &unpacked{count: 1, Message: Message{
		ID: MessageID{
			Position: e.position, Topic: e.partition.topic, Partition: int32(e.partition.link.topic.Partition), BatchIndex: -1,
		},
		Payload: e.section.Body, NullValue: meta.GetNullValue(), Properties: mapOf(meta.Properties), OrderingKey: meta.OrderingKey,
		Key: meta.GetPartitionKey(), HasKey: meta.PartitionKey != nil, KeyBase64: meta.GetPartitionKeyB64Encoded(),
		PublishTime: timeOf(meta.GetPublishTime()), EventTime: timeOf(meta.GetEventTime()), Producer: meta.GetProducerName(),
		SequenceID: int64(meta.GetSequenceId()), SchemaVersion: decodeVersion(meta.SchemaVersion), Redeliveries: e.redeliveries,
		PropertyList: meta.Properties, ReplicatedFrom: meta.GetReplicatedFrom(),
	}}
	if len(e.earlierChunks) > 0 {
		u.ID.FirstChunk = new(e.earlierChunks[0])
	}
	var err error
	if e.meta.Encrypted {
		u.Encryption = meta
	} else {
		u.Payload, err = entryformat.Decompress(e.meta.Compression, u.Payload, e.meta.UncompressedSize)
		if err != nil {
			return nil, err
		}
	}
	if e.meta.Batch && !e.meta.Encrypted {
		err = e.scanBatch(u, from)
	} else if from.excludes(u.ID) {
		u.count = 0
	}
	if err != nil || u.count == 0 {
		return nil, err
	}
	return u, nil
}

// scanBatch checks the sizes in a batch, and notes which of its messages are to be received.
func (e *entry) scanBatch(u *unpacked, from start) error {
	n, body := e.meta.NumMessages, u.Payload
	bad := fmt.Errorf("%w: not a batch of %d messages", entryformat.ErrBadPayload, n)
	if n < 0 || n > maxBatchMessages {
		return bad
	}
	u.left, u.count, u.ID.BatchIndex, u.ID.BatchSize = fullAckSet(n), int(n), 0, n
	for id := u.ID; id.BatchIndex < n; id.BatchIndex++ {
		single, ok := cutBatched(&body)
		if !ok {
			return bad
		}
		if single.compactedOut || len(e.unacked) > 0 && !e.unacked.has(id.BatchIndex) || from.excludes(id) {
			u.left.clear(id.BatchIndex)
			u.count--
		}
	}
	return nil
}

// batched is one message in the body of a batch.
type batched struct {
	metadata, payload []byte
	compactedOut      bool
}

func cutBatched(body *[]byte) (m batched, ok bool) {
	b := *body
	if len(b) < 4 || int64(binary.BigEndian.Uint32(b)) > int64(len(b)-4) {
		return m, false
	}
	head := 4 + int(binary.BigEndian.Uint32(b))
	var size int32
	f := protoscan.Fields{Rest: b[4:head]}
	for f.Next() {
		switch f.Num { // of SingleMessageMetadata
		case 3:
			f.SetI32(&size)
		case 4:
			f.SetBool(&m.compactedOut)
		}
	}
	if f.Bad || size < 0 || int(size) > len(b)-head {
		return m, false
	}
	end := head + int(size)
	m.metadata, m.payload, *body = b[4:head], b[head:end:end], b[end:]
	return m, true
}

// next takes a message. The caller has checked count.
func (u *unpacked) next() *Message {
	u.count--
	if u.left == nil {
		return &u.Message
	}
	for ; !u.left.has(u.ID.BatchIndex); u.ID.BatchIndex++ {
		cutBatched(&u.Payload)
	}
	raw, _ := cutBatched(&u.Payload)
	var single pulsarpb.SingleMessageMetadata
	_ = proto.Unmarshal(raw.metadata, &single) // a malformed property does not cost the message its payload
	m := u.Message
	m.Payload, m.SequenceID = raw.payload, u.SequenceID+int64(u.ID.BatchIndex)
	if single.SequenceId != nil {
		m.SequenceID = int64(single.GetSequenceId())
	}
	m.Key, m.HasKey, m.KeyBase64 = single.GetPartitionKey(), single.PartitionKey != nil, single.GetPartitionKeyB64Encoded()
	m.Properties, m.OrderingKey, m.NullValue = mapOf(single.Properties), single.OrderingKey, single.GetNullValue()
	m.EventTime, m.PropertyList = timeOf(single.GetEventTime()), single.Properties
	u.ID.BatchIndex++
	return &m
}
