package testkit

import (
	"context"
	"io"
	"net"
	"os"
	"sync"
	"syscall"
	"testing"
	"time"

	"google.golang.org/grpc"
)

// Net is an in-memory network that works in virtual time. Addresses have the form host:1. A cut silently delays the traffic
// in one direction until it is healed.
type Net struct {
	mu     sync.Mutex
	hosts  map[string]*Listener
	cut    map[[2]string]bool
	mended chan struct{} // closed at each change of cut
}

// NewNet returns a network without hosts.
func NewNet() *Net {
	return &Net{hosts: map[string]*Listener{}, cut: map[[2]string]bool{}, mended: make(chan struct{})}
}

// SetCut cuts or heals one direction between two hosts.
func (n *Net) SetCut(from, to string, cut bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.cut[[2]string{from, to}] = cut
	close(n.mended)
	n.mended = make(chan struct{})
}

// pass waits until a direction is not cut. It returns false if done closes first.
func (n *Net) pass(from, to string, done <-chan struct{}) bool {
	for {
		n.mu.Lock()
		cut, mended := n.cut[[2]string{from, to}], n.mended
		n.mu.Unlock()
		if !cut {
			return true
		}
		select {
		case <-mended:
		case <-done:
			return false
		}
	}
}

// Listen opens the port of a host.
func (n *Net) Listen(host string) *Listener {
	l := &Listener{net: n, host: host, accept: make(chan net.Conn), closed: make(chan struct{}), conns: map[*simConn]bool{}}
	n.mu.Lock()
	defer n.mu.Unlock()
	n.hosts[host] = l
	return l
}

// Redirect routes a stopped host's address to another listener, until the host listens again.
func (n *Net) Redirect(host string, to *Listener) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.hosts[host] = to
}

// Dialer returns the dial function of a host.
func (n *Net) Dialer(from string) func(context.Context, string) (net.Conn, error) {
	return func(ctx context.Context, addr string) (net.Conn, error) {
		to, _, err := net.SplitHostPort(addr)
		if err != nil {
			return nil, err
		}
		if !n.pass(from, to, ctx.Done()) || !n.pass(to, from, ctx.Done()) {
			return nil, ctx.Err()
		}
		n.mu.Lock()
		l := n.hosts[to]
		n.mu.Unlock()
		if l == nil {
			return nil, &net.OpError{Op: "dial", Net: "sim", Err: os.NewSyscallError("connect", syscall.ECONNREFUSED)}
		}
		there, back := newSimPipe(), newSimPipe()
		here := &simConn{net: n, from: from, to: to, in: back, out: there, gone: make(chan struct{})}
		remote := &simConn{net: n, from: to, to: from, in: there, out: back, gone: make(chan struct{})}
		l.keep(remote)
		select {
		case l.accept <- remote:
			return here, nil
		case <-l.closed:
			return nil, &net.OpError{Op: "dial", Net: "sim", Err: os.NewSyscallError("connect", syscall.ECONNREFUSED)}
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
}

// Listener is a host's only port.
type Listener struct {
	net    *Net
	host   string
	accept chan net.Conn
	once   sync.Once
	closed chan struct{}

	mu    sync.Mutex
	conns map[*simConn]bool
}

func (l *Listener) keep(c *simConn) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.conns[c] = true
}

// Kill closes the port and resets all connections, as the kernel does when a process is gone.
func (l *Listener) Kill() {
	_ = l.Close()
	l.mu.Lock()
	defer l.mu.Unlock()
	for c := range l.conns {
		_ = c.Close()
	}
}

// Accept implements net.Listener.
func (l *Listener) Accept() (net.Conn, error) {
	select {
	case c := <-l.accept:
		return c, nil
	case <-l.closed:
		return nil, net.ErrClosed
	}
}

// Close implements net.Listener.
func (l *Listener) Close() error {
	l.once.Do(func() {
		close(l.closed)
		l.net.mu.Lock()
		defer l.net.mu.Unlock()
		if l.net.hosts[l.host] == l {
			delete(l.net.hosts, l.host)
		}
	})
	return nil
}

// Addr implements net.Listener.
func (l *Listener) Addr() net.Addr { return SimAddr(l.host) }

// SimAddr is an address of a Net.
type SimAddr string

// Network implements net.Addr.
func (a SimAddr) Network() string { return "sim" }

// String implements net.Addr.
func (a SimAddr) String() string { return string(a) + ":1" }

// simConn is one end of a connection.
type simConn struct {
	net      *Net
	from, to string
	in, out  *simPipe
	once     sync.Once
	gone     chan struct{}
}

func (c *simConn) Read(p []byte) (int, error) { return c.in.read(p) }

func (c *simConn) Write(p []byte) (int, error) {
	if !c.net.pass(c.from, c.to, c.gone) {
		return 0, net.ErrClosed
	}
	return c.out.write(p)
}

func (c *simConn) Close() error {
	c.once.Do(func() {
		close(c.gone)
		c.in.close()
		c.out.close()
	})
	return nil
}

func (c *simConn) LocalAddr() net.Addr               { return SimAddr(c.from) }
func (c *simConn) RemoteAddr() net.Addr              { return SimAddr(c.to) }
func (c *simConn) SetWriteDeadline(time.Time) error  { return nil } // a write waits for room only, and readers always read
func (c *simConn) SetDeadline(t time.Time) error     { return c.SetReadDeadline(t) }
func (c *simConn) SetReadDeadline(t time.Time) error { c.in.setDeadline(t); return nil }

// simPipe is one direction.
type simPipe struct {
	mu       sync.Mutex
	change   *sync.Cond
	buf      []byte
	closed   bool
	deadline time.Time
	timer    *time.Timer
}

const simWindow = 64 << 10

func newSimPipe() *simPipe {
	p := &simPipe{}
	p.change = sync.NewCond(&p.mu)
	return p
}

func (p *simPipe) read(b []byte) (int, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for len(p.buf) == 0 {
		switch {
		case p.closed:
			return 0, io.EOF
		case !p.deadline.IsZero() && !time.Now().Before(p.deadline):
			return 0, os.ErrDeadlineExceeded
		}
		p.change.Wait()
	}
	n := copy(b, p.buf)
	p.buf = p.buf[n:]
	p.change.Broadcast()
	return n, nil
}

func (p *simPipe) write(b []byte) (int, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for len(p.buf) > simWindow && !p.closed {
		p.change.Wait()
	}
	if p.closed {
		return 0, io.ErrClosedPipe
	}
	p.buf = append(p.buf, b...)
	p.change.Broadcast()
	return len(b), nil
}

func (p *simPipe) close() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.closed = true
	if p.timer != nil {
		p.timer.Stop()
	}
	p.change.Broadcast()
}

func (p *simPipe) setDeadline(t time.Time) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.deadline = t
	if p.timer != nil {
		p.timer.Stop()
		p.timer = nil
	}
	if !t.IsZero() && !p.closed {
		p.timer = time.AfterFunc(time.Until(t), p.change.Broadcast)
	}
	p.change.Broadcast()
}

// ServeOn runs a gRPC server on a host. stop ends it, and calls also before it waits.
func ServeOn(n *Net, host string, server *grpc.Server, also func()) (stop func()) {
	port := n.Listen(host)
	served := make(chan struct{})
	go func() {
		defer close(served)
		_ = server.Serve(port) // ends with Stop
	}()
	return func() {
		server.Stop()
		port.Kill()
		also()
		<-served
	}
}

// portsGiven keeps a new bookie off the port of one that another test has stopped for a while.
var portsGiven sync.Map //nolint:gochecknoglobals // ports belong to the process

// Listen opens a real port.
func Listen(t testing.TB, addr string) net.Listener {
	t.Helper()
	l, err := net.Listen("tcp", addr)
	if err != nil {
		t.Fatal(err)
	}
	if _, given := portsGiven.LoadOrStore(l.Addr().String(), true); given && addr != l.Addr().String() {
		_ = l.Close()
		return Listen(t, addr)
	}
	t.Cleanup(func() { portsGiven.Delete(l.Addr().String()) })
	return l
}
