package broker

import (
	"sync/atomic"
	"time"
)

// probe is a liveness check of a connection: a PING was sent, and any bytes that arrive answer it.
type probe struct {
	deadline time.Time
	done     func(alive bool)
}

// probeAll checks the connections whose producers or consumers are in the way of asking. done gets true if one of them is closed,
// or was found dead and closed now: a retry may then succeed, as the removal of its clients has been posted. Any goroutine.
//
// So a client that reconnects after a network failure is not refused as "busy", which it would take as final.
func probeAll(conns []*conn, asking *conn, done func(gone bool)) {
	if len(conns) == 0 {
		done(true) // it has left between the refusal and the question
		return
	}
	var waiting, gone atomic.Int32
	waiting.Store(int32(len(conns)))
	for _, c := range conns {
		answer := func(alive bool) {
			if !alive {
				gone.Add(1)
			}
			if waiting.Add(-1) == 0 {
				done(gone.Load() > 0)
			}
		}
		if c == asking {
			answer(true)
			continue
		}
		c.post(func() { c.probe(answer) })
	}
}

// probe sends a PING and waits for any sign of life. On the loop.
func (c *conn) probe(done func(alive bool)) {
	switch {
	case c.closed || c.ec.Closed():
		done(false)
	case c.readsPaused():
		done(true)
	default:
		now := time.Now()
		after := c.server.opts.ConnectionLivenessCheckTimeout
		c.probes = append(c.probes, probe{now.Add(after), done})
		c.ping(now)
		time.AfterFunc(after, func() { c.post(func() { c.checkProbes(time.Now()) }) })
	}
}

// alive answers all probes, because bytes have arrived.
func (c *conn) alive() {
	probes := c.probes
	c.probes = nil
	for _, p := range probes {
		p.done(true)
	}
}

// checkProbes closes the connection when a probe has timed out; handler.Closed then answers the probe.
func (c *conn) checkProbes(now time.Time) {
	if len(c.probes) > 0 && c.readsPaused() {
		c.alive()
		return
	}
	for _, p := range c.probes {
		if !now.Before(p.deadline) && !c.closed {
			c.ec.Close(errReplaced)
			return
		}
	}
}
