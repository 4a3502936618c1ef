package schemaregistry

import (
	"context"
	"errors"

	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/metric"
	"go.opentelemetry.io/otel/metric/noop"

	"geminga/pkg/schemas/subjects"
)

type metrics struct{ requests metric.Int64Counter }

func newMetrics(provider metric.MeterProvider, size func() subjects.Size) (*metrics, error) {
	if provider == nil {
		provider = noop.NewMeterProvider()
	}
	meter := provider.Meter("geminga/schemaregistry")
	gauge := func(name, unit, description string, read func() int) error {
		_, err := meter.Int64ObservableGauge(name, metric.WithUnit(unit), metric.WithDescription(description),
			metric.WithInt64Callback(func(_ context.Context, o metric.Int64Observer) error {
				o.Observe(int64(read()))
				return nil
			}))
		return err
	}
	requests, err := meter.Int64Counter("geminga.schema_registry.requests", metric.WithUnit("{request}"),
		metric.WithDescription("Requests to the schema registry, by their HTTP status."))
	return &metrics{requests}, errors.Join(err,
		gauge("geminga.schema_registry.versions", "{version}", "Versions of all subjects, the soft-deleted ones too.",
			func() int { return size().Versions }),
		gauge("geminga.schema_registry.size", "By", "Size of all schemas that have an id.", func() int { return size().Bytes }))
}

func (m *metrics) answered(ctx context.Context, status int) {
	m.requests.Add(ctx, 1, metric.WithAttributes(attribute.Int("status", status)))
}
