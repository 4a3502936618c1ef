package roster

import (
	"context"

	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/metric"
)

func (r *Roster) observe() error {
	report := func(_ context.Context, o metric.Int64Observer) error {
		for _, b := range r.brokers(r.env.Live()) {
			o.Observe(1, metric.WithAttributes(attribute.String("member", b.Name), attribute.String("state", string(b.State))))
		}
		return nil
	}
	meter := r.env.MeterProvider.Meter("geminga/roster")
	_, err := meter.Int64ObservableGauge("geminga.cluster.brokers", metric.WithUnit("{broker}"),
		metric.WithDescription("1 for each broker that the cluster remembers: alive, left (in order, within a day) or missing."),
		metric.WithInt64Callback(report))
	return err
}
