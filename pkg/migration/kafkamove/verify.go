package kafkamove

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"geminga/pkg/kafkalog/kafkaimport"
	"geminga/pkg/migration"
	"geminga/pkg/migration/kafkaclient"
)

// Report is the result of Verify.
type Report struct {
	Topics     int                `json:"topics"`
	Partitions int                `json:"partitions"`
	Groups     int                `json:"groups"`
	Records    int64              `json:"records"`
	Findings   migration.Findings `json:"findings"`
	Complete   bool               `json:"complete"`
}

// Verify reads on both sides what Kafka has now, and compares each record.
func (j *Job) Verify(ctx context.Context) (Report, error) {
	s, goal, err := j.poll(ctx)
	if err != nil {
		return Report{}, err
	}
	r := Report{Topics: len(s.topics), Groups: len(s.groups), Findings: j.status(s, goal).Findings}
	parts := slices.DeleteFunc(s.partitions(), func(p *partition) bool { return p.topic.blocked || !p.topic.begun() })
	results, err := j.compareAll(ctx, parts)
	for i, c := range results {
		r.Partitions++
		r.Records += c.records
		for kind, f := range c.faults {
			if f.count > 0 {
				r.Findings.Add(migration.Gap, faultNames[kind], fmt.Sprintf("%v: %d, the first at offset %d", parts[i], f.count, f.first))
			}
		}
	}
	r.Complete = len(r.Findings) == len(r.Findings.Of(migration.Note))
	return r, err
}

func (j *Job) compareAll(ctx context.Context, parts []*partition) ([]outcome, error) {
	var all int64
	for _, p := range parts {
		all += p.stable - p.start
	}
	results, progress := make([]outcome, len(parts)), j.activity.Begin("Comparing", all)
	return results, j.opts.inStreams(ctx, len(parts), func(ctx context.Context, c clients, i int) (err error) {
		defer progress.Add(parts[i].stable - parts[i].start)
		results[i], err = j.compareFromStart(ctx, c, *parts[i])
		return err
	})
}

// compareFromStart compares again if records seem to be missing while Kafka's start has moved past them. A copy that runs beside
// may have deleted them on Geminga after they were read from Kafka.
func (j *Job) compareFromStart(ctx context.Context, c clients, p partition) (outcome, error) {
	for {
		result, err := j.comparePartition(ctx, c, &p)
		if err != nil || result.faults[lacking].count == 0 {
			return result, err
		}
		err = j.opts.retry(ctx, func() error {
			starts, err := c.kafka.Offsets(ctx, kafkaclient.Start, p.Partition)
			p.start = starts[0]
			return err
		})
		if err != nil || p.start <= result.faults[lacking].first {
			return result, err
		}
	}
}

func (j *Job) comparePartition(ctx context.Context, c clients, p *partition) (outcome, error) {
	until := p.stable
	if !p.topic.mark.Switched {
		until = min(until, p.copied)
	}
	source := &fetcher{opts: &j.opts, client: c.kafka, at: p.at(p.start), until: until, compacted: p.topic.compacted}
	target := &fetcher{opts: &j.opts, client: c.geminga, at: p.onTarget(p.start), until: min(until, p.copied)}
	both := newComparison(p.topic.compacted)
	if err := both.run(source.records(ctx), target.records(ctx)); err != nil || len(both.outdated) == 0 {
		return both.outcome, err
	}
	// Kafka may have compacted records away for the sake of some that have not been copied yet.
	err := j.opts.retry(ctx, func() error {
		ends, err := c.kafka.Offsets(ctx, kafkaclient.Stable, p.Partition)
		source.at.Offset, source.until = until, ends[0]
		return err
	})
	if err == nil {
		err = both.end(source.records(ctx))
	}
	return both.outcome, err
}

// fetcher reads one side of a partition.
type fetcher struct {
	opts      *Options
	client    *kafkaclient.Client
	at        kafkaclient.Position
	until     int64
	compacted bool
}

func (f *fetcher) records(ctx context.Context) *records {
	r := &records{from: f.at.Offset, until: f.until}
	r.fetch = func() (batches []kafkaimport.Batch, err error) {
		for len(batches) == 0 && err == nil && f.at.Offset < f.until {
			err = f.opts.retry(ctx, func() error {
				got := fetchAlone(ctx, f.client, f.at, f.compacted)
				batches = got.Batches
				return f.advance(ctx, got, r)
			})
		}
		return batches, err
	}
	return r
}

func (f *fetcher) advance(ctx context.Context, got kafkaclient.Fetched, r *records) error {
	switch {
	case errors.Is(got.Err, kerr.OffsetOutOfRange):
		starts, err := f.client.Offsets(ctx, kafkaclient.Start, f.at.Partition)
		if err != nil || starts[0] <= f.at.Offset {
			return errors.Join(err, got.Err)
		}
		f.at.Offset, r.from = starts[0], starts[0]
	case got.Err != nil:
		return got.Err
	case got.Next == f.at.Offset:
		return fmt.Errorf("%w for offset %d of %v", kafkaclient.ErrUnreachable, f.at.Offset, f.at.Partition)
	default:
		f.at.Offset = got.Next
	}
	return nil
}
