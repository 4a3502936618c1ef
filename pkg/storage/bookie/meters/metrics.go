package meters

import (
	"context"
	"errors"
	"sync/atomic"
	"time"

	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/metric"

	"geminga/pkg/observe/series"
	"geminga/pkg/storage/ledger"
)

// Metrics holds the instruments of a bookie.
type Metrics struct {
	proposals         Counter
	bytes, commands   *atomic.Int64
	RaftCalls         *atomic.Int64
	latency           metric.Float64Histogram
	QueueBytes        Counter
	ReadBytes         Counter
	Groups            Counter
	leaders           Counter
	Streams           Counter
	Watchers          Counter
	Damage            Counter
	ScrubRounds       Counter
	Snapshots         Counter
	SnapshotBytes     Counter
	FetchedRecords    Counter
	FetchedBytes      Counter
	WrongChecksums    Counter
	ReclaimedSegments Counter
	CopiedBytes       Counter
	Repairs           Counter
	Comparisons       Counter
	Differences       Counter

	Elections atomic.Int64

	ok, refused, unknown metric.MeasurementOption
}

// Counter is an instrument without attributes.
type Counter struct {
	add func(context.Context, int64, ...metric.AddOption)
}

// Add counts n, which is negative only for an instrument that goes up and down.
func (c Counter) Add(n int) { c.add(context.Background(), int64(n)) }

// NewMetrics makes the instruments.
func NewMetrics(provider metric.MeterProvider) (*Metrics, error) {
	meter := provider.Meter("geminga/bookie")
	m := &Metrics{
		ok:      metric.WithAttributeSet(attribute.NewSet(attribute.String("outcome", "ok"))),
		refused: metric.WithAttributeSet(attribute.NewSet(attribute.String("outcome", "refused"))),
		unknown: metric.WithAttributeSet(attribute.NewSet(attribute.String("outcome", "unknown"))),
	}
	var errs []error
	counter := func(name, unit, about string) Counter {
		c, err := meter.Int64Counter(name, metric.WithUnit(unit), metric.WithDescription(about))
		errs = append(errs, err)
		return Counter{c.Add}
	}
	gauge := func(name, unit, about string) Counter {
		c, err := meter.Int64UpDownCounter(name, metric.WithUnit(unit), metric.WithDescription(about))
		errs = append(errs, err)
		return Counter{c.Add}
	}
	m.proposals = counter("geminga.bookie.proposals", "", "Raft proposals answered, by outcome")
	var bytesErr, commandsErr, callsErr error
	m.RaftCalls, callsErr = series.NewTotal(meter, "geminga.bookie.raft.calls",
		"", "calls of Raft sent to other bookies, heartbeats included")
	m.bytes, bytesErr = series.NewTotal(meter, "geminga.bookie.proposal.bytes", "By", "bytes proposed")
	m.commands, commandsErr = series.NewTotal(meter, "geminga.bookie.submissions", "", "runs of commands gathered into proposals")
	latency, err := meter.Float64Histogram("geminga.bookie.apply.duration", metric.WithUnit("s"),
		metric.WithDescription("time from a Raft proposal to its results"),
		metric.WithExplicitBucketBoundaries(0.0005, 0.001, 0.002, 0.005, 0.01, 0.02, 0.05, 0.1, 0.2, 0.5, 1, 2, 5, 10))
	m.latency, errs = latency, append(errs, err, bytesErr, commandsErr, callsErr)
	m.QueueBytes = gauge("geminga.bookie.queue.bytes", "By", "commands that wait to be proposed")
	m.ReadBytes = counter("geminga.bookie.read.bytes", "By", "entries sent to readers")
	m.Groups = gauge("geminga.bookie.groups", "", "replicas of ledger groups that run here")
	m.leaders = gauge("geminga.bookie.leaders", "", "groups that this bookie leads and is ready in")
	m.Streams = gauge("geminga.bookie.append.streams", "", "open append streams")
	m.Watchers = gauge("geminga.bookie.watchers", "", "open watches of metadata")
	m.Damage = counter("geminga.bookie.scrub.damage", "", "damaged places that scrubbing met, in each round again")
	m.ScrubRounds = counter("geminga.bookie.scrub.rounds", "", "times that scrubbing has read the journal")
	m.Snapshots = counter("geminga.bookie.snapshots", "", "snapshots of ledger groups taken here")
	m.SnapshotBytes = counter("geminga.bookie.snapshot.bytes", "By", "size of the snapshots of ledger groups taken here")
	m.FetchedRecords = counter("geminga.bookie.backfill.records", "",
		"log records of which entries were fetched from other replicas")
	m.FetchedBytes = counter("geminga.bookie.backfill.bytes", "By", "entries fetched from other replicas")
	m.WrongChecksums = counter("geminga.bookie.diverged", "",
		"ledgers whose entries here are not those that the group has agreed on")
	m.ReclaimedSegments = counter("geminga.bookie.reclaim.segments", "", "segments of the journal given back")
	m.CopiedBytes = counter("geminga.bookie.reclaim.bytes", "By", "records copied out of sparse segments")
	m.Repairs = counter("geminga.bookie.repairs", "", "damaged replicas that began again with a snapshot of their leader")
	m.Comparisons = counter("geminga.bookie.compare.rounds", "",
		"times that the state of a replica was compared with the group's others")
	m.Differences = counter("geminga.bookie.compare.differences", "",
		"ledgers of which two replicas know something else at the same index of the log")
	if err := errors.Join(errs...); err != nil {
		return nil, err
	}
	// Export these from the start, or an alert on their increase would miss the first fault.
	for _, rare := range []Counter{
		m.Damage, m.WrongChecksums, m.Repairs, m.Differences, m.FetchedRecords, m.FetchedBytes,
		m.Snapshots, m.SnapshotBytes, m.ReclaimedSegments, m.CopiedBytes, m.Comparisons, m.ScrubRounds,
	} {
		rare.Add(0)
	}
	return m, nil
}

// Proposed moves bytes from the queue into a proposal.
func (m *Metrics) Proposed(size, parts int) {
	m.QueueBytes.Add(-size)
	m.bytes.Add(int64(size))
	m.commands.Add(int64(parts))
}

// Answered counts the outcome of a proposal.
func (m *Metrics) Answered(began time.Time, err error) {
	ctx := context.Background()
	outcome := m.ok
	switch {
	case err == nil:
		m.latency.Record(ctx, time.Since(began).Seconds())
	case errors.Is(err, ledger.ErrUnknown):
		outcome = m.unknown
	default:
		outcome = m.refused
	}
	m.proposals.add(ctx, 1, outcome)
}

// Leading counts a gain or loss of leadership.
func (m *Metrics) Leading(yes bool) {
	n := -1
	if yes {
		n = 1
		m.Elections.Add(1)
	}
	m.leaders.Add(n)
}
