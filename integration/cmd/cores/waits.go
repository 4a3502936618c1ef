package main

import (
	"cmp"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"

	"github.com/google/pprof/profile"

	"geminga/integration/internal/harness"
)

type place struct{ daemon, how, function string }

type waits struct{ count, nanoseconds int64 }

// placeOf returns false for a goroutine that waits for work. The stack begins with the innermost function.
func placeOf(stack []string) (how, function string, counts bool) {
	idle := []string{"runtime.selectgo", "runtime.chanrecv1", "runtime.chanrecv2", "sync.(*Cond).Wait", "sync.(*WaitGroup).Wait"}
	if len(stack) == 0 || slices.Contains(idle, stack[0]) {
		return "", "", false
	}
	caller := slices.IndexFunc(stack, func(f string) bool { return !ofRuntime(f) })
	if caller < 0 || strings.HasPrefix(stack[0], "runtime.") && stack[0] != "runtime.chansend1" {
		return "a lock of the runtime", parallel, true
	}
	return shortName(stack[0]), shortName(stack[caller]), true
}

func addWaits(to map[place]waits, daemon string, p *profile.Profile) {
	for _, s := range p.Sample {
		var stack []string
		for _, l := range s.Location {
			for _, line := range l.Line {
				stack = append(stack, line.Function.Name)
			}
		}
		if how, function, counts := placeOf(stack); counts {
			at := place{daemon, how, function}
			to[at] = waits{to[at].count + s.Value[0], to[at].nanoseconds + s.Value[1]}
		}
	}
}

func (o *options) printWaits(daemons []*harness.Proc, c capture, kind string) error {
	all := map[place]waits{}
	for _, d := range daemons {
		data, err := os.ReadFile(o.file(d, kind))
		if err != nil {
			return err
		}
		p, err := profile.ParseData(data)
		if err != nil {
			return fmt.Errorf("the %s profile of %s: %w", kind, d.Name, err)
		}
		addWaits(all, strings.TrimRight(d.Name, "-0123456789"), p)
	}
	fmt.Printf("\nThe %s profile, without waits for work; the bookies together\n", kind)
	w := table("function\tin\tdaemon\twaits per million messages\tµs of waiting a message")
	places := slices.SortedFunc(maps.Keys(all), func(a, b place) int { return cmp.Compare(all[b].nanoseconds, all[a].nanoseconds) })
	for _, at := range places[:min(len(places), 10)] {
		fmt.Fprintf(w, "%s\t%s\t%s\t%.0f\t%.3f\n", at.function, at.how, at.daemon, 1e6*float64(all[at].count)/c.messages,
			float64(all[at].nanoseconds)/1e3/c.messages)
	}
	return w.Flush()
}
