package pulsar

import (
	"time"
)

// probe is a liveness check of a connection: a PING was sent, and a PONG answers it. Other bytes may be the last of a client that
// has closed the connection, so they count only if it is still open at the deadline.
type probe struct {
	deadline time.Time
	heard    bool
	done     func(alive bool)
}

// Probe implements client.
func (c *conn) Probe(done func(alive bool)) { c.Post(func() { c.probe(done) }) }

// probe sends a PING and waits for the answer. On the loop.
func (c *conn) probe(done func(alive bool)) {
	switch {
	case c.IsClosed:
		done(false)
	case c.IO.Closed(): // Closed answers at the end of this turn, once it has posted the removal of the clients
		c.probes = append(c.probes, probe{done: done})
	default:
		now := time.Now()
		after := c.server.opts.ConnectionLivenessCheckTimeout
		c.probes = append(c.probes, probe{deadline: now.Add(after), heard: c.ReadsPaused(), done: done})
		c.ping(now)
		time.AfterFunc(after, func() { c.Post(func() { c.checkProbes(time.Now()) }) })
	}
}

// heard notes that bytes have arrived.
func (c *conn) heard() {
	for i := range c.probes {
		c.probes[i].heard = true
	}
}

// alive answers all probes.
func (c *conn) alive() {
	probes := c.probes
	c.probes = nil
	for _, p := range probes {
		p.done(true)
	}
}

// checkProbes closes the connection when a probe has timed out; Closed then answers the probe.
func (c *conn) checkProbes(now time.Time) {
	if c.ReadsPaused() {
		c.heard() // its silence means nothing
	}
	switch {
	case len(c.probes) == 0 || c.IO.Closed() || now.Before(c.probes[0].deadline):
	case c.probes[0].heard:
		c.alive()
	default:
		c.IO.Close(errReplaced)
	}
}
