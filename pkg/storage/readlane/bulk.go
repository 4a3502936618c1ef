package readlane

import (
	"runtime"
	"sync"
	"sync/atomic"
	"time"
)

// This file lets work on a backlog give way to new messages. Go looks at the network only when a processor has nothing to run, or
// else every 10 ms. So while reads of a backlog keep all processors busy, each step of a new message waits that long, and
// runtime.Gosched does not help. YieldBulk waits in Go's poller instead, which then also finds every socket that is ready.
//
// The state belongs to the process, as the scheduler does. Nothing waits before EnableBulk, so tests in virtual time are not
// affected.

// BulkPiece is after how many bytes a job should yield.
const BulkPiece = 128 << 10

var process struct { //nolint:gochecknoglobals // see the package's comment
	jobs      atomic.Int32
	turnstile atomic.Pointer[turnstile]
}

// EnableBulk makes Yield act, where the system allows it.
func EnableBulk() {
	if process.turnstile.Load() != nil {
		return
	}
	if poll := newPoll(); poll != nil {
		process.turnstile.Store(&turnstile{poll: poll})
	}
}

// BeginBulk counts a job until End.
func BeginBulk() { process.jobs.Add(1) }

// EndBulk ends what Begin has begun.
func EndBulk() { process.jobs.Add(-1) }

// YieldBulk lets all other work go first, unless the jobs leave a processor free for it. The caller holds no lock.
func YieldBulk() {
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
