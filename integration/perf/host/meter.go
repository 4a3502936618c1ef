// Package host asks the kernel about processes and the machine, and gives out cores and precise timers. It needs Linux.
package host

import (
	"strings"
	"sync"
	"time"

	"github.com/prometheus/procfs"
)

// Usage is what some processes have used since they started.
type Usage struct {
	CPU                    time.Duration // from the scheduler's clock
	UserTicks, SystemTicks uint          // sampled by the kernel, so good for their ratio only
	Resident               int           // bytes, now
}

// SystemShareSince is the kernel's part of the CPU time between two readings.
func (u Usage) SystemShareSince(before Usage) float64 {
	user, system := u.UserTicks-before.UserTicks, u.SystemTicks-before.SystemTicks
	return float64(system) / float64(max(user+system, 1))
}

// Meter adds up the usage of processes. One that has ended counts with its last reading. It is safe for concurrent use.
type Meter struct {
	mu        sync.Mutex
	usage     map[int]Usage
	switches  map[int]uint64        // by thread
	compiling map[int]time.Duration // by thread
	traffic   map[ends]traffic
}

// NewMeter watches the processes, which may be none.
func NewMeter(pids ...int) *Meter {
	m := &Meter{usage: map[int]Usage{}, switches: map[int]uint64{}, compiling: map[int]time.Duration{}, traffic: map[ends]traffic{}}
	for _, pid := range pids {
		m.Watch(pid)
	}
	return m
}

// Watch adds a process.
func (m *Meter) Watch(pid int) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.usage[pid] = Usage{}
}

// Read is cheap enough to be called during a measurement.
func (m *Meter) Read() (sum Usage) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for pid, u := range m.usage {
		u.Resident = 0
		if now, err := UsageOf(pid); err == nil {
			u, m.usage[pid] = now, now
		}
		sum = Usage{sum.CPU + u.CPU, sum.UserTicks + u.UserTicks, sum.SystemTicks + u.SystemTicks, sum.Resident + u.Resident}
	}
	return sum
}

// Switches counts context switches. It reads a file for each thread.
func (m *Meter) Switches() (sum uint64) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for pid := range m.usage {
		threads, _ := procfs.AllThreads(pid)
		for _, t := range threads {
			if status, err := t.NewStatus(); err == nil {
				m.switches[t.PID] = status.TotalCtxtSwitches()
			}
		}
	}
	for _, n := range m.switches {
		sum += n
	}
	return sum
}

// Compiling returns the CPU time that the compiler threads of JVMs have taken. It reads a file for each thread.
func (m *Meter) Compiling() (sum time.Duration) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for pid := range m.usage {
		threads, _ := procfs.AllThreads(pid)
		for _, t := range threads {
			if name, _ := t.Comm(); !strings.Contains(name, " CompilerThre") { // the kernel keeps 15 characters of a name
				continue
			}
			if stat, err := t.Schedstat(); err == nil {
				m.compiling[t.PID] = time.Duration(stat.RunningNanoseconds)
			}
		}
	}
	for _, took := range m.compiling {
		sum += took
	}
	return sum
}

// UsageOf reads one process.
func UsageOf(pid int) (Usage, error) {
	p, err := procfs.NewProc(pid)
	if err != nil {
		return Usage{}, err
	}
	stat, err := p.Stat()
	if err != nil {
		return Usage{}, err
	}
	cpu, err := cpuClock(pid)
	return Usage{cpu, stat.UTime, stat.STime, stat.ResidentMemory()}, err
}

// OwnCPU is the CPU time of this process.
func OwnCPU() time.Duration {
	cpu, _ := cpuClock(0)
	return cpu
}
