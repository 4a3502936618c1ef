package bookie

import (
	"slices"
	"strings"
	"testing"

	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/sdk/metric"
	"go.opentelemetry.io/otel/sdk/metric/metricdata"

	"geminga/pkg/testkit/bubble"
)

// Counters of faults are exported before the first one: an alert on their increase would miss it.
func TestFaultsAreCountedFromZero(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		reader := metric.NewManualReader()
		newCluster(t, 1, func(o *Options) { o.MeterProvider = metric.NewMeterProvider(metric.WithReader(reader)) })
		points := collect(t, reader)
		for _, name := range []string{
			"geminga.bookie.scrub.damage", "geminga.bookie.diverged", "geminga.bookie.repairs", "geminga.bookie.compare.differences",
			"geminga.journal.corrupt", "geminga.journal.refused.no.space",
		} {
			if len(points[name]) == 0 {
				t.Errorf("%s is not exported", name)
			}
		}
	})
}

// collect returns the data points of all integer metrics, by name.
func collect(t testing.TB, reader metric.Reader) map[string][]metricdata.DataPoint[int64] {
	t.Helper()
	var all metricdata.ResourceMetrics
	if err := reader.Collect(t.Context(), &all); err != nil {
		t.Fatal(err)
	}
	points := map[string][]metricdata.DataPoint[int64]{}
	for _, scope := range all.ScopeMetrics {
		for _, m := range scope.Metrics {
			if m.Description == "" {
				t.Fatalf("%s has no description", m.Name)
			}
			gauge, _ := m.Data.(metricdata.Gauge[int64])
			counter, _ := m.Data.(metricdata.Sum[int64])
			points[m.Name] = slices.Concat(points[m.Name], gauge.DataPoints, counter.DataPoints)
		}
	}
	return points
}

// counted adds up the series of a metric whose attributes, written as a=1,b=2, contain a text.
func counted(t testing.TB, reader metric.Reader, name, attrs string) (sum int64) {
	t.Helper()
	for _, p := range collect(t, reader)[name] {
		if strings.Contains(p.Attributes.Encoded(attribute.DefaultEncoder()), attrs) {
			sum += p.Value
		}
	}
	return sum
}
