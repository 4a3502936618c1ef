package kafkaoffset

import (
	"slices"
	"time"
)

// Gap is the offsets from From to before To.
type Gap struct {
	From int64 `json:"from"`
	To   int64 `json:"to"`
}

// Gaps has the gaps of a partition in order, with records between them. It is never changed.
type Gaps []Gap

// ResumeAt returns the offset at which the partitions go on that are restored at a time. It is below 2^53 until the year 2255.
func ResumeAt(restored time.Time) int64 { return max(1, restored.UnixMicro()) }

// leastGap stands in for the clock if a log is ahead of that.
const leastGap = 1 << 40

// Resume returns the list with a gap from the end of a restored log to an offset of ResumeAt.
func (l Gaps) Resume(end, at int64) Gaps {
	if at <= end {
		at = end + leastGap
	}
	if n := len(l); n > 0 && l[n-1].To == end {
		l, end = l[:n-1], l[n-1].From
	}
	return append(slices.Clone(l), Gap{end, at})
}

// End returns the offset after the last gap, or 0.
func (l Gaps) End() int64 {
	if len(l) == 0 {
		return 0
	}
	return l[len(l)-1].To
}

// Lowest returns the lowest offset that is the same place as another.
func (l Gaps) Lowest(offset int64) int64 { return l.around(offset).From }

// Highest returns the highest offset that is the same place as another.
func (l Gaps) Highest(offset int64) int64 { return l.around(offset).To }

func (l Gaps) around(offset int64) Gap {
	for _, g := range l {
		if g.From <= offset && offset <= g.To {
			return g
		}
	}
	return Gap{offset, offset}
}

// Rank counts the offsets before one that are in no gap.
func (l Gaps) Rank(offset int64) int64 {
	rank := offset
	for _, g := range l {
		if offset > g.From {
			rank -= min(offset, g.To) - g.From
		}
	}
	return rank
}

// Count counts the offsets from one to before another that are in no gap.
func (l Gaps) Count(from, to int64) int64 { return max(0, l.Rank(to)-l.Rank(from)) }

// Shift returns the offset that lies n after another, or before it, if the gaps do not count. It is in no gap.
func (l Gaps) Shift(offset, n int64) int64 {
	shifted := l.Rank(offset) + n
	for _, g := range l {
		if shifted >= g.From {
			shifted += g.To - g.From
		}
	}
	return shifted
}
