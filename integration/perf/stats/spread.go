// Package stats sums up latencies and repeated measurements.
package stats

import "slices"

// Spread is the median of some rounds, and their extremes.
type Spread struct{ Median, Least, Most float64 }

// SpreadOf is zero for no values.
func SpreadOf(values []float64) Spread {
	v, n := slices.Sorted(slices.Values(values)), len(values)
	if n == 0 {
		return Spread{}
	}
	return Spread{(v[(n-1)/2] + v[n/2]) / 2, v[0], v[n-1]}
}

// Over divides the medians. The extremes are those of any pair of rounds. It is zero if t has a zero.
func (s Spread) Over(t Spread) Spread {
	if t.Least == 0 {
		return Spread{}
	}
	return Spread{s.Median / t.Median, s.Least / t.Most, s.Most / t.Least}
}
