package broker

import (
	"context"
	"sync"
)

// Requests wait instead of being refused for something that passes: the clients for C++, Python, Node and Rust take
// TooManyRequests as final, DotPulsar MetadataError.

// began counts a request that is answered later; ended must follow. At the limit the connection's next frames wait. On the loop.
func (c *conn) began() {
	if c.requests++; c.requests == c.server.opts.Limits.Requests {
		c.throttle(throttleRequests)
	}
}

func (c *conn) ended() {
	c.requests--
	c.resumeRequests()
}

func (c *conn) resumeRequests() {
	if most := c.server.opts.Limits.Requests; !c.authorizing && (most <= 0 || c.requests < most) {
		c.unthrottle(throttleRequests)
	}
}

// askMetadata serves a request that needs the metadata and no open topic. ask may block: it runs on a goroutine of its own
// when maxConcurrentLookupRequest allows, and again after errors that pass. answer runs on the loop.
func askMetadata[T any](c *conn, ask func(context.Context) (T, error), answer func(T, error)) {
	c.began()
	c.server.lookupLimit.run(func() {
		var result T
		err := c.server.meta.retry(c.server.life, func(ctx context.Context) (err error) {
			if c.sink.gone.Load() {
				return context.Canceled
			}
			result, err = ask(ctx)
			return err
		})
		c.post(func() {
			answer(result, err)
			c.ended()
		})
	})
}

// gate runs so many jobs at a time, and the others in their order. Any goroutine.
type gate struct {
	mu struct {
		sync.Mutex
		most, running int // most 0: no limit
		waiting       []func()
	}
}

func (g *gate) run(job func()) { g.change(func() { g.mu.waiting = append(g.mu.waiting, job) }) }

func (g *gate) setLimit(most int) { g.change(func() { g.mu.most = most }) }

// change calls f under the lock, then starts the jobs for which there is room.
func (g *gate) change(f func()) {
	g.mu.Lock()
	defer g.mu.Unlock()
	f()
	for len(g.mu.waiting) > 0 && (g.mu.most == 0 || g.mu.running < g.mu.most) {
		job := g.mu.waiting[0]
		g.mu.waiting[0], g.mu.waiting = nil, g.mu.waiting[1:]
		g.mu.running++
		go func() {
			job()
			g.change(func() { g.mu.running-- })
		}()
	}
}
