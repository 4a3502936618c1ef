package certs

import (
	"context"
	"crypto/x509"
	"errors"
	"slices"

	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/metric"
	"go.opentelemetry.io/otel/metric/noop"
)

func (s *Source) observe() (metric.Registration, error) {
	provider := s.opts.MeterProvider
	if provider == nil {
		provider = noop.NewMeterProvider()
	}
	meter := provider.Meter("geminga/certs")
	expiry, err1 := meter.Int64ObservableGauge("geminga.tls.expiry", metric.WithUnit("s"),
		metric.WithDescription("Unix time at which the certificate in use expires, or the first of the trusted CAs."))
	stale, err2 := meter.Int64ObservableGauge("geminga.tls.reload.failing",
		metric.WithDescription("1 while a certificate, key or CA file is unusable and its previous content stays in use."))
	if err := errors.Join(err1, err2); err != nil {
		return nil, err
	}
	return meter.RegisterCallback(func(_ context.Context, o metric.Observer) error {
		report := func(kind string, c *x509.Certificate, failing bool) {
			labels := metric.WithAttributes(attribute.String("use", s.opts.Name), attribute.String("kind", kind))
			var n int64
			if failing {
				n = 1
			}
			o.ObserveInt64(expiry, c.NotAfter.Unix(), labels)
			o.ObserveInt64(stale, n, labels)
		}
		if c := s.Certificate(); c != nil {
			report("certificate", c.Leaf, s.pair.stale.Load())
		}
		if b := s.trust.value.Load(); b != nil {
			report("trust", slices.MinFunc(b.cas, func(a, b *x509.Certificate) int { return a.NotAfter.Compare(b.NotAfter) }),
				s.trust.stale.Load())
		}
		return nil
	}, expiry, stale)
}
