package topic

import (
	"cmp"
	"errors"
	"fmt"

	"geminga/pkg/kafkalog/idempotence"
	"geminga/pkg/kafkalog/kafkareaders"
	"geminga/pkg/kafkalog/offsetlog"
	"geminga/pkg/log/managedledger"
	"geminga/pkg/storage/ledger"
	"geminga/pkg/sys/executor"
	"geminga/pkg/topics/sharepartition"
	"geminga/pkg/transactions/txnbuffer"
)

// ErrNoOffsets says that Kafka's clients cannot use a topic.
var ErrNoOffsets = errors.New("the topic's messages have no offsets")

// KafkaLog is the topic as Kafka's clients see it: a log with offsets, idempotent producers, and the groups and fetchers that
// read it. It runs on the topic's executor.
//
// Its recovery is in offsets*.go, and its readers are in readers.go.
type KafkaLog struct {
	*core
	publisher *publisher // gives out the offsets
	finder    *MessageFinder
	pool      *executor.Pool // has the executor on which Kafka's consumers read
	scratch   *Scratch
	groups    KafkaGroups // nil: there are none

	offsets *offsetTracker    // nil: the topic has no offsets
	readers *kafkareaders.Set // nil: not persistent
}

// OpenOffsets admits Kafka's clients, and gives done what they read from. The first call in a topic's life stores that builds
// without offsets must refuse it; later ones answer inline.
func (k *KafkaLog) OpenOffsets(done func(*offsetlog.Log, error)) {
	if err := k.ready(); err != nil {
		done(nil, err)
		return
	}
	k.uses++
	switch {
	case k.managed != nil && k.opts.Offsets && k.managed.NeedsNumbering():
		done(nil, fmt.Errorf("%s: %w", k.fullName, ErrNotNumbered))
	case k.offsets == nil:
		done(nil, fmt.Errorf("%s: %w", k.fullName, ErrNoOffsets))
	case k.managed.OffsetsInUse():
		done(k.offsets.log, nil)
	default:
		answer := k.untilClosed(func(err error) {
			if err != nil {
				done(nil, err)
				return
			}
			done(k.offsets.log, nil)
		})
		k.useExactTimes()
		k.managed.UseOffsets(func() { answer(nil) })
	}
}

// InspectOffsets is OpenOffsets for an operator who only looks. It stores nothing, so the topic does not become one that Kafka's
// clients have used.
func (k *KafkaLog) InspectOffsets(done func(*offsetlog.Log, error)) {
	switch err := k.ready(); {
	case err != nil:
		done(nil, err)
	case k.managed != nil && k.opts.Offsets && k.managed.NeedsNumbering():
		done(nil, fmt.Errorf("%s: %w: it gets them when the first of Kafka's clients uses it", k.fullName, ErrNoOffsets))
	case k.offsets == nil:
		done(nil, fmt.Errorf("%s: %w", k.fullName, ErrNoOffsets))
	default:
		done(k.offsets.log, nil)
	}
}

// offsetsOpen returns an error unless the topic is running and OpenOffsets has succeeded, under any owner.
func (k *KafkaLog) offsetsOpen() error {
	if err := k.ready(); err != nil {
		return err
	}
	if k.offsets == nil || !k.managed.OffsetsInUse() {
		return fmt.Errorf("%s: %w", k.fullName, ErrNoOffsets)
	}
	return nil
}

// DeleteRecords moves the start of the log for Kafka's consumers forward to an offset, or for -1 to its end. done gets the start
// when that is stored. The ledgers before it are deleted as soon as no subscription needs them.
func (k *KafkaLog) DeleteRecords(before int64, done func(start int64, err error)) {
	if err := k.offsetsOpen(); err != nil {
		done(0, err)
		return
	}
	o, start := k.offsets, int64(0)
	if before == -1 {
		before = o.tail.End
	}
	if before < 0 || before > o.tail.End {
		done(0, offsetlog.ErrOutOfRange)
		return
	}
	answer := k.untilClosed(func(err error) { done(start, err) })
	stored := func() {
		o.log.SetStart(k.managed.Offsets().Start)
		o.log.Start(func(offset int64, err error) {
			k.exec.PostFunc(func() {
				start = offset
				answer(err)
			})
		})
	}
	o.log.PositionOf(before, func(first ledger.Position, err error) {
		k.exec.PostFunc(func() {
			if err != nil || !k.isRunning() {
				answer(err)
				return
			}
			k.managed.SetStart(before, o.chunked.FirstNeeded(before, first).Ledger, stored)
		})
	})
}

// KafkaProducer is one of Kafka's idempotent or transactional producers that has written to the topic.
type KafkaProducer struct {
	Last             idempotence.Batch
	TransactionStart int64 // the first offset of its open transaction; -1: it has none
}

// Producers returns those that the topic remembers, by id.
func (k *KafkaLog) Producers() ([]KafkaProducer, error) {
	if err := k.offsetsOpen(); err != nil {
		return nil, err
	}
	starts := map[int64]int64{}
	if b := k.publisher.txns; b != nil {
		for _, o := range b.Open() {
			if o.Producer.Kafka {
				starts[o.Producer.ID] = o.FirstOffset
			}
		}
	}
	var all []KafkaProducer
	for _, last := range k.offsets.producers.Last() {
		start, open := starts[last.Producer]
		if !open {
			start = -1
		}
		all = append(all, KafkaProducer{last, start})
	}
	return all, nil
}

// countOffsetReads counts what Kafka's consumers have done since the last call as use of the topic.
func (k *KafkaLog) countOffsetReads() {
	if k.offsets != nil && k.offsets.log.Used() {
		k.uses++
	}
}

func (k *KafkaLog) endOfMessages() int64 {
	if k.offsets == nil {
		return 0
	}
	return k.offsets.endOfMessages()
}

// applyOptions passes on the options that Kafka's configs give to a persistent topic.
func (k *KafkaLog) applyOptions() {
	k.readers.Fetchers.SetHold(k.opts.Backlog.FetchHold)
	if k.opts.KafkaCompaction { // there a segment is what a compaction takes
		k.managed.SetSegment(managedledger.Segment{})
	} else {
		k.managed.SetSegment(k.opts.Segment)
	}
	if k.offsets != nil {
		k.offsets.log.SetSource(k.opts.sourceForKafka())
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

func (k *KafkaLog) firstNeeded(offset int64, done func(ledger.Position, error)) {
	if err := k.offsetsOpen(); err != nil {
		done(ledger.Position{}, err)
		return
	}
	k.offsets.log.PositionOf(offset, func(p ledger.Position, err error) {
		k.exec.PostFunc(func() { done(k.readers.Chunked.FirstNeeded(offset, p), err) })
	})
}

// findCursor gives done the offsets of the log's start, and of the entry after a cursor's mark-delete position.
func (k *KafkaLog) findCursor(mark ledger.Position, done func(sharepartition.Cursor, error)) {
	if err := k.offsetsOpen(); err != nil {
		done(sharepartition.Cursor{}, err)
		return
	}
	log := k.offsets.log
	log.OffsetAt(ledger.Earliest, func(start int64, failed error) {
		log.OffsetAt(ledger.Position{Ledger: mark.Ledger, Entry: mark.Entry + 1}, func(backlog int64, err error) {
			done(sharepartition.Cursor{LogStart: start, Backlog: backlog}, cmp.Or(failed, err))
		})
	})
}

// transactionsRecovered shows Kafka's consumers the last stable offset, which depends on the open transactions.
func (k *KafkaLog) transactionsRecovered(b *txnbuffer.Buffer) {
	if k.offsets != nil {
		k.offsets.advance(b)
	}
}

func (k *KafkaLog) close() {
	k.countOffsetReads()
	if k.offsets != nil {
		k.offsets.log.Close()
	}
}
