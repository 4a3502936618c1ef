package dashboards

import (
	"bytes"
	"fmt"
	"html"
	"math"
)

// Pixels of a cell of Grafana's grid, which is 24 wide, and above the first row.
const cellWidth, cellHeight, heading = 54, 28, 36

var colours = []string{"#1f77b4", "#ff7f0e", "#2ca02c", "#d62728", "#9467bd", "#8c564b", "#e377c2", "#17becf"}

type svg struct{ bytes.Buffer }

func (s *svg) text(x, y float64, attributes, text string) {
	fmt.Fprintf(s, "<text x=\"%.0f\" y=\"%.0f\" %s>%s</text>\n", x, y, attributes, html.EscapeString(text))
}

// draw plots the panels of a dashboard with their places, units and legends.
func draw(d dashboard, seconds float64, query func(panel) []curve) []byte {
	rows := 0
	for _, p := range d.Panels {
		rows = max(rows, p.GridPos.Y+p.GridPos.H)
	}
	var s svg
	fmt.Fprintf(&s, `<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 %d %d" font-family="sans-serif" font-size="10">`,
		24*cellWidth, heading+rows*cellHeight)
	s.WriteString(`<rect width="100%" height="100%" fill="#f1f2f4"/>`)
	s.text(12, 25, `font-size="18"`, d.Title)
	for _, p := range d.Panels {
		fmt.Fprintf(&s, `<g transform="translate(%d %d)">`, p.GridPos.X*cellWidth, heading+p.GridPos.Y*cellHeight)
		s.panel(p, seconds, query(p))
		s.WriteString("</g>\n")
	}
	s.WriteString("</svg>\n")
	return s.Bytes()
}

func (s *svg) panel(p panel, seconds float64, curves []curve) {
	width, height := float64(p.GridPos.W*cellWidth), float64(p.GridPos.H*cellHeight)
	fmt.Fprintf(s, `<rect x="3" y="3" width="%.0f" height="%.0f" fill="#fff"/>`, width-6, height-6)
	s.text(12, 21, `font-size="13"`, p.Title)
	left, right, top, bottom := 66.0, width-18, 36.0, s.legend(curves, width, height)-28
	highest := 0.0
	for _, c := range curves {
		for _, at := range c.points {
			highest = max(highest, at.value)
		}
	}
	step, steps := axis(highest)
	x := func(second float64) float64 { return left + (right-left)*second/seconds }
	y := func(value float64) float64 { return bottom - (bottom-top)*value/(step*steps) }
	for i := 0.0; i <= steps; i++ {
		fmt.Fprintf(s, `<path d="M%.0f %.0fH%.0f" stroke="#e4e4e4"/>`, left, y(i*step), right)
		s.text(left-5, y(i*step)+3, `text-anchor="end"`, withUnit(i*step, p.FieldConfig.Defaults.Unit))
	}
	for second := 0.0; second <= seconds; second += 30 {
		s.text(x(second), bottom+13, `text-anchor="middle"`, fmt.Sprint(second, " s"))
	}
	for i, c := range curves {
		fmt.Fprintf(s, `<path fill="none" stroke-width="1.5" stroke="%s" d="`, colours[i%len(colours)])
		for j, at := range c.points {
			pen := " "
			if j == 0 || at.second-c.points[j-1].second > scrapeSeconds {
				pen = "M"
			}
			fmt.Fprintf(s, "%s%.0f %.0f", pen, x(at.second), y(at.value))
		}
		s.WriteString("\"/>\n")
	}
}

// legend fills lines from the bottom up, and returns the height of the topmost.
func (s *svg) legend(curves []curve, width, height float64) float64 {
	x, y := 12.0, height-11
	for i, c := range curves {
		length := 5.4*float64(len(c.legend)) + 26
		if x+length > width {
			x, y = 12, y-12
		}
		s.text(x, y, `fill="`+colours[i%len(colours)]+`"`, "■ "+c.legend)
		x += length
	}
	return y
}

// axis returns a round step, and how many of them reach a value.
func axis(highest float64) (step, steps float64) {
	if highest == 0 {
		return 1, 1
	}
	step = math.Pow(10, math.Floor(math.Log10(highest)))
	switch {
	case highest > 5*step:
		step *= 2
	case highest < 2*step && highest != 1:
		step /= 2
	}
	return step, math.Ceil(highest / step)
}

func withUnit(v float64, unit string) string {
	switch {
	case unit == "percentunit":
		return fmt.Sprintf("%.3g %%", 100*v)
	case unit == "s" && v > 0 && v < 1:
		return fmt.Sprintf("%.3g ms", 1000*v)
	}
	prefixes := []string{"", "k", "M", "G"}
	for v >= 1000 && len(prefixes) > 1 {
		v, prefixes = v/1000, prefixes[1:]
	}
	return fmt.Sprintf("%.3g %s%s", v, prefixes[0], map[string]string{"s": "s", "bytes": "B", "Bps": "B/s"}[unit])
}
