package disk

import (
	"os"
	"time"

	"geminga/integration/perf/host"
	"geminga/integration/perf/stats"
)

// Figures are what no server that syncs its log can beat.
type Figures struct {
	// Sequential writes of 4 MiB, each synced before the next, for each round.
	Fresh       []float64 `json:"freshMBPerSecond"`
	Overwritten []float64 `json:"overwrittenMBPerSecond"`
	// A synced direct overwrite of 4 KiB, with a pause of 4 ms before it. The CPU time leaves the pause out.
	Lone    stats.Latency `json:"loneWriteMs"`
	LoneCPU float64       `json:"loneWriteCpuMicroseconds"`
}

// Measure takes about five seconds and 512 MiB below dir.
func Measure(dir string) (*Figures, error) {
	dir, err := os.MkdirTemp(dir, "disk-")
	if err != nil {
		return nil, err
	}
	defer func() { _ = os.RemoveAll(dir) }()
	d, err := Open(dir)
	if err != nil {
		return nil, err
	}
	defer d.Close()
	f := &Figures{}
	for range 3 {
		overwritten, fresh, err := d.Limits(len(d.buf), 600*time.Millisecond)
		if err != nil {
			return nil, err
		}
		f.Fresh, f.Overwritten = append(f.Fresh, fresh/1e6), append(f.Overwritten, overwritten/1e6)
	}
	return f, d.loneWrites(f)
}

func (d *File) loneWrites(f *Figures) error {
	const writes = 300
	var times stats.Recorder
	var cpu time.Duration
	d.write, d.at = d.file.WriteDirect, 0
	if err := d.Put(len(d.buf)); err != nil { // drops the cached pages of what follows
		return err
	}
	d.at = 0
	for range writes {
		time.Sleep(4 * time.Millisecond)
		before, start := host.OwnCPU(), time.Now()
		if err := d.Put(4096); err != nil {
			return err
		}
		took := time.Since(start)
		cpu += host.OwnCPU() - before
		times.Record(0, took)
	}
	f.Lone, f.LoneCPU = times.Take(), float64(cpu.Microseconds())/writes
	return nil
}
