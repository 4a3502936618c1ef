package topic

import (
	"cmp"
	"errors"
	"fmt"
	"time"

	"geminga/pkg/messaging/entryformat"
	"geminga/pkg/messaging/idempotence"
	"geminga/pkg/messaging/kafkabatch"
	"geminga/pkg/messaging/kafkareaders"
	"geminga/pkg/messaging/managedledger"
	"geminga/pkg/messaging/managedledger/ledgerlist"
	"geminga/pkg/messaging/offsetlog"
	"geminga/pkg/messaging/ratelimit"
	"geminga/pkg/messaging/txnbuffer"
	"geminga/pkg/storage/ledger"
)

// ErrNoOffsets says that Kafka's clients cannot use a topic.
var ErrNoOffsets = errors.New("the topic's messages have no offsets")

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

// recoverOffsets follows recoverIndex.
func (t *Topic) recoverOffsets(done func(error)) {
	if !t.hasOffsets() {
		done(nil)
		return
	}
	m, numbers := t.managed, &t.publisher.brokerEntry
	checkpoint := m.Offsets().Checkpoint
	producers, err := idempotence.Decode(checkpoint.Producers)
	if err := cmp.Or(err, t.kafka.Chunked.Decode(checkpoint.Chunked)); err != nil {
		done(err)
		return
	}
	numbers.latest = max(numbers.latest, checkpoint.LatestTime)
	o := &offsetTracker{managed: m, chunked: &t.kafka.Chunked, producers: producers, markers: checkpoint.Markers}
	o.tail = offsetlog.Tail{
		Last: m.LastConfirmed(), End: int64(numbers.next), Stable: int64(numbers.next), LatestTime: numbers.latest,
	}
	o.log, err = offsetlog.New(m, t.env.Subscriptions.For(t.fullName), o.tail)
	if err != nil {
		done(corrupt(err))
		return
	}
	if !m.NeedsNumbering() {
		t.kafka.SetLog(o.log)
	}
	t.offsets, t.publisher.idempotent = o, &o.producers
	o.log.OnTimesChecked(func() { t.exec.PostFunc(m.SaveCheckpoint) })
	if !m.OffsetsInUse() {
		done(nil)
		return
	}
	t.useExactTimes()
	m.Scan(t.exec, m.Next(checkpoint.At), func(e ledger.Entry) bool {
		o.note(e.Payload.Data)
		o.chunked.Stored(e.Payload.Data, e.Position)
		return true
	}, done)
}

// useExactTimes makes the topic look into Pulsar's batches for their event times, which only Kafka's clients search by.
func (t *Topic) useExactTimes() {
	numbers := &t.publisher.brokerEntry
	numbers.splitters = &t.env.Scratch.splitters
	t.offsets.log.SetExactTimes(int64(numbers.next))
}

func (t *Topic) hasOffsets() bool { return t.managed != nil && t.managed.Offsets().FirstLedger != 0 }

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

func (t *Topic) endOfMessages() int64 {
	if t.offsets == nil {
		return 0
	}
	return t.offsets.endOfMessages()
}

// applyKafkaOptions passes on the options that Kafka's configs give to a persistent topic.
func (t *Topic) applyKafkaOptions() {
	if t.opts.KafkaCompaction { // there a segment is what a compaction takes
		t.managed.SetSegment(managedledger.Segment{})
	} else {
		t.managed.SetSegment(t.opts.Segment)
	}
	if t.offsets != nil {
		t.offsets.log.SetSource(t.opts.sourceForKafka())
	}
}

func (o *Options) sourceForKafka() offsetlog.Source {
	switch {
	case o.KafkaCompaction:
		return offsetlog.CompactedFirst
	case o.KafkaOnlyDeletes:
		return offsetlog.LogOnly
	}
	return offsetlog.LogFirst
}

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

// OpenOffsets admits Kafka's clients, and gives done what they read from. The first call in a topic's life stores that builds
// without offsets must refuse it; later ones answer inline.
func (t *Topic) OpenOffsets(done func(*offsetlog.Log, error)) {
	if err := t.ready(); err != nil {
		done(nil, err)
		return
	}
	t.usage.count++
	switch {
	case t.managed != nil && t.opts.Offsets && t.managed.NeedsNumbering():
		done(nil, fmt.Errorf("%s: %w", t.fullName, ErrNotNumbered))
	case t.offsets == nil:
		done(nil, fmt.Errorf("%s: %w", t.fullName, ErrNoOffsets))
	case t.managed.OffsetsInUse():
		done(t.offsets.log, nil)
	default:
		answer := t.untilClosed(func(err error) {
			if err != nil {
				done(nil, err)
				return
			}
			done(t.offsets.log, nil)
		})
		t.useExactTimes()
		t.managed.UseOffsets(func() { answer(nil) })
	}
}

// offsetsOpen returns an error unless the topic is running and OpenOffsets has succeeded, under any owner.
func (t *Topic) offsetsOpen() error {
	if err := t.ready(); err != nil {
		return err
	}
	if t.offsets == nil || !t.managed.OffsetsInUse() {
		return fmt.Errorf("%s: %w", t.fullName, ErrNoOffsets)
	}
	return nil
}

// DeleteRecords moves the start of the log for Kafka's consumers forward to an offset, or for -1 to its end. done gets the start
// when that is stored. The ledgers before it are deleted as soon as no subscription needs them.
func (t *Topic) DeleteRecords(before int64, done func(start int64, err error)) {
	if err := t.offsetsOpen(); err != nil {
		done(0, err)
		return
	}
	o, start := t.offsets, int64(0)
	if before == -1 {
		before = o.tail.End
	}
	if before < 0 || before > o.tail.End {
		done(0, offsetlog.ErrOutOfRange)
		return
	}
	answer := t.untilClosed(func(err error) { done(start, err) })
	stored := func() {
		o.log.SetStart(t.managed.Offsets().Start)
		o.log.Start(func(offset int64, err error) {
			t.exec.PostFunc(func() {
				start = offset
				answer(err)
			})
		})
	}
	o.log.PositionOf(before, func(first ledger.Position, err error) {
		t.exec.PostFunc(func() {
			if err != nil || !t.isRunning() {
				answer(err)
				return
			}
			t.managed.SetStart(before, o.chunked.FirstNeeded(before, first).Ledger, stored)
		})
	})
}

// KafkaProducer is one of Kafka's idempotent or transactional producers that has written to the topic.
type KafkaProducer struct {
	Last             idempotence.Batch
	TransactionStart int64 // the first offset of its open transaction; -1: it has none
}

// KafkaProducers returns those that the topic remembers, by id.
func (t *Topic) KafkaProducers() ([]KafkaProducer, error) {
	if err := t.offsetsOpen(); err != nil {
		return nil, err
	}
	starts := map[int64]int64{}
	if b := t.txns.buffer; b != nil {
		for _, o := range b.Open() {
			if o.Producer.Kafka {
				starts[o.Producer.ID] = o.FirstOffset
			}
		}
	}
	var all []KafkaProducer
	for _, last := range t.offsets.producers.Last() {
		start, open := starts[last.Producer]
		if !open {
			start = -1
		}
		all = append(all, KafkaProducer{last, start})
	}
	return all, nil
}

// countOffsetReads counts what Kafka's consumers have done since the last call as use of the topic.
func (t *Topic) countOffsetReads() {
	if t.offsets != nil && t.offsets.log.Used() {
		t.usage.count++
	}
}

// DispatchRate returns the limit that Kafka's consumers share with the subscriptions, or nil. Any goroutine.
func (t *Topic) DispatchRate() *ratelimit.Limit { return t.subEnv.DispatchRate.Load() }

func firstOffset(payload []byte) int64 {
	first, _, _ := kafkabatch.Offsets(payload)
	return first
}
