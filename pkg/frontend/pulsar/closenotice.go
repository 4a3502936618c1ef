package pulsar

import (
	"slices"
	"time"

	"geminga/pkg/broker/ownership"
	"geminga/pkg/broker/serving"
	"geminga/pkg/messaging/protocol"
	"geminga/rpc/pulsarpb"
)

// repeatCloseAfter is the time that the Go client gets to register a new producer or consumer. It ignores a CLOSE_* that comes
// earlier, and would then wait for ever. It also ignores a duplicate, so repeating is safe.
const repeatCloseAfter = 2 * time.Second

// closeKey identifies a producer or a consumer of a connection.
type closeKey struct {
	closedBy pulsarpb.BaseCommand_Type
	id       uint64
}

// sendClose tells a client that the broker has closed its producer or consumer. If the bundle is being transferred, the
// command waits for that and names the next owner; else the client looks the topic up.
func (c *conn) sendClose(what pulsarpb.BaseCommand_Type, id uint64, lt *serving.Loaded) {
	send := func(next ownership.Endpoints) {
		reused := c.consumers[id] != nil
		if what == pulsarpb.BaseCommand_CLOSE_PRODUCER {
			reused = c.producers[id] != nil
		}
		if !reused && !c.IsClosed {
			c.state.buf = protocol.AppendClose(c.state.buf[:0], what, id, next.Plain, next.TLS)
			c.write(c.state.buf)
		}
	}
	key := closeKey{what, id}
	delete(c.repeatCloses, key) // the client has come back since that notice
	repeat := func() {
		if c.repeatCloses[key] == lt {
			delete(c.repeatCloses, key)
			send(ownership.Endpoints{})
		}
	}
	tell := func(next ownership.Endpoints) {
		send(next)
		if c.isGoClient() && time.Since(c.lastOpened) < repeatCloseAfter {
			if c.repeatCloses == nil {
				c.repeatCloses = map[closeKey]*serving.Loaded{}
			}
			c.repeatCloses[key] = lt
			time.AfterFunc(repeatCloseAfter, func() { c.Post(repeat) })
		}
	}
	later := func(addresses map[string]ownership.Endpoints) { c.Post(func() { tell(c.addressAmong(addresses)) }) }
	if addresses, known := lt.Bundle.NextOwner(later); known {
		tell(c.addressAmong(addresses)) // not posted: at a shutdown this turn may be the connection's last
	}
}

// addressAmong chooses the address of the client's listener, and none if that listener is unknown: a lookup costs less than an
// unreachable address.
func (c *conn) addressAmong(byListener map[string]ownership.Endpoints) ownership.Endpoints {
	if c.lookedUp {
		return byListener[c.lookupListener]
	}
	for name := range c.server.listeners.OuterListeners() {
		if !slices.ContainsFunc(slices.Concat(c.server.own.BindAddresses, c.server.own.BindAddressesTLS), func(b BindAddress) bool {
			return b.Listener == name
		}) {
			return ownership.Endpoints{} // the clients of that listener may come by any port
		}
	}
	return byListener[c.Listener]
}

// topicClosed is called on the loop when a topic has closed one of the connection's producers or consumers.
func (c *conn) topicClosed(what pulsarpb.BaseCommand_Type, id uint64) {
	if c.IsClosed {
		return
	}
	if what == pulsarpb.BaseCommand_CLOSE_PRODUCER {
		c.producerClosed(id)
	} else {
		c.consumerClosed(id)
	}
}

func (c *conn) producerClosed(id uint64) {
	p := c.producers[id]
	if p == nil {
		return
	}
	switch p.state {
	case opening:
		p.closeReason = ownership.ErrMoved
	case closing: // SUCCESS is on its way
	case ready:
		delete(c.producers, id)
		if c.closedProducers == nil {
			c.closedProducers = make(map[uint64]struct{})
		}
		c.closedProducers[id] = struct{}{}
		p.detach(nil)
		c.sendClose(pulsarpb.BaseCommand_CLOSE_PRODUCER, id, p.Loaded)
	}
}

func (c *conn) consumerClosed(id uint64) {
	k := c.consumers[id]
	if k == nil {
		return
	}
	switch k.state {
	case opening:
		k.closeReason = ownership.ErrMoved
	case closing:
	case ready:
		delete(c.consumers, id)
		k.detach(nil)
		c.sendClose(pulsarpb.BaseCommand_CLOSE_CONSUMER, id, k.loaded)
	}
}
