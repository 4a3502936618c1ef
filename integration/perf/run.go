package perf

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"time"

	"geminga/integration/perf/driver"
	"geminga/integration/perf/floor"
	"geminga/integration/perf/host"
	"geminga/integration/perf/load"
	"geminga/integration/perf/profiles"
	"geminga/integration/perf/pulsarperf"
	"geminga/integration/perf/report"
	"geminga/integration/perf/scenario"
	"geminga/integration/perf/target"
)

// run is one run, from the start of the daemons to the removal of their data.
func (s *Series) run(ctx context.Context, p *pairing, purpose string, profiled bool) (result load.Result, top *profiles.Top) {
	began, title := time.Now(), fmt.Sprintf("[%d/%d] %s, %s, %s", s.done+1, s.total, p.scenario.Name, p.Name, purpose)
	s.Progress(title)
	defer func() {
		if ctx.Err() == nil {
			s.println(fmt.Sprintf("%s (%.1f s): %s", title, time.Since(began).Seconds(), report.Line(result)))
		}
	}()
	server, err := s.start(ctx, p, profiled)
	if err != nil {
		return load.Result{Invalid: "it did not start: " + err.Error()}, nil
	}

	var observers sync.WaitGroup
	var peaks map[string]float64
	var profileErr error
	running, over := context.WithCancel(ctx)
	result = s.generate(ctx, server.Address, load.Options{
		Scenario: p.scenario, Session: s.Drivers[p.target.Protocol].Session(server.Address, p.scenario),
		Servers: server.Meter, Disk: host.DiskOf(s.Data), Restart: server.Restart,
		Count:    func() host.Events { return server.Count(ctx) },
		Progress: func(text string) { s.Progress(title + ": " + text) },
		Measuring: func() {
			observers.Go(func() { peaks = server.Peaks(running) })
			if profiled {
				seconds, file := int(math.Ceil(p.scenario.Duration.Seconds())), filepath.Join(s.Out, p.scenario.Name+".pprof")
				observers.Go(func() { top, profileErr = profiles.Take(ctx, server.Daemons.All(), seconds, file) })
			}
		},
	})
	over()
	observers.Wait()
	if err := server.Stop(); err != nil {
		result.Invalid = strings.TrimSpace(result.Invalid + "\n" + err.Error())
	}
	if profileErr != nil {
		p.Notes = append(p.Notes, fmt.Sprintf("No profile: %v.", profileErr))
	}
	result.Peaks, result.Notes = peaks, append(result.Notes, server.Notes...)
	for _, name := range p.scenario.Metrics {
		if _, ok := peaks[name]; !ok {
			result.Notes = append(result.Notes, "No value of "+name+".")
		}
	}
	p.Version, p.CPUs = cmp.Or(server.Version, result.Version, p.Version), server.CPUs.String()
	return result, top
}

func (s *Series) generate(ctx context.Context, at driver.Address, o load.Options) load.Result {
	if o.Scenario.Generator != scenario.PulsarPerf {
		return load.Run(ctx, o)
	}
	result := pulsarperf.Run(ctx, pulsarperf.Options{Options: o, Address: at, Cache: s.Cache, Dir: s.Data})
	result.Notes = append(result.Notes, pulsarperf.Note)
	return result
}

// addFloor follows the run of a build at once, so that both meet the same machine.
func (s *Series) addFloor(p *pairing, r *load.Result) {
	if p.target.Bin == "" || r.Invalid != "" || r.Events == nil {
		return
	}
	cpu, err := floor.Measure(s.Data, r.Events, r.Seconds)
	if err != nil {
		r.Notes = append(r.Notes, fmt.Sprintf("No floor: %v.", err))
		return
	}
	r.Floor = cpu
}

func (s *Series) start(ctx context.Context, p *pairing, profiled bool) (*target.Server, error) {
	var sets []string
	if profiled {
		sets = []string{"broker.pprofEnabled=true"}
		if !p.scenario.Cluster.Standalone() {
			sets = append(sets, "bookie.pprofEnabled=true")
		}
	}
	of, err := p.scenario.With(sets...)
	if err := cmp.Or(ctx.Err(), err, s.room(p.scenario)); err != nil {
		return nil, err
	}
	syscall.Sync() // or this run would pay for writing back the one before
	host.DiskOf(s.Data).Settle(ctx)
	return p.target.Start(ctx, of, s.Data, s.CPUs)
}

// room fails unless all copies of what a run may write fit on the disk, with half as much again for warm-up and headers.
func (s *Series) room(of *scenario.Scenario) error {
	mib := of.MaxMiB
	if of.Rate > 0 {
		mib = int(of.Duration.Seconds()*float64(of.Rate*of.Size)) >> 20
	}
	need := (mib + of.Backlog*of.Size>>20) * of.Cluster.Copies() * 3 / 2
	free, err := host.FreeMiB(s.Data)
	if err == nil && free < need {
		return fmt.Errorf("it may write %d MiB, and %d are free: lower maxMiB, or choose another --data", need, free)
	}
	return err
}
