package report

import (
	"fmt"
	"maps"
	"math"
	"slices"
	"strconv"

	"geminga/integration/perf/host"
	"geminga/integration/perf/load"
	"geminga/integration/perf/stats"
)

// figure is a number of one run; NaN if the run has none.
type figure func(*load.Result) float64

func known(v float64) float64 {
	if v == 0 {
		return math.NaN()
	}
	return v
}

func rate(r *load.Result) float64  { return float64(r.Messages) / r.Seconds }
func cpu(r *load.Result) float64   { return 1e6 * known(r.CPU) / float64(r.Messages) }
func floor(r *load.Result) float64 { return 1e6 * known(r.Floor) / float64(r.Messages) }
func p50(r *load.Result) float64   { return known(r.EndToEnd.At(50)) }
func p99(r *load.Result) float64   { return known(r.EndToEnd.At(99)) }

// values leaves out invalid runs.
func (t *Target) values(f figure) (out []float64) {
	for i := range t.Runs {
		if v := f(&t.Runs[i]); t.Runs[i].Invalid == "" && !math.IsNaN(v) && !math.IsInf(v, 0) {
			out = append(out, v)
		}
	}
	return out
}

func (t *Target) spread(f figure) stats.Spread { return stats.SpreadOf(t.values(f)) }

func (t *Target) megabytes(r *load.Result) float64 { return rate(r) * float64(t.Size) / 1e6 }

func (t *Target) behind() bool {
	return slices.ContainsFunc(t.Runs, func(r load.Result) bool { return r.Behind })
}

// Cell is a median and its range, as text.
type Cell struct{ Value, Range, Class string }

func (c Cell) String() string {
	if c.Range == "" {
		return c.Value
	}
	return c.Value + " (" + c.Range + ")"
}

const none = "–"

func cellOf(s stats.Spread, unit string) Cell {
	c := Cell{Value: number(s.Median) + unit}
	if least, most := number(s.Least), number(s.Most); least != most {
		c.Range = least + "–" + most
	}
	return c
}

func (t *Target) cell(f figure) Cell {
	if len(t.values(f)) == 0 {
		return Cell{Value: none}
	}
	return cellOf(t.spread(f), "")
}

// number has three digits.
func number(v float64) string {
	v, _ = strconv.ParseFloat(strconv.FormatFloat(v, 'e', 2, 64), 64)
	unit := ""
	switch {
	case v >= 1e6:
		v, unit = v/1e6, "M"
	case v >= 1e4:
		v, unit = v/1e3, "k"
	}
	return strconv.FormatFloat(v, 'f', -1, 32) + unit
}

// Row is one figure of all targets.
type Row struct {
	Name  string
	Cells []Cell
}

// Rows is the table of a scenario, without the figures that no target has.
func (s *Section) Rows() (rows []Row) {
	addOf := func(name string, f func(*Target) figure) {
		row := Row{Name: name}
		for _, t := range s.Targets {
			row.Cells = append(row.Cells, t.cell(f(&t)))
		}
		if slices.ContainsFunc(row.Cells, func(c Cell) bool { return c.Value != none }) {
			rows = append(rows, row)
		}
	}
	add := func(name string, f figure) { addOf(name, func(*Target) figure { return f }) }
	add("messages/s, to the last delivery", rate)
	if s.Scenario.Rate == 0 {
		add("messages/s, to the last receipt", func(r *load.Result) float64 { return float64(r.Messages) / r.PublishSeconds })
		addOf("payload, MB/s", func(t *Target) figure { return t.megabytes })
	}
	add("messages per entry", func(r *load.Result) float64 { return float64(r.Messages) / float64(r.Entries) })
	add("server CPU, s per million", cpu)
	add("… user", func(r *load.Result) float64 { return cpu(r) * (1 - r.SystemShare) })
	add("… system", func(r *load.Result) float64 { return cpu(r) * r.SystemShare })
	add("… of bookies", func(r *load.Result) float64 { return 1e6 * perMessage(host.BookieCPU)(r) })
	add("floor of that CPU time", floor)
	countFigures(add)
	add("server memory at most, MiB", func(r *load.Result) float64 { return known(stats.SpreadOf(r.Series.MemoryMiB).Most) })
	add("publish p50, ms", func(r *load.Result) float64 { return r.Publish.At(50) })
	add("publish p99, ms", func(r *load.Result) float64 { return r.Publish.At(99) })
	add("end to end p50, ms", p50)
	add("end to end p99, ms", p99)
	add("generator late p50, ms", func(r *load.Result) float64 { return known(r.Lateness.At(50)) })
	add("generator late p99, ms", func(r *load.Result) float64 { return known(r.Lateness.At(99)) })
	add("generator CPU, s per million", func(r *load.Result) float64 { return 1e6 * r.GeneratorCPU / float64(r.Messages) })
	add("generator garbage collections", func(r *load.Result) float64 { return float64(r.GeneratorGCs) })
	add("stolen by the hypervisor, % of a core", func(r *load.Result) float64 { return 100 * r.Stolen / r.Seconds })
	add("discarded by the disk meanwhile, MiB", func(r *load.Result) float64 { return math.Round(r.Discarded) })
	s.eventFigures(add)
	add("deliveries checked", func(r *load.Result) float64 { return float64(r.Check.Delivered) })
	return rows
}

func perMessage(event string) figure {
	return func(r *load.Result) float64 { return known(r.Events[event]) / float64(r.Messages) }
}

func countFigures(add func(string, figure)) {
	add("per message: context switches", func(r *load.Result) float64 { return known(float64(r.Switches)) / float64(r.Messages) })
	add("… of bookies", perMessage(host.BookieSwitches))
	add("per message: socket sends", perMessage(host.Sends))
	add("… among the servers", perMessage(host.InnerSends))
	add("per message: socket arrivals", perMessage(host.Arrivals))
	add("per message: read(2) calls", perMessage(host.ReadCalls))
	add("per message: write(2) calls", perMessage(host.WriteCalls))
	add("per message: page faults", perMessage(host.PageFaults))
	add("per message: Raft proposals", perMessage(host.Proposals))
	add("per message: Raft calls", perMessage(host.RaftCalls))
	add("per message: journal syncs", perMessage(host.Syncs))
	add("per message: flushes of the disk", perMessage(host.Flushes))
}

// eventFigures adds what only some scenarios have.
func (s *Section) eventFigures(add func(string, figure)) {
	for i, at := range s.Scenario.Join {
		add(fmt.Sprintf("joined at %v, caught up in, s", at), func(r *load.Result) float64 {
			if i >= len(r.CatchUp) {
				return math.NaN()
			}
			return r.CatchUp[i]
		})
	}
	add("restarts", func(r *load.Result) float64 { return known(float64(r.Restarts)) })
	add("redelivered after a restart", func(r *load.Result) float64 {
		if r.Restarts == 0 {
			return math.NaN()
		}
		return float64(r.Check.Redelivered)
	})
	for _, name := range s.Scenario.Metrics {
		add("peak of "+name, func(r *load.Result) float64 {
			if v, ok := r.Peaks[name]; ok {
				return v
			}
			return math.NaN()
		})
	}
}

// Remarks are the notes of the target and of its runs, each once.
func (t *Target) Remarks() []string {
	if t.NotRun != "" {
		return []string{"Not run: " + t.NotRun + "."}
	}
	ofRuns := map[string]bool{}
	for i := range t.Runs {
		for _, note := range t.Runs[i].Notes {
			ofRuns[note] = true
		}
	}
	return slices.Concat(t.Notes, slices.Sorted(maps.Keys(ofRuns)))
}
