package broker

import (
	"slices"
	"time"

	"geminga/pkg/protocol"
	"geminga/rpc/pulsarpb"
)

// repeatCloseAfter is the time that the Go client is given to register what it has opened. Until then it drops a notice of
// closing, and that producer or consumer would wait for ever. It also drops a second notice, so one too many does no harm.
const repeatCloseAfter = 2 * time.Second

// handle names a producer or a consumer of a connection.
type handle struct {
	closedBy pulsarpb.BaseCommand_Type
	id       uint64
}

// sendClose tells a client that a producer or consumer of its is closed and may be opened again: at the next owner if the
// bundle is departing, else where a lookup says.
func (c *conn) sendClose(what pulsarpb.BaseCommand_Type, id uint64, h *hosted) {
	send := func(next Endpoints) {
		reused := c.consumers[id] != nil
		if what == pulsarpb.BaseCommand_CLOSE_PRODUCER {
			reused = c.producers[id] != nil
		}
		if !reused && !c.closed {
			c.state.buf = protocol.AppendClose(c.state.buf[:0], what, id, next.Plain, next.TLS)
			c.write(c.state.buf)
		}
	}
	key := handle{what, id}
	delete(c.repeats, key) // the client has come back since that notice
	repeat := func() {
		if c.repeats[key] == h {
			delete(c.repeats, key)
			send(Endpoints{})
		}
	}
	tell := func(next Endpoints) {
		send(next)
		if c.isGoClient() && time.Since(c.lastOpened) < repeatCloseAfter {
			if c.repeats == nil {
				c.repeats = map[handle]*hosted{}
			}
			c.repeats[key] = h
			time.AfterFunc(repeatCloseAfter, func() { c.post(repeat) })
		}
	}
	dep := h.bundle.departure.Load()
	if dep == nil {
		tell(Endpoints{})
		return
	}
	later := func(addresses map[string]Endpoints) { c.post(func() { tell(c.addressAmong(addresses)) }) }
	if addresses, over := dep.outcome(later); over {
		tell(c.addressAmong(addresses)) // not posted: at a shutdown this turn may be the connection's last
	}
}

// addressAmong chooses by the client's listener. It chooses none if that is not known: a lookup costs less than an address
// that cannot be reached.
func (c *conn) addressAmong(byListener map[string]Endpoints) Endpoints {
	if c.lookedUp {
		return byListener[c.lookupListener]
	}
	for name := range c.server.listeners.outerListeners() {
		if !slices.ContainsFunc(c.server.listeners.urls.Load().bound, func(p boundPort) bool { return p.listener == name }) {
			return Endpoints{} // the clients of that listener may come by any port
		}
	}
	return byListener[c.listener()]
}
