package eventloop

import (
	"errors"
	"net"
	"time"
)

const (
	acceptBackoffMin = 5 * time.Millisecond
	acceptBackoffMax = time.Second
)

// acceptPortable accepts until the listener is closed.
func (g *Group) acceptPortable(ln net.Listener) error {
	return g.startAcceptor(ln, func() {
		wait := backoff{stop: g.stop}
		for {
			conn, err := ln.Accept()
			switch {
			case err == nil:
				wait.reset()
				_ = g.Serve(conn) // an error is counted, logged and means that conn is closed
			case errors.Is(err, net.ErrClosed):
				return
			default:
				g.warn(&g.limits.accept, "cannot accept connections", "error", err, "address", ln.Addr().String())
				if !wait.pause() {
					return
				}
			}
		}
	})
}

// backoff spaces out attempts to accept after a failure. The usual causes, no file descriptors or no memory, pass when
// other connections close.
type backoff struct {
	stop <-chan struct{}
	next time.Duration
}

func (b *backoff) reset() { b.next = 0 }

// pause waits, and returns false if the group is closed meanwhile.
func (b *backoff) pause() bool {
	b.next = min(max(2*b.next, acceptBackoffMin), acceptBackoffMax)
	timer := time.NewTimer(b.next)
	defer timer.Stop()
	select {
	case <-timer.C:
		return true
	case <-b.stop:
		return false
	}
}

// warningLimits has a limit for each kind of warning that clients can cause.
type warningLimits struct {
	accept, tooMany, handshake LogLimit
}

func (g *Group) warn(limit *LogLimit, message string, args ...any) {
	limit.Warn(g.options.Logger, time.Now(), message, args...)
}
