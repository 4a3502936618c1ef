// Package perf measures Geminga beside other builds, settings and brokers; docs/internals/measuring.md is its manual.
//
// A scenario describes a load, and a target the servers. For each pair, package load sends messages through a driver,
// check verifies them, and host counts CPU time and events; pulsarperf is a second load, floor repeats the events with a bare
// program, and peers runs the other brokers. This package interleaves those runs, and report shows them.
package perf

import (
	"fmt"
	"io"
	"slices"
	"time"

	"geminga/integration/perf/driver"
	"geminga/integration/perf/host"
	"geminga/integration/perf/report"
	"geminga/integration/perf/scenario"
	"geminga/integration/perf/target"
)

// Series is every scenario on every target.
type Series struct {
	Scenarios        []*scenario.Scenario
	Targets          []*target.Target         // the first is a build
	Drivers          map[string]driver.Driver // by protocol
	Data, Out, Cache string                   // directories
	Within           time.Duration            // 0: no limit
	CPUs             host.CPUs                // for the daemons; nil: any
	Profile          bool
	Disk             bool

	Report   report.Report
	Text     io.Writer
	Progress func(text string) // what is going on; each replaces the one before

	plans       [][]*pairing // for each scenario
	began       time.Time
	done, total int                         // runs
	warmed      map[*target.Target][]string // with notes on how that went
}

// pairing is a target, and a scenario as that target runs it.
type pairing struct {
	target   *target.Target
	scenario *scenario.Scenario
	took     time.Duration // its last run on a peer
	report.Target
}

func (p *pairing) failed() bool { return len(p.Runs) > 0 && p.Runs[len(p.Runs)-1].Invalid != "" }

func (s *Series) pair(t *target.Target, of *scenario.Scenario) (*pairing, error) {
	own, err := of.With(t.Sets...)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", t.Name, err)
	}
	p := &pairing{target: t, scenario: own, Target: report.Target{Name: t.Name, Kind: t.Protocol, Size: own.Size}}
	if t.Bin != "" {
		p.Kind, p.KafkaBuild = "build", t.Protocol == "kafka"
	}
	note, refusal := "", t.Refuses(own)
	if refusal == nil {
		note, refusal = s.Drivers[t.Protocol].Fit(own)
	}
	if refusal != nil {
		p.NotRun = refusal.Error()
		return p, nil //nolint:nilerr // the report gives the reason
	}
	if t.Peer != nil {
		p.Notes = []string{t.Peer.About}
	}
	if p.KafkaBuild {
		note = "The same client and load as for Kafka. Geminga syncs every write."
	}
	if note != "" {
		p.Notes = append(p.Notes, note)
	}
	return p, nil
}

// plan pairs a scenario with all targets. Its variants take the place of the first.
func (s *Series) plan(of *scenario.Scenario) (pairings []*pairing, err error) {
	var targets []*target.Target
	for _, variant := range of.Variants {
		head, sets := target.Split(variant)
		if head != "" || len(sets) == 0 {
			return nil, fmt.Errorf("%s: variant %q is not KEY=VALUE", of.Name, variant)
		}
		t := *s.Targets[0]
		t.Name, t.Sets = target.Label(sets), sets
		targets = append(targets, &t)
	}
	for _, t := range append(targets, s.Targets[min(len(targets), 1):]...) {
		if slices.ContainsFunc(pairings, func(p *pairing) bool { return p.Name == t.Name }) {
			return nil, fmt.Errorf("two targets are called %q: give one a name=", t.Name)
		}
		p, err := s.pair(t, of)
		if err != nil {
			return nil, err
		}
		pairings = append(pairings, p)
	}
	return pairings, nil
}

// interleave returns the order of the runs. Each round begins with another target, so that a machine that slows down
// or warms up favours none.
func interleave(pairings []*pairing, rounds int) (runs []*pairing) {
	able := slices.DeleteFunc(slices.Clone(pairings), func(p *pairing) bool { return p.NotRun != "" })
	for round := range rounds {
		for turn := range able {
			runs = append(runs, able[(round+turn)%len(able)])
		}
	}
	return runs
}
