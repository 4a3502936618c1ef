package peers

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"geminga/pkg/bookie/settings"
	"geminga/pkg/lifetime"
)

// crashDetector notices bookies whose process is gone. Silence proves little, so raft waits for an election timeout. A refused
// connection proves more: the host answers and nobody listens. Like an election timeout it is a suggestion, so being
// wrong costs an election and nothing else (decision 019).
//
//	stream to a peer breaks ─▶ its port refuses every connection for a while ─▶ died
//	                       └─▶ it does not ─▶ nothing: raft decides
type crashDetector struct {
	ctx   context.Context
	after time.Duration // for how long connections must be refused; negative: never
	find  func(peer string) (addr string, ok bool)
	dial  settings.Dial
	died  func(peer string)      // called once for each death, on the goroutine that found it
	start func(func()) (ok bool) // runs something on a goroutine of its own

	mu      sync.Mutex
	suspect map[string]bool
}

// lost says that a connection to a peer that had been good is gone. It returns at once.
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

// refuses dials until the peer has refused connections for long enough, or has not.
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
		if lifetime.Pause(d.ctx, max(d.after/4, time.Millisecond)) != nil {
			return false
		}
	}
}

// refused dials once and sends nothing.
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
	ls.Lost = (&crashDetector{ctx: ctx, after: after, find: ls.Book.Address, dial: ls.Conns.Dial, died: died, start: start, suspect: map[string]bool{}}).lost
}

// DiskReports holds which peers are nearly full, as each answer to a call of Raft says. A leader calls its followers several times
// a second, so an older report is of a bookie that is gone or no follower, and is ignored.
type DiskReports struct {
	Full atomic.Int64 // bookies that said so last

	mu    sync.Mutex
	peers map[string]diskReport
}

// diskReport is what one of them said last.
type diskReport struct {
	Full bool
	at   time.Time
}

func (r *DiskReports) heard(peer string, full bool, now time.Time) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if was := r.peers[peer].Full; was != full {
		if full {
			r.Full.Add(1)
		} else {
			r.Full.Add(-1)
		}
	}
	if r.peers == nil {
		r.peers = map[string]diskReport{}
	}
	r.peers[peer] = diskReport{full, now}
}

// Of returns what a bookie said since then; nothing when it is silent.
func (r *DiskReports) Of(peer string, since time.Time) (said diskReport, ok bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	said = r.peers[peer]
	return said, said.at.After(since)
}

const (
	// ComplainEvery is how often the same thing is worth a line in the log.
	ComplainEvery = time.Minute
	// maxComplaints bounds what is remembered; beyond it all is forgotten, and said again.
	maxComplaints = 256
)

// logLimiter says which of many equal complaints are to be written. The zero value is ready for use.
type logLimiter struct {
	mu   sync.Mutex
	last map[string]time.Time
}

// Due returns whether a text is to be written now.
func (c *logLimiter) Due(now time.Time, text string) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if at, said := c.last[text]; said && now.Sub(at) < ComplainEvery {
		return false
	}
	if c.last == nil || len(c.last) >= maxComplaints {
		c.last = map[string]time.Time{}
	}
	c.last[text] = now
	return true
}
