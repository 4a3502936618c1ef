package pulsar

import (
	"context"
	"errors"
	"fmt"
	"math"
	"time"

	"geminga/pkg/broker/ingress"
	"geminga/pkg/broker/serving"
	"geminga/pkg/messaging/protocol"
	"geminga/pkg/security/auth"
	"geminga/pkg/sys/eventloop"
	"geminga/pkg/transactions/txn"
	"geminga/rpc/pulsarpb"
)

// conn is the state of one connection. Loop-owned; what other goroutines may touch is in sink.
//
//	accepted ──CONNECT──▶ connected ──CLOSE_*, SEND, …──▶ connected
//	    │                     │
//	    └─deadline, bad bytes─┴──▶ closed: producers and consumers are removed from their topics
type conn struct {
	*ingress.Conn
	server *Frontend
	state  *loopState
	sink   sink

	connected      bool
	brokerEntries  bool  // is sent entries with the broker's metadata
	sourceReceipts bool  // see conn.bySource
	version        int32 // of the protocol, the older of both sides'
	clientVersion  string
	limit          sizeLimit
	opened         time.Time
	pinged         time.Time // zero: no PING is unanswered
	probes         []probe

	identity auth.Identity // set before connected; its roles never change
	auth     authState

	grantsChecked int64 // Authorizer.GrantChanges at the last closeRevoked

	lastEnded txn.ID // the last transaction whose end it was told

	lookedUp       bool
	lookupListener string // of its last LOOKUP

	producers map[uint64]*producer
	consumers map[uint64]*consumer
	watchers  map[uint64]*watcher
	followers map[followerKey]*follower
	// closedProducers holds ids of producers that we closed while the client may still have sends in flight for them.
	closedProducers map[uint64]struct{}

	lastOpened   time.Time                    // of any producer or consumer
	repeatCloses map[closeKey]*serving.Loaded // CLOSE_* commands that will be sent again
}

func (s *Frontend) newConn(l *ingress.Conn) ingress.Session {
	c := &conn{Conn: l, server: s, state: s.states[l.IO.Loop().Index()], opened: l.IO.Loop().Now()}
	c.sink.c, c.identity = c, identityOf(l.IO.RemoteAddr())
	return c
}

// Produces implements session.
func (c *conn) Produces() bool { return len(c.producers) > 0 }

// Consumes implements session.
func (c *conn) Consumes() bool { return len(c.consumers) > 0 }

// Writable implements session.
func (c *conn) Writable() { c.sink.resumeIfWritable() }

// Closed implements session.
func (c *conn) Closed() {
	for _, p := range c.producers {
		p.detach(nil)
	}
	for _, k := range c.consumers {
		k.detach(nil)
	}
	for id := range c.watchers {
		c.closeWatcher(id)
	}
	for key := range c.followers {
		c.stopFollower(key, context.Canceled)
	}
	for _, p := range c.probes {
		p.done(false)
	}
	c.auth.stop()
	c.producers, c.consumers, c.probes = nil, nil, nil
}

// warn logs a problem with this connection, at a limited rate.
func (c *conn) warn(k ingress.WarningKind, text string, args ...any) {
	c.Conn.Warn(k, text, append([]any{"client", c.clientVersion}, args...)...)
}

// Data implements session: it handles the complete frames.
func (c *conn) Data(root *eventloop.Root, data []byte) (consumed, need int, err error) {
	c.pinged = time.Time{}
	c.heard()
	maxFrame := c.maxFrame()
	for c.MayHandleFrame() {
		rest := data[consumed:]
		size, err := protocol.FrameSize(rest, maxFrame)
		if err != nil {
			return consumed, 0, c.malformed(err, rest)
		}
		if size == 0 || size > len(rest) {
			return consumed, needed(size, len(rest)), nil
		}
		if err := c.frame(root, rest[:size:size]); err != nil {
			if errors.Is(err, errThrottled) {
				return consumed, 0, nil
			}
			return consumed, 0, err
		}
		consumed += size
		c.CountFrame()
	}
	// Throttled. The loop must know whether a whole frame is waiting, or only a part.
	size, err := protocol.FrameSize(data[consumed:], maxFrame)
	if rest := len(data) - consumed; err == nil && (size == 0 || size > rest) {
		return consumed, needed(size, rest), nil
	}
	return consumed, 0, nil
}

// needed returns how many bytes of a frame must be buffered before it is worth parsing again. If not even its size is known
// (0), it asks for one byte more: a loop that holds its reads finishes a frame only if it knows that something is missing.
func needed(size, have int) int {
	if size == 0 && have > 0 {
		return have + 1
	}
	return size
}

// Tick implements session: deadlines and keep-alive.
func (c *conn) Tick(now time.Time) {
	o := c.server.opts
	c.checkProbes(now)
	c.checkExpiry(now)
	c.closeRevoked()
	quiet := now.Sub(c.IO.LastRead())
	switch {
	case c.auth.refusal != nil:
		if now.Sub(c.opened) > c.server.own.HandshakeTimeout {
			c.IO.Close(c.auth.refusal)
		}
	case !c.connected && c.ReadsPaused():
		c.opened = now
	case !c.connected:
		if now.Sub(c.opened) > c.server.own.HandshakeTimeout {
			c.warn(ingress.KindHandshake, "connection closed: no CONNECT in time")
			c.IO.Close(errHandshake)
		}
	case c.ReadsPaused():
		c.pinged = time.Time{}
	case !c.pinged.IsZero():
		if now.Sub(c.pinged) > o.KeepAliveInterval {
			c.warn(ingress.KindKeepAlive, "connection closed: no answer to PING", "quiet", quiet)
			c.IO.Close(errKeepAlive)
		}
	case quiet > o.KeepAliveInterval:
		c.ping(now)
	}
}

func (c *conn) ping(now time.Time) {
	c.pinged = now
	c.state.buf = protocol.AppendPing(c.state.buf[:0])
	c.write(c.state.buf)
}

// frame handles one frame.
func (c *conn) frame(root *eventloop.Root, b []byte) error {
	f := &c.state.frame
	if err := f.Parse(b); err != nil {
		return c.malformed(err, b)
	}
	var cmd *command
	if f.Type >= 0 && int(f.Type) < len(c.server.commands) {
		cmd = &c.server.commands[f.Type]
	}
	if cmd == nil || cmd.needs == "" {
		return c.violation("unexpected command", "command", f.Type.String())
	}
	if c.auth.refusal != nil {
		return c.refuseFrame(cmd, b)
	}
	if !c.connected && f.Type != pulsarpb.BaseCommand_CONNECT {
		return c.violation("command before CONNECT", "command", f.Type.String())
	}
	if f.Type != pulsarpb.BaseCommand_PING && f.Type != pulsarpb.BaseCommand_PONG {
		c.CountRequest()
	}
	if cmd.hot != nil {
		return cmd.hot(c, root)
	}
	var base pulsarpb.BaseCommand
	if err := f.Unmarshal(&base); err != nil {
		return c.malformed(err, b)
	}
	base.Type = f.Type.Enum() // a frame may name two types: authorize the one that is handled
	if cmd.needs != nothingMore && c.server.opts.Authorization.Enabled {
		return c.authorize(cmd, &base)
	}
	return cmd.handle(c, &base)
}

// write puts output in the connection's buffer.
func (c *conn) write(b []byte) {
	if len(b) > 0 && !c.IsClosed {
		c.IO.Write(b)
		if !c.IO.Writable() {
			c.sink.full.Store(true)
		}
	}
}

// reply sends a command that the generated code encodes.
func (c *conn) reply(cmd *pulsarpb.BaseCommand) {
	b, err := protocol.AppendCommand(c.state.buf[:0], cmd)
	if err != nil { // our bug: a required field is missing
		c.server.log.Error("answer does not encode", "error", err)
		return
	}
	c.state.buf = b
	c.write(b)
}

// noRequest is the request id of an ERROR about the connection as a whole.
const noRequest = math.MaxUint64

// fail answers a request with ERROR.
func (c *conn) fail(request uint64, err error) {
	code := c.server.errors.codeOf(err)
	c.server.log.Debug("request failed", "remote", c.Remote, "code", code, "error", err)
	c.state.buf = protocol.AppendError(c.state.buf[:0], request, code, c.server.errors.text(code, err))
	c.write(c.state.buf)
}

// succeed answers a request with SUCCESS.
func (c *conn) succeed(request uint64) {
	c.state.buf = protocol.AppendSuccess(c.state.buf[:0], request)
	c.write(c.state.buf)
}

// malformed logs why bytes from the wire do not parse, and returns the error that closes the connection.
func (c *conn) malformed(err error, data []byte) error {
	if f := protocol.Sniff(data); f != protocol.NotForeign && !c.connected {
		hint := "use the TLS port, pulsar+ssl://"
		if f == protocol.HTTP {
			hint = "use the web service port"
		}
		c.warn(ingress.KindForeign, fmt.Sprintf("connection closed: %s on the plain Pulsar port, %s", f, hint))
		return fmt.Errorf("%w: %s", errProtocol, f)
	}
	c.warn(kindOf(err), "connection closed: "+err.Error())
	return err
}

// violation logs a command that is not allowed now, and returns the error that closes the connection.
func (c *conn) violation(text string, args ...any) error {
	c.warn(ingress.KindOutOfOrder, "connection closed: "+text, args...)
	return fmt.Errorf("%w: %s", errProtocol, text)
}
