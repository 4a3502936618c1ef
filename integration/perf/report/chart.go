package report

import (
	"fmt"
	"math"
	"strings"

	"geminga/integration/perf/load"
	"geminga/integration/perf/stats"
)

// The edges of the plot in the viewBox of page.html.
const left, right, top, bottom = 46, 342, 10, 160

// Chart has a line for every valid run of every target.
type Chart struct {
	Title string
	X, Y  []Tick
	Lines []Path
}

// Tick is a label on an axis.
type Tick struct {
	At    int
	Label string
}

// Path is all runs of a target, in SVG's notation.
type Path struct{ Target, D string }

type point struct{ x, y float64 }

type axis struct {
	from, to, step float64
	label          func(float64) string
}

func (a axis) place(v float64, start, end int) int {
	return start + int(math.Round((v-a.from)/(a.to-a.from)*float64(end-start)))
}

func (a axis) ticks(start, end int) (ticks []Tick) {
	for v := a.from; v < a.to+a.step/100; v += a.step {
		ticks = append(ticks, Tick{a.place(v, start, end), a.label(v)})
	}
	return ticks
}

// linear goes from 0 past most in up to five round steps.
func linear(most float64, unit string) axis {
	if most < 1e-9 {
		most = 1
	}
	power, step := math.Pow(10, math.Floor(math.Log10(most/5))), 0.0
	for _, n := range []float64{1, 2, 5, 10} {
		if step = n * power; most <= 5*step {
			break
		}
	}
	return axis{0, math.Ceil(most/step) * step, step, func(v float64) string { return number(v) + unit }}
}

func timeAxes(xs, ys stats.Spread) (x, y axis) {
	x = linear(xs.Most, " s")
	x.to = max(xs.Most, x.step)
	return x, linear(ys.Most, "")
}

// maxNines is where the maximum is drawn: p90 is at 1, p99 at 2, and so on.
const maxNines = 5

func percentileAxes(_, ys stats.Spread) (x, y axis) {
	labels := [maxNines + 1]string{"p0", "p90", "p99", "p99.9", "p99.99", "max"}
	return axis{0, maxNines, 1, func(v float64) string { return labels[int(v)] }},
		axis{math.Floor(ys.Least), math.Floor(ys.Most) + 1, 1, func(v float64) string { return number(math.Pow(10, v)) }}
}

func byPercentile(l stats.Latency) (line []point) {
	for _, pair := range l {
		line = append(line, point{min(-math.Log10(1-pair[0]/100), maxNines), math.Log10(max(pair[1], 0.001))})
	}
	return line
}

// Charts are those for which there are samples.
func (s *Section) Charts() (charts []Chart) {
	add := func(title string, axes func(xs, ys stats.Spread) (x, y axis), line func(*load.Result) []point) {
		if c := s.chart(title, axes, line); len(c.Lines) > 0 {
			charts = append(charts, c)
		}
	}
	overTime := func(title string, of func(*load.Series) []float64) {
		add(title, timeAxes, func(r *load.Result) (line []point) {
			values := of(&r.Series)
			for i := range min(len(values), len(r.Series.Seconds)) {
				line = append(line, point{r.Series.Seconds[i], values[i]})
			}
			return line
		})
	}
	add("End-to-end latency, ms", percentileAxes, func(r *load.Result) []point { return byPercentile(r.EndToEnd) })
	add("Publish latency, ms", percentileAxes, func(r *load.Result) []point { return byPercentile(r.Publish) })
	overTime("Backlog, messages", func(s *load.Series) []float64 { return s.Backlog })
	overTime("Published per second", func(s *load.Series) []float64 { return s.Published })
	overTime("Delivered per second", func(s *load.Series) []float64 { return s.Delivered })
	overTime("Server CPU, cores", func(s *load.Series) []float64 { return s.Cores })
	overTime("Server memory, resident MiB", func(s *load.Series) []float64 { return s.MemoryMiB })
	overTime("Generator CPU, cores", func(s *load.Series) []float64 { return s.GeneratorCores })
	add("Generator lateness, ms", percentileAxes, func(r *load.Result) []point { return byPercentile(r.Lateness) })
	return charts
}

func (s *Section) chart(title string, axes func(xs, ys stats.Spread) (x, y axis), line func(*load.Result) []point) Chart {
	var xs, ys []float64
	lines := make([][][]point, len(s.Targets))
	for i, t := range s.Targets {
		for _, r := range t.Runs {
			points := line(&r)
			if r.Invalid != "" || len(points) == 0 {
				continue
			}
			lines[i] = append(lines[i], points)
			for _, p := range points {
				xs, ys = append(xs, p.x), append(ys, p.y)
			}
		}
	}
	x, y := axes(stats.SpreadOf(xs), stats.SpreadOf(ys))
	c := Chart{Title: title, X: x.ticks(left, right), Y: y.ticks(bottom, top)}
	for i := len(lines) - 1; i >= 0; i-- { // the first target is drawn on top
		var d strings.Builder
		for _, points := range lines[i] {
			d.WriteByte('M')
			for _, p := range points {
				fmt.Fprint(&d, x.place(p.x, left, right), y.place(p.y, bottom, top), " ")
			}
			d.WriteString("h0") // shows a single sample as a dot
		}
		if d.Len() > 0 {
			c.Lines = append(c.Lines, Path{s.Targets[i].Name, d.String()})
		}
	}
	return c
}
