package main

import (
	"bufio"
	"cmp"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"slices"
	"strings"

	"golang.org/x/exp/trace"

	"geminga/integration/internal/harness"
)

// parallel is the role of what Go does on any processor: scheduling, and collecting garbage.
const parallel = "Go's runtime"

// stage is the goroutines of one daemon that have one role.
type stage struct {
	daemon, role string
	goroutines   int     // that were seen at work
	all, busiest float64 // CPU seconds
	samples      int     // of the busiest
}

// roleOf names a goroutine after the outermost function that says what it does. The stack begins with the innermost.
func roleOf(stack []string) string {
	for _, f := range slices.Backward(stack) {
		if ofRuntime(f) || strings.Contains(f, "/lifetime.") {
			continue
		}
		if name := shortName(f); !strings.Contains(name, ".func") && !strings.Contains(name, ".gowrap") {
			return name
		}
	}
	if i := slices.IndexFunc(stack, func(f string) bool { return !ofRuntime(f) }); i >= 0 {
		return shortName(stack[i])
	}
	return parallel
}

func ofRuntime(function string) bool {
	return strings.HasPrefix(function, "runtime") || strings.HasPrefix(function, "sync.") || strings.HasPrefix(function, "internal/")
}

func shortName(function string) string {
	function, _, _ = strings.Cut(function, "[") // type arguments
	return strings.NewReplacer("(*", "", ")", "").Replace(function[strings.LastIndexByte(function, '/')+1:])
}

// samplesIn counts CPU samples by role and goroutine. A profile does not say which goroutine ran, but a trace that is taken with
// it does.
func samplesIn(r io.Reader) (map[string]map[trace.GoID]int, error) {
	events, err := trace.NewReader(bufio.NewReader(r))
	if err != nil {
		return nil, err
	}
	samples := map[string]map[trace.GoID]int{}
	for {
		e, err := events.ReadEvent()
		if errors.Is(err, io.EOF) {
			return samples, nil
		} else if err != nil {
			return nil, err
		}
		if e.Kind() != trace.EventStackSample {
			continue
		}
		var stack []string
		for f := range e.Stack().Frames() {
			stack = append(stack, f.Func)
		}
		role := roleOf(stack)
		if samples[role] == nil {
			samples[role] = map[trace.GoID]int{}
		}
		samples[role][e.Goroutine()]++
	}
}

// stagesOf shares out the CPU time of a process by its samples, which miss some of it.
func stagesOf(daemon string, samples map[string]map[trace.GoID]int, cpuSeconds float64) (stages []stage) {
	total, byRole := 0, map[string]int{}
	for role, goroutines := range samples {
		for _, n := range goroutines {
			total, byRole[role] = total+n, byRole[role]+n
		}
	}
	for role, goroutines := range samples {
		if role != parallel {
			most, each := slices.Max(slices.Collect(maps.Values(goroutines))), cpuSeconds/float64(total)
			stages = append(stages, stage{daemon, role, len(goroutines), each * float64(byRole[role]), each * float64(most), most})
		}
	}
	return stages
}

func (o *options) printStages(daemons []*harness.Proc, c capture) error {
	var stages []stage
	for _, p := range daemons {
		f, err := os.Open(o.file(p, "trace"))
		if err != nil {
			return err
		}
		samples, err := samplesIn(f)
		if err := errors.Join(err, f.Close()); err != nil {
			return fmt.Errorf("the trace of %s: %w", p.Name, err)
		}
		stages = append(stages, stagesOf(p.Name, samples, c.cpu[p.Name].Seconds())...)
		fmt.Printf("%s: %.2f µs of CPU time a message\n", p.Name, 1e6*c.cpu[p.Name].Seconds()/c.messages)
	}
	slices.SortFunc(stages, func(a, b stage) int { return cmp.Or(cmp.Compare(b.busiest, a.busiest), cmp.Compare(a.role, b.role)) })
	fmt.Println(
		"\nGoroutines by role, each in the daemon where it is busiest; the rate is that at which one of them would fill a core")
	w, shown := table("role\tdaemon\tgoroutines\tµs a message: all\tthe busiest\tits samples\tallows messages/s"), map[string]bool{}
	for _, s := range stages {
		if !shown[s.role] && len(shown) < 16 {
			shown[s.role] = true
			fmt.Fprintf(w, "%s\t%s\t%d\t%.3f\t%.3f\t%d\t%.1fM\n",
				s.role, s.daemon, s.goroutines, 1e6*s.all/c.messages, 1e6*s.busiest/c.messages, s.samples, c.messages/s.busiest/1e6)
		}
	}
	return w.Flush()
}
