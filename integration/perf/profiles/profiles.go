// Package profiles takes one CPU profile of all daemons, and finds its largest parts.
package profiles

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"maps"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/google/pprof/profile"

	"geminga/integration/internal/harness"
)

const topRows = 12

// Top is the top of a profile.
type Top struct {
	File    string   `json:"file"`
	Daemons []string `json:"daemons"`
	Samples int64    `json:"samples"`
	Self    []Row    `json:"self"`   // by the function that ran
	Caller  []Row    `json:"caller"` // by the innermost function of Geminga, or else by the outermost of the stack
}

// Row is a function's share of all samples.
type Row struct {
	Function string  `json:"function"`
	Percent  float64 `json:"percent"`
}

// Take profiles the next seconds into a file, in which the tag "daemon" tells the processes apart.
// It leaves out a daemon that restarts meanwhile.
func Take(ctx context.Context, daemons []*harness.Proc, seconds int, file string) (*Top, error) {
	parts, errs := make([]*profile.Profile, len(daemons)), make([]error, len(daemons))
	var wg sync.WaitGroup
	for i, d := range daemons {
		wg.Go(func() { parts[i], errs[i] = fetch(ctx, d, seconds) })
	}
	wg.Wait()
	if parts = slices.DeleteFunc(parts, func(p *profile.Profile) bool { return p == nil }); len(parts) == 0 {
		return nil, errors.Join(errs...)
	}
	merged, err := profile.Merge(parts)
	if err != nil {
		return nil, err
	}
	top := topOf(merged)
	top.File = filepath.Base(file)
	for i, d := range daemons {
		if errs[i] == nil {
			top.Daemons = append(top.Daemons, d.Name)
		}
	}
	var b bytes.Buffer
	if err := merged.Write(&b); err != nil {
		return nil, err
	}
	return top, os.WriteFile(file, b.Bytes(), 0o644)
}

// fetch returns a profile without the paths of this machine.
func fetch(ctx context.Context, d *harness.Proc, seconds int) (*profile.Profile, error) {
	ctx, cancel := context.WithTimeout(ctx, time.Duration(seconds)*time.Second+time.Minute) // the daemon may hang
	defer cancel()
	data, err := d.Profile(ctx, "profile", seconds)
	if err != nil {
		return nil, err
	}
	p, err := profile.ParseData(data)
	if err != nil {
		return nil, err
	}
	p.SetLabel("daemon", []string{d.Name})
	for _, m := range p.Mapping {
		m.File = filepath.Base(m.File)
	}
	for _, f := range p.Function {
		if filepath.IsAbs(f.Filename) {
			f.Filename = filepath.Base(f.Filename)
		}
	}
	return p, nil
}

func topOf(p *profile.Profile) *Top {
	self, caller, total := map[string]int64{}, map[string]int64{}, int64(0)
	for _, s := range p.Sample {
		var stack []string
		for _, l := range s.Location {
			for _, line := range l.Line {
				stack = append(stack, line.Function.Name)
			}
		}
		total += s.Value[0]
		if len(stack) == 0 {
			continue
		}
		ours := slices.IndexFunc(stack, func(f string) bool { return strings.HasPrefix(f, "geminga/") })
		if ours < 0 {
			ours = len(stack) - 1
		}
		self[stack[0]] += s.Value[0]
		caller[stack[ours]] += s.Value[0]
	}
	return &Top{Samples: total, Self: largest(self, total), Caller: largest(caller, total)}
}

func largest(samples map[string]int64, total int64) (rows []Row) {
	names := slices.SortedFunc(maps.Keys(samples), func(a, b string) int {
		return cmp.Or(cmp.Compare(samples[b], samples[a]), cmp.Compare(a, b))
	})
	for _, name := range names[:min(len(names), topRows)] {
		short := name
		if from, to := strings.IndexByte(name, '['), strings.LastIndexByte(name, ']'); from >= 0 && to > from {
			short = name[:from] + name[to+1:] // type arguments
		}
		rows = append(rows, Row{strings.TrimPrefix(short, "geminga/pkg/"), math.Round(1000*float64(samples[name])/float64(total)) / 10})
	}
	return rows
}
