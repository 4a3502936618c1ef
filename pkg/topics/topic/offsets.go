package topic

import (
	"cmp"
	"time"

	"geminga/pkg/kafkalog/idempotence"
	"geminga/pkg/kafkalog/kafkabatch"
	"geminga/pkg/kafkalog/kafkareaders"
	"geminga/pkg/kafkalog/offsetlog"
	"geminga/pkg/log/ledgerlist"
	"geminga/pkg/log/managedledger"
	"geminga/pkg/messaging/entryformat"
	"geminga/pkg/storage/ledger"
	"geminga/pkg/transactions/txnbuffer"
)

// After a crash, the next owner replays the entries since the last checkpoint: at most about this many.
const (
	checkpointBytes   = 128 << 20
	checkpointEntries = 100_000
)

// offsetTracker follows the stored entries of a topic that has offsets. It keeps the high watermark and the state of idempotent
// producers, and is restored from the checkpoint in the ledger list and the entries after that. It runs on the topic's executor.
type offsetTracker struct {
	managed   *managedledger.ManagedLedger
	log       *offsetlog.Log
	chunked   *kafkareaders.ChunkedMessages
	tail      offsetlog.Tail
	producers idempotence.State
	markers   int64  // of transactions, in a row at the end
	serial    uint64 // of the groups in its stats

	entries, bytes int  // since the last checkpoint
	saving         bool // the next one has been asked for
}

// recoverIndex finds the index, or offset, that the next message gets.
func (k *KafkaLog) recoverIndex(done func(error)) {
	k.publisher.brokerEntry = brokerEntryAppender{
		timestamp: k.opts.AppendBrokerTimestamp, index: k.finder.indexed, offsets: k.hasOffsets(),
	}
	last := k.log.LastConfirmed()
	if !k.finder.indexed || k.managed == nil {
		done(nil)
		return
	}
	offsets := k.managed.Offsets()
	if last.Entry == ledger.NoEntry || offsets.Numbered && last.Ledger < offsets.FirstLedger || k.managed.Released(last.Ledger) {
		k.publisher.brokerEntry.next = k.managed.NextIndex()
		done(nil)
		return
	}
	k.finder.inspectEntry(last, k.publisher.brokerEntry.continueAfter, done)
}

// recoverOffsets follows recoverIndex.
func (k *KafkaLog) recoverOffsets(done func(error)) {
	if !k.hasOffsets() {
		done(nil)
		return
	}
	m, numbers := k.managed, &k.publisher.brokerEntry
	checkpoint := m.Offsets().Checkpoint
	producers, err := idempotence.Decode(checkpoint.Producers)
	if err := cmp.Or(err, k.readers.Chunked.Decode(checkpoint.Chunked)); err != nil {
		done(err)
		return
	}
	numbers.latest = max(numbers.latest, checkpoint.LatestTime)
	o := &offsetTracker{managed: m, chunked: &k.readers.Chunked, producers: producers, markers: checkpoint.Markers}
	o.tail = offsetlog.Tail{
		Last: m.LastConfirmed(), End: int64(numbers.next), Stable: int64(numbers.next), LatestTime: numbers.latest,
	}
	o.log, err = offsetlog.New(m, k.pool.For(k.fullName), o.tail)
	if err != nil {
		done(corrupt(err))
		return
	}
	if !m.NeedsNumbering() {
		k.readers.SetLog(o.log)
	}
	k.offsets, k.publisher.idempotent = o, &o.producers
	o.log.OnTimesChecked(func() { k.exec.PostFunc(m.SaveCheckpoint) })
	if !m.OffsetsInUse() {
		done(nil)
		return
	}
	k.useExactTimes()
	m.Scan(k.exec, m.Next(checkpoint.At), func(e ledger.Entry) bool {
		o.note(e.Payload.Data)
		o.chunked.Stored(e.Payload.Data, e.Position)
		return true
	}, done)
}

// useExactTimes makes the topic look into Pulsar's batches for their event times, which only Kafka's clients search by.
func (k *KafkaLog) useExactTimes() {
	numbers := &k.publisher.brokerEntry
	numbers.splitters = &k.scratch.splitters
	k.offsets.log.SetExactTimes(int64(numbers.next))
}

// stored takes the ops that the log has completed, before their receipts are sent.
func (o *offsetTracker) stored(ops []managedledger.Op, first ledger.Position, txns *txnbuffer.Buffer) {
	var last []byte
	for i := range ops {
		if op := &ops[i]; !op.Barrier {
			last, o.tail.Last = op.Payload.Data, first
			o.note(last)
			if op.Chunk {
				o.chunked.Stored(last, first)
			}
			first.Entry++
		}
	}
	if last == nil {
		return
	}
	numbers := entryformat.BrokerEntryOf(last)
	o.tail.End, o.tail.LatestTime = int64(numbers.Index)+1, int64(numbers.LatestTime)
	o.advance(txns)
	if !o.saving &&
		(o.entries >= checkpointEntries || o.bytes >= checkpointBytes || o.producers.Len() > 2*idempotence.MaxProducers) &&
		o.managed.OffsetsInUse() {
		o.saving = true
		o.managed.SaveCheckpoint()
	}
}

// advance shows the tail to Kafka's consumers. txns may be nil.
func (o *offsetTracker) advance(txns *txnbuffer.Buffer) {
	o.tail.Stable = o.tail.End
	if txns != nil && len(txns.Open()) > 0 {
		oldest := &txns.Open()[0]
		o.tail.Stable = oldest.FirstOffset
		if earlier := o.log.Earlier(); earlier != nil && earlier.Has(oldest.First) { // it began before the topic had offsets
			least, _ := earlier.Bounds(oldest.First)
			o.tail.Stable = least.Next - 1
		}
	}
	o.log.Advance(o.tail)
}

// endOfMessages is the offset that a group commits when it has read everything. Most clients do not count the markers after the
// last message, and their groups would seem to lag for ever.
func (o *offsetTracker) endOfMessages() int64 { return o.log.Gaps().Shift(o.tail.End, -o.markers) }

// note takes an entry that is stored, by this owner or an earlier one.
func (o *offsetTracker) note(entry []byte) {
	o.entries, o.bytes = o.entries+1, o.bytes+len(entry)
	if txnbuffer.IsMarker(entryformat.Stamp(entry)) {
		o.markers++
		return
	}
	o.markers = 0
	if !entryformat.IsKafkaEntry(entry) {
		return
	}
	if batch, ok := kafkabatch.Stored(entry); ok {
		if h := kafkabatch.HeaderOf(batch); h.ProducerID >= 0 {
			info, _ := kafkabatch.InfoOf(entry)
			o.producers.Stored(idempotentBatch(&h, info.First, info.PublishTime))
		}
	}
}

func idempotentBatch(h *kafkabatch.Header, offset, now int64) idempotence.Batch {
	return idempotence.Batch{
		Producer: h.ProducerID, Epoch: h.ProducerEpoch, Sequence: h.BaseSequence, Records: h.Records, Offset: offset, Time: now,
	}
}

func (o *offsetTracker) checkpoint() ledgerlist.Checkpoint {
	o.entries, o.bytes, o.saving = 0, 0, false
	o.producers.Expire(time.Now().UnixMilli())
	return ledgerlist.Checkpoint{
		At: o.tail.Last, LatestTime: o.tail.LatestTime, Markers: o.markers, Producers: o.producers.Encode(),
		Chunked: o.chunked.Encode(o.managed.First().Ledger), Times: o.log.EncodeTimes(),
	}
}

func firstOffset(payload []byte) int64 {
	first, _, _ := kafkabatch.Offsets(payload)
	return first
}
