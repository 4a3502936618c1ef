//go:build synctests

package simulation

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"
)

const tallyFile = "tally.json"

// path is something that must happen now and then, or a check of the simulation proves nothing.
type path string

var allPaths []path

// newPath declares one. A campaign of manyRuns fails if no run has reached it.
func newPath(name string) path {
	allPaths = append(allPaths, path(name))
	return path(name)
}

// tally is what some runs have done.
type tally struct {
	Simulated time.Duration // in which the daemons ran
	Reached   map[path]int
	Longest   map[string]time.Duration // the pauses of each kind of client
}

func (t *tally) reach(p path, times int) {
	if t.Reached == nil {
		t.Reached = map[path]int{}
	}
	t.Reached[p] += times
}

func (t *tally) pause(client string, d time.Duration) {
	if t.Longest == nil {
		t.Longest = map[string]time.Duration{}
	}
	t.Longest[client] = max(t.Longest[client], d)
}

func (t *tally) add(other *tally) {
	t.Simulated += other.Simulated
	for p, times := range other.Reached {
		t.reach(p, times)
	}
	for client, d := range other.Longest {
		t.pause(client, d)
	}
}

func (t *tally) unreached() (names []string) {
	for _, p := range allPaths {
		if t.Reached[p] == 0 {
			names = append(names, string(p))
		}
	}
	return names
}

func (t *tally) String() string {
	var text strings.Builder
	for _, p := range slices.Sorted(slices.Values(allPaths)) {
		fmt.Fprintf(&text, "%9d  %s\n", t.Reached[p], p)
	}
	for _, client := range slices.Sorted(maps.Keys(t.Longest)) {
		fmt.Fprintf(&text, "%9v  longest pause of %s\n", t.Longest[client].Round(time.Second), client)
	}
	return text.String()
}

func (s *run) reach(p path) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.tally.reach(p, 1)
}
