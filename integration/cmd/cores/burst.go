package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"geminga/integration/internal/harness"
	"geminga/integration/internal/torture"
	"geminga/integration/perf/load"
	"geminga/integration/perf/stats"
	"geminga/pkg/sys/jobs"
)

func (o *options) burst(ctx context.Context) error {
	results := map[bool][]load.Result{}
	for range o.rounds {
		for _, adaptive := range []bool{true, false} {
			r, err := o.oneBurst(ctx, adaptive)
			if err != nil {
				return err
			}
			results[adaptive] = append(results[adaptive], r)
		}
	}
	fmt.Printf("\nA burst of %d messages after a quiet time; the median of %d rounds, with the least and the greatest\n",
		results[true][0].Messages, o.rounds)
	w := table("adaptiveProcessorsEnabled\tall delivered, ms\tfirst tenth confirmed within, ms\tend to end p99, ms\tCPU, ms")
	for _, adaptive := range []bool{true, false} {
		cell := func(of func(*load.Result) float64) string {
			var values []float64
			for i := range results[adaptive] {
				values = append(values, of(&results[adaptive][i]))
			}
			s := stats.SpreadOf(values)
			return fmt.Sprintf("%.0f (%.0f to %.0f)", s.Median, s.Least, s.Most)
		}
		fmt.Fprintf(w, "%t\t%s\t%s\t%s\t%s\n", adaptive, cell(func(r *load.Result) float64 { return 1000 * r.Seconds }),
			cell(func(r *load.Result) float64 {
				return r.Publish.At(10)
			}), cell(func(r *load.Result) float64 { return r.EndToEnd.At(99) }),
			cell(func(r *load.Result) float64 { return 1000 * r.CPU }))
	}
	return w.Flush()
}

func (o *options) oneBurst(ctx context.Context, adaptive bool) (r load.Result, err error) {
	setting := fmt.Sprint(".adaptiveProcessorsEnabled=", adaptive)
	server, s, err := o.start(ctx, "broker"+setting, "bookie"+setting, "maxMiB=4", "consumers=4")
	if err != nil {
		return r, err
	}
	var quiet error
	r, err = drive(ctx, server, s, func() {
		if adaptive {
			quiet = awaitOneProcessor(ctx, server.Daemons.All())
		}
		quiet = cmp.Or(quiet, jobs.Pause(ctx, 2*time.Second))
	})
	return r, errors.Join(quiet, err, server.Stop())
}

func awaitOneProcessor(ctx context.Context, daemons []*harness.Proc) error {
	ctx, cancel := context.WithTimeout(ctx, 10*time.Second)
	defer cancel()
	for _, p := range daemons {
		for {
			if metrics, _ := (torture.Watch{HTTP: p.HTTP}).Metrics(ctx); metrics["go_sched_gomaxprocs_threads"] == 1 {
				break
			}
			if err := jobs.Pause(ctx, 500*time.Millisecond); err != nil {
				return fmt.Errorf("%s does not choose one processor; is GOMAXPROCS set? %w", p.Name, err)
			}
		}
	}
	return nil
}
