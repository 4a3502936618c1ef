package report

import (
	"cmp"
	"fmt"
	"io"
	"math"
	"slices"
	"strings"
	"text/tabwriter"

	"geminga/integration/perf/load"
	"geminga/integration/perf/scenario"
)

// Standing is the first target's place among the servers that are no builds, in one scenario. It goes by the medians.
type Standing struct {
	Scenario              string
	Client                string // empty, or what follows the scenario's name in the row of a build that Kafka's client drives
	Rate, P99, CPU, Floor Cell
	Pulsar, Goal          Cell     // its CPU time divided by ours, and the verdict on that
	Behind                []string // a figure each, with those who are better
	Compared              []string
}

// Verdict says where the first target is behind.
func (s Standing) Verdict() Cell {
	switch {
	case len(s.Behind) > 0:
		return Cell{Value: strings.Join(s.Behind, "; "), Class: "bad"}
	case len(s.Compared) == 0:
		return Cell{Value: "not compared"}
	}
	return Cell{Value: "nowhere", Class: "good"}
}

// Standings has the scenarios that name such a server. A build that Kafka's client drives has a second row, beside Kafka alone.
func (r *Report) Standings() (all []Standing) {
	for _, s := range r.Sections {
		others := slices.DeleteFunc(slices.Clone(s.Targets), func(t Target) bool { return t.Kind == "build" })
		if len(others) == 0 || len(s.Scenario.Variants) > 0 {
			continue
		}
		kafkas := slices.DeleteFunc(slices.Clone(others), func(t Target) bool { return !strings.HasPrefix(t.Kind, "kafka") })
		all = append(all, s.standing(&s.Targets[0], others))
		if i := slices.IndexFunc(s.Targets, func(t Target) bool { return t.KafkaBuild && t.NotRun == "" }); i >= 0 && len(kafkas) > 0 {
			same := s.standing(&s.Targets[i], kafkas)
			same.Client = ", Kafka's client"
			all = append(all, same)
		}
	}
	return all
}

func (t *Target) valid() bool { return len(t.Runs) > 0 && len(t.Invalid()) == 0 }

func (s *Section) standing(ours *Target, others []Target) Standing {
	tail := figure(p99)
	if s.Scenario.Generator == scenario.PulsarPerf {
		tail = func(r *load.Result) float64 { return r.Publish.At(99) }
	}
	st := Standing{
		Scenario: s.Scenario.Name, Rate: ours.cell(rate), P99: ours.cell(tail), CPU: ours.cell(cpu), Floor: ours.cell(floor),
		Pulsar: Cell{Value: none}, Goal: Cell{Value: none},
	}
	others = slices.DeleteFunc(others, func(t Target) bool { return !t.valid() || !ours.valid() })
	for _, t := range others {
		st.Compared = append(st.Compared, t.Name)
	}
	if i := slices.IndexFunc(others, func(t Target) bool { return t.Kind == "pulsar" }); i >= 0 {
		ratio, goal := others[i].spread(cpu).Over(ours.spread(cpu)), s.cpuGoal()
		st.Pulsar, st.Goal = factor(ratio, false), verdict(ours, ratio, ratio.Median >= goal)
		st.Goal.Value = fmt.Sprintf("%v×: %s", goal, st.Goal.Value)
	}
	// A fixed rate that both keep says nothing, and at the highest rate latency is only the wait in the window.
	byRate := func(t *Target) bool { return s.Scenario.Rate == 0 || ours.behind() || t.behind() }
	always := func(*Target) bool { return true }
	st.compare("rate", rate, ours, others, byRate)
	st.compare("CPU", cpu, ours, others, always)
	st.compare("p99", tail, ours, others, func(t *Target) bool { return !byRate(t) })
	st.compare("catching up", caughtUp, ours, others, always)
	return st
}

// cpuGoal is the scenario's own, or else a tenth of Pulsar's CPU time with one copy, and a fifth with more.
func (s *Section) cpuGoal() float64 {
	if s.Scenario.Cluster.Copies() > 1 {
		return cmp.Or(s.Scenario.Goals.CPURatio, 5)
	}
	return cmp.Or(s.Scenario.Goals.CPURatio, 10)
}

func caughtUp(r *load.Result) float64 {
	if len(r.CatchUp) == 0 {
		return math.NaN()
	}
	return slices.Max(r.CatchUp)
}

// compare takes less for better, except of the rate.
func (s *Standing) compare(name string, f figure, ours *Target, others []Target, counts func(*Target) bool) {
	var better []string
	own := ours.spread(f).Median
	for _, t := range others {
		theirs := t.spread(f).Median
		if own > 0 && theirs > 0 && own != theirs && counts(&t) && (theirs > own) == (name == "rate") {
			better = append(better, fmt.Sprintf("%s (%s)", t.Name, number(theirs)))
		}
	}
	if better != nil {
		s.Behind = append(s.Behind, fmt.Sprintf("%s %s: %s", name, number(own), strings.Join(better, ", ")))
	}
}

// PrintStandings writes them as a table.
func (r *Report) PrintStandings(out io.Writer) {
	w := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	for i, s := range r.Standings() {
		if i == 0 {
			fmt.Fprintln(w, "\nscenario\tmessages/s\tp99, ms\tCPU\tfloor\tPulsar ÷ ours\tgoal\tpeers\tbehind in")
		}
		fmt.Fprintf(w, "%s\t%s\t%s\t%s\t%s\t%s\t%v\t%d\t%v\n",
			s.Scenario+s.Client, s.Rate.Value, s.P99.Value, s.CPU.Value, s.Floor.Value, s.Pulsar.Value, s.Goal,
			len(s.Compared), s.Verdict())
	}
	_ = w.Flush()
}
