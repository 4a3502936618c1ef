package pulsar

import (
	"geminga/pkg/messaging/protocol"
	"geminga/pkg/sys/eventloop"
)

// PING is answered with PONG.
func handlePing(c *conn, _ *eventloop.Root) error {
	c.state.buf = protocol.AppendPong(c.state.buf[:0])
	c.write(c.state.buf)
	return nil
}

func handlePong(c *conn, _ *eventloop.Root) error {
	c.alive()
	return nil
}
