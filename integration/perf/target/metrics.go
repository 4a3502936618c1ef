package target

import (
	"context"
	"time"

	"geminga/integration/internal/torture"
	"geminga/integration/perf/host"
)

// Peaks reads the scenario's metrics once a second until ctx ends, and returns the highest value that any broker had.
func (s *Server) Peaks(ctx context.Context) map[string]float64 {
	if len(s.scenario.Metrics) == 0 {
		return nil
	}
	peaks := map[string]float64{}
	for {
		for _, p := range s.Daemons.Brokers {
			all, _ := torture.Watch{HTTP: p.HTTP, Transport: p.Client.Transport}.Metrics(ctx) // it may be restarting
			for _, name := range s.scenario.Metrics {
				if v, ok := all[name]; ok {
					peaks[name] = max(peaks[name], v)
				}
			}
		}
		select {
		case <-ctx.Done():
			return peaks
		case <-time.After(time.Second):
		}
	}
}

// Count returns the daemons' own counters, and the bookies' part of the kernel's.
func (s *Server) Count(ctx context.Context) host.Events {
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	events, storing := host.Events{}, s.Daemons.Bookies
	for _, p := range storing {
		bookie := host.NewMeter(p.PID())
		events[host.BookieCPU] += bookie.Read().CPU.Seconds()
		events[host.BookieSwitches] += float64(bookie.Switches())
	}
	if len(storing) == 0 {
		storing = s.Daemons.Brokers
	}
	for _, p := range storing {
		metrics, _ := torture.Watch{HTTP: p.HTTP, Transport: p.Client.Transport}.Metrics(ctx) // the report leaves out what is missing
		events[host.Syncs] += metrics["geminga_journal_syncs_total"]
		events[host.SyncedBytes] += metrics["geminga_journal_written_bytes_total"]
		events[host.Proposals] += metrics["geminga_bookie_proposals_total"]
		events[host.RaftCalls] += metrics["geminga_bookie_raft_calls_total"]
	}
	return events
}
