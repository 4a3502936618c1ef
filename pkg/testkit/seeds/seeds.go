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

// Share returns how many of its usual runs a test makes: all, or with -short a tenth, rounded up.
func Share[N ~int | ~uint64](usual N) N {
	if testing.Short() {
		return (usual + 9) / 10
	}
	return usual
}

// Step returns how far a sweep over all operations advances at a time: by one, or with -short by more. That is a prime, so that
// the sweep meets each kind of operation in a pattern that repeats.
func Step() int {
	if testing.Short() {
		return 11
	}
	return 1
}

// Each yields the seeds of a property. usual is how many there are by default.
func Each(usual int) iter.Seq[int] {
	n := *count
	if n <= 0 {
		n = Share(usual)
	}
	return func(yield func(int) bool) {
		for i := range n {
			if !yield(*first + i) {
				return
			}
		}
	}
}
