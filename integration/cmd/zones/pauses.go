//go:build linux

package main

import (
	"fmt"
	"io"
	"maps"
	"slices"
	"sync"
	"time"
)

// pauseGoal is the longest that the loss of a zone should stop a client in another zone.
const pauseGoal = 5 * time.Second

// meter measures for how long one client gets no acknowledgement, or no new record, in each of its streams.
type meter struct {
	workload  string // its row in the report
	zone      *zone  // nil: outside the zones
	everyZone bool   // it is a group with a member in each zone
	reads     bool

	mu      sync.Mutex
	streams map[*stream]*gap
}

type gap struct {
	last    time.Time
	longest time.Duration
}

func (m *meter) progress(s *stream) {
	m.mu.Lock()
	defer m.mu.Unlock()
	g, now := m.streams[s], time.Now()
	g.last, g.longest = now, max(g.longest, now.Sub(g.last))
}

// outside reports that neither the client nor the stream's producer is in the lost zone. If no zone is lost, all are outside.
func (m *meter) outside(lost *zone, s *stream) bool {
	return lost == nil || m.zone != lost && s.zone != lost && !m.everyZone
}

// row returns where a pause is reported. All readers of a transactional stream wait for the same open transactions, which would
// hide how the readers differ.
func (m *meter) row(s *stream) string {
	if m.reads && s.siblings != nil {
		return "all readers of " + s.topic
	}
	return m.workload
}

// pauses has the meters of all clients, and the longest pause of each workload in each event.
type pauses struct {
	meters  []*meter
	events  []string
	longest map[[2]string][]time.Duration // by workload and event
}

func (p *pauses) newMeter(workload string, z *zone, streams []*stream) *meter {
	m := &meter{workload: workload, zone: z, streams: map[*stream]*gap{}}
	for _, s := range streams {
		m.streams[s] = &gap{last: time.Now()}
	}
	p.meters = append(p.meters, m)
	return m
}

func (p *pauses) each(lost *zone, visit func(*meter, *stream, *gap)) {
	for _, m := range p.meters {
		m.mu.Lock()
		for s, g := range m.streams {
			if m.outside(lost, s) {
				visit(m, s, g)
			}
		}
		m.mu.Unlock()
	}
}

// stalled returns an error if a client outside the lost zone has made no progress in one of its streams since a moment.
func (p *pauses) stalled(lost *zone, since time.Time) (err error) {
	p.each(lost, func(m *meter, s *stream, g *gap) {
		if g.last.Before(since) {
			err = fmt.Errorf("%s has made no progress in %s since %s", named(m.workload, m.zone), s.name, g.last.Format(time.TimeOnly))
		}
	})
	return err
}

func (p *pauses) reset() { p.each(nil, func(_ *meter, _ *stream, g *gap) { g.longest = 0 }) }

// record notes the pauses since the last record or reset, and describes them.
func (p *pauses) record(event string, lost *zone) string {
	byWorkload, worst, text := map[string]time.Duration{}, time.Duration(0), ""
	p.each(lost, func(m *meter, s *stream, g *gap) {
		d := max(g.longest, time.Since(g.last))
		byWorkload[m.row(s)] = max(byWorkload[m.row(s)], d)
		if d > worst {
			worst, text = d, fmt.Sprintf("longest pause %.1f s (%s, %s)", d.Seconds(), named(m.workload, m.zone), s.name)
		}
	})
	for _, workload := range slices.Sorted(maps.Keys(byWorkload)) {
		if d := byWorkload[workload]; d > pauseGoal {
			text += fmt.Sprintf("; %s %.1f", workload, d.Seconds())
		}
	}
	p.reset()
	if !slices.Contains(p.events, event) {
		p.events = append(p.events, event)
	}
	for workload, d := range byWorkload {
		p.longest[[2]string{workload, event}] = append(p.longest[[2]string{workload, event}], d)
	}
	return text
}

func named(workload string, z *zone) string {
	if z == nil {
		return workload
	}
	return workload + " in " + z.name
}

// print writes a Markdown table.
func (p *pauses) print(w io.Writer) {
	fmt.Fprintf(w, "\nPauses in seconds, as median / longest, without the clients in the lost zone. ! marks more than %v.\n\n",
		pauseGoal)
	var workloads []string
	for key := range p.longest {
		workloads = append(workloads, key[0])
	}
	slices.Sort(workloads)
	workloads = slices.Compact(workloads)
	header, line := "| workload |", "|---|"
	for _, event := range p.events {
		header += fmt.Sprintf(" %s (%d) |", event, len(p.longest[[2]string{workloads[0], event}]))
		line += "---|"
	}
	fmt.Fprintln(w, header+"\n"+line)
	for _, workload := range workloads {
		row := "| " + workload + " |"
		for _, event := range p.events {
			if all := slices.Sorted(slices.Values(p.longest[[2]string{workload, event}])); len(all) > 0 {
				row += fmt.Sprintf(" %.1f / %.1f", all[len(all)/2].Seconds(), all[len(all)-1].Seconds())
				if all[len(all)-1] > pauseGoal {
					row += " !"
				}
			}
			row += " |"
		}
		fmt.Fprintln(w, row)
	}
}
