package client

import (
	"encoding/binary"
	"time"

	"google.golang.org/protobuf/proto"

	"geminga/rpc/pulsarpb"
)

const (
	maxBatchBytes = 128 << 10
	batchedRoom   = 64 // for the metadata of one message, beside its key and properties
)

// batch is the messages that wait for more to share their entry.
type batch struct {
	meta    *pulsarpb.MessageMetadata
	body    []byte
	waiters []waiter
	timer   *time.Timer
}

// batchLimit leaves room for the first message's key, which the entry repeats.
func (pp *partitionProducer) batchLimit() int { return min(maxBatchBytes, pp.maxMessageSize/2) }

// batchable is false for what only a whole entry can say, and for a chosen sequence id, by which a broker deduplicates whole
// entries.
func (pp *partitionProducer) batchable(m *Outgoing, size int) bool {
	return pp.p.opts.BatchMessages > 0 && m.DeliverAt.IsZero() && m.ReplicateTo == nil && m.SequenceID == nil &&
		size+batchedRoom <= pp.batchLimit()
}

func (pp *partitionProducer) addToBatch(m *Outgoing, sequence int64, w waiter) error {
	single, err := proto.Marshal(&pulsarpb.SingleMessageMetadata{
		PayloadSize: new(int32(len(m.Payload))), SequenceId: new(uint64(sequence)), Properties: m.pairs(), PartitionKey: m.key(),
		PartitionKeyB64Encoded: optional(m.KeyBase64), OrderingKey: m.OrderingKey, EventTime: optional(millisOf(m.EventTime)),
		NullValue: optional(m.NullValue),
	})
	if err != nil {
		return err
	}
	b := &pp.batch
	if len(b.body)+4+len(single)+len(m.Payload) > pp.batchLimit() {
		pp.flushBatch()
	}
	if b.meta == nil {
		meta := &pulsarpb.MessageMetadata{
			SequenceId: new(uint64(sequence)), PartitionKey: m.key(), PartitionKeyB64Encoded: optional(m.KeyBase64),
			OrderingKey: m.OrderingKey,
		}
		b.meta, b.timer = meta, time.AfterFunc(pp.p.opts.BatchDelay, func() {
			pp.p.mu.Lock()
			defer pp.p.mu.Unlock()
			if b.meta == meta {
				pp.flushBatch()
			}
		})
	}
	b.meta.HighestSequenceId = new(uint64(sequence))
	b.body = append(append(binary.BigEndian.AppendUint32(b.body, uint32(len(single))), single...), m.Payload...)
	b.waiters = append(b.waiters, w)
	if len(b.waiters) >= pp.p.opts.BatchMessages {
		pp.flushBatch()
	}
	return nil
}

func (pp *partitionProducer) takeBatch() batch {
	b := pp.batch
	pp.batch = batch{}
	if b.timer != nil {
		b.timer.Stop()
	}
	return b
}

func (pp *partitionProducer) flushBatch() {
	b := pp.takeBatch()
	if b.meta == nil {
		return
	}
	b.meta.NumMessagesInBatch = new(int32(len(b.waiters)))
	if err := pp.compressAndAdd(b.meta, b.body, b.waiters); err != nil { // the next broker allows less than the one before
		go pp.p.finish(&pendingEntry{waiters: b.waiters}, MessageID{}, err)
	}
}
