package peers

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"geminga/pkg/storage/bookie/settings"
	"geminga/pkg/sys/jobs"
)

// crashDetector reports a peer as dead when its connection breaks and its port then keeps refusing connections. That is
// quicker than an election timeout, and a wrong guess costs only an election (decision 019).
type crashDetector struct {
	ctx   context.Context
	after time.Duration // for how long connections must be refused; negative: never
	find  func(peer string) (addr string, ok bool)
	dial  settings.Dial
	died  func(peer string)      // called once for each death, on the goroutine that found it
	start func(func()) (ok bool) // starts a goroutine

	mu      sync.Mutex
	suspect map[string]bool
}

// lost starts probing a peer whose connection broke. It does not block.
func (d *crashDetector) lost(peer string) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.after < 0 || d.suspect[peer] {
		return
	}
	d.suspect[peer] = d.start(func() {
		gone := d.refuses(peer)
		d.mu.Lock()
		delete(d.suspect, peer)
		d.mu.Unlock()
		if gone {
			d.died(peer)
		}
	})
}

func (d *crashDetector) refuses(peer string) bool {
	start := time.Now()
	for {
		addr, ok := d.find(peer)
		if !ok || !d.refused(addr) {
			return false
		}
		if time.Since(start) >= d.after {
			return true
		}
		if jobs.Pause(d.ctx, max(d.after/4, time.Millisecond)) != nil {
			return false
		}
	}
}

func (d *crashDetector) refused(addr string) bool {
	ctx, cancel := context.WithTimeout(d.ctx, time.Second)
	defer cancel()
	c, err := d.dial(ctx, addr)
	if err == nil {
		_ = c.Close() // nothing was sent
	}
	return errors.Is(err, syscall.ECONNREFUSED)
}

// DetectCrashes calls died, on a goroutine made by start, for a peer whose port has refused connections for a time.
func (ls *Links) DetectCrashes(ctx context.Context, after time.Duration, start func(func()) bool, died func(peer string)) {
	ls.Lost = (&crashDetector{
		ctx: ctx, after: after, find: ls.Book.Address, dial: ls.Conns.Dial, died: died, start: start, suspect: map[string]bool{},
	}).lost
}

// DiskReports holds which peers are nearly full, as each answer to a call of Raft says. A leader calls its followers several
// times a second, so an older report is of a bookie that is gone or no follower, and is ignored.
type DiskReports struct {
	full atomic.Int64

	mu    sync.Mutex
	peers map[string]diskReport
}

type diskReport struct {
	full bool
	at   time.Time
}

func (r *DiskReports) heard(peer string, full bool, now time.Time) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if was := r.peers[peer].full; full && !was {
		r.full.Add(1)
	} else if was && !full {
		r.full.Add(-1)
	}
	if r.peers == nil {
		r.peers = map[string]diskReport{}
	}
	r.peers[peer] = diskReport{full, now}
}

// Full counts the peers whose last report was "full". It takes no lock.
func (r *DiskReports) Full() int64 { return r.full.Load() }

// Of reports whether a peer's last report says "full". ok is false if that is not newer than since.
func (r *DiskReports) Of(peer string, since time.Time) (full, ok bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.peers[peer].full, r.peers[peer].at.After(since)
}

const (
	// LogInterval is the least time between repeats of a log line.
	LogInterval = time.Minute
	// maxLogLines is the size at which a logLimiter starts over.
	maxLogLines = 256
)

// logLimiter suppresses repeated log lines. The zero value is ready for use.
type logLimiter struct {
	mu   sync.Mutex
	last map[string]time.Time
}

func (c *logLimiter) Due(now time.Time, text string) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if at, logged := c.last[text]; logged && now.Sub(at) < LogInterval {
		return false
	}
	if c.last == nil || len(c.last) >= maxLogLines {
		c.last = map[string]time.Time{}
	}
	c.last[text] = now
	return true
}
