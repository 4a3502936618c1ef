package main

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"geminga/pkg/testkit/otlptest"
)

// exporting returns the variables for a collector, and for the share of the messages that begin a trace. Metrics go every
// second, 60 times as often as by default, so that a measurement of a few seconds includes them.
func exporting(url, protocol string, ratio float64) []string {
	return []string{
		"OTEL_EXPORTER_OTLP_ENDPOINT=" + url, "OTEL_EXPORTER_OTLP_PROTOCOL=" + protocol, "OTEL_METRIC_EXPORT_INTERVAL=1000",
		"OTEL_BSP_SCHEDULE_DELAY=500", "OTEL_TRACES_SAMPLER=parentbased_traceidratio", fmt.Sprint("OTEL_TRACES_SAMPLER_ARG=", ratio),
	}
}

// otlp prints what exporting costs. The rows take turns, each time on a new cluster.
func otlp(ctx context.Context, o options) error {
	if o.silent > 0 {
		return silent(ctx, o)
	}
	if o.rounds < 1 {
		return fmt.Errorf("otlp needs at least one round, not %d", o.rounds)
	}
	collector := otlptest.NewReceiver()
	collector.Start()
	defer collector.Close()
	o.reading.consumers = max(1, o.reading.consumers)
	rows := []struct {
		name    string
		env     []string
		traced  bool
		columns [5][]float64
	}{
		{name: "off"},
		{name: "on", env: exporting(collector.URL, "http/protobuf", 0)},
		{name: "on, 1 % of traces", env: exporting(collector.URL, "http/protobuf", 0.01), traced: true},
	}
	for turn := range o.rounds * len(rows) {
		row := &rows[(turn+turn/len(rows))%len(rows)]
		o.env = row.env
		r, traces, err := measureExporting(ctx, o, collector)
		if err != nil {
			return fmt.Errorf("OTLP %s: %w", row.name, err)
		}
		if row.traced != (traces > 0) {
			return fmt.Errorf("OTLP %s: the collector has received %d traces", row.name, traces)
		}
		for i, v := range []float64{
			perMillion(r.broker.CPU, r.published), perMillion(r.bookies.CPU, r.published), per(1e3*r.mallocs, r.published),
			r.deliveryRate(), per(100*float64(traces), int64(o.count+o.count/10)),
		} {
			row.columns[i] = append(row.columns[i], v)
		}
	}
	fmt.Printf("%d messages; read by %v; median (least to most) of %d rounds\n\n", o.count, o.reading, o.rounds)
	fmt.Println("| OTLP | brokerd CPU, s per million | three bookied | allocations of brokerd per 1000 | thousand messages/s | " +
		"traces received, % |")
	fmt.Println("|---|---|---|---|---|---|")
	for _, row := range rows {
		fmt.Print("| ", row.name)
		for _, values := range row.columns {
			fmt.Print(" | ", spread(values))
		}
		fmt.Println(" |")
	}
	return nil
}

// measureExporting also counts the publish spans that arrived: spans that are dropped cost less.
func measureExporting(ctx context.Context, o options, collector *otlptest.Receiver) (r result, traces int, err error) {
	err = withCluster(ctx, o, func(addr string, d daemons) error {
		collector.Update(func(got *otlptest.Received) {
			got.Spans = nil
			clear(got.Metrics)
		})
		if r, err = load(ctx, o, addr, d); err != nil {
			return err
		}
		return d.broker.Term(time.Minute)
	})
	collector.Update(func(got *otlptest.Received) {
		for _, s := range got.Spans {
			if strings.HasPrefix(s.Name, "publish ") {
				traces++
			}
		}
		if err == nil && o.env != nil && len(got.Metrics) == 0 {
			err = errors.New("the collector has received no metrics")
		}
	})
	return r, traces, err
}
