package eventloop

import "time"

// SetPace makes the loops read their paced connections once every d, all at the same moment, so that what has arrived meanwhile
// shares one wake-up. With 0 they are read at once, like the others. Any goroutine.
func (g *Group) SetPace(d time.Duration) { g.pace.Store(int64(d)) }

// Pace returns what SetPace has set. Any goroutine.
func (g *Group) Pace() time.Duration { return time.Duration(g.pace.Load()) }

// CanPace reports whether SetPaced has an effect: only Linux paces, on epoll and with TLS.
func (c *Conn) CanPace() bool { return c.paceable() != nil }

// SetPaced says whether the input of the connection may wait for the group's pace. Loop only, and not in Handler.Opened.
func (c *Conn) SetPaced(paced bool) {
	c.assertOnLoop()
	if link := c.paceable(); link != nil && !c.closed {
		link.setPaced(paced)
	}
}

type paceable interface{ setPaced(bool) }

func (c *Conn) paceable() paceable {
	var link any = c.transport
	if k, ok := link.(*netTransport); ok && k.tls != nil {
		link = &k.tls.socket
	}
	p, _ := link.(paceable)
	return p
}
