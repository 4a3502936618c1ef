package report

import (
	"fmt"
	"slices"

	"geminga/integration/perf/stats"
)

// Comparison is the first target beside one other, in every scenario that has both.
type Comparison struct {
	Ours, Theirs string
	Notes        []string // on how theirs ran the first scenario
	Rows         []Lead
	cpuRatios    []float64
	unclear      bool // in some scenario, the rounds do not show who needs less CPU
}

// Lead has ours, theirs and the factor for each of rate, CPU and p99; or a remark in their place.
type Lead struct {
	Scenario, Remark string
	Cells            []Cell
}

// Comparisons say how far ahead the first target is. Among variants none is first.
func (r *Report) Comparisons() (all []Comparison) {
	for _, s := range r.Sections {
		if len(s.Scenario.Variants) > 0 {
			continue
		}
		ours := &s.Targets[0]
		for _, theirs := range s.Targets[1:] {
			i := slices.IndexFunc(all, func(c Comparison) bool { return c.Ours == ours.Name && c.Theirs == theirs.Name })
			if i < 0 {
				i, all = len(all), append(all, Comparison{Ours: ours.Name, Theirs: theirs.Name})
			}
			all[i].add(&s, ours, &theirs)
		}
	}
	return all
}

func (c *Comparison) add(s *Section, ours, theirs *Target) {
	if c.Notes == nil {
		c.Notes = theirs.Notes
	}
	lead := Lead{Scenario: s.Scenario.Name}
	switch {
	case theirs.NotRun != "":
		lead.Remark = "not run: " + theirs.NotRun
	case len(ours.Invalid())+len(theirs.Invalid()) > 0:
		lead.Remark = "not compared: a run was invalid"
	default:
		less, repeated := theirs.spread(cpu).Over(ours.spread(cpu)), min(len(ours.Runs), len(theirs.Runs)) > 1
		if less.Median > 0 {
			c.cpuRatios = append(c.cpuRatios, less.Median)
			c.unclear = c.unclear || factor(less, repeated).Class == ""
		}
		// A fixed rate that both keep says nothing, and at the highest rate latency is only the wait in the window.
		var faster, sooner stats.Spread
		if s.Scenario.Rate == 0 || ours.behind() || theirs.behind() {
			faster = ours.spread(rate).Over(theirs.spread(rate))
		} else {
			sooner = theirs.spread(p99).Over(ours.spread(p99))
		}
		lead.Cells = []Cell{
			ours.cell(cpu), theirs.cell(cpu), factor(less, repeated),
			ours.cell(rate), theirs.cell(rate), factor(faster, repeated),
			ours.cell(p99), theirs.cell(p99), factor(sooner, repeated),
		}
	}
	c.Rows = append(c.Rows, lead)
}

// CPU is the median and the range, over the scenarios, of their CPU time divided by ours.
func (c *Comparison) CPU() Cell { return factor(stats.SpreadOf(c.cpuRatios), !c.unclear) }

// Compared counts the scenarios behind CPU.
func (c *Comparison) Compared() int { return len(c.cpuRatios) }

// factor is coloured only if the whole range is on one side, and is telling: that of a single round is not.
func factor(s stats.Spread, telling bool) Cell {
	c := cellOf(s, "×")
	switch {
	case s.Median == 0:
		return Cell{Value: none}
	case telling && s.Least > 1:
		c.Class = "good"
	case telling && s.Most < 1:
		c.Class = "bad"
	}
	return c
}

// Goal is a verdict on a median.
type Goal struct {
	Scenario, Text    string
	Measured, Verdict Cell
}

// Goals holds the first target against the goals of each scenario.
func (r *Report) Goals() (goals []Goal) {
	for _, s := range r.Sections {
		ours, want := &s.Targets[0], s.Scenario.Goals
		add := func(text string, got stats.Spread, unit string, met bool) {
			g := Goal{s.Scenario.Name, text, cellOf(got, unit), verdict(ours, got, met)}
			if got.Median == 0 {
				g.Measured = Cell{Value: none}
			}
			goals = append(goals, g)
		}
		if want.CPURatio > 0 {
			for _, t := range s.pulsars() {
				var got stats.Spread
				if len(t.Invalid()) == 0 {
					got = t.spread(cpu).Over(ours.spread(cpu))
				}
				add(fmt.Sprintf("%v× less CPU per message than %s", want.CPURatio, t.Name), got, "×", got.Median >= want.CPURatio)
			}
		}
		if got := ours.spread(p99); want.P99 > 0 {
			add(fmt.Sprintf("end to end p99 below %v", want.P99), got, " ms", got.Median < want.P99.Seconds()*1000)
		}
		if want.DiskShare > 0 {
			for _, d := range r.diskRates() {
				got := ours.spread(ours.megabytes).Over(d.rate)
				add(fmt.Sprintf("payload at %s %% of the disk, %s", number(100*want.DiskShare), d.name),
					stats.Spread{Median: 100 * got.Median, Least: 100 * got.Least, Most: 100 * got.Most}, " %", got.Median >= want.DiskShare)
			}
		}
	}
	return goals
}

func verdict(ours *Target, got stats.Spread, met bool) Cell {
	switch {
	case len(ours.Invalid()) > 0:
		return Cell{Value: "invalid", Class: "bad"}
	case got.Median == 0:
		return Cell{Value: "not measured"}
	case met && !ours.behind():
		return Cell{Value: "met", Class: "good"}
	}
	return Cell{Value: "not met", Class: "bad"}
}

// pulsars returns the pulsar:// addresses, or else one without runs.
func (s *Section) pulsars() []Target {
	if all := slices.DeleteFunc(slices.Clone(s.Targets), func(t Target) bool { return t.Kind != "pulsar" }); len(all) > 0 {
		return all
	}
	return []Target{{Name: "Pulsar"}}
}

type diskRate struct {
	name string
	rate stats.Spread
}

func (r *Report) diskRates() []diskRate {
	var fresh, overwritten stats.Spread
	if r.Disk != nil {
		fresh, overwritten = stats.SpreadOf(r.Disk.Fresh), stats.SpreadOf(r.Disk.Overwritten)
	}
	return []diskRate{{"fresh file", fresh}, {"overwritten file", overwritten}}
}

// DiskText is what the disk takes.
func (r *Report) DiskText() string {
	if r.Disk == nil {
		return "not measured"
	}
	rates := r.diskRates()
	return fmt.Sprintf("Synced writes of 4 MiB: %v MB/s to a fresh file, %v to an overwritten one. A lone synced write of 4 KiB: "+
		"p50 %s ms, p99 %s ms, %s µs of CPU.",
		cellOf(rates[0].rate, ""), cellOf(rates[1].rate, ""), number(r.Disk.Lone.At(50)), number(r.Disk.Lone.At(99)),
		number(r.Disk.LoneCPU))
}
