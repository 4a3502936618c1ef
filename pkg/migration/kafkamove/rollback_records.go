package kafkamove

import (
	"context"
	"errors"
	"fmt"
	"math"
	"strconv"

	"github.com/twmb/franz-go/pkg/kerr"

	"geminga/pkg/kafkalog/kafkabatch"
	"geminga/pkg/migration"
	"geminga/pkg/migration/kafkaclient"
)

// maxReturnedBatch is below Kafka's default max.message.bytes.
const maxReturnedBatch = 900 << 10

// returner copies to Kafka the committed records that one partition has got on Geminga since the switch.
//
// It writes as an idempotent producer whose id is in the journal, and gives the n-th record the sequence number n. Kafka stores
// both with each batch, and keeps them through compaction. So Kafka's log itself says which records have arrived, and at which
// offsets. Kafka also refuses a batch whose number is not the next one. A run that resumes, a request that was under way when a run
// was killed, and two runs at once therefore store no record twice.
type returner struct {
	opts      *Options
	partition *partition
	from      int64 // the offset on Geminga from which the records are counted
	producer  kafkaclient.Producer
	offsets   []*groupOffset
	// unreadFrom is the offset of the slowest group on Geminga.
	unreadFrom int64

	arrived int64 // the records that Kafka had when they were last counted
	result  returnOutcome
}

func newReturner(o *Options, l *journal, p *partition, offsets []*groupOffset) *returner {
	r := &returner{opts: o, partition: p, offsets: offsets, unreadFrom: noRecord}
	var starts []int64
	l.decode(p.topic.entry(rollbackProducer), &r.producer)
	if l.decode(p.topic.entry(rollbackStarts), &starts) && int(p.Index) < len(starts) {
		r.from = starts[p.Index]
	}
	return r
}

// run copies the records, compares them, and translates the groups' offsets.
func (r *returner) run(ctx context.Context, c clients) error {
	err := r.copyAll(ctx, c)
	if advice := adviceOnRefusal(err); advice != "" {
		return fmt.Errorf("%w: %w. On Kafka, %s, and run rollback again", migration.ErrBlocked, err, advice)
	}
	if err != nil {
		return err
	}
	onKafka, err := r.readKafka(ctx, c)
	if err != nil {
		return err
	}
	onGeminga := r.readGeminga(ctx, c)
	r.compare(onGeminga, onKafka)
	return errors.Join(onKafka.err, r.checkWhole(onGeminga))
}

// adviceOnRefusal returns what lets Kafka accept a record that Geminga has accepted, or "" for any other error.
func adviceOnRefusal(err error) string {
	switch {
	case errors.Is(err, kerr.MessageTooLarge):
		return "raise the topic's max.message.bytes to the value that it has on Geminga"
	case errors.Is(err, kerr.RecordListTooLarge):
		return "raise the topic's segment.bytes above the size of its largest record"
	case errors.Is(err, kerr.InvalidTimestamp):
		return "raise the topic's message.timestamp.before.max.ms and message.timestamp.after.max.ms"
	case errors.Is(err, kerr.InvalidRecord):
		return "change the topic's config so that it accepts the record; a compacted topic refuses a record without a key"
	}
	return ""
}

// copyAll counts the records on Kafka again whenever Kafka refuses a sequence number. That happens when another run is ahead, and
// is no stall as long as the count grows.
func (r *returner) copyAll(ctx context.Context, c clients) error {
	outOfStep := func(err error) bool {
		return errors.Is(err, kerr.OutOfOrderSequenceNumber) || errors.Is(err, kerr.DuplicateSequenceNumber) ||
			errors.Is(err, kerr.InvalidProducerEpoch) || errors.Is(err, errSentBefore)
	}
	retry := migration.Retry{Retryable: outOfStep, Interval: r.opts.Pause, Timeout: r.opts.Patience, MinAttempts: 3}
	for {
		before := r.arrived
		if err := retry.Do(ctx, func() error { return r.copy(ctx, c) }); !outOfStep(err) || r.arrived <= before {
			return err
		}
	}
}

var errSentBefore = errors.New("the records were sent before, and Kafka has deleted them since")

// readKafka returns what Kafka has got since the switch.
func (r *returner) readKafka(ctx context.Context, c clients) (*records, error) {
	p := r.partition
	f := &fetcher{opts: r.opts, client: c.kafka, at: p.at(p.switchEnd), compacted: p.topic.compacted}
	err := r.opts.retry(ctx, func() error {
		ends, err := c.kafka.Offsets(ctx, kafkaclient.End, p.Partition)
		f.until = ends[0]
		return err
	})
	return f.records(ctx), err
}

func (r *returner) readGeminga(ctx context.Context, c clients) *records {
	f := &fetcher{opts: r.opts, client: c.geminga, at: r.partition.onTarget(r.from), until: r.partition.copied}
	return f.records(ctx)
}

// checkWhole fails if Geminga's records can no longer be counted from the first.
func (r *returner) checkWhole(onGeminga *records) error {
	if onGeminga.from > r.from {
		return fmt.Errorf("%w: %v: the records before offset %d were deleted on Geminga during the rollback",
			migration.ErrBlocked, r.partition.Partition, onGeminga.from)
	}
	return onGeminga.err
}

// countArrived returns how many records Kafka has got. It reads only the headers of the batches.
func (r *returner) countArrived(onKafka *records) (n int64) {
	for b := onKafka.batch(); b != nil; b = onKafka.batch() {
		if h := kafkabatch.HeaderOf(b.Data); h.ProducerID == r.producer.ID {
			n = unwrap(int64(h.BaseSequence), n) + int64(h.LastOffsetDelta) + 1
			r.producer.Epoch = max(r.producer.Epoch, h.ProducerEpoch)
		}
		onKafka.batches = onKafka.batches[1:]
	}
	return n
}

// unwrap returns the number of a record from its sequence number, which wraps at 2^31, and from a number close to it.
func unwrap(sequence, near int64) int64 {
	const half = 1 << 30
	n := near + (sequence-near+half)&math.MaxInt32 - half
	if n < 0 {
		return sequence
	}
	return n
}

func (r *returner) copy(ctx context.Context, c clients) error {
	if r.partition.copied <= r.from {
		return nil
	}
	onKafka, err := r.readKafka(ctx, c)
	if err != nil {
		return err
	}
	r.arrived = r.countArrived(onKafka)
	if onKafka.err != nil {
		return onKafka.err
	}
	err = r.send(ctx, c, r.arrived)
	refused := errors.Is(err, kerr.OutOfOrderSequenceNumber) || errors.Is(err, kerr.InvalidProducerEpoch)
	if refused && r.arrived == 0 && onKafka.from > r.partition.switchEnd {
		r.producer.Epoch++ // which lets the numbers start again
		return errSentBefore
	}
	return err
}

// send leaves out the records that have been sent before.
func (r *returner) send(ctx context.Context, c clients, sent int64) error {
	limit := maxReturnedBatch
	if most, err := strconv.Atoi(r.partition.topic.sourceConfigs[maxMessageBytes].Value); err == nil {
		limit = min(limit, most/10*9)
	}
	var batch kafkaclient.BatchBuilder
	flush := func() error {
		if batch.Len() == 0 {
			return nil
		}
		err := r.opts.retry(ctx, func() error { return c.kafka.Produce(ctx, r.partition.Partition, r.producer, sent, &batch) })
		sent += int64(batch.Len())
		batch = kafkaclient.BatchBuilder{}
		return err
	}
	onGeminga := r.readGeminga(ctx, c)
	for skip := sent; ; onGeminga.drop() {
		one := onGeminga.peekCommitted()
		if err := r.checkWhole(onGeminga); err != nil {
			return err
		}
		if one.offset == noRecord {
			return flush()
		}
		if skip > 0 {
			skip--
			continue
		}
		const overhead = 100 // of a batch and one record, at most
		if batch.Size()+len(one.Key)+len(one.Value)+len(one.EncodedHeaders())+overhead > limit {
			if err := flush(); err != nil {
				return err
			}
		}
		if batch.Len() == 0 {
			batch.Codec = one.batch.Codec
		}
		batch.Add(&one.Record)
	}
}

// peekCommitted is peek that passes over aborted records.
func (r *records) peekCommitted() *record {
	for r.peek().aborted {
		r.drop()
	}
	return r.peek()
}

// returnOutcome is what the comparison of a partition has found.
type returnOutcome struct {
	records                                        int64 // Geminga's
	missing, expired, changed, duplicated, foreign fault // foreign and duplicated have Kafka's offsets, and the others Geminga's
}

func (r *returner) compare(onGeminga, onKafka *records) {
	t, out, topic := newTranslator(r.offsets, r.partition.switchEnd), &r.result, r.partition.topic
	// returned gives the next record on Kafka that the rollback has written, if its number is out.records.
	returned := func() *record {
		for ; onKafka.peekCommitted().offset != noRecord; onKafka.drop() {
			switch k := onKafka.peek(); {
			case k.batch.ProducerID != r.producer.ID:
				out.foreign.add(k.offset)
				t.foreign(k.offset)
			case k.number(out.records) < out.records:
				out.duplicated.add(k.offset)
			case k.number(out.records) == out.records:
				return k
			default:
				return nil
			}
		}
		return nil
	}
	for ; onGeminga.peekCommitted().offset != noRecord; onGeminga.drop() {
		g := onGeminga.peek()
		t.reach(g.offset)
		switch k := returned(); {
		case k != nil:
			if k.batch.AppendTime { // Kafka has put its own time in
				k.Timestamp = g.Timestamp
			}
			if !g.equals(k) {
				out.changed.add(g.offset)
			}
			t.found(k.offset)
			onKafka.drop()
		case topic.deletes && onKafka.from > t.next:
			if g.offset >= r.unreadFrom {
				out.expired.add(g.offset)
			}
		case !topic.compacted:
			out.missing.add(g.offset)
		}
		out.records++
	}
	returned() // notes the foreign records at the end
	t.end()
}

// number returns which of the returned records this one is. It takes a number close to that.
func (r *record) number(near int64) int64 {
	return unwrap(int64(r.batch.BaseSequence)+int64(r.Index), near)
}

func (o *returnOutcome) report(p *partition, findings *migration.Findings) {
	add := func(level migration.Level, text string, f fault) {
		if f.count > 0 {
			findings.Add(level, text, fmt.Sprintf("%v: %d, the first at offset %d", p.Partition, f.count, f.first))
		}
	}
	add(migration.Gap, "Kafka lacks records that it has acknowledged.", o.missing)
	add(migration.Gap, "Records differ between Geminga and Kafka.", o.changed)
	add(migration.Gap, "Kafka's retention has already deleted returned records that a group has not read.", o.expired)
	add(migration.Note, "Kafka has some returned records twice.", o.duplicated)
	add(migration.Note, "Kafka has got records from other producers since the switch. Groups resume before those, and so may get "+
		"records again that they have read on Geminga.", o.foreign)
}
