package access

import (
	"context"
	"errors"

	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/metric"

	"geminga/pkg/security/quota"
)

// SetUpMetrics registers the instruments.
func (s *Store) SetUpMetrics(provider metric.MeterProvider) error {
	meter := provider.Meter("geminga/pkg/broker/access")
	records, badGauge := meter.Int64ObservableGauge("geminga.broker.access.records", metric.WithUnit("{record}"),
		metric.WithDescription("ACLs, users and quotas that this broker applies, by kind."))
	throttled, badCounter := meter.Float64ObservableCounter("geminga.broker.kafka.throttle.time", metric.WithUnit("s"),
		metric.WithDescription("Time for which quotas have told Kafka's clients to wait, by quota."))
	_, err := meter.RegisterCallback(func(_ context.Context, o metric.Observer) error {
		s.mu.RLock()
		counts := map[string]int{"acl": s.mu.acls.Len(), "user": len(s.mu.users), "quota": s.Limiter.Len()}
		s.mu.RUnlock()
		for kind, n := range counts {
			o.ObserveInt64(records, int64(n), metric.WithAttributes(attribute.String("kind", kind)))
		}
		for _, key := range []quota.Key{quota.Producer, quota.Consumer} {
			o.ObserveFloat64(throttled, s.Limiter.Throttled(key).Seconds(), metric.WithAttributes(attribute.String("quota", string(key))))
		}
		return nil
	}, records, throttled)
	return errors.Join(badGauge, badCounter, err)
}
