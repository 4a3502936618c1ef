package bulk

import (
	"runtime"
	"sync"
	"sync/atomic"
	"time"
)

// Piece is after how many bytes a job should yield.
const Piece = 128 << 10

var process struct { //nolint:gochecknoglobals // see the package's comment
	jobs      atomic.Int32
	turnstile atomic.Pointer[turnstile]
}

// Enable makes Yield act, where the system allows it.
func Enable() {
	if process.turnstile.Load() != nil {
		return
	}
	if poll := newPoll(); poll != nil {
		process.turnstile.Store(&turnstile{poll: poll})
	}
}

// Begin counts a job until End.
func Begin() { process.jobs.Add(1) }

// End ends what Begin has begun.
func End() { process.jobs.Add(-1) }

// Yield lets all other work go first, unless the jobs leave a processor free for it. The caller holds no lock.
func Yield() {
	if t := process.turnstile.Load(); t != nil && int(process.jobs.Load()) >= runtime.GOMAXPROCS(0) {
		t.pass()
	}
}

// maxOpen bounds what the jobs may make up for after a long wait, like a pause of the process.
const maxOpen = 20 * time.Millisecond

// turnstile lets one job pass for each poll. It then stays open for as long as that job has waited, so that the jobs get half of
// the time in a process that is never idle.
type turnstile struct {
	poll func()

	mu        sync.Mutex
	openUntil time.Time
}

func (t *turnstile) pass() {
	t.mu.Lock()
	defer t.mu.Unlock()
	began := time.Now()
	if began.Before(t.openUntil) {
		return
	}
	t.poll()
	now := time.Now()
	t.openUntil = now.Add(min(now.Sub(began), maxOpen))
}
