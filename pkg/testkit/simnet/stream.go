package simnet

import (
	"io"
	"net"
	"os"
	"slices"
	"sync"
	"syscall"
	"time"
)

// bufferSize is what the kernels at both ends hold together for one direction.
const bufferSize = 1 << 20

// signal wakes a goroutine that waits for a change of state. With several waiters, each passes it on.
type signal struct {
	wake    chan struct{}
	timer   *time.Timer
	waiters int
}

func newSignal() signal { return signal{wake: make(chan struct{}, 1)} }

func (s *signal) notify() {
	if s.waiters > 0 {
		select {
		case s.wake <- struct{}{}:
		default:
		}
	}
}

// await releases mu until notify is called or, unless it is zero, a time has come. It may also return early.
func (s *signal) await(mu *sync.Mutex, until time.Time) {
	timer := s.timer
	s.timer = nil
	s.waiters++
	mu.Unlock()
	switch {
	case until.IsZero():
		<-s.wake
	case timer == nil:
		timer = time.NewTimer(time.Until(until))
		s.awaitEither(timer)
	default:
		timer.Reset(time.Until(until))
		s.awaitEither(timer)
	}
	mu.Lock()
	s.waiters--
	s.timer = timer
}

func (s *signal) awaitEither(timer *time.Timer) {
	select {
	case <-s.wake:
		timer.Stop()
	case <-timer.C:
	}
}

// segment is bytes on their way, or the end of a stream.
type segment struct {
	data    []byte
	end     error     // io.EOF or ECONNRESET
	arrival time.Time // zero: a cut holds it back
}

// pipe is one direction of a connection.
type pipe struct {
	link     *link
	segments []segment
	size     int
	unheard  bool // the host of its reader has no power

	readable, writable signal
}

func newPipe(l *link) *pipe { return &pipe{link: l, readable: newSignal(), writable: newSignal()} }

func (p *pipe) sendLocked(s segment) {
	if p.link.cut {
		p.link.held[p] = struct{}{}
	} else {
		s.arrival = p.link.arrival()
	}
	p.segments = append(p.segments, s)
	p.size += len(s.data)
	if len(p.segments) == 1 {
		p.readable.notify()
	}
}

func (p *pipe) releaseLocked() {
	for i := range p.segments {
		if p.segments[i].arrival.IsZero() {
			p.segments[i].arrival = p.link.arrival()
		}
	}
	p.readable.notify()
}

// dropHeldLocked loses what has not left the writer's host.
func (p *pipe) dropHeldLocked() {
	p.segments = slices.DeleteFunc(p.segments, func(s segment) bool { return s.arrival.IsZero() })
}

// takeLocked copies what has arrived. Otherwise it returns the end of the stream, or when to look again.
func (p *pipe) takeLocked(b []byte, now time.Time) (n int, next time.Time, end error) {
	for len(p.segments) > 0 && n < len(b) {
		s := &p.segments[0]
		if s.arrival.IsZero() || s.arrival.After(now) {
			next = s.arrival
			break
		}
		if s.end != nil {
			end = s.end
			break
		}
		copied := copy(b[n:], s.data)
		n += copied
		s.data = s.data[copied:]
		if len(s.data) == 0 {
			*s = segment{}
			p.segments = p.segments[1:]
		}
	}
	p.size -= n
	return n, next, end
}

// conn is one end of a stream.
type conn struct {
	process       *Process
	peer          *conn
	local, remote *net.TCPAddr
	in, out       *pipe

	closed, closedWrite         bool
	reset                       bool // it has sent one
	readDeadline, writeDeadline time.Time
}

func earlier(a, b time.Time) time.Time {
	if a.IsZero() || !b.IsZero() && b.Before(a) {
		return b
	}
	return a
}

func isOver(deadline, now time.Time) bool { return !deadline.IsZero() && !deadline.After(now) }

func (c *conn) Read(b []byte) (int, error) {
	mu := &c.process.host.net.mu
	mu.Lock()
	defer mu.Unlock()
	defer c.in.readable.notify()
	for {
		now := time.Now()
		switch {
		case c.closed:
			return 0, opError("read", net.ErrClosed)
		case isOver(c.readDeadline, now):
			return 0, opError("read", os.ErrDeadlineExceeded)
		}
		n, next, end := c.in.takeLocked(b, now)
		switch {
		case n > 0 || len(b) == 0:
			c.in.writable.notify()
			return n, nil
		case end == io.EOF: //nolint:errorlint // it is our own constant
			return 0, end
		case end != nil:
			return 0, opError("read", end)
		}
		c.in.readable.await(mu, earlier(next, c.readDeadline))
	}
}

func (c *conn) Write(b []byte) (written int, _ error) {
	mu := &c.process.host.net.mu
	mu.Lock()
	defer mu.Unlock()
	defer c.out.writable.notify()
	for {
		now, resetAt := time.Now(), c.resetArrivalLocked()
		switch room := bufferSize - c.out.size; {
		case c.closed:
			return written, opError("write", net.ErrClosed)
		case isOver(c.writeDeadline, now):
			return written, opError("write", os.ErrDeadlineExceeded)
		case c.closedWrite || isOver(resetAt, now):
			return written, opError("write", syscall.EPIPE)
		case written == len(b):
			return written, nil
		case room > 0:
			n := min(room, len(b)-written)
			c.out.sendLocked(segment{data: slices.Clone(b[written : written+n])})
			c.provokeResetLocked()
			written += n
			if written == len(b) {
				return written, nil
			}
		default:
			c.out.writable.await(mu, earlier(earlier(resetAt, c.writeDeadline), c.recheckLocked(now)))
		}
	}
}

// recheckLocked has a blocked writer look again while a cut holds the peer's reset back.
func (c *conn) recheckLocked(now time.Time) time.Time {
	if c.peer.reset {
		return now.Add(time.Second)
	}
	return time.Time{}
}

func (c *conn) provokeResetLocked() {
	if c.peer.closed && !c.out.unheard {
		c.peer.resetLocked()
	}
}

// resetArrivalLocked returns when the peer's reset arrives, or zero if that is not known.
func (c *conn) resetArrivalLocked() time.Time {
	if all := c.in.segments; c.peer.reset && len(all) > 0 {
		return all[len(all)-1].arrival
	}
	return time.Time{}
}

func (c *conn) Close() error {
	c.process.host.net.mu.Lock()
	defer c.process.host.net.mu.Unlock()
	if c.closed {
		return opError("close", net.ErrClosed)
	}
	c.closeLocked()
	c.hangUpLocked()
	return nil
}

func (c *conn) closeLocked() {
	c.closed = true
	delete(c.process.conns, c)
	c.in.readable.notify()
	c.out.writable.notify()
}

// hangUpLocked tells the peer of a close. As on Linux, input that nobody has read makes that a reset.
func (c *conn) hangUpLocked() {
	if c.in.size > 0 {
		c.resetLocked()
	} else {
		c.out.sendLocked(segment{end: io.EOF})
	}
}

func (c *conn) resetLocked() {
	if !c.reset {
		c.reset = true
		c.out.sendLocked(segment{end: syscall.ECONNRESET})
		c.in.writable.notify()
	}
}

// CloseWrite is that of net.TCPConn.
func (c *conn) CloseWrite() error {
	c.process.host.net.mu.Lock()
	defer c.process.host.net.mu.Unlock()
	if c.closed {
		return opError("close", net.ErrClosed)
	}
	c.closedWrite = true
	c.out.sendLocked(segment{end: io.EOF})
	return nil
}

func (c *conn) LocalAddr() net.Addr  { return c.local }
func (c *conn) RemoteAddr() net.Addr { return c.remote }

func (c *conn) SetDeadline(t time.Time) error {
	_ = c.SetReadDeadline(t) // never fails
	return c.SetWriteDeadline(t)
}

func (c *conn) SetReadDeadline(t time.Time) error {
	c.process.host.net.mu.Lock()
	defer c.process.host.net.mu.Unlock()
	c.readDeadline = t
	c.in.readable.notify()
	return nil
}

func (c *conn) SetWriteDeadline(t time.Time) error {
	c.process.host.net.mu.Lock()
	defer c.process.host.net.mu.Unlock()
	c.writeDeadline = t
	c.out.writable.notify()
	return nil
}
