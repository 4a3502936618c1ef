package report

import (
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"geminga/integration/perf/disk"
	"geminga/integration/perf/load"
	"geminga/integration/perf/scenario"
	"geminga/integration/perf/stats"
)

func example() *Report {
	runs := func(cpus ...float64) (out []load.Result) {
		for _, cpu := range cpus {
			out = append(out, load.Result{
				Messages: 1e6, Seconds: 10, CPU: cpu, EndToEnd: stats.Latency{{50, 1}, {99, 4}, {100, 9}},
				Series: load.Series{Seconds: []float64{5, 10}, Cores: []float64{0, cpu}},
			})
		}
		return out
	}
	return &Report{Format: Format, Disk: &disk.Figures{Fresh: []float64{100}, Overwritten: []float64{200}}, Sections: []Section{{
		Scenario: scenario.Scenario{Name: "s", Goals: scenario.Goals{CPURatio: 10, P99: 3 * time.Millisecond, DiskShare: 0.85}},
		Targets: []Target{
			{Name: "ours", Kind: "build", Size: 900, Runs: runs(1, 4, 2)},
			{Name: `<script>"`, Kind: "pulsar", Runs: runs(20, 40)},
			{Name: "other", Kind: "nats", NotRun: "no schemas"},
		},
	}}}
}

func TestGoalsFollowTheData(t *testing.T) {
	for want, change := range map[string]func(*Report){
		"15× (5–40) met; 4 ms not met; 90 % met; 45 % not met; ": func(*Report) {},
		"10× (5–20) invalid; 4 ms invalid; 90 % invalid; 45 % invalid; ": func(r *Report) {
			r.Sections[0].Targets[0].Runs[0].Invalid = "lost"
		},
		"15× (5–40) not met; 4 ms not met; 90 % not met; 45 % not met; ": func(r *Report) {
			r.Sections[0].Targets[0].Runs[0].Behind = true
		},
		"– not measured; 4 ms not met; 90 % met; 45 % not met; ": func(r *Report) {
			r.Sections[0].Targets[1].Runs[0].Invalid = "lost"
		},
		"– not measured; 4 ms not met; – not measured; – not measured; ": func(r *Report) {
			r.Disk, r.Sections[0].Targets[1].Kind = nil, "kafka"
		},
	} {
		r, got := example(), ""
		change(r)
		for _, g := range r.Goals() {
			got += fmt.Sprintf("%v %v; ", g.Measured, g.Verdict)
		}
		if got != want {
			t.Errorf("got %s\nwant %s", got, want)
		}
	}
}

func TestOnlyAClearLeadIsColoured(t *testing.T) {
	for name, c := range map[string]struct {
		change func(theirs *Target)
		want   string
	}{
		"apart":     {func(*Target) {}, "good"},
		"one round": {func(t *Target) { t.Runs = t.Runs[:1] }, ""},
		"overlap":   {func(t *Target) { t.Runs[0].CPU = 3 }, ""},
	} {
		r := example()
		c.change(&r.Sections[0].Targets[1])
		if got := r.Comparisons()[0]; got.CPU().Class != c.want || got.Rows[0].Cells[2].Class != c.want {
			t.Errorf("%s: headline %q, row %q", name, got.CPU().Class, got.Rows[0].Cells[2].Class)
		}
	}
}

func TestTargetsShareTheAxes(t *testing.T) {
	lines := example().Sections[0].Charts()[1].Lines
	if lines[0].D != "M194 160 342 85 h0M194 160 342 10 h0" || !strings.Contains(lines[1].D, "342 145") {
		t.Error(lines)
	}
}

func TestSaveAndDrawAgain(t *testing.T) {
	r, dir := example(), t.TempDir()
	r.Sections[0].Targets[1].Runs[0].Invalid = "open /home/somebody/x.log at http://localhost:1/a/b [/home/somebody/y] " +
		"dir:/home/somebody/z file:///home/somebody/w"
	if err := r.Save(dir); err != nil {
		t.Fatal(err)
	}
	again, err := Read(dir + "/report.json")
	if err == nil {
		err = again.Draw(dir + "/again.html")
	}
	read := func(name string) string {
		b, _ := os.ReadFile(dir + "/" + name)
		return string(b)
	}
	page := read("report.html")
	if err != nil || page != read("again.html") {
		t.Errorf("the page from the JSON differs: %v", err)
	}
	for _, want := range []string{
		"Incomplete", "Invalid: s, &lt;script&gt;", "open x.log at http://localhost:1/a/b", "not compared", "not run: no schemas",
		"<svg", "keep running",
	} {
		if !strings.Contains(page, want) {
			t.Errorf("the page lacks %q", want)
		}
	}
	for _, unwanted := range []string{"<script", "somebody", "NaN", "ZgotmplZ", "src=", "none missing"} {
		if strings.Contains(page+read("report.json"), unwanted) {
			t.Errorf("the report has %q", unwanted)
		}
	}
}
