package broker

import "context"

// On a transient problem a request waits rather than fails: the clients for C++, Python, Node and Rust take
// TooManyRequests as final, DotPulsar MetadataError.

// beginRequest counts a request that is answered later; endRequest must follow. At the limit the connection is throttled. On the loop.
func (c *conn) beginRequest() {
	if c.requests++; c.requests == c.server.opts.Limits.Requests {
		c.throttle(throttleRequests)
	}
}

func (c *conn) endRequest() {
	c.requests--
	c.resumeRequests()
}

func (c *conn) resumeRequests() {
	if most := c.server.opts.Limits.Requests; !c.authorizing && (most <= 0 || c.requests < most) {
		c.unthrottle(throttleRequests)
	}
}

// askMetadata serves a request that needs the metadata but no open topic. ask may block: it runs on a goroutine of its own,
// within maxConcurrentLookupRequest, and is retried after retryable errors. answer runs on the loop.
func askMetadata[T any](c *conn, ask func(context.Context) (T, error), answer func(T, error)) {
	c.beginRequest()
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
			c.endRequest()
		})
	})
}
