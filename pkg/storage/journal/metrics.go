package journal

import (
	"cmp"
	"context"
	"sync/atomic"
	"time"

	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/metric"

	"geminga/pkg/observe/series"
)

// metrics holds the journal's instruments. It is safe for concurrent use.
type metrics struct {
	bytes    *atomic.Int64
	records  *atomic.Int64
	batches  *atomic.Int64
	syncs    *atomic.Int64
	syncTime metric.Float64Histogram
	readWait metric.Float64Counter
	segments metric.Int64Counter
	noSpace  metric.Int64Counter
	corrupt  metric.Int64Counter
	scrubs   metric.Int64Counter

	memoryReads, diskReads atomic.Int64
}

func newMetrics(p metric.MeterProvider) (*metrics, error) {
	m := p.Meter("geminga/journal")
	var failed error
	counter := func(name, unit, about string) metric.Int64Counter {
		c, err := m.Int64Counter(name, metric.WithUnit(unit), metric.WithDescription(about))
		failed = cmp.Or(failed, err)
		return c
	}
	total := func(name, unit, about string) *atomic.Int64 {
		t, err := series.NewTotal(m, name, unit, about)
		failed = cmp.Or(failed, err)
		return t
	}
	syncTime, err := m.Float64Histogram("geminga.journal.sync.duration", metric.WithUnit("s"),
		metric.WithDescription("Time of one write and its sync"),
		metric.WithExplicitBucketBoundaries(.00005, .0001, .00025, .0005, .001, .0025, .005, .01, .025, .05, .1, .25, 1, 5, 10))
	failed = cmp.Or(failed, err)
	readWait, err := m.Float64Counter("geminga.journal.read.wait", metric.WithUnit("s"),
		metric.WithDescription("Sum of the times that reads of backlogs have waited for the disk, which appends get first"))
	failed = cmp.Or(failed, err)
	all := &metrics{
		bytes:    total("geminga.journal.written", "By", "Bytes written, headers and padding included"),
		records:  total("geminga.journal.records", "{record}", "Records written"),
		batches:  total("geminga.journal.batches", "{batch}", "Writes, each of all that had gathered"),
		syncs:    total("geminga.journal.syncs", "{sync}", "Syncs of segments"),
		syncTime: syncTime,
		readWait: readWait,
		segments: counter("geminga.journal.segments.opened", "{segment}", "Segments begun"),
		noSpace:  counter("geminga.journal.refused.no.space", "{call}", "Calls refused because the disk is full"),
		corrupt:  counter("geminga.journal.corrupt", "{record}", "Damaged records met"),
		scrubs:   counter("geminga.journal.scrubbed", "By", "Bytes read to compare checksums"),
	}
	failed = cmp.Or(failed, all.observeReads(m))
	if failed != nil {
		return nil, failed
	}
	all.damaged(0) // exported from the start: an alert on its increase would miss the first one
	all.noSpace.Add(context.Background(), 0)
	all.scrubbed(0)
	all.waited(0)
	return all, nil
}

func (m *metrics) observeReads(meter metric.Meter) error {
	reads, err := meter.Int64ObservableCounter("geminga.journal.reads", metric.WithUnit("{record}"),
		metric.WithDescription("Records read, by source"))
	if err != nil {
		return err
	}
	_, err = meter.RegisterCallback(func(_ context.Context, o metric.Observer) error {
		o.ObserveInt64(reads, m.memoryReads.Load(), metric.WithAttributes(attribute.String("source", "memory")))
		o.ObserveInt64(reads, m.diskReads.Load(), metric.WithAttributes(attribute.String("source", "disk")))
		return nil
	}, reads)
	return err
}

func (m *metrics) wrote(bytes, records int64) {
	m.bytes.Add(bytes)
	m.records.Add(records)
	m.batches.Add(1)
}

func (m *metrics) synced(d time.Duration) {
	m.syncs.Add(1)
	m.syncTime.Record(context.Background(), d.Seconds())
}

func (m *metrics) waited(d time.Duration) { m.readWait.Add(context.Background(), d.Seconds()) }

func (m *metrics) began()          { m.segments.Add(context.Background(), 1) }
func (m *metrics) full(calls int)  { m.noSpace.Add(context.Background(), int64(calls)) }
func (m *metrics) damaged(n int64) { m.corrupt.Add(context.Background(), n) }
func (m *metrics) scrubbed(n int)  { m.scrubs.Add(context.Background(), int64(n)) }

func (m *metrics) read(fromMemory bool) {
	if fromMemory {
		m.memoryReads.Add(1)
	} else {
		m.diskReads.Add(1)
	}
}
