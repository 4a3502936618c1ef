package main

import (
	"context"
	"fmt"

	"geminga/integration/perf/stats"
)

// against measures two builds in turn, each time on a new cluster. They take turns to go first, so that a machine
// that slows down or warms up favours neither.
func against(ctx context.Context, o options) error {
	other := o
	other.bin, other.schemaOptional = o.against, true
	builds := [2]options{other, o}
	var results [2][]result
	for round := range o.rounds {
		for turn := range builds {
			i := (round + turn) % len(builds)
			r, err := measureCluster(ctx, builds[i])
			if err != nil {
				return fmt.Errorf("%s, round %d: %w", builds[i].bin, round+1, err)
			}
			results[i] = append(results[i], r)
			fmt.Printf("round %d, %s: %.0f thousand messages/s\n", round+1, builds[i].bin, r.publishRate())
		}
	}
	reportAgainst(o, results[0], results[1])
	return nil
}

func reportAgainst(o options, other, this []result) {
	fmt.Printf("\n%d messages; read by %v, acks %s; median (least to most) of %d rounds\n", o.count, o.reading,
		o.reading.acks, o.rounds)
	if o.schema && !other[0].withSchema {
		fmt.Printf("%s has no schemas: it gets the same messages, with a made-up schema version.\n", o.against)
	}
	fmt.Printf("\n| | %s | %s | second ÷ first, round by round |\n|---|---|---|---|\n", o.against, o.bin)
	row := func(name string, of func(*result) float64) {
		var first, second, ratios []float64
		for i := range this {
			a, b := of(&other[i]), of(&this[i])
			first, second, ratios = append(first, a), append(second, b), append(ratios, b/a)
		}
		fmt.Printf("| %s | %s | %s | %s |\n", name, spread(first), spread(second), spread(ratios))
	}
	row("published, thousand/s", (*result).publishRate)
	if o.reading.consumers > 0 {
		row("delivered, thousand/s", (*result).deliveryRate)
	}
	row("CPU of brokerd, µs per message", func(r *result) float64 { return perMillion(r.broker.CPU, r.published) })
	row("CPU of the three bookied, µs per message", func(r *result) float64 { return perMillion(r.bookies.CPU, r.published) })
	row("allocations of brokerd, per 1000 messages", func(r *result) float64 { return per(1e3*r.mallocs, r.published) })
}

// spread gives the median, the least and the most.
func spread(values []float64) string {
	s := stats.SpreadOf(values)
	return fmt.Sprintf("%.2f (%.2f to %.2f)", s.Median, s.Least, s.Most)
}
