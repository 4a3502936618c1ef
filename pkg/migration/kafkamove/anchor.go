package kafkamove

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"

	"geminga/pkg/kafkalog/kafkabatch"
	"geminga/pkg/kafkalog/kafkaimport"
	"geminga/pkg/migration/kafkaclient"
)

var errRecreated = errors.New("the topic on Kafka is no longer the one that was copied")

// anchor is a record that has been copied. A Kafka without topic ids does not show that a topic was deleted and created again.
// But the new topic has another record at the anchor's offset. The zero anchor stands for a partition without records.
type anchor struct {
	offset     int64
	digest     [sha256.Size]byte
	batchBytes int32 // so that a Fetch for it asks for no more
}

func digestOf(r *kafkabatch.Record) [sha256.Size]byte {
	return sha256.Sum256(fmt.Appendf(nil, "%d %d %d %s%s%s", r.Timestamp, len(r.Key), len(r.Value), r.Key, r.Value, r.EncodedHeaders()))
}

// lastAnchor returns the last record before an offset that some batches have.
func lastAnchor(batches []kafkaimport.Batch, before int64) (a anchor) {
	for i := len(batches) - 1; i >= 0 && a == (anchor{}); i-- {
		data := batches[i].Data
		h := kafkabatch.HeaderOf(data)
		if h.Control || h.Records == 0 || h.BaseOffset >= before {
			continue
		}
		var last kafkabatch.Record
		err := kafkabatch.Records(data, func(r kafkabatch.Record) {
			if h.BaseOffset+int64(r.Index) < before {
				last = r
			}
		})
		if err == nil {
			a = anchor{h.BaseOffset + int64(last.Index), digestOf(&last), int32(len(data))}
		}
	}
	return a
}

// findAnchor returns one of the last records before an offset on Geminga. It looks further and further back, since the last
// offsets may be markers or gaps.
func findAnchor(ctx context.Context, geminga *kafkaclient.Client, p *partition, before int64) (anchor, error) {
	at := p.onTarget(before)
	for step := int64(1); at.Offset > p.targetStart; step *= 4 {
		at.Offset = max(p.targetStart, before-step)
		got := geminga.Fetch(ctx, 0, at)[0]
		if a := lastAnchor(got.Batches, before); got.Err != nil || a != (anchor{}) {
			return a, got.Err
		}
	}
	return anchor{}, nil
}

// anchored is a partition with its anchor.
type anchored struct {
	*partition
	anchor anchor
}

// checkAnchors returns errRecreated for each partition that has another record at its anchor. If Kafka has deleted the record, or
// has compacted it away, nothing can be proven, and the partition passes.
func checkAnchors(ctx context.Context, kafka *kafkaclient.Client, all []anchored) []error {
	const slack = 128 // Kafka may store the batch in a slightly different form
	from, errs := make([]kafkaclient.Position, len(all)), make([]error, len(all))
	for i, p := range all {
		from[i] = p.at(p.anchor.offset)
		from[i].MaxBytes = p.anchor.batchBytes + slack
	}
	for i, got := range kafka.Fetch(ctx, 0, from...) {
		if got.Err == nil && len(got.Batches) == 0 && got.Stable > from[i].Offset { // the batch did not fit into the answer
			got = fetchAlone(ctx, kafka, from[i], all[i].topic.compacted)
		}
		errs[i] = all[i].judge(got)
	}
	return errs
}

func (p anchored) judge(got kafkaclient.Fetched) error {
	switch {
	case errors.Is(got.Err, kerr.OffsetOutOfRange): // checkStarts and topic.blocker explain it
		return nil
	case got.Err != nil:
		return got.Err
	case len(got.Batches) == 0 && p.topic.compacted && got.Stable > p.anchor.offset:
		return nil
	case len(got.Batches) == 0 && got.Stable > p.anchor.offset:
		return fmt.Errorf("%w for offset %d of %v", kafkaclient.ErrUnreachable, p.anchor.offset, p.Partition)
	}
	found := lastAnchor(got.Batches, p.anchor.offset+1)
	exists := found != anchor{} && found.offset == p.anchor.offset
	if exists && found.digest == p.anchor.digest || !exists && p.topic.compacted && len(got.Batches) > 0 {
		return nil
	}
	return fmt.Errorf("%v: %w", p.Partition, errRecreated)
}

// identityChecker finds the topics without ids that have been created again.
type identityChecker struct {
	clients
	passed map[targetPartition]int64 // Kafka's end when the partition last passed; it is checked again when that changes
}

// targetPartition names a partition of one particular copy.
type targetPartition struct {
	topicID [16]byte
	index   int32
}

// sharedEnd returns the offset up to which both clusters should have the same records. It is 0 or less if that is not known.
func (p *partition) sharedEnd() int64 {
	switch {
	case p.topic.mark.WasSwitched():
		return min(p.copied, p.end, p.switchEnd)
	case !p.topic.begun() || p.copied > p.end: // topic.blocker reports the second case
		return 0
	}
	return p.copied
}

func (c *identityChecker) check(ctx context.Context, s *survey) error {
	var due []anchored
	for _, p := range s.partitions() {
		before := p.sharedEnd()
		end, known := c.passed[targetPartition{p.topic.targetID, p.Index}]
		if !p.topic.lacksID || before <= 0 || known && end == p.end {
			continue
		}
		a, err := findAnchor(ctx, c.geminga, p, before)
		if err != nil {
			return err
		}
		if a != (anchor{}) {
			due = append(due, anchored{p, a})
		}
	}
	for i, err := range checkAnchors(ctx, c.kafka, due) {
		switch p := due[i]; {
		case errors.Is(err, errRecreated):
			p.topic.recreated = true
		case err != nil:
			return err
		default:
			c.passed[targetPartition{p.topic.targetID, p.Index}] = p.end
		}
	}
	return nil
}
