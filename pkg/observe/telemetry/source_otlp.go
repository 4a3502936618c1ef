package telemetry

import (
	"context"
	"slices"
	"sync/atomic"
	"time"

	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/sdk/instrumentation"
	sdk "go.opentelemetry.io/otel/sdk/metric"
	"go.opentelemetry.io/otel/sdk/metric/metricdata"

	"geminga/pkg/observe/series"
)

// sourceScope is the scope that Pulsar's broker gives its metrics.
const sourceScope = "org.apache.pulsar.broker"

// producer hands the source's metrics to one reader, in the temporality that its exporter wants.
func (s *source) producer(temporality sdk.TemporalitySelector) sdk.Producer {
	p := &producer{source: s, temporality: temporality}
	p.last.Store(&collection{})
	return p
}

type producer struct {
	source      *source
	temporality sdk.TemporalitySelector
	last        atomic.Pointer[collection]
}

// collection holds the points of one collection, from which the next deltas are computed.
type collection struct {
	time   time.Time
	totals map[seriesKey]series.Point
}

type seriesKey struct {
	name       string
	attributes *attribute.Set // another one when the series has started again
	extra      *attribute.KeyValue
}

var instrumentTable = map[series.Kind]sdk.InstrumentKind{
	series.KindCounter: sdk.InstrumentKindObservableCounter, series.KindUpDownCounter: sdk.InstrumentKindObservableUpDownCounter,
	series.KindGauge: sdk.InstrumentKindObservableGauge, series.KindHistogram: sdk.InstrumentKindHistogram,
}

// Produce implements sdk.Producer.
func (p *producer) Produce(context.Context) ([]metricdata.ScopeMetrics, error) {
	families := p.source.collect()
	next := &collection{time.Now(), map[seriesKey]series.Point{}}
	var metrics []metricdata.Metrics
	for _, f := range families {
		if f.Outlet == series.OnlyPrometheus {
			continue
		}
		points, temporality := slices.Collect(f.Points), p.temporality(instrumentTable[f.Kind])
		if temporality == metricdata.DeltaTemporality && f.Kind != series.KindGauge {
			next.subtract(p.last.Load(), f.Name, points)
		}
		convert := numbers[int64]
		switch {
		case len(points) == 0:
			continue
		case f.Kind == series.KindHistogram:
			convert = histograms
		case f.Float:
			convert = numbers[float64]
		}
		metrics = append(metrics, metricdata.Metrics{
			Name: f.Name, Description: f.Help, Unit: f.Unit, Data: convert(f.Desc, points, temporality, next.time),
		})
	}
	p.last.Store(next)
	if len(metrics) == 0 {
		return nil, nil
	}
	return []metricdata.ScopeMetrics{{Scope: instrumentation.Scope{Name: sourceScope}, Metrics: metrics}}, nil
}

// subtract remembers the points, and turns them into what they have gained since the last production.
func (n *collection) subtract(last *collection, name string, points []series.Point) {
	for i := range points {
		p := &points[i]
		key := seriesKey{name, p.Attributes, p.Extra}
		n.totals[key] = *p
		if before, ok := last.totals[key]; ok {
			p.Start, p.Values = last.time, slices.Clone(p.Values)
			for j := range p.Values {
				p.Values[j] -= before.Values[j]
			}
		}
	}
}

func numbers[N int64 | float64](
	d *series.Desc, points []series.Point, t metricdata.Temporality, now time.Time,
) metricdata.Aggregation {
	out := make([]metricdata.DataPoint[N], len(points))
	for i, p := range points {
		out[i] = metricdata.DataPoint[N]{Attributes: allAttributes(p), StartTime: p.Start, Time: now, Value: N(p.Values[0])}
	}
	if d.Kind == series.KindGauge {
		return metricdata.Gauge[N]{DataPoints: out}
	}
	return metricdata.Sum[N]{DataPoints: out, Temporality: t, IsMonotonic: d.Kind == series.KindCounter}
}

func histograms(d *series.Desc, points []series.Point, t metricdata.Temporality, now time.Time) metricdata.Aggregation {
	out := make([]metricdata.HistogramDataPoint[float64], len(points))
	for i, p := range points {
		h := &out[i]
		h.Attributes, h.StartTime, h.Time, h.Bounds, h.Sum = allAttributes(p), p.Start, now, d.Bounds, p.Values[0]
		for _, n := range p.Values[1:] {
			h.BucketCounts = append(h.BucketCounts, uint64(n))
			h.Count += uint64(n)
		}
	}
	return metricdata.Histogram[float64]{DataPoints: out, Temporality: t}
}

func allAttributes(p series.Point) attribute.Set {
	if p.Extra == nil {
		return *p.Attributes
	}
	return attribute.NewSet(append(p.Attributes.ToSlice(), *p.Extra)...)
}
