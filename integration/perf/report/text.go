package report

import (
	"fmt"
	"io"
	"strings"
	"text/tabwriter"

	"geminga/integration/perf/load"
)

// Line sums up one run.
func Line(r load.Result) string {
	if r.Invalid != "" {
		return "INVALID: " + r.Invalid
	}
	t := Target{Runs: []load.Result{r}}
	return fmt.Sprintf("%v/s, CPU %v s per million, p50 %v ms, p99 %v ms", t.cell(rate), t.cell(cpu), t.cell(p50), t.cell(p99))
}

// Print writes the table of a scenario.
func (s *Section) Print(out io.Writer) {
	w := tabwriter.NewWriter(out, 0, 0, 3, ' ', 0)
	fmt.Fprintf(w, "\n%s: %s\n", s.Scenario.Name, s.Scenario.Load())
	for _, t := range s.Targets {
		fmt.Fprint(w, "\t", t.Name)
	}
	for _, row := range s.Rows() {
		fmt.Fprint(w, "\n", row.Name)
		for _, c := range row.Cells {
			fmt.Fprint(w, "\t", c)
		}
	}
	fmt.Fprintln(w)
	for _, t := range s.Targets {
		if remarks := t.Remarks(); len(remarks) > 0 {
			fmt.Fprintf(w, "%s: %s\n", t.Name, strings.Join(remarks, " "))
		}
	}
	fmt.Fprintln(w)
	_ = w.Flush()
}

// PrintGoals writes the goals that were measured.
func (r *Report) PrintGoals(out io.Writer) {
	w := tabwriter.NewWriter(out, 0, 0, 3, ' ', 0)
	for _, g := range r.Goals() {
		if g.Measured.Value != none {
			fmt.Fprintf(w, "%s\t%s\t%v\t%v\n", g.Scenario, g.Text, g.Measured, g.Verdict)
		}
	}
	_ = w.Flush()
}
