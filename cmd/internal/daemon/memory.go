package daemon

import (
	"log/slog"
	"math"
	"os"
	"runtime/debug"

	"geminga/pkg/sys/sparemem"
)

// FromMemory is the source of a setting that was derived from the memory limit.
const FromMemory = "the memory limit"

// Memory is how much a daemon may use, in bytes. 0 means that there is no limit.
type Memory struct {
	Container int64 // the lowest limit of its cgroups
	Heap      int64 // what caches and buffers are sized by
	given     bool  // GOMEMLIMIT is set, and the runtime has applied it
}

// FindMemory reads the limits of this process.
func FindMemory() Memory {
	if os.Getenv("GOMEMLIMIT") == "" {
		return NewMemory(sparemem.Limit(), 0)
	}
	return NewMemory(sparemem.Limit(), debug.SetMemoryLimit(-1))
}

// NewMemory combines the limit of the cgroups with GOMEMLIMIT, which is 0 if it is not set and math.MaxInt64 if it is off.
func NewMemory(container, goLimit int64) Memory {
	// The program's code and the kernel's socket buffers also count against a container.
	const heapPercent, leastOutside = 85, 64 << 20
	m := Memory{Container: container, given: goLimit > 0}
	m.Heap = max(container/2, min(container/100*heapPercent, container-leastOutside))
	if m.given && goLimit < math.MaxInt64 && (m.Heap == 0 || goLimit < m.Heap) {
		m.Heap = goLimit
	}
	return m
}

// Apply sets Go's memory limit unless GOMEMLIMIT has, and logs the limits with the settings that were derived from them.
func (m Memory) Apply(log *slog.Logger, derived []string) {
	if m.Heap == 0 {
		return
	}
	if !m.given {
		debug.SetMemoryLimit(m.Heap)
	}
	log.Info("fitting into the memory limit", "cgroupMiB", m.Container>>20, "heapMiB", m.Heap>>20, "fromGOMEMLIMIT", m.given,
		"derived", derived)
}
