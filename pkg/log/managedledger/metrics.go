package managedledger

import (
	"context"
	"errors"
	"sync/atomic"
	"time"

	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/metric"
	"go.opentelemetry.io/otel/metric/noop"

	"geminga/pkg/log/sharedlog"
)

const meterName = "geminga/managedledger"

// Metrics count for all managed ledgers of a broker, closed ones included. They count per batch, not per entry.
type Metrics struct {
	sharedlog.Counters
	Added, AddedBytes, AddsFailed atomic.Int64

	rollovers     metric.Int64Counter
	nearlyFull    metric.Int64Counter
	trims         metric.Int64Counter
	switchLatency metric.Float64Histogram
	causes        [len(causeNames)]metric.AddOption
}

// cause says why a ledger was replaced.
type cause int

const (
	causeFull cause = iota
	causeStall
	causeError
)

var causeNames = [...]string{causeFull: "full", causeStall: "stall", causeError: "error"}

// NewMetrics makes the instruments; nil means that nothing is measured.
func NewMetrics(provider metric.MeterProvider) (*Metrics, error) {
	if provider == nil {
		provider = noop.NewMeterProvider()
	}
	meter := provider.Meter(meterName)
	var errs []error
	counter := func(name, unit, what string) metric.Int64Counter {
		c, err := meter.Int64Counter("pulsar.broker.managed_ledger."+name, metric.WithUnit(unit), metric.WithDescription(what))
		errs = append(errs, err)
		return c
	}
	m := &Metrics{
		rollovers:  counter("ledger.rollover.count", "{rollover}", "Ledgers replaced by another: full, stall or error."),
		nearlyFull: counter("ledger.list.crowded.count", "{rollover}", "Rollovers of topics whose list of ledgers is nearly full."),
		trims:      counter("ledger.trimmed.count", "{ledger}", "Ledgers deleted because nobody needs them."),
	}
	for c, name := range causeNames {
		m.causes[c] = metric.WithAttributes(attribute.String("geminga.rollover.cause", name))
	}
	var err error
	m.switchLatency, err = meter.Float64Histogram("pulsar.broker.managed_ledger.ledger.switch.latency", metric.WithUnit("s"),
		metric.WithDescription("Time from the decision to use another ledger to its use."))
	if err := errors.Join(append(errs, err)...); err != nil {
		return nil, err
	}
	m.nearlyFull.Add(context.Background(), 0) // start at zero, or an alert on the increase would miss the first event
	m.trimmed(0)
	return m, nil
}

func (m *Metrics) listNearlyFull() { m.nearlyFull.Add(context.Background(), 1) }

func (m *Metrics) trimmed(ledgers int) { m.trims.Add(context.Background(), int64(ledgers)) }

func (m *Metrics) rolled(c cause, took time.Duration) {
	m.rollovers.Add(context.Background(), 1, m.causes[c])
	m.switchLatency.Record(context.Background(), took.Seconds())
}
