//go:build linux

package main

import (
	"context"
	"fmt"
	"io"
	"slices"
	"sync"
	"time"

	"geminga/pkg/sys/jobs"
)

// steadyGap is the longest time between two records of a stream that does not count as a pause.
const steadyGap = 4 * tick

// stream is the records that a client writes to a partition, or reads from it.
type stream struct {
	role      string // produce or consume
	partition int32
}

type gaps struct {
	last           time.Time
	longest, total time.Duration
}

func (g *gaps) until(now time.Time) {
	if gap := now.Sub(g.last); gap > steadyGap {
		g.longest, g.total = max(g.longest, gap), g.total+gap
	}
	g.last = now
}

type progress struct {
	streams    map[stream]*gaps
	rebalances int
}

// pauses has the progress of all clients.
type pauses struct {
	variants []string
	spared   map[stream]bool

	mu       sync.Mutex
	clients  []string
	progress map[[2]string]*progress // by client and variant
}

func newPauses(variants []string) *pauses {
	return &pauses{variants: variants, progress: map[[2]string]*progress{}}
}

func (p *pauses) expect(client, variant string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if !slices.Contains(p.clients, client) {
		p.clients = append(p.clients, client)
	}
	of := &progress{streams: map[stream]*gaps{}}
	for s, spared := range p.spared {
		if !spared {
			of.streams[s] = &gaps{}
		}
	}
	p.progress[[2]string{client, variant}] = of
}

// note reports whether there is such a client.
func (p *pauses) note(client, variant string, s stream) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	of := p.progress[[2]string{client, variant}]
	switch {
	case of == nil:
		return false
	case s.role == "rebalance":
		of.rebalances++
	case of.streams[s] != nil:
		of.streams[s].until(time.Now())
	}
	return true
}

// awaitSteady waits until all streams have moved for a while. The consumers have found their nearby broker by then.
func (p *pauses) awaitSteady(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	for steady, lastStalled := 0, ""; steady < 15; steady++ {
		if stalled := p.stalled(); stalled != "" {
			steady, lastStalled = 0, stalled
		}
		if err := jobs.Pause(ctx, time.Second); err != nil {
			return fmt.Errorf("%s makes no steady progress: %w", lastStalled, err)
		}
	}
	return nil
}

func (p *pauses) stalled() string {
	p.mu.Lock()
	defer p.mu.Unlock()
	for key, of := range p.progress {
		for s, g := range of.streams {
			if time.Since(g.last) > 2*steadyGap {
				return fmt.Sprint(key, s)
			}
		}
	}
	return ""
}

func (p *pauses) begin() {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, of := range p.progress {
		of.rebalances = 0
		for _, g := range of.streams {
			g.longest, g.total = 0, 0
		}
	}
}

// print writes a Markdown table.
func (p *pauses) print(w io.Writer) {
	p.mu.Lock()
	defer p.mu.Unlock()
	fmt.Fprint(w, "\nThe longest pause in any partition in seconds, and in brackets the sum of the pauses in one.\n",
		"! marks a pause that has not ended.\n\n| client | settings | producer | consumer | rebalances |\n|---|---|---|---|---|\n")
	for _, client := range p.clients {
		for _, variant := range p.variants {
			of := p.progress[[2]string{client, variant}]
			fmt.Fprintf(w, "| %s | %s | %s | %s | %d |\n", client, variant, of.worst("produce"), of.worst("consume"), of.rebalances)
		}
	}
}

func (of *progress) worst(role string) string {
	var worst gaps
	mark := ""
	for s, now := range of.streams {
		if s.role != role {
			continue
		}
		if time.Since(now.last) > 2*steadyGap {
			mark = " !"
		}
		g := *now
		g.until(time.Now())
		worst.longest, worst.total = max(worst.longest, g.longest), max(worst.total, g.total)
	}
	return fmt.Sprintf("%.0f (%.0f)%s", worst.longest.Seconds(), worst.total.Seconds(), mark)
}
