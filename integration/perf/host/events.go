package host

import (
	"github.com/prometheus/procfs"
)

// Events are counters by name. One that cannot be known is absent or 0.
type Events map[string]float64

// What the kernel counts for any process, at no cost to it.
const (
	ReadCalls    = "readCalls"  // read(2) and its kin, but not recv(2)
	WriteCalls   = "writeCalls" // write(2) and its kin, but not send(2)
	PageFaults   = "pageFaults"
	Sends        = "sends" // TCP segments with data; over loopback, one for each send of up to 64 KiB
	SentBytes    = "sentBytes"
	InnerSends   = "innerSends" // those of Sends that go to another of the processes, or to the same
	Arrivals     = "arrivals"
	ArrivedBytes = "arrivedBytes"
	Flushes      = "flushes" // of the disk, for any process
)

// What only Geminga's daemons tell.
const (
	Syncs          = "syncs"
	SyncedBytes    = "syncedBytes"
	Proposals      = "proposals"
	RaftCalls      = "raftCalls"
	BookieCPU      = "bookieCpuSeconds"
	BookieSwitches = "bookieSwitches"
)

// Since returns the growth of each counter. It leaves out one that has begun anew.
func (e Events) Since(before Events) Events {
	grown := Events{}
	for name, v := range e {
		if v > before[name] {
			grown[name] = v - before[name]
		}
	}
	return grown
}

type (
	ends       struct{ here, there int } // ports
	traffic    struct{ sends, sentBytes, arrivals, arrivedBytes float64 }
	connection struct {
		ends
		traffic
	}
)

// Events counts since the processes started. A connection that has closed counts with its last reading.
func (m *Meter) Events() Events {
	m.mu.Lock()
	defer m.mu.Unlock()
	e := Events{}
	for pid := range m.usage {
		p, err := procfs.NewProc(pid)
		if err != nil {
			continue
		}
		io, _ := p.IO()
		stat, _ := p.Stat()
		e[ReadCalls] += float64(io.SyscR)
		e[WriteCalls] += float64(io.SyscW)
		e[PageFaults] += float64(stat.MinFlt + stat.MajFlt)
		for _, c := range connections(pid) {
			m.traffic[c.ends] = c.traffic
		}
	}
	for at, t := range m.traffic {
		e[Sends] += t.sends
		e[SentBytes] += t.sentBytes
		e[Arrivals] += t.arrivals
		e[ArrivedBytes] += t.arrivedBytes
		if _, inner := m.traffic[ends{at.there, at.here}]; inner {
			e[InnerSends] += t.sends
		}
	}
	return e
}
