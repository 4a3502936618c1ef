package txncoordinator

import (
	"context"
	"errors"
	"sync/atomic"
	"time"

	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/metric"

	"geminga/pkg/broker/statelog"
	"geminga/pkg/observe/series"
	"geminga/pkg/transactions/txnstate"
)

// meters are the metrics of all coordinators of this broker together.
type meters struct {
	committed, retries atomic.Int64
	aborted            [txnstate.ByAdmin + 1]atomic.Int64
	endTime            metric.Float64Histogram
}

func (m *meters) finished(t *txnstate.Transaction, took time.Duration) {
	if t.Status.Commits() {
		m.committed.Add(1)
	} else {
		m.aborted[t.Cause].Add(1)
	}
	m.endTime.Record(context.Background(), took.Seconds())
}

func (m *meters) setUp(s *Service, provider metric.MeterProvider) error {
	meter := provider.Meter("geminga/pkg/broker/txncoordinator")
	var errs []error
	var all []metric.Observable
	keep := func(o metric.Int64Observable, err error) metric.Int64Observable {
		all, errs = append(all, o), append(errs, err)
		return o
	}
	counter := func(name, unit, help string) metric.Int64Observable {
		return keep(meter.Int64ObservableCounter("geminga.transaction."+name, metric.WithUnit(unit), metric.WithDescription(help)))
	}
	gauge := func(name, unit, help string) metric.Int64Observable {
		return keep(meter.Int64ObservableGauge("geminga.transaction."+name, metric.WithUnit(unit), metric.WithDescription(help)))
	}
	committed := counter("committed", "{transaction}", "Transactions that this broker's coordinators have committed.")
	aborted := counter("aborted", "{transaction}",
		"Transactions that they have aborted, by cause: client, timeout, fenced or admin.")
	retries := counter("end.retries", "{call}", "Ends that a participant did not take at once.")
	coordinators := gauge("coordinators", "{coordinator}", "Transaction coordinators that are loaded on this broker.")
	open := gauge("open", "{transaction}", "Their open transactions.")
	ending := gauge("ending", "{transaction}", "Their transactions that are decided, and wait for participants.")
	oldest := gauge("oldest.age", "s", "Age of their oldest transaction that is open or ending; readers of its topics wait for it.")
	producers := gauge("transactional_ids", "{id}", "Transactional ids of Kafka's producers that they keep.")
	var err error
	m.endTime, err = meter.Float64Histogram("geminga.transaction.end.duration", metric.WithUnit("s"),
		metric.WithExplicitBucketBoundaries(series.LatencyBounds()...),
		metric.WithDescription("Time from the stored decision until all participants have ended a transaction."))
	_, registered := meter.RegisterCallback(func(ctx context.Context, o metric.Observer) error {
		o.ObserveInt64(committed, m.committed.Load())
		o.ObserveInt64(retries, m.retries.Load())
		for cause := range m.aborted {
			o.ObserveInt64(aborted, m.aborted[cause].Load(),
				metric.WithAttributes(attribute.String("cause", txnstate.Cause(cause).String())))
		}
		sum := s.sumOfLoaded(ctx)
		o.ObserveInt64(coordinators, sum.coordinators)
		o.ObserveInt64(open, sum.open)
		o.ObserveInt64(ending, sum.ending)
		o.ObserveInt64(oldest, int64(sum.oldest.Seconds()))
		o.ObserveInt64(producers, sum.producers)
		return nil
	}, all...)
	return errors.Join(append(errs, err, registered)...)
}

type sums struct {
	coordinators, open, ending, producers int64
	oldest                                time.Duration
}

func (s *Service) sumOfLoaded(ctx context.Context) (sum sums) {
	for index := range txnstate.Coordinators {
		p := s.logs.Serving(index)
		if p == nil {
			continue
		}
		st, err := statelog.Peek(ctx, p, func(_ time.Time, answer func(txnstate.Stats)) { answer(p.Machine.Stats()) })
		if err != nil {
			continue
		}
		sum.coordinators++
		sum.open, sum.ending, sum.producers = sum.open+int64(st.Open), sum.ending+int64(st.Ending), sum.producers+int64(st.Producers)
		if !st.Oldest.IsZero() {
			sum.oldest = max(sum.oldest, time.Since(st.Oldest))
		}
	}
	return sum
}
