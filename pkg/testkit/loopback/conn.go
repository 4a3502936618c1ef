package loopback

import (
	"bytes"
	"io"
	"net"
	"os"
	"sync"
	"syscall"
	"time"
)

// window is how many bytes can be written that the other end has not read.
const window = 256 << 10

// conn is one end of a connection in memory. Unlike a net.Pipe it has buffers, so both ends can write before they read.
type conn struct {
	in, out       *stream
	local, remote net.Addr
}

// stream is one direction of a connection.
type stream struct {
	mu             sync.Mutex
	changed        sync.Cond
	data           bytes.Buffer
	writing        bool // a Write has begun, and is not to be mixed with another
	reader, writer side
}

type side struct {
	closed   bool
	deadline time.Time
	timer    *time.Timer
}

func connect(from, to net.Addr) (here, there *conn) {
	forth, back := &stream{}, &stream{}
	forth.changed.L, back.changed.L = &forth.mu, &back.mu
	return &conn{in: back, out: forth, local: from, remote: to}, &conn{in: forth, out: back, local: to, remote: from}
}

func (s *side) err() error {
	switch {
	case s.closed:
		return net.ErrClosed
	case !s.deadline.IsZero() && !time.Now().Before(s.deadline):
		return os.ErrDeadlineExceeded
	}
	return nil
}

func (c *conn) Read(b []byte) (int, error) {
	s := c.in
	s.mu.Lock()
	defer s.mu.Unlock()
	for s.reader.err() == nil {
		switch {
		case s.data.Len() > 0 || len(b) == 0:
			s.changed.Broadcast()
			return s.data.Read(b)
		case s.writer.closed:
			return 0, io.EOF
		}
		s.changed.Wait()
	}
	return 0, c.failed("read", s.reader.err())
}

func (c *conn) Write(b []byte) (n int, _ error) {
	s := c.out
	s.mu.Lock()
	defer s.mu.Unlock()
	for s.writing {
		s.changed.Wait()
	}
	s.writing = true
	defer s.changed.Broadcast()
	defer func() { s.writing = false }()
	for s.writer.err() == nil {
		if s.reader.closed {
			return n, c.failed("write", syscall.EPIPE)
		}
		fits := min(len(b)-n, window-s.data.Len())
		s.data.Write(b[n : n+fits])
		n += fits
		if n == len(b) {
			return n, nil
		}
		if fits > 0 {
			s.changed.Broadcast()
		}
		s.changed.Wait()
	}
	return n, c.failed("write", s.writer.err())
}

func (c *conn) failed(op string, err error) error {
	return &net.OpError{Op: op, Net: "tcp", Source: c.local, Addr: c.remote, Err: err}
}

func (c *conn) Close() error {
	c.in.close(&c.in.reader)
	return c.CloseWrite()
}

// CloseWrite lets the other end read to the end, and go on writing.
func (c *conn) CloseWrite() error {
	c.out.close(&c.out.writer)
	return nil
}

func (c *conn) LocalAddr() net.Addr  { return c.local }
func (c *conn) RemoteAddr() net.Addr { return c.remote }

func (c *conn) SetDeadline(t time.Time) error {
	c.in.limit(&c.in.reader, t)
	return c.SetWriteDeadline(t)
}

func (c *conn) SetReadDeadline(t time.Time) error {
	c.in.limit(&c.in.reader, t)
	return nil
}

func (c *conn) SetWriteDeadline(t time.Time) error {
	c.out.limit(&c.out.writer, t)
	return nil
}

func (s *stream) close(one *side) {
	s.mu.Lock()
	defer s.mu.Unlock()
	one.closed = true
	s.changed.Broadcast()
}

func (s *stream) limit(one *side, deadline time.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()
	one.deadline = deadline
	if one.timer != nil {
		one.timer.Stop()
	}
	if !deadline.IsZero() {
		one.timer = time.AfterFunc(time.Until(deadline), s.wake)
	}
}

func (s *stream) wake() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.changed.Broadcast()
}
