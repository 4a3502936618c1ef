package ingress

import "context"

// On a transient problem a request waits rather than fails: the clients for C++, Python, Node and Rust take
// TooManyRequests as final, DotPulsar MetadataError.

// BeginRequest counts a request that is answered later; EndRequest must follow. At the limit the connection is throttled. On the
// loop.
func (c *Conn) BeginRequest() {
	c.requests++
	if c.requests == c.in.opts.Limits.Requests {
		c.throttle(throttleRequests)
	}
}

// EndRequest counts an answer.
func (c *Conn) EndRequest() {
	c.requests--
	c.resumeRequests()
}

// HoldRequests runs work on a goroutine, within maxConcurrentLookupRequest, and then next on the loop. The connection's
// further requests wait meanwhile, so that they keep their order.
func (c *Conn) HoldRequests(work, next func()) {
	c.held = true
	c.throttle(throttleRequests)
	c.in.LookupLimit.Run(func() {
		work()
		c.Post(func() {
			if !c.IsClosed {
				next()
			}
			c.held = false
			c.resumeRequests()
		})
	})
}

// ResumeUnlessThrottled ends a pause of the front end's own.
func (c *Conn) ResumeUnlessThrottled() {
	if c.throttles == 0 {
		c.IO.ResumeRead()
	}
}

func (c *Conn) resumeRequests() {
	if most := c.in.opts.Limits.Requests; !c.held && (most <= 0 || c.requests < most) {
		c.unthrottle(throttleRequests)
	}
}

// AskMetadata serves a request that needs the metadata but no open topic. ask may block: it runs on a goroutine of its own,
// within maxConcurrentLookupRequest, and is retried after retryable errors. answer runs on the loop.
func AskMetadata[T any](c *Conn, ask func(context.Context) (T, error), answer func(T, error)) {
	c.BeginRequest()
	c.in.LookupLimit.Run(func() {
		var result T
		err := c.in.meta.Retry(c.in.meta.Life.Context, func(ctx context.Context) (err error) {
			if c.gone.Load() {
				return context.Canceled
			}
			result, err = ask(ctx)
			return err
		})
		c.Post(func() {
			answer(result, err)
			c.EndRequest()
		})
	})
}
