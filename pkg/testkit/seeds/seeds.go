package seeds

import (
	"flag"
	"iter"
	"testing"
)

//nolint:gochecknoglobals // flags belong to the process
var (
	count = flag.Int("properties.seeds", 0, "how many seeds each property is tried with; 0: enough for every day")
	first = flag.Int("properties.first", 0, "first seed")
)

// Each yields the seeds of a property. usual is how many there are by default.
func Each(usual int) iter.Seq[int] {
	n := *count
	switch {
	case n > 0:
	case testing.Short():
		n = usual / 3
	default:
		n = usual
	}
	return func(yield func(int) bool) {
		for i := range n {
			if !yield(*first + i) {
				return
			}
		}
	}
}
