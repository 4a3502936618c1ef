package cluster

import (
	"testing"

	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/sdk/metric"
	"go.opentelemetry.io/otel/sdk/metric/metricdata"
)

func TestMembersAreCounted(t *testing.T) {
	t.Parallel()
	reader := metric.NewManualReader()
	opts := testOptions("broker")
	opts.MeterProvider = metric.NewMeterProvider(metric.WithReader(reader))
	opts.SuspicionMult = 50 // nobody is accused on a busy machine
	broker := open(t, opts)
	bookies := func(alive, gone int64) {
		t.Helper()
		var all metricdata.ResourceMetrics
		if err := reader.Collect(t.Context(), &all); err != nil {
			t.Fatal(err)
		}
		got := map[string]int64{}
		for _, p := range all.ScopeMetrics[0].Metrics[0].Data.(metricdata.Gauge[int64]).DataPoints {
			got[p.Attributes.Encoded(attribute.DefaultEncoder())] = p.Value
		}
		if len(got) != 4 || got["role=broker,state=alive"] != 1 || got["role=bookie,state=alive"] != alive ||
			got["role=bookie,state=gone"] != gone {
			t.Errorf("%v, want %d bookies alive and %d gone", got, alive, gone)
		}
	}
	sees(t, broker, broker)
	bookies(0, 0)
	opts = testOptions("bookie", broker)
	opts.Role, opts.SuspicionMult = Bookie, 50
	for range 2 { // the second time it is back under another address
		bookie := open(t, opts)
		sees(t, broker, broker, bookie)
		sees(t, bookie, broker, bookie)
		bookies(1, 0)
		bookie.Close()
		sees(t, broker, broker)
		bookies(0, 1)
	}
}
