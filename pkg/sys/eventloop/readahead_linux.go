package eventloop

import (
	"errors"
	"io"
	"os"
	"syscall"
)

// tlsReadSize takes a request of several records with one call.
const tlsReadSize = 64 << 10

// readAhead reads a socket in larger pieces than crypto/tls asks for. It has a buffer only while there are bytes in it.
type readAhead struct {
	raw  syscall.RawConn
	fill func(fd uintptr) bool
	wait paceWait
	root *Root
	rest []byte
	err  error
}

func (r *readAhead) empty() bool { return r.root == nil }

func (r *readAhead) read(s *tlsSocket, b []byte) (n int, err error) {
	if r.empty() && !s.established || !s.isSocket() {
		return s.Conn.Read(b)
	}
	if err := r.prepare(s); err != nil {
		return 0, err
	}
	for r.empty() && r.err == nil {
		if err := r.raw.Read(r.fill); err != nil {
			return 0, err
		}
	}
	n = copy(b, r.rest)
	r.rest = r.rest[n:]
	if len(r.rest) == 0 {
		r.drop()
	}
	return n, r.err
}

// isSocket is false on a network in memory, whose connections are neither read ahead nor paced.
func (s *tlsSocket) isSocket() bool {
	_, ok := s.Conn.(syscall.Conn)
	return ok
}

func (r *readAhead) prepare(s *tlsSocket) (err error) {
	if r.raw == nil {
		r.raw, err = s.Conn.(syscall.Conn).SyscallConn()
		r.fill = func(fd uintptr) bool { return r.try(&s.group.pool, int(fd)) }
		r.wait.ready = r.wait.hasInput
	}
	return err
}

// try reads without waiting, and returns false if the socket is empty.
func (r *readAhead) try(p *pool, fd int) bool {
	r.root = p.get(tlsReadSize)
	n, err := receive(fd, r.root.buf)
	if n > 0 {
		r.rest = r.root.buf[:n]
		return true
	}
	r.drop()
	switch {
	case errors.Is(err, syscall.EAGAIN):
		return false
	case err == nil:
		r.err = io.EOF
	default:
		r.err = os.NewSyscallError("read", err)
	}
	return true
}

func (r *readAhead) drop() {
	if r.root != nil {
		r.root.releaseHold()
		r.root, r.rest = nil, nil
	}
}
