package perf

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"geminga/integration/perf/disk"
	"geminga/integration/perf/pulsarperf"
	"geminga/integration/perf/report"
	"geminga/integration/perf/scenario"
	"geminga/integration/perf/target"
)

// Run measures builds and addresses, then the peers, and saves the report as it goes. It fails if any run was invalid.
func (s *Series) Run(ctx context.Context) error {
	if err := s.prepare(ctx); err != nil {
		return err
	}
	s.fetch(ctx)
	s.began, s.warmed = time.Now(), map[*target.Target][]string{}
	s.Report.Format, s.Report.Started = report.Format, s.began.UTC().Format("2006-01-02 15:04 UTC")
	if s.Within > 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeoutCause(ctx, s.Within, errors.New("the time is over"))
		defer cancel()
	}
	if err := s.measureAll(ctx); err != nil {
		return err
	}
	s.Progress("")
	s.Report.PrintGoals(s.Text)
	s.Report.PrintStandings(s.Text)
	if ctx.Err() != nil {
		return fmt.Errorf("interrupted (%w): %s/report.html has the runs so far", context.Cause(ctx), s.Out)
	}
	s.println(fmt.Sprintf("Wrote %s/report.html and report.json after %d s.", s.Out, s.Report.Seconds))
	if invalid := s.Report.Invalid(); len(invalid) > 0 {
		return errors.New("invalid runs:\n" + strings.Join(invalid, "\n"))
	}
	return nil
}

func (s *Series) measureAll(ctx context.Context) (err error) {
	if s.Disk {
		s.Progress("measuring the disk")
		s.Report.Disk, err = disk.Measure(s.Data)
		if err != nil {
			return fmt.Errorf("measuring the disk: %w", err)
		}
		s.println(s.Report.DiskText())
	}
	visits := visitsOf(s.plans)
	for i, of := range s.Scenarios {
		s.Report.Sections = append(s.Report.Sections, s.measure(ctx, of, s.plans[i]))
		if ctx.Err() != nil && s.done == 0 {
			return errors.New("interrupted before the first result")
		}
		if err := s.save(); err != nil {
			return err
		}
		s.Progress("")
		if len(visits) == 0 {
			s.Report.Sections[i].Print(s.Text)
		}
		if ctx.Err() != nil {
			return nil //nolint:nilerr // what was measured is saved
		}
	}
	if len(visits) == 0 {
		return nil
	}
	err = s.visitPeers(ctx, visits)
	s.Progress("")
	for _, section := range s.Report.Sections {
		section.Print(s.Text)
	}
	return err
}

func (s *Series) save() error {
	for i := range s.Report.Sections {
		section := &s.Report.Sections[i]
		section.Targets = nil
		for _, p := range s.plans[i] {
			section.Targets = append(section.Targets, p.Target)
		}
	}
	s.Report.Seconds, s.Report.Complete = int(time.Since(s.began).Seconds()), s.done == s.total
	return s.Report.Save(s.Out)
}

// prepare finds what is wrong with the command before anything is measured.
func (s *Series) prepare(ctx context.Context) error {
	for _, of := range s.Scenarios {
		plan, err := s.plan(of)
		if err != nil {
			return err
		}
		s.plans = append(s.plans, plan)
		s.total += len(interleave(plan, of.Rounds))
		if s.Profile {
			s.total++
		}
	}
	if s.total == 0 {
		return errors.New("rounds is 0 and there is no --profile, so nothing would run")
	}
	for _, t := range s.Targets {
		if t.Bin == "" && t.Peer == nil {
			c, err := t.Dial(ctx)
			if err != nil {
				return fmt.Errorf("%s: %w", t.Name, err)
			}
			c.Close()
		}
	}
	return os.MkdirAll(s.Out, 0o755)
}

// fetch keeps downloads and builds out of the time of the series. What fails here fails again in the runs that need it, and only
// in those.
func (s *Series) fetch(ctx context.Context) {
	try := func(name string, fetch func(context.Context, string) (string, error)) {
		s.Progress("fetching " + name)
		if _, err := fetch(ctx, s.Cache); err != nil {
			s.println(fmt.Sprintf("%s: %v", name, err))
		}
	}
	for _, t := range s.Targets {
		if t.Peer != nil {
			try(t.Name, t.Peer.Fetch)
		}
	}
	if slices.ContainsFunc(s.Scenarios, func(of *scenario.Scenario) bool { return of.Generator == scenario.PulsarPerf }) {
		try(scenario.PulsarPerf, pulsarperf.Fetch)
	}
}

// measure runs a scenario on builds and addresses.
func (s *Series) measure(ctx context.Context, of *scenario.Scenario, pairings []*pairing) report.Section {
	pairings = slices.DeleteFunc(slices.Clone(pairings), func(p *pairing) bool { return p.target.Peer != nil })
	section, runs := report.Section{Scenario: *of}, interleave(pairings, of.Rounds)
	for _, p := range runs {
		if _, done := s.warmed[p.target]; !done {
			s.warmed[p.target] = s.warm(ctx, p.target)
		}
	}
	for _, p := range runs {
		if p.failed() { // a hung server would cost the timeout in each round
			s.done++
		} else if result, _ := s.run(ctx, p, fmt.Sprint("round ", len(p.Runs)+1), false); ctx.Err() == nil {
			s.addFloor(p, &result)
			p.Runs = append(p.Runs, result)
			s.done++
		}
	}
	ours := pairings[0]
	if s.Profile {
		if result, top := s.run(ctx, ours, "profile", true); ctx.Err() == nil {
			ours.ProfiledInvalid, section.Profile = result.Invalid, top
			s.done++
		}
	}
	for _, p := range pairings {
		p.Notes = append(p.Notes, s.warmed[p.target]...)
	}
	return section
}

// warm gives a server that compiles at run time each kind of load. It returns a note if that failed.
func (s *Series) warm(ctx context.Context, t *target.Target) []string {
	loads, _ := scenario.Select([]string{"max-128b", "max-batched", "steady-5000"}, "warmup=0s", "duration=5s")
	for i, end := 0, time.Now().Add(t.Warm); time.Now().Before(end); i++ {
		p := &pairing{target: t, scenario: loads[i%len(loads)], Target: report.Target{Name: t.Name}}
		p.scenario.Cluster, p.scenario.Duration = t.Shape(), min(p.scenario.Duration, time.Until(end)+100*time.Millisecond)
		if _, err := s.Drivers[t.Protocol].Fit(p.scenario); err != nil {
			continue
		}
		if result, _ := s.run(ctx, p, "warming up", false); result.Invalid != "" {
			return []string{fmt.Sprintf("Its warm-up failed, so it may have been measured cold: %.300s.", result.Invalid)}
		}
	}
	return nil
}

func (s *Series) println(line string) {
	s.Progress("")
	fmt.Fprintln(s.Text, line)
}
