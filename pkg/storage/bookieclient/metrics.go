package bookieclient

import (
	"context"
	"errors"
	"sync/atomic"
	"time"

	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/metric"

	"geminga/pkg/observe/series"
)

// metrics holds the instruments. None of them carries a ledger or a topic.
type metrics struct {
	messages *atomic.Int64
	commands *atomic.Int64
	entries  *atomic.Int64
	bytes    *atomic.Int64
	resent   metric.Int64Counter
	sessions metric.Int64Counter
	answers  metric.Float64Histogram
	creates  metric.Int64Counter
	reads    metric.Int64Counter
	retries  metric.Int64Counter
	failures metric.Int64Counter
	storage  metric.Registration
}

func newMetrics(provider metric.MeterProvider) (*metrics, error) {
	meter := provider.Meter("geminga/bookieclient")
	var faults []error
	counter := func(name, unit, text string) metric.Int64Counter {
		c, err := meter.Int64Counter(name, metric.WithUnit(unit), metric.WithDescription(text))
		faults = append(faults, err)
		return c
	}
	total := func(name, unit, text string) *atomic.Int64 {
		t, err := series.NewTotal(meter, name, unit, text)
		faults = append(faults, err)
		return t
	}
	m := &metrics{
		messages: total("geminga.bookieclient.append.messages", "{message}", "Append messages sent."),
		commands: total("geminga.bookieclient.append.commands", "{command}", "Append commands sent."),
		entries:  total("geminga.bookieclient.append.entries", "{entry}", "Entries sent."),
		bytes:    total("geminga.bookieclient.append.bytes", "By", "Bytes of append commands sent."),
		resent:   counter("geminga.bookieclient.append.resent", "{command}", "Append commands sent again."),
		sessions: counter("geminga.bookieclient.append.sessions", "{stream}", "Append streams opened."),
		creates:  counter("geminga.bookieclient.creates", "{ledger}", "Ledgers created."),
		failures: counter("geminga.bookieclient.create.failures", "{call}", "Ledgers that no group could create in time."),
		reads:    counter("geminga.bookieclient.reads", "{call}", "Reads answered."),
		retries:  counter("geminga.bookieclient.retries", "{try}", "Attempts beyond the first of calls and reads."),
	}
	var err error
	m.answers, err = meter.Float64Histogram("geminga.bookieclient.append.duration", metric.WithUnit("s"),
		metric.WithDescription("From sending an append message to its last answer."),
		metric.WithExplicitBucketBoundaries(.0005, .001, .002, .005, .01, .02, .05, .1, .25, .5, 1, 2.5))
	if err := errors.Join(append(faults, err)...); err != nil {
		return nil, err
	}
	for _, rare := range []metric.Int64Counter{m.failures, m.resent, m.retries} {
		rare.Add(context.Background(), 0) // or an alert on its increase would miss the first
	}
	return m, nil
}

func (m *metrics) sent(b *batch) {
	m.messages.Add(1)
	m.commands.Add(int64(len(b.commands)))
	m.entries.Add(int64(b.entries))
	m.bytes.Add(int64(b.bytes))
	if b.resent > 0 {
		m.resent.Add(context.Background(), int64(b.resent))
	}
}

func (m *metrics) answered(after time.Duration) {
	m.answers.Record(context.Background(), after.Seconds())
}
func (m *metrics) opened()  { m.sessions.Add(context.Background(), 1) }
func (m *metrics) created() { m.creates.Add(context.Background(), 1) }
func (m *metrics) read()    { m.reads.Add(context.Background(), 1) }
func (m *metrics) retried() { m.retries.Add(context.Background(), 1) }

func (m *metrics) createFailed() { m.failures.Add(context.Background(), 1) }

func (c *Client) observeStorage() (metric.Registration, error) {
	meter := c.opts.MeterProvider.Meter("geminga/bookieclient")
	var faults []error
	gauge := func(name, unit, text string) metric.Int64ObservableGauge {
		g, err := meter.Int64ObservableGauge(name, metric.WithUnit(unit), metric.WithDescription(text))
		faults = append(faults, err)
		return g
	}
	bookies := gauge("geminga.bookieclient.bookies", "{bookie}", "Bookies as this broker sees them: writable, read_only or silent.")
	groups := gauge("geminga.bookieclient.groups", "{group}",
		"Ledger groups as this broker sees them: writable, read_only or leaderless.")
	writable := gauge("geminga.bookieclient.writable", "", "1 while this broker can create a ledger, else 0.")
	if err := errors.Join(faults...); err != nil {
		return nil, err
	}
	return meter.RegisterCallback(func(_ context.Context, o metric.Observer) error {
		put := func(g metric.Int64ObservableGauge, counts map[State]int64) {
			for state, n := range counts {
				o.ObserveInt64(g, n, metric.WithAttributes(attribute.String("state", string(state))))
			}
		}
		s := c.Storage()
		counts := map[State]int64{Writable: 0, ReadOnly: 0, Silent: 0}
		for _, b := range s.Bookies {
			counts[b.State]++
		}
		put(bookies, counts)
		counts = map[State]int64{Writable: 0, ReadOnly: 0, Leaderless: 0}
		for _, g := range s.Groups {
			counts[g.State]++
		}
		put(groups, counts)
		if c.CanCreate() == nil {
			o.ObserveInt64(writable, 1)
		} else {
			o.ObserveInt64(writable, 0)
		}
		return nil
	}, bookies, groups, writable)
}
