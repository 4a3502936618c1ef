package topic

import (
	"math"
	"time"

	"geminga/pkg/kafkalog/idempotence"
	"geminga/pkg/kafkalog/kafkabatch"
	"geminga/pkg/log/managedledger"
	"geminga/pkg/messaging/entryformat"
	"geminga/pkg/messaging/refusal"
	"geminga/pkg/storage/ledger"
	"geminga/pkg/sys/invariant"
	"geminga/pkg/sys/ring"
	"geminga/pkg/topics/dedup"
	"geminga/pkg/transactions/txnbuffer"
)

// Message is one SEND: a message, or a batch that travels and is stored as one entry.
type Message struct {
	Producer          *Producer
	SequenceID        uint64 // of the first message
	HighestSequenceID uint64 // of the last one; 0: not set
	PublishTime       uint64 // of the payload's metadata; 0: the entry is left out of the time index
	Payload           ledger.Payload
	Messages          int32
	Chunk             bool // part of a larger message
	// Replicated says that another cluster has sent it. Its sequence ids are those of many producers, so they do not deduplicate it.
	Replicated bool
	// BySource says that SequenceID and HighestSequenceID are its ledger and entry in that cluster, which do.
	BySource bool
	// StaleSource says that they are only for its receipt, and that its metadata name another position. See entrycopy.Source.
	StaleSource bool
	// KafkaBatch says that its body is one of Kafka's batches. Only a replicator may send that, after OpenOffsets.
	KafkaBatch bool
	// Marker says that it is a note from one cluster to another, and no message. It is answered and not stored.
	Marker  bool
	Refused refusal.Reason
	// AppendTime and LeaderEpoch are for one of Kafka's batches. With AppendTime its records get the broker's time.
	AppendTime  bool
	LeaderEpoch int32
	Txn         Claim

	// Token is the front end's own, and comes back in the Receipt. A pointer costs no allocation.
	Token any
}

// Publish stores messages in order. Each gets one Receipt: stored, duplicate, refused, or dropped because its producer was
// removed. Publish retains the payloads that it needs; the slice and the caller's references remain the caller's. read is
// when the broker read the messages.
func (t *Topic) Publish(batch []Message, read time.Time) {
	t.exec.AssertCurrent()
	if invariant.Enabled {
		for i := range batch {
			invariant.Assert(batch[i].Producer.topic == &t.core, "message of another topic's producer")
		}
	}
	if t.termination.accepting() && t.txns.concerns(batch) {
		batch = t.txns.admit(batch, read)
		defer clear(batch)
	}
	t.publisher.publish(batch, read, t.termination.accepting())
}

// completed is called by the log for ops that are stored. Terminate and Close may be waiting for them.
func (t *Topic) completed(ops []managedledger.Op, first ledger.Position) {
	t.exec.AssertCurrent()
	if t.txns.buffer != nil {
		t.txns.stored(ops, first)
	}
	if o := t.kafka.offsets; o != nil {
		o.stored(ops, first, t.txns.buffer)
		t.backlog.stored(ops)
	}
	if t.publisher.aborted {
		return
	}
	t.publisher.completed(ops, first)
	t.termination.advance()
	t.advanceClose()
}

// publisher appends a topic's messages to its log and sends their receipts. It runs on the topic's executor.
type publisher struct {
	log         messageLog
	dedup       *dedup.Deduplicator // nil: off
	idempotent  *idempotence.State  // nil: the topic has no offsets
	txns        *txnbuffer.Buffer   // nil: no transaction has used the topic
	limitReads  func()              // Transactions.moveLimit
	replication *Replication
	brokerEntry brokerEntryAppender
	counts      publishCounters

	// pending mirrors the log's queue: ops complete in the order of Add, so its front belongs to the next completion. The
	// log does not return its ops after Lost, and they need receipts too.
	pending ring.Queue[inFlight]
	aborted bool // pending was answered with ErrDropped; later completions are ignored

	last storedEntry // the last entry that this owner stored

	ops     []managedledger.Op // scratch
	stamp   []byte             // scratch
	dirty   []*outbox          // have receipts to flush
	drained []func()           // Producer.drained callbacks, called after that flush
}

type storedEntry struct {
	position   ledger.Position
	batchIndex int32 // of its last message; -1: not a batch
	stamped    bool  // it belongs to a transaction
}

// inFlight is a message between Publish and its receipt.
type inFlight struct {
	token    any
	producer *Producer
	sequence uint64
	highest  uint64
	dedup    dedup.Ticket
	size     int
	received time.Duration // since publishCounters.opened
	messages int32
	chunk    bool
	endsTxn  bool
	refused  refusal.Reason
	barrier  bool // stores no entry, and completes after everything added before it

	marker, watermarked bool // of a replicator, see Replication.admit

	offset, appendTime int64 // of the Receipt
}

func (w *publisher) idle() bool { return w.pending.Len() == 0 }

// publish adds a batch to the log. Unless the topic is accepting, every message is dropped.
func (w *publisher) publish(batch []Message, read time.Time, accepting bool) {
	received := read.Sub(w.counts.opened)
	ops, prefixed := w.ops[:0], w.brokerEntry.begin(batch, w.txns != nil)
	for i := range batch {
		m := &batch[i]
		p := m.Producer
		f := inFlight{
			producer: p, sequence: m.SequenceID, highest: m.HighestSequenceID,
			size: len(m.Payload.Data), messages: m.Messages, token: m.Token, chunk: m.Chunk, received: received,
		}
		if p.removed || !accepting {
			w.addReceipt(&f, ledger.Position{}, ErrDropped)
			continue
		}
		if w.admit(m, &f) {
			w.addReceipt(&f, NoPosition, nil)
			continue
		}
		op := managedledger.Op{Payload: m.Payload, Messages: f.messages, Chunk: m.Chunk, Time: int64(min(m.PublishTime, math.MaxInt64))}
		switch {
		case f.barrier:
			op = managedledger.Op{Barrier: true}
		case m.Txn.InTxn:
			f.offset = w.brokerEntry.apply(&op, m, w.txns.Write(w.stamp[:0], m.Txn.ID))
			w.limitReads()
		case prefixed:
			f.offset = w.brokerEntry.apply(&op, m, nil)
		}
		p.pending++
		w.pending.Push(f)
		ops = append(ops, op)
	}
	if len(ops) > 0 {
		w.log.Add(ops)
	}
	w.brokerEntry.end()
	clear(ops)
	w.ops = ops[:0]
	w.flush()
}

// admit turns a message that is not to be stored into a barrier. It reports a duplicate whose receipt need not wait.
func (w *publisher) admit(m *Message, f *inFlight) (answerNow bool) {
	switch p := m.Producer; {
	case p.inbound != nil:
		w.replication.admit(m, f)
	case m.Marker:
		f.barrier = true
	case m.Replicated && w.replication.forged(m):
		f.refused, f.barrier = refusal.NotReplicator, true
	case m.Refused != 0:
		f.refused, f.barrier = m.Refused, true
	case p.kafka:
		w.admitKafka(m, f)
	case p.dedup != nil && !m.Replicated:
		f.dedup, f.barrier = w.dedup.Admit(p.dedup, dedup.Send{
			Entry: m.Payload.Data, SequenceID: m.SequenceID, HighestSequenceID: m.HighestSequenceID, Messages: m.Messages,
		})
		return f.barrier && p.pending == 0 && f.dedup.IsStored()
	}
	return false
}

// addMarker adds the marker of a transaction. from only takes its receipt.
func (w *publisher) addMarker(from *Producer, op managedledger.Op) {
	from.pending++
	w.pending.Push(inFlight{producer: from, endsTxn: true})
	w.log.Add([]managedledger.Op{op})
}

// admitKafka turns a batch into a barrier if its producer is idempotent and has sent it before, or out of order.
func (w *publisher) admitKafka(m *Message, f *inFlight) {
	h, at := kafkabatch.HeaderOf(m.Payload.Data), w.brokerEntry.now
	f.messages = h.Records
	if h.ProducerID >= 0 {
		switch verdict, original := w.idempotent.Admit(idempotentBatch(&h, int64(w.brokerEntry.next), at)); verdict {
		case idempotence.Duplicate:
			f.barrier, f.offset, at = true, original.Offset, original.Time
		case idempotence.OutOfSequence:
			f.barrier, f.refused = true, refusal.OutOfSequence
		case idempotence.StaleEpoch:
			f.barrier, f.refused = true, refusal.StaleEpoch
		}
	}
	if m.AppendTime {
		f.appendTime = at
	}
}

// completed sends the receipts of the oldest messages in flight. Their entries have consecutive positions from first on.
func (w *publisher) completed(ops []managedledger.Op, first ledger.Position) {
	var entries int64
	var tally storedTally
	now := time.Now()
	last := -1
	for i := range ops {
		f := w.pending.Pop()
		p := f.producer
		position := NoPosition
		if !f.barrier {
			position = first
			first.Entry++
			entries++
			if !f.endsTxn {
				tally.add(&w.counts, now, &f)
			}
			w.last.position = position
			last = i
			f.dedup.Stored()
		}
		if p.inbound != nil {
			w.replication.completed(&f, now)
		}
		w.addReceipt(&f, position, f.refused.OrNil())
		w.countAnswered(p)
	}
	if last >= 0 {
		entry := ops[last].Payload.Data
		w.last.batchIndex, w.last.stamped = entryformat.LastBatchIndex(entry), entryformat.Stamp(entry) != nil
		w.replication.entriesStored(entries, w.last.position)
	}
	tally.flush(&w.counts, now)
	w.flush()
	if w.dedup != nil && entries > 0 {
		w.dedup.EntriesStored(entries, w.last.position, now)
	}
}

// abort answers everything in flight with ErrDropped, when nothing will complete any more.
func (w *publisher) abort() {
	w.aborted = true
	for w.pending.Len() > 0 {
		f := w.pending.Pop()
		w.addReceipt(&f, ledger.Position{}, ErrDropped)
		w.countAnswered(f.producer)
	}
	w.flush()
}

func (w *publisher) countAnswered(p *Producer) {
	p.pending--
	invariant.Assert(p.pending >= 0, "producer %q has %d messages in flight", p.Name, p.pending)
	if p.pending == 0 && p.drained != nil {
		w.drained = append(w.drained, p.drained)
		p.drained = nil
	}
}

// addReceipt puts a receipt in the outbox of the producer's connection; flush sends it.
func (w *publisher) addReceipt(f *inFlight, position ledger.Position, err error) {
	o := f.producer.out
	if len(o.receipts) == 0 {
		w.dirty = append(w.dirty, o)
	}
	o.receipts = append(o.receipts, Receipt{
		ProducerID: f.producer.ID, SequenceID: f.sequence, HighestSequenceID: f.highest,
		Position: position, Size: f.size, Err: err, Token: f.token, Offset: f.offset, AppendTime: f.appendTime,
	})
}

func (w *publisher) flush() {
	for i, o := range w.dirty {
		o.sink.Receipts(o.receipts)
		o.receipts = o.receipts[:0]
		w.dirty[i] = nil
	}
	w.dirty = w.dirty[:0]
	for i, done := range w.drained {
		w.drained[i] = nil
		done()
	}
	w.drained = w.drained[:0]
}
