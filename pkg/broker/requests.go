package broker

import (
	"context"
	"errors"
	"sync"
	"time"

	"geminga/pkg/schema"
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
	c.server.lookups.run(func() {
		var result T
		err := c.server.retry(c.server.life, func(ctx context.Context) (err error) {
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

// holdBack is how long a request is tried again. Clients wait for 30 s, and should learn the reason before.
const holdBack = 18 * time.Second

// retry calls try until it succeeds, fails for good, or holdBack is over. It blocks.
func (s *Server) retry(ctx context.Context, try func(context.Context) error) error {
	began := time.Now()
	for pause := 10 * time.Millisecond; ; pause = min(2*pause, time.Second) {
		err := try(ctx)
		if !passes(err) || s.closing.Load() || time.Since(began) > holdBack || !receive(ctx, time.After(pause)) {
			return err
		}
	}
}

// passes reports whether the same request may succeed on this broker a moment later.
func passes(err error) bool {
	return errors.Is(err, errMetadata) || errors.Is(err, errNoOwner) || errors.Is(err, errConflict) || errors.Is(err, schema.ErrUnavailable)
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
