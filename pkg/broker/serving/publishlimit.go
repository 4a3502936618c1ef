package serving

import (
	"math"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"geminga/pkg/topics/ratelimit"
)

// Rate bounds what is published per second; 0: not bounded.
type Rate = ratelimit.Rate

// maxWoken is how many connections are woken at a time if only bytes are limited.
const maxWoken = 16

// PublishLimit is the publish rate limit of a topic or of the broker, with a queue of the connections that wait for it. A
// connection whose next SEND is refused is throttled before that frame and joins the queue. While the queue is not empty,
// only connections that were woken from it may pass, so none overtakes.
//
//	frame ─pass?─▶ tokens, and no queue or woken ──▶ spend ──▶ published
//	         │ no                      ▲
//	         ▼                         │ dequeue: as many as there are tokens, in order
//	     throttle, queue ──timer, due when enough tokens have gathered
//
// Any goroutine. The lock is a leaf.
type PublishLimit struct {
	Throttled atomic.Int64 // how often a connection had to wait

	on atomic.Bool // false: no limit, nothing else is looked at
	mu struct {
		sync.Mutex
		rate   ratelimit.Limit
		queue  []Waiter
		timer  *time.Timer
		armed  bool
		closed bool
	}
}

// Set changes the rate. A limit that is new starts with full buckets.
func (l *PublishLimit) Set(r Rate, now time.Time) {
	l.mu.Lock()
	l.mu.rate.Set(r, now)
	l.on.Store(r.Messages > 0 || r.Bytes > 0)
	if l.mu.armed { // for the rate before, which may have been much slower
		l.mu.timer.Stop()
		l.mu.armed = false
	}
	woken := l.dequeue(now)
	l.mu.Unlock()
	wake(woken)
}

// Pass reports whether a send of c may pass now. If not, c is queued and must be throttled. woken says that this
// limit has just woken it.
func (l *PublishLimit) Pass(c Waiter, woken bool, now time.Time) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if !l.on.Load() || l.mu.closed || l.mu.rate.HasTokens(now) && (len(l.mu.queue) == 0 || woken) {
		return true
	}
	l.mu.queue = append(l.mu.queue, c)
	l.arm(now)
	return false
}

// Spend takes the tokens of a send that has passed.
func (l *PublishLimit) Spend(messages, bytes int, now time.Time) {
	l.mu.Lock()
	l.mu.rate.Spend(int64(messages), int64(bytes), now)
	l.mu.Unlock()
}

// Forget takes a closed connection out of the queue.
func (l *PublishLimit) Forget(c Waiter) {
	l.mu.Lock()
	if i := slices.Index(l.mu.queue, c); i >= 0 {
		l.mu.queue = slices.Delete(l.mu.queue, i, i+1)
	}
	l.mu.Unlock()
}

// Close lets everybody pass from now on.
func (l *PublishLimit) Close() {
	l.mu.Lock()
	l.mu.closed = true
	if l.mu.timer != nil {
		l.mu.timer.Stop()
	}
	woken := l.dequeue(time.Now())
	l.mu.Unlock()
	wake(woken)
}

// dequeue returns the connections for which there are tokens, and arms the timer for the others. The lock is held.
func (l *PublishLimit) dequeue(now time.Time) []Waiter {
	n := 0
	messages, _ := l.mu.rate.Tokens(now)
	switch {
	case !l.on.Load() || l.mu.closed:
		n = len(l.mu.queue)
	case !l.mu.rate.HasTokens(now):
	case math.IsInf(messages, 1):
		n = maxWoken
	default:
		n = int(math.Ceil(messages))
	}
	n = min(n, len(l.mu.queue))
	woken := slices.Clone(l.mu.queue[:n])
	l.mu.queue = slices.Delete(l.mu.queue, 0, n)
	if len(l.mu.queue) > 0 {
		l.arm(now)
	}
	return woken
}

// arm starts the timer unless it runs. The lock is held.
func (l *PublishLimit) arm(now time.Time) {
	if l.mu.armed || l.mu.closed {
		return
	}
	l.mu.armed = true
	wait := max(l.mu.rate.Delay(now), time.Millisecond)
	if l.mu.timer == nil {
		l.mu.timer = time.AfterFunc(wait, l.due)
		return
	}
	l.mu.timer.Reset(wait)
}

// due is called by the timer.
func (l *PublishLimit) due() {
	l.mu.Lock()
	l.mu.armed = false
	woken := l.dequeue(time.Now())
	l.mu.Unlock()
	wake(woken)
}

// wake resumes connections.
func wake(woken []Waiter) {
	for _, c := range woken {
		c.Wake()
	}
}

// Waiter is a connection that waits for a PublishLimit.
type Waiter interface {
	// Wake lets it ask again. It is called on any goroutine.
	Wake()
}

// Limits reports whether there is a rate. If not, nothing else need be called.
func (l *PublishLimit) Limits() bool { return l.on.Load() }

// Waiting returns the number of connections in the queue.
func (l *PublishLimit) Waiting() int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return len(l.mu.queue)
}
