package kafkaoffset

import (
	"slices"
	"testing"
)

func TestResume(t *testing.T) {
	first := Gaps{}.Resume(4, 100)
	for _, c := range []struct {
		end, at int64
		want    Gaps
	}{
		{102, 200, Gaps{{4, 100}, {102, 200}}},
		{100, 200, Gaps{{4, 200}}},
		{102, 102, Gaps{{4, 100}, {102, 102 + leastGap}}},
		{100, 50, Gaps{{4, 100 + leastGap}}},
	} {
		if got := first.Resume(c.end, c.at); !slices.Equal(got, c.want) || !slices.Equal(first, Gaps{{4, 100}}) {
			t.Errorf("%v with a gap from %d to %d is %v, want %v", first, c.end, c.at, got, c.want)
		}
	}
}

func TestArithmeticAgreesWithCounting(t *testing.T) {
	for _, l := range []Gaps{nil, {{0, 5}}, {{3, 9}, {10, 14}, {17, 18}}} {
		var used []int64
		for offset := range int64(30) {
			if !slices.ContainsFunc(l, func(g Gap) bool { return g.From <= offset && offset < g.To }) {
				used = append(used, offset)
			}
		}
		for from := range int64(25) {
			rank, _ := slices.BinarySearch(used, from)
			lowest := int64(0)
			if rank > 0 {
				lowest = used[rank-1] + 1
			}
			if l.Rank(from) != int64(rank) || l.Lowest(from) != lowest || l.Highest(from) != used[rank] {
				t.Errorf("in %v, %d has the rank %d, and is one of %d to %d", l, from, l.Rank(from), l.Lowest(from), l.Highest(from))
			}
			for i, to := range used {
				n := int64(i - rank)
				if l.Shift(from, n) != to || l.Count(from, to) != max(0, n) {
					t.Errorf("in %v, %d shifted by %d is %d, and %d lie before %d", l, from, n, l.Shift(from, n), l.Count(from, to), to)
				}
			}
		}
	}
}
