package scalable

import (
	"context"
	"errors"
	"sync/atomic"
	"time"

	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/metric"

	"geminga/pkg/observe/series"
	"geminga/pkg/topics/layout"
)

// meters are the metrics of all scalable topics of this broker together. A segment has those of any topic.
type meters struct {
	pruned atomic.Int64
	pause  metric.Float64Histogram
}

func (m *meters) changed(kind layout.Kind, pause time.Duration) {
	m.pause.Record(context.Background(), pause.Seconds(), metric.WithAttributes(attribute.String("change", string(kind))))
}

func (m *meters) setUp(s *Service, provider metric.MeterProvider) error {
	meter := provider.Meter("geminga/pkg/broker/scalable")
	var errs []error
	gauge := func(name, unit, help string) metric.Int64Observable {
		g, err := meter.Int64ObservableGauge("geminga.scalable."+name, metric.WithUnit(unit), metric.WithDescription(help))
		errs = append(errs, err)
		return g
	}
	topics := gauge("topics", "{topic}", "Scalable topics that this broker controls.")
	segments := gauge("segments", "{segment}", "Their segments, by state: active or sealed.")
	unfinished := gauge("unfinished", "{topic}", "Those of them in which a change or a deletion has been begun and has not ended.")
	pruned, badPruned := meter.Int64ObservableCounter("geminga.scalable.pruned", metric.WithUnit("{segment}"),
		metric.WithDescription("Sealed segments that this broker has deleted because nothing needed them."))
	var err error
	m.pause, err = meter.Float64Histogram("geminga.scalable.change.duration", metric.WithUnit("s"),
		metric.WithExplicitBucketBoundaries(series.LatencyBounds()...),
		metric.WithDescription("Time from sealing segments to publishing their children, by the kind of change."))
	_, registered := meter.RegisterCallback(func(_ context.Context, o metric.Observer) error {
		var controlled, active, sealed, begun int64
		for name, state := range s.records.All() {
			if s.env.Owners.Owned(name) == nil {
				continue
			}
			controlled, active, sealed = controlled+1, active+int64(state.Active), sealed+int64(state.Sealed)
			if state.Unfinished {
				begun++
			}
		}
		o.ObserveInt64(topics, controlled)
		o.ObserveInt64(segments, active, metric.WithAttributes(attribute.String("state", "active")))
		o.ObserveInt64(segments, sealed, metric.WithAttributes(attribute.String("state", "sealed")))
		o.ObserveInt64(unfinished, begun)
		o.ObserveInt64(pruned, m.pruned.Load())
		return nil
	}, topics, segments, unfinished, pruned)
	return errors.Join(append(errs, badPruned, err, registered)...)
}
