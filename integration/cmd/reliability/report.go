//go:build linux

package main

import (
	"errors"
	"fmt"
	"slices"
	"time"
)

// row sums the clusters of a scenario.
type row struct {
	verdict
	planned, failed int
	gaps, backoffs  []time.Duration
}

func (r *row) add(j *job) {
	r.planned += j.Rounds
	for _, round := range j.done {
		r.gaps, r.backoffs = append(r.gaps, round.Gap), append(r.backoffs, round.Backoff)
	}
	if v := j.verdict; v != nil {
		r.Receipts, r.Acks, r.Tally = r.Receipts+v.Receipts, r.Acks+v.Acks, r.Tally.Plus(v.Tally)
	}
	if j.err != nil {
		r.failed++
	}
}

// report prints a Markdown table and returns the failures.
func report(o options, jobs []*job, took time.Duration) error {
	var (
		errs []error
		cpu  time.Duration
	)
	rows := make([]row, len(scenarioTable))
	for _, j := range jobs {
		rows[j.Scenario].add(j)
		cpu += j.cpu
		if j.err != nil {
			errs = append(errs, fmt.Errorf("FAILED, logs in %s: %w", j.Dir, j.err))
		}
	}
	fmt.Println("\n| scenario | rounds | failed clusters | receipts | acks | lost | duplicated | reordered | skipped | returned | " +
		"gap in s: p50, p99, longest |")
	fmt.Println("|---|---|---|---|---|---|---|---|---|---|---|")
	for i, r := range rows {
		if r.planned == 0 {
			continue
		}
		t := r.Tally
		fmt.Printf("| %s | %d of %d | %d | %d | %d | %d | %d | %d | %d | %d | %s |\n", scenarioTable[i].name,
			len(r.gaps), r.planned, r.failed,
			r.Receipts, r.Acks, t.Lost, t.Duplicated, t.Reordered, t.Skipped, t.Returned, percentiles(r.gaps))
		if scenarioTable[i].campaign == "failover" {
			fmt.Printf("\nOf the gap, the client slept between attempts for %s s.\n", percentiles(r.backoffs))
		}
	}
	fmt.Printf("\nSeed %d, %d clusters at a time, %v, %v of CPU time.\n", o.Seed, min(o.Clusters, len(jobs)),
		took.Round(time.Second), cpu.Round(time.Second))
	return errors.Join(errs...)
}

func percentiles(all []time.Duration) string {
	if len(all) == 0 {
		return ""
	}
	slices.Sort(all)
	at := func(percent int) float64 { return all[(len(all)*percent+99)/100-1].Seconds() }
	return fmt.Sprintf("%.2f, %.2f, %.2f", at(50), at(99), at(100))
}
