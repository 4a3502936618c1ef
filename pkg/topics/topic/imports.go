package topic

import (
	"errors"
	"fmt"
	"time"

	"geminga/pkg/kafkalog/kafkabatch"
	"geminga/pkg/kafkalog/kafkaimport"
	"geminga/pkg/log/managedledger"
	"geminga/pkg/messaging/entryformat"
	"geminga/pkg/messaging/refusal"
	"geminga/pkg/storage/ledger"
	"geminga/pkg/transactions/txn"
	"geminga/pkg/transactions/txnbuffer"
)

// Errors of a topic that is moved from a Kafka.
var (
	ErrImporting = fmt.Errorf("it is a copy from Kafka that is not switched, or whose migration was cancelled or rolled back, "+
		"so producers are %w", refusal.ErrNotAllowed)
	ErrNotImporting = errors.New("the topic is not being copied from this source")
	ErrOwnMessages  = errors.New("the topic has messages that are not from the source")
)

// Importer stores the records that are copied from a Kafka, each at the offset that it has there.
// It runs on the topic's executor.
type Importer struct {
	*core
	kafka       *KafkaLog
	publisher   *publisher
	termination *Termination
}

// Import stores a stretch of a Kafka partition at its own offsets, if the log ends where the stretch begins. In either case done
// gets the end of the log, when all before it is stored. done runs on the topic's executor, and must not call the topic.
func (i *Importer) Import(s *kafkaimport.Checked, done func(end int64, err error)) {
	if err := i.mayImport(s.Source); err != nil {
		done(0, err)
		return
	}
	i.uses++
	w := i.publisher
	closed := kafkaimport.ClosureOf(s.Source) != ""
	fits, start := !closed && s.After == int64(w.brokerEntry.next), int64(0)
	if fits && s.Start > s.After {
		start = s.Start
	}
	if !closed && !i.managed.HasImports() || start > i.managed.Offsets().Start {
		again := i.untilClosed(func(error) { i.Import(s, done) })
		i.managed.UseImports(start, func() {
			i.kafka.offsets.log.SetStart(i.managed.Offsets().Start)
			again(nil)
		})
		return
	}
	im := &stretchWriter{publisher: w, now: time.Now(), done: done}
	im.producer.out = &outbox{sink: im}
	if fits {
		im.addStretch(s, i.opts.KafkaCompaction)
	}
	im.add(managedledger.Op{Barrier: true}, inFlight{barrier: true, token: im, offset: int64(w.brokerEntry.next)})
	w.log.Add(im.ops)
}

func (i *Importer) mayImport(source string) error {
	switch err := i.kafka.offsetsOpen(); {
	case err != nil:
		return err
	case source == "" || source != i.opts.ImportsFrom:
		return ErrNotImporting
	case !i.termination.accepting() || i.log.Terminated():
		return refusal.ErrTerminated
	case kafkaimport.ClosureOf(source) != "": // nothing is stored
	case !i.managed.HasImports() && i.publisher.brokerEntry.next > 0:
		return ErrOwnMessages
	}
	return nil
}

// stretchWriter makes the entries of one stretch, and stands in for the connection that takes their receipts.
type stretchWriter struct {
	publisher *publisher
	producer  Producer
	now       time.Time
	ops       []managedledger.Op
	done      func(int64, error)
}

// addStretch fills the ends of gaps where they matter. A log starts at its first entry and ends after its last, and retention
// can make any entry the first unless the topic is compacted.
func (im *stretchWriter) addStretch(s *kafkaimport.Checked, compacted bool) {
	numbers := &im.publisher.brokerEntry
	beginGap := func(end int64) {
		if next := int64(numbers.next); next < end && (next == 0 || !compacted) {
			im.addFiller(next)
		}
	}
	if s.Start > s.After {
		im.addFiller(s.Start - 1)
	}
	for _, run := range s.Runs {
		h := kafkabatch.HeaderOf(run.Data)
		beginGap(h.BaseOffset)
		im.addRun(run, &h)
	}
	beginGap(s.Until)
	if int64(numbers.next) < s.Until {
		im.addFiller(s.Until - 1)
	}
}

// addFiller adds an entry that takes an offset, and that no reader gets.
func (im *stretchWriter) addFiller(offset int64) {
	numbers := &im.publisher.brokerEntry
	numbers.next = uint64(offset)
	op := numbers.marker(txn.End{Commit: true}, txnbuffer.MarkerStamp(true), txn.Producer{}, im.now.UnixMilli())
	im.add(op, inFlight{endsTxn: true})
}

func (im *stretchWriter) addRun(run kafkaimport.Run, h *kafkabatch.Header) {
	numbers := &im.publisher.brokerEntry
	numbers.next = uint64(h.Next())
	if !h.Control {
		numbers.latest = max(numbers.latest, run.Latest)
	}
	stamp := kafkabatch.Stamp{BaseOffset: h.BaseOffset, Now: im.now.UnixMilli(), LatestTime: numbers.latest, LeaderEpoch: -1}
	switch {
	case run.Aborted:
		stamp.Transaction = txnbuffer.AbortedStamp()
	case kafkabatch.Aborts(run.Data):
		stamp.Transaction, stamp.MarkerType = txnbuffer.MarkerStamp(false), entryformat.MarkerAbort
	case h.Control:
		stamp.Transaction, stamp.MarkerType = txnbuffer.MarkerStamp(true), entryformat.MarkerCommit
	}
	entry := kafkabatch.AppendEntry(make([]byte, 0, len(run.Data)+kafkabatch.EntryOverhead), run.Data, stamp)
	im.add(managedledger.Op{Payload: ledger.Payload{Data: entry}, Messages: h.Records, Time: stamp.Now},
		inFlight{messages: h.Records, size: len(run.Data), endsTxn: h.Control})
}

func (im *stretchWriter) add(op managedledger.Op, f inFlight) {
	f.producer, f.received = &im.producer, im.now.Sub(im.publisher.counts.opened)
	im.producer.pending++
	im.publisher.pending.Push(f)
	im.ops = append(im.ops, op)
}

// CloseProducer implements Sink. The topic does not know this producer.
func (im *stretchWriter) CloseProducer(uint64) {}

// Receipts implements Sink. The last receipt fails if any does.
func (im *stretchWriter) Receipts(rs []Receipt) {
	if last := &rs[len(rs)-1]; last.Token != nil {
		im.done(last.Offset, last.Err)
	}
}
