package report

import (
	"bytes"
	_ "embed"
	"html/template"
	"slices"
	"strings"
)

//go:embed page.html
var pageTemplate string

// colours is how many page.html has for targets.
const colours = 8

// Draw writes the page.
func (r *Report) Draw(file string) error {
	t, err := template.New("page").Funcs(template.FuncMap{"join": strings.Join}).Parse(pageTemplate)
	if err != nil {
		return err
	}
	var b bytes.Buffer
	if err := t.Execute(&b, r); err != nil {
		return err
	}
	return replace(file, b.Bytes())
}

// Colour numbers the targets.
func (s *Section) Colour(target string) int {
	return slices.IndexFunc(s.Targets, func(t Target) bool { return t.Name == target }) % colours
}

// Servers has each target that ran, once.
func (r *Report) Servers() (out []Target) {
	for _, s := range r.Sections {
		for _, t := range s.Targets {
			if len(t.Runs) > 0 && !slices.ContainsFunc(out, func(u Target) bool { return u.Name == t.Name }) {
				out = append(out, t)
			}
		}
	}
	return out
}

// HasAddress says whether a server ran that is no build.
func (r *Report) HasAddress() bool {
	return slices.ContainsFunc(r.Servers(), func(t Target) bool { return t.Kind != "build" })
}

// Checked is the number of deliveries in all runs.
func (r *Report) Checked() string {
	var n int64
	for _, s := range r.Sections {
		for _, t := range s.Targets {
			for i := range t.Runs {
				n += t.Runs[i].Check.Delivered
			}
		}
	}
	return number(float64(n))
}

// Ours is the first target, or its variants.
func (s *Section) Ours() []Target {
	return s.Targets[:min(max(len(s.Scenario.Variants), 1), len(s.Targets))]
}

// Headline is the rate, CPU time, p50 and p99.
func (t *Target) Headline() []Cell {
	return []Cell{t.cell(rate), t.cell(cpu), t.cell(p50), t.cell(p99)}
}
