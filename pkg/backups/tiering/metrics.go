package tiering

import (
	"context"
	"errors"

	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/metric"
)

func (s *Stores) setUpMetrics() error {
	meter := s.env.MeterProvider.Meter("geminga/pkg/backups/tiering")
	var errs []error
	var all []metric.Observable
	keep := func(o metric.Int64Observable, err error) metric.Int64Observable {
		all, errs = append(all, o), append(errs, err)
		return o
	}
	counter := func(name, unit, help string) metric.Int64Observable {
		return keep(meter.Int64ObservableCounter(name, metric.WithUnit(unit), metric.WithDescription(help)))
	}
	requests := counter("geminga.store.requests", "{request}", "Requests to an object store, by operation.")
	failures := counter("geminga.store.failures", "{request}",
		"Requests that have failed or timed out. The operation check counts wrong bytes and missing objects.")
	written := counter("geminga.store.written", "By", "Bytes that were put into an object store.")
	read := counter("geminga.store.read", "By", "Bytes that were read from an object store, also to verify them.")
	offloads := counter("geminga.offload.failures", "{attempt}", "Attempts to offload a ledger that have failed, for any reason.")
	cached := keep(meter.Int64ObservableGauge("geminga.store.cache.size", metric.WithUnit("By"),
		metric.WithDescription("Memory of the cache for what is read from object stores.")))
	_, err := meter.RegisterCallback(func(_ context.Context, o metric.Observer) error {
		for _, w := range s.all {
			store := attribute.String("store", w.named.Name)
			for op := range operations {
				labels := metric.WithAttributes(store, attribute.String("operation", op.String()))
				o.ObserveInt64(requests, w.requests[op].Load(), labels)
				o.ObserveInt64(failures, w.failures[op].Load(), labels)
			}
			o.ObserveInt64(written, w.written.Load(), metric.WithAttributes(store))
			o.ObserveInt64(read, w.read.Load(), metric.WithAttributes(store))
		}
		o.ObserveInt64(offloads, s.OffloadFailures.Load())
		o.ObserveInt64(cached, s.Archive.CachedBytes())
		return nil
	}, all...)
	return errors.Join(append(errs, err)...)
}
