package meters

import (
	"context"
	"errors"
	"sync/atomic"
	"time"

	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/metric"

	"geminga/pkg/ledger"
)

// Metrics holds the instruments of a bookie. Nothing is per ledger or per peer, so their number is bounded.
type Metrics struct {
	proposals metric.Int64Counter
	bytes     metric.Int64Counter
	commands  metric.Int64Counter
	latency   metric.Float64Histogram
	queue     metric.Int64UpDownCounter
	reads     metric.Int64Counter
	groups    metric.Int64UpDownCounter
	leaders   metric.Int64UpDownCounter
	open      metric.Int64UpDownCounter
	watchers  metric.Int64UpDownCounter
	rot       metric.Int64Counter
	rounds    metric.Int64Counter
	snapshots metric.Int64Counter
	snapBytes metric.Int64Counter
	fetches   metric.Int64Counter
	fetchSize metric.Int64Counter
	drift     metric.Int64Counter
	freed     metric.Int64Counter
	moved     metric.Int64Counter
	repairs   metric.Int64Counter
	compares  metric.Int64Counter
	differs   metric.Int64Counter

	Elections atomic.Int64
	State     metric.Registration // of stateMetrics

	ok, refused, unknown metric.MeasurementOption
}

// NewMetrics makes the instruments.
func NewMetrics(provider metric.MeterProvider) (*Metrics, error) {
	meter := provider.Meter("geminga/bookie")
	m := &Metrics{
		ok:      metric.WithAttributeSet(attribute.NewSet(attribute.String("outcome", "ok"))),
		refused: metric.WithAttributeSet(attribute.NewSet(attribute.String("outcome", "refused"))),
		unknown: metric.WithAttributeSet(attribute.NewSet(attribute.String("outcome", "unknown"))),
	}
	var errs []error
	counter := func(name, unit, about string) metric.Int64Counter {
		c, err := meter.Int64Counter(name, metric.WithUnit(unit), metric.WithDescription(about))
		errs = append(errs, err)
		return c
	}
	gauge := func(name, unit, about string) metric.Int64UpDownCounter {
		c, err := meter.Int64UpDownCounter(name, metric.WithUnit(unit), metric.WithDescription(about))
		errs = append(errs, err)
		return c
	}
	m.proposals = counter("geminga.bookie.proposals", "", "Raft proposals answered, by outcome")
	m.bytes = counter("geminga.bookie.proposal.bytes", "By", "bytes proposed")
	m.commands = counter("geminga.bookie.submissions", "", "runs of commands gathered into proposals")
	latency, err := meter.Float64Histogram("geminga.bookie.apply.duration", metric.WithUnit("s"),
		metric.WithDescription("time from a Raft proposal to its results"),
		metric.WithExplicitBucketBoundaries(0.0005, 0.001, 0.002, 0.005, 0.01, 0.02, 0.05, 0.1, 0.2, 0.5, 1, 2, 5, 10))
	m.latency, errs = latency, append(errs, err)
	m.queue = gauge("geminga.bookie.queue.bytes", "By", "commands that wait to be proposed")
	m.reads = counter("geminga.bookie.read.bytes", "By", "entries sent to readers")
	m.groups = gauge("geminga.bookie.groups", "", "replicas of ledger groups that run here")
	m.leaders = gauge("geminga.bookie.leaders", "", "groups that this bookie leads and is ready in")
	m.open = gauge("geminga.bookie.append.streams", "", "open append streams")
	m.watchers = gauge("geminga.bookie.watchers", "", "open watches of metadata")
	m.rot = counter("geminga.bookie.scrub.damage", "", "damaged places that scrubbing met, in each round again")
	m.rounds = counter("geminga.bookie.scrub.rounds", "", "times that scrubbing has read the journal")
	m.snapshots = counter("geminga.bookie.snapshots", "", "snapshots of ledger groups taken here")
	m.snapBytes = counter("geminga.bookie.snapshot.bytes", "By", "size of the snapshots of ledger groups taken here")
	m.fetches = counter("geminga.bookie.backfill.records", "", "log records of which entries were fetched from other replicas")
	m.fetchSize = counter("geminga.bookie.backfill.bytes", "By", "entries fetched from other replicas")
	m.drift = counter("geminga.bookie.diverged", "", "ledgers whose entries here are not those that the group has agreed on")
	m.freed = counter("geminga.bookie.reclaim.segments", "", "segments of the journal given back")
	m.moved = counter("geminga.bookie.reclaim.bytes", "By", "records copied out of sparse segments")
	m.repairs = counter("geminga.bookie.repairs", "", "damaged replicas that began again with a snapshot of their leader")
	m.compares = counter("geminga.bookie.compare.rounds", "", "times that the state of a replica was compared with the group's others")
	m.differs = counter("geminga.bookie.compare.differences", "", "ledgers of which two replicas know something else at the same index of the log")
	if err := errors.Join(errs...); err != nil {
		return nil, err
	}
	// What nobody has counted yet is not exported, and an alert on its increase would miss the first fault.
	for _, rare := range []metric.Int64Counter{
		m.rot, m.drift, m.repairs, m.differs, m.fetches, m.fetchSize, m.snapshots, m.snapBytes, m.freed, m.moved, m.compares, m.rounds,
	} {
		rare.Add(context.Background(), 0)
	}
	return m, nil
}

// Close is safe after a partial open.
func (m *Metrics) Close() {
	if m != nil && m.State != nil {
		_ = m.State.Unregister() // the SDK's is never an error
	}
}

// Repaired counts a rebuilt replica.
func (m *Metrics) Repaired() { m.repairs.Add(context.Background(), 1) }

// Reclaimed counts recycled segments and copied bytes.
func (m *Metrics) Reclaimed(segments int, copied int64) {
	m.freed.Add(context.Background(), int64(segments))
	m.moved.Add(context.Background(), copied)
}

// Fetched counts what backfill got.
func (m *Metrics) Fetched(records, bytes int) {
	m.fetches.Add(context.Background(), int64(records))
	m.fetchSize.Add(context.Background(), int64(bytes))
}

// Compared counts a comparison of replicas.
func (m *Metrics) Compared() { m.compares.Add(context.Background(), 1) }

// Differ counts ledgers that differ between replicas.
func (m *Metrics) Differ(n int) { m.differs.Add(context.Background(), int64(n)) }

// Diverged counts a ledger with a wrong checksum.
func (m *Metrics) Diverged() { m.drift.Add(context.Background(), 1) }

// Snapshot counts a snapshot.
func (m *Metrics) Snapshot(size int64) {
	m.snapshots.Add(context.Background(), 1)
	m.snapBytes.Add(context.Background(), size)
}

// Queued adds to the bytes that wait to be proposed.
func (m *Metrics) Queued(n int) { m.queue.Add(context.Background(), int64(n)) }

// Proposed moves bytes from the queue into a proposal.
func (m *Metrics) Proposed(size, parts int) {
	ctx := context.Background()
	m.queue.Add(ctx, -int64(size))
	m.bytes.Add(ctx, int64(size))
	m.commands.Add(ctx, int64(parts))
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
	m.proposals.Add(ctx, 1, outcome)
}

// Read counts bytes sent to readers.
func (m *Metrics) Read(n int) { m.reads.Add(context.Background(), int64(n)) }

// Streams adds to the open append streams.
func (m *Metrics) Streams(n int) { m.open.Add(context.Background(), int64(n)) }

// Watching adds to the open watches.
func (m *Metrics) Watching(n int) { m.watchers.Add(context.Background(), int64(n)) }

// FoundDamage counts a damaged place.
func (m *Metrics) FoundDamage() { m.rot.Add(context.Background(), 1) }

// Scrubbed counts a round of scrubbing.
func (m *Metrics) Scrubbed() { m.rounds.Add(context.Background(), 1) }

// Opened adds to the running replicas.
func (m *Metrics) Opened(n int) { m.groups.Add(context.Background(), int64(n)) }

// Leading follows setReady, which calls it only when something changed.
func (m *Metrics) Leading(yes bool) {
	n := int64(-1)
	if yes {
		n = 1
		m.Elections.Add(1)
	}
	m.leaders.Add(context.Background(), n)
}
