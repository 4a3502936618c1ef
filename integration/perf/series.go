package perf

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strings"
	"time"

	"geminga/integration/perf/disk"
	"geminga/integration/perf/report"
	"geminga/integration/perf/scenario"
	"geminga/integration/perf/target"
)

// Run measures, and saves the report after each scenario. It fails if any run was invalid.
func (s *Series) Run(ctx context.Context) error {
	began := time.Now()
	s.Report.Format, s.Report.Started, s.warmed = report.Format, began.UTC().Format("2006-01-02 15:04 UTC"), map[*target.Target][]string{}
	plans, err := s.prepare(ctx)
	if err != nil {
		return err
	}
	if s.Disk {
		s.Progress("measuring the disk")
		if s.Report.Disk, err = disk.Measure(s.Data); err != nil {
			return fmt.Errorf("measuring the disk: %w", err)
		}
		s.println(s.Report.DiskText())
	}
	for i, of := range s.Scenarios {
		section := s.measure(ctx, of, plans[i])
		if ctx.Err() != nil && s.done == 0 {
			return errors.New("interrupted before the first result")
		}
		s.Report.Sections = append(s.Report.Sections, section)
		s.Report.Seconds, s.Report.Complete = int(time.Since(began).Seconds()), s.done == s.total
		if err := s.Report.Save(s.Out); err != nil {
			return err
		}
		s.Progress("")
		section.Print(s.Text)
		if ctx.Err() != nil {
			return fmt.Errorf("interrupted: %s/report.html has the runs so far", s.Out)
		}
	}
	s.Report.PrintGoals(s.Text)
	s.println(fmt.Sprintf("Wrote %s/report.html and report.json after %d s.", s.Out, s.Report.Seconds))
	if invalid := s.Report.Invalid(); len(invalid) > 0 {
		return errors.New("invalid runs:\n" + strings.Join(invalid, "\n"))
	}
	return nil
}

// prepare finds what is wrong with the command before anything is measured.
func (s *Series) prepare(ctx context.Context) (plans [][]*pairing, err error) {
	for _, of := range s.Scenarios {
		plan, err := s.plan(of)
		if err != nil {
			return nil, err
		}
		plans = append(plans, plan)
		if s.total += len(interleave(plan, of.Rounds)); s.Profile {
			s.total++
		}
	}
	if s.total == 0 {
		return nil, errors.New("rounds is 0 and there is no --profile, so nothing would run")
	}
	for _, t := range s.Targets {
		if t.Bin == "" {
			c, err := t.Dial(ctx)
			if err != nil {
				return nil, fmt.Errorf("%s: %w", t.Name, err)
			}
			c.Close()
		}
	}
	return plans, os.MkdirAll(s.Out, 0o755)
}

func (s *Series) measure(ctx context.Context, of *scenario.Scenario, pairings []*pairing) report.Section {
	section, runs := report.Section{Scenario: *of}, interleave(pairings, of.Rounds)
	for _, p := range runs {
		s.warm(ctx, p.target)
	}
	for _, p := range runs {
		if len(p.Runs) > 0 && p.Runs[len(p.Runs)-1].Invalid != "" { // a hung server would cost the timeout in each round
			s.done++
		} else if result, _ := s.run(ctx, p, fmt.Sprint("round ", len(p.Runs)+1), false); ctx.Err() == nil {
			p.Runs = append(p.Runs, result)
			s.done++
		}
	}
	if ours := pairings[0]; s.Profile {
		if result, top := s.run(ctx, ours, "profile", true); ctx.Err() == nil {
			ours.ProfiledInvalid, section.Profile = result.Invalid, top
			s.done++
		}
	}
	for _, p := range pairings {
		p.Notes = append(p.Notes, s.warmed[p.target]...)
		section.Targets = append(section.Targets, p.Target)
	}
	return section
}

// warm gives a server that compiles at run time each kind of load before it is first measured.
func (s *Series) warm(ctx context.Context, t *target.Target) {
	if _, done := s.warmed[t]; done || t.Warm <= 0 {
		return
	}
	s.warmed[t] = nil
	loads, _ := scenario.Select([]string{"max-128b", "max-batched", "steady-5000"}, "warmup=0s", "duration=5s")
	for i, end := 0, time.Now().Add(t.Warm); time.Now().Before(end); i++ {
		p := &pairing{t, loads[i%len(loads)], report.Target{Name: t.Name}}
		p.scenario.Duration = min(p.scenario.Duration, time.Until(end)+100*time.Millisecond)
		if _, err := s.Drivers[t.Protocol].Fit(p.scenario); err != nil {
			continue
		}
		if result, _ := s.run(ctx, p, "warming up", false); result.Invalid != "" {
			s.warmed[t] = []string{fmt.Sprintf("Its warm-up failed, so it may have been measured cold: %.300s.", result.Invalid)}
			return
		}
	}
}

func (s *Series) println(line string) {
	s.Progress("")
	fmt.Fprintln(s.Text, line)
}
