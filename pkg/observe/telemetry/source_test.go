package telemetry

import (
	"strings"
	"testing"
	"time"

	"go.opentelemetry.io/otel/attribute"
	sdk "go.opentelemetry.io/otel/sdk/metric"
	"go.opentelemetry.io/otel/sdk/metric/metricdata"

	"geminga/pkg/observe/series"
)

// growing is a source that has counted one more entry of 200 bytes at each collection.
func growing() series.Source {
	type row = series.Buckets
	table := series.Table[row]{
		Columns: []series.Column[row]{
			series.Counter("a.size", "By", "A.", (*row).Count).With("b.status", "ok"),
			series.Sizes("a.entry", "B.", func(r *row) *row { return r }),
			series.UpDown("a.pushed", "", "C.", (*row).Count).To(series.OnlyOTLP),
			series.Counter("a_Classic", "By", "D.", (*row).Count).To(series.OnlyPrometheus),
		},
		Levels: []series.Level[row]{{Attributes: func(*row) []attribute.KeyValue {
			return []attribute.KeyValue{attribute.String("c.name", "x\"\n"), attribute.Int("a.index", 3)}
		}}},
		ID: func(*row) series.ID { return series.ID{} },
	}
	rows := make([]row, 1)
	return func() []series.Family {
		rows[0].AddSize(200)
		return table.Collect(time.Now(), rows)
	}
}

func TestSourceIsScraped(t *testing.T) {
	tel := open(t, Options{ServiceName: "a"})
	tel.SetSource(growing())
	text := scrape(t, tel)
	for _, want := range []string{
		"# HELP a_size_bytes_total A.\n# TYPE a_size_bytes_total counter",
		`a_size_bytes_total{a_index="3",b_status="ok",c_name="x\"\n"} 1`,
		`a_entry_bytes_bucket{a_index="3",c_name="x\"\n",le="128"} 0`,
		`a_entry_bytes_bucket{a_index="3",c_name="x\"\n",le="1024"} 1`,
		`a_entry_bytes_sum{a_index="3",c_name="x\"\n"} 200`,
		`a_Classic{a_index="3",c_name="x\"\n"} 1`,
	} {
		if !strings.Contains(text, want+"\n") {
			t.Errorf("no %s", want)
		}
	}
	if strings.Contains(text, "a_pushed") {
		t.Error("a metric for OTLP alone is served")
	}
}

func TestSourceIsProducedInTheExportersTemporality(t *testing.T) {
	for want, selector := range map[int64]sdk.TemporalitySelector{
		3: sdk.CumulativeTemporalitySelector, 1: sdk.DeltaTemporalitySelector,
	} {
		var s source
		s.Store(new(growing()))
		p := s.producer(selector)
		p.Produce(t.Context())
		p.Produce(t.Context())
		scopes, _ := p.Produce(t.Context())
		m := scopes[0].Metrics
		counter, amount := m[0].Data.(metricdata.Sum[int64]), m[2].Data.(metricdata.Sum[int64])
		h := m[1].Data.(metricdata.Histogram[float64]).DataPoints[0]
		if len(m) != 3 || !counter.IsMonotonic || counter.DataPoints[0].Value != want || counter.DataPoints[0].Attributes.Len() != 3 ||
			amount.IsMonotonic || amount.DataPoints[0].Value != 3 ||
			h.Count != uint64(want) || h.BucketCounts[1] != h.Count || len(h.BucketCounts) != len(h.Bounds)+1 ||
			h.Sum != float64(200*want) {
			t.Errorf("want %d: %+v", want, m)
		}
	}
}
