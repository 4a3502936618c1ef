package sharing

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strconv"
	"time"

	"geminga/pkg/broker/kafkaadmin"
	"geminga/pkg/broker/serving"
	"geminga/pkg/frontend/kafka/groupconfig"
	"geminga/pkg/kafkalog/kafkabatch"
	"geminga/pkg/messaging/naming"
	"geminga/pkg/topics/sharepartition"
	"geminga/pkg/topics/sharestate"
)

// sendTimeout bounds the work on one batch of dead letters.
const sendTimeout = 30 * time.Second

// causeText returns the value that Kafka gives the header, since programs may compare it.
func causeText(cause sharestate.Cause) string {
	if cause == sharestate.Rejected {
		return "Offset rejected by client."
	}
	return "Offset delivery count exceeded the threshold."
}

// deadLetterSender is one attempt to write the dead letters of a group in a partition.
type deadLetterSender struct {
	*Service
	from    serving.DeadLetterSource
	to      *naming.TopicName  // a partition; nil: the records are given up without a letter
	content sharepartition.Log // nil: the letters have only their headers
	refused error              // the first refusal of a single record
}

// SendDeadLetters implements serving.ShareGroups. A record that the topic refuses keeps waiting, and does not hold up the others.
func (s *Service) SendDeadLetters(ctx context.Context, from serving.DeadLetterSource) error {
	d := deadLetterSender{Service: s, from: from}
	for offset, more := int64(0), true; more; {
		within, cancel := context.WithTimeout(ctx, sendTimeout)
		next, err := d.sendNext(within, offset)
		cancel()
		if err != nil {
			return err
		}
		offset, more = next, next > offset
	}
	return d.refused
}

// sendNext sends one batch, and returns the offset after it. It reads the configs and checks the permissions each time, since a
// group can give up records without end.
func (d *deadLetterSender) sendNext(ctx context.Context, offset int64) (next int64, _ error) {
	if !d.from.HasDeadLetters(offset) {
		return offset, nil
	}
	if err := d.findTarget(ctx); err != nil {
		return offset, err
	}
	letters, err := d.from.NextDeadLetters(ctx, d.content, offset)
	if err != nil || len(letters) == 0 {
		return offset, err
	}
	next = letters[len(letters)-1].Offset + 1
	if d.to == nil {
		d.from.FinishDeadLetters(letters, false)
		return next, nil
	}
	for i := range letters {
		d.addHeaders(&letters[i])
	}
	return next, d.send(ctx, letters)
}

func (d *deadLetterSender) findTarget(ctx context.Context) error {
	d.to, d.content = nil, nil
	stored, err := d.Configs.Read(ctx, d.from.Group)
	if err != nil {
		return err
	}
	settings, err := stored.Configs.Settings()
	if err != nil || settings.DeadLetterTopic == "" {
		return err
	}
	target, err := d.TopicName(settings.DeadLetterTopic)
	source := d.from.Topic.Partitioned()
	if err != nil || target == source { // a group that reads its own dead letters would write them again and again
		return err
	}
	if err := d.checkDeadLetterWriter(ctx, identityOf(stored.DeadLetterWriter), d.from.Group, target, source); err != nil {
		return fmt.Errorf("%s was set by a role that may not use it: %w", groupconfig.DeadLetterTopic, err)
	}
	info, err := d.Core.Catalog.Describe(ctx, target)
	if err != nil {
		return fmt.Errorf("the dead-letter topic %s: %w", target, err)
	}
	if info.Partitions > 0 {
		target = target.WithPartition(max(0, d.from.Topic.Partition) % info.Partitions)
	}
	d.to = &target
	// A topic without retention deletes the record once it is finished, so a letter with only its offset would lose it.
	if _, chosen := stored.Configs[groupconfig.CopyRecord]; settings.CopiesRecords || !chosen && !d.from.Retains {
		d.content = d.from.Log
	}
	return nil
}

func (d *deadLetterSender) addHeaders(l *sharepartition.DeadLetter) {
	l.SetHeader("__dlq.errors.topic", d.KafkaName(d.from.Topic.Partitioned()))
	l.SetHeader("__dlq.errors.partition", strconv.Itoa(max(0, d.from.Topic.Partition)))
	l.SetHeader("__dlq.errors.offset", strconv.FormatInt(l.Offset, 10))
	l.SetHeader("__dlq.errors.group", d.from.Group)
	l.SetHeader("__dlq.errors.delivery.count", strconv.Itoa(int(l.Deliveries)))
	l.SetHeader("__dlq.errors.message", causeText(l.Cause))
}

// send writes letters and finishes their records. If the topic refuses the batch, it tries each half.
func (d *deadLetterSender) send(ctx context.Context, letters []sharepartition.DeadLetter) error {
	err := d.write(ctx, letters, kafkabatch.None)
	if errors.Is(err, kafkaadmin.ErrBatchRefused) && len(letters) == 1 { // it may have fitted its own topic only compressed
		err = d.write(ctx, letters, kafkabatch.Gzip)
	}
	switch half := len(letters) / 2; {
	case err == nil:
		d.from.FinishDeadLetters(letters, true)
	case !errors.Is(err, kafkaadmin.ErrBatchRefused):
		return err
	case half == 0:
		d.refused = cmp.Or(d.refused, fmt.Errorf("offset %d: %w", letters[0].Offset, err))
	default:
		if err := d.send(ctx, letters[:half]); err != nil {
			return err
		}
		return d.send(ctx, letters[half:])
	}
	return nil
}

func (d *deadLetterSender) write(ctx context.Context, letters []sharepartition.DeadLetter, codec kafkabatch.Codec) error {
	records := make([]kafkabatch.RecordContent, len(letters))
	for i := range letters {
		records[i] = letters[i].RecordContent
	}
	batch, err := kafkabatch.Build(records, time.Now().UnixMilli(), codec)
	if err != nil {
		return err
	}
	if len(batch) > kafkabatch.MaxInflated {
		return fmt.Errorf("%w: it has more than %d bytes", kafkaadmin.ErrBatchRefused, kafkabatch.MaxInflated)
	}
	return d.Owners.WriteDeadLetters(ctx, *d.to, batch, func() error { return d.WriteDeadLetters(ctx, *d.to, batch) })
}
