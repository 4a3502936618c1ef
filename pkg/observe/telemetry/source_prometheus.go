package telemetry

import (
	"cmp"
	"slices"
	"strings"

	"github.com/prometheus/client_golang/prometheus"
	dto "github.com/prometheus/client_model/go"
	"github.com/prometheus/otlptranslator"
	"go.opentelemetry.io/otel/attribute"

	"geminga/pkg/observe/series"
)

// PrometheusName returns the name under which /metrics serves a metric; "" if it does not.
func PrometheusName(d *series.Desc) string {
	switch d.Outlet {
	case series.OnlyOTLP:
		return ""
	case series.OnlyPrometheus:
		return d.Name
	}
	m := otlptranslator.Metric{Name: d.Name, Unit: d.Unit, Type: otlptranslator.MetricTypeGauge}
	if d.Kind == series.KindCounter {
		m.Type = otlptranslator.MetricTypeMonotonicCounter
	}
	namer := otlptranslator.NewMetricNamer("", otlptranslator.UnderscoreEscapingWithSuffixes)
	name, _ := namer.Build(m) // fails for a name without letters
	return name
}

// gatherAfter gathers the source's metrics after those of a registry. As a collector in it, each series would be copied, checked
// and sorted, which takes several times as long.
func (s *source) gatherAfter(registry prometheus.Gatherer) prometheus.Gatherer {
	return prometheus.GathererFunc(func() ([]*dto.MetricFamily, error) {
		out, err := registry.Gather()
		labels := labelCache{}
		for _, f := range s.collect() {
			name := PrometheusName(f.Desc)
			if name == "" {
				continue
			}
			family := &dto.MetricFamily{Name: &name, Help: &f.Help, Type: new(typeTable[f.Kind])}
			for p := range f.Points {
				m := sample(f.Desc, p.Values)
				m.Label = labels.of(p.Attributes, p.Extra)
				family.Metric = append(family.Metric, m)
			}
			if len(family.Metric) > 0 {
				out = append(out, family)
			}
		}
		return out, err
	})
}

var typeTable = map[series.Kind]dto.MetricType{
	series.KindCounter: dto.MetricType_COUNTER, series.KindUpDownCounter: dto.MetricType_GAUGE,
	series.KindGauge:     dto.MetricType_GAUGE,
	series.KindHistogram: dto.MetricType_HISTOGRAM, series.KindSummary: dto.MetricType_SUMMARY,
}

func sample(d *series.Desc, values []float64) *dto.Metric {
	switch d.Kind {
	case series.KindCounter:
		return &dto.Metric{Counter: &dto.Counter{Value: &values[0]}}
	case series.KindHistogram:
		var count uint64
		h := &dto.Histogram{SampleSum: &values[0], SampleCount: &count}
		for i, n := range values[1:] {
			count += uint64(n)
			if i < len(d.Bounds) {
				h.Bucket = append(h.Bucket, &dto.Bucket{UpperBound: &d.Bounds[i], CumulativeCount: new(count)})
			}
		}
		return &dto.Metric{Histogram: h}
	case series.KindSummary:
		s := &dto.Summary{SampleSum: &values[0], SampleCount: new(uint64(values[1]))}
		for i := range d.Bounds {
			s.Quantile = append(s.Quantile, &dto.Quantile{Quantile: &d.Bounds[i], Value: &values[i+2]})
		}
		return &dto.Metric{Summary: s}
	}
	return &dto.Metric{Gauge: &dto.Gauge{Value: &values[0]}}
}

// labelCache lets the series of one topic share their labels.
type labelCache map[*attribute.Set][]*dto.LabelPair

func (c labelCache) of(set *attribute.Set, extra *attribute.KeyValue) []*dto.LabelPair {
	labels, ok := c[set]
	if !ok {
		labels = make([]*dto.LabelPair, set.Len())
		for i, kv := range set.ToSlice() {
			labels[i] = label(kv)
		}
		c[set] = labels
	}
	if extra != nil {
		labels = append(slices.Clip(labels), label(*extra))
		slices.SortFunc(labels, func(a, b *dto.LabelPair) int { return cmp.Compare(*a.Name, *b.Name) })
	}
	return labels
}

func label(kv attribute.KeyValue) *dto.LabelPair {
	return &dto.LabelPair{Name: new(strings.ReplaceAll(string(kv.Key), ".", "_")), Value: new(kv.Value.String())}
}
