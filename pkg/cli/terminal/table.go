package terminal

import "strings"

// Table prints rows under a header, in columns. A title that begins with > is aligned right, as numbers are.
// An empty cell shows a dash, so that each row has the same number of fields.
func (s *Stream) Table(header []string, rows [][]string) {
	titles, right := make([]string, len(header)), make([]bool, len(header))
	for i, title := range header {
		titles[i], right[i] = strings.CutPrefix(title, ">")
	}
	s.columns(append([][]string{titles}, rows...), right)
}

// Fields prints names and their values, which alternate in the arguments.
func (s *Stream) Fields(pairs ...string) {
	var rows [][]string
	for i := 0; i+1 < len(pairs); i += 2 {
		rows = append(rows, []string{pairs[i], pairs[i+1]})
	}
	s.columns(rows, make([]bool, 2))
}

func (s *Stream) columns(rows [][]string, right []bool) {
	widths := make([]int, len(right))
	for _, row := range rows {
		for i := range row {
			row[i] = s.Inline(row[i])
			if row[i] == "" {
				row[i] = "-"
			}
			widths[i] = max(widths[i], min(cells(row[i]), maxColumn))
		}
	}
	var b strings.Builder
	for _, row := range rows {
		for i, cell := range row {
			pad := strings.Repeat(" ", max(0, widths[i]-cells(cell)))
			switch {
			case right[i]:
				cell = pad + cell
			case i < len(row)-1:
				cell += pad
			}
			if i > 0 {
				b.WriteString("  ")
			}
			b.WriteString(cell)
		}
		b.WriteByte('\n')
	}
	_ = s.write([]byte(b.String()), false)
}

// maxColumn keeps one very long name from pushing all rows apart.
const maxColumn = 100
