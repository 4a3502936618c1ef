package rawconn

import (
	"io"
	"net"
	"os"
	"sync"
	"syscall"
	"unsafe"

	"golang.org/x/sys/unix"
)

// maxRaw bounds the bytes of one raw call, and so the time for which it cannot be preempted.
const maxRaw = 256 << 10

// Wrap returns a connection that makes raw calls if c is a TCP connection, and else c.
func Wrap(c net.Conn) net.Conn {
	tcp, ok := c.(*net.TCPConn)
	if !ok {
		return c
	}
	raw, err := tcp.SyscallConn()
	if err != nil {
		return c
	}
	w := &conn{TCPConn: tcp, raw: raw}
	w.in.try, w.out.try = w.in.receive, w.out.send
	return w
}

type conn struct {
	*net.TCPConn
	raw     syscall.RawConn
	in, out transfer
}

// transfer is the state of one Read or Write. It lives in the connection, so that a call allocates nothing.
type transfer struct {
	mu    sync.Mutex
	try   func(fd uintptr) (done bool)
	p     []byte
	n     int
	errno syscall.Errno
}

func (c *conn) Read(p []byte) (int, error) {
	if len(p) == 0 {
		return 0, nil
	}
	n, err := c.in.run(p[:min(len(p), maxRaw)], c.raw.Read)
	if n == 0 && err == nil {
		return 0, io.EOF
	}
	return n, c.describe("read", err)
}

func (c *conn) Write(p []byte) (int, error) {
	if len(p) == 0 || len(p) > maxRaw {
		return c.TCPConn.Write(p)
	}
	n, err := c.out.run(p, c.raw.Write)
	return n, c.describe("write", err)
}

// describe gives an error the form that it has in package net.
func (c *conn) describe(op string, err error) error {
	switch e := err.(type) { //nolint:errorlint // run returns these two unwrapped
	case syscall.Errno:
		return &net.OpError{Op: op, Net: "tcp", Source: c.LocalAddr(), Addr: c.RemoteAddr(), Err: os.NewSyscallError(op, e)}
	case *net.OpError:
		e.Op = op
	}
	return err
}

func (t *transfer) run(p []byte, whenReady func(func(uintptr) bool) error) (int, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.p, t.n, t.errno = p, 0, 0
	err := whenReady(t.try)
	t.p = nil
	if err == nil && t.errno != 0 {
		err = t.errno
	}
	return t.n, err
}

func (t *transfer) receive(fd uintptr) bool {
	t.call(unix.SYS_RECVFROM, fd, 0)
	return t.errno != syscall.EAGAIN
}

func (t *transfer) send(fd uintptr) bool {
	for t.errno = 0; t.errno == 0 && t.n < len(t.p); {
		t.call(unix.SYS_SENDTO, fd, syscall.MSG_NOSIGNAL)
	}
	return t.errno != syscall.EAGAIN
}

// call moves as much of the rest of p as the kernel will.
func (t *transfer) call(number, fd, flags uintptr) {
	var n uintptr
	for t.errno = syscall.EINTR; t.errno == syscall.EINTR; {
		n, _, t.errno = syscall.RawSyscall6(number, fd, uintptr(unsafe.Pointer(&t.p[t.n])), uintptr(len(t.p)-t.n), flags, 0, 0)
	}
	if t.errno == 0 {
		t.n += int(n)
	}
}
