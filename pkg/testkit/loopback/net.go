package loopback

import (
	"context"
	"net"
	"net/http"
	"net/http/httptest"
	"strconv"
	"sync"
	"syscall"
	"testing"

	"geminga/pkg/testkit/bubble"
)

// AnyPort is the address that asks for a free port.
const AnyPort = "127.0.0.1:0"

// noRealPort is where the ports in memory begin. Code that passes one to the kernel by mistake gets an error, and reaches nobody.
const noRealPort = 70000

// backlog is how many connections may wait to be accepted.
const backlog = 128

// nets has the Net of each running test.
var nets sync.Map //nolint:gochecknoglobals // a testing.T has no room for it

// Net is the network of one test.
type Net struct {
	t       testing.TB
	virtual bool

	mu        sync.Mutex
	listeners map[string]*listener
	lastPort  int
	dialed    uint16 // the port of the last client, which servers parse
}

// Of returns the network of a test, which is the same at each call.
func Of(t testing.TB) *Net {
	n, known := nets.LoadOrStore(t, &Net{t: t, virtual: bubble.Holds(t), listeners: map[string]*listener{}, lastPort: noRealPort})
	if !known {
		t.Cleanup(func() { nets.Delete(t) })
	}
	return n.(*Net)
}

// Listen opens a port, and closes it with the test at the latest.
func (n *Net) Listen(address string) net.Listener {
	n.t.Helper()
	l, err := n.listen(address)
	if err != nil {
		n.t.Fatal(err)
	}
	n.t.Cleanup(func() { _ = l.Close() })
	return l
}

func (n *Net) listen(address string) (net.Listener, error) {
	if !n.virtual {
		return net.Listen("tcp", address)
	}
	host, port, err := net.SplitHostPort(address)
	if err != nil {
		return nil, err
	}
	at := &net.TCPAddr{IP: net.ParseIP(host)}
	at.Port, err = strconv.Atoi(port)
	if err != nil {
		return nil, err
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	if at.Port == 0 {
		n.lastPort++ // none is given twice, so that a server that has stopped can come back to its own
		at.Port = n.lastPort
	}
	if n.listeners[at.String()] != nil {
		return nil, &net.OpError{Op: "listen", Net: "tcp", Err: syscall.EADDRINUSE}
	}
	l := &listener{net: n, addr: at, waiting: make(chan net.Conn, backlog)}
	n.listeners[at.String()] = l
	return l, nil
}

// Dial connects to a port.
func (n *Net) Dial(ctx context.Context, address string) (net.Conn, error) {
	if !n.virtual {
		return new(net.Dialer).DialContext(ctx, "tcp", address)
	}
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	l := n.listeners[address]
	if l == nil || len(l.waiting) == backlog {
		return nil, &net.OpError{Op: "dial", Net: "tcp", Err: syscall.ECONNREFUSED}
	}
	n.dialed++
	here, there := connect(&net.TCPAddr{IP: net.IPv4(127, 0, 0, 1), Port: int(n.dialed)}, l.addr)
	l.waiting <- there
	return here, nil
}

// HTTP starts a server, and closes it with the test. Its Client reaches all servers of the network.
func (n *Net) HTTP(h http.Handler) *httptest.Server {
	n.t.Helper()
	s := &httptest.Server{Listener: n.Listen(AnyPort), Config: &http.Server{Handler: h}}
	s.Start()
	s.Client().Transport.(*http.Transport).DialContext = func(ctx context.Context, _, address string) (net.Conn, error) {
		return n.Dial(ctx, address)
	}
	n.t.Cleanup(s.Close)
	return s
}

// listener is a port in memory.
type listener struct {
	net     *Net
	addr    *net.TCPAddr
	waiting chan net.Conn
}

func (l *listener) Accept() (net.Conn, error) {
	c, open := <-l.waiting
	if !open {
		return nil, net.ErrClosed
	}
	return c, nil
}

func (l *listener) Close() error {
	l.net.mu.Lock()
	defer l.net.mu.Unlock()
	if l.net.listeners[l.addr.String()] != l {
		return net.ErrClosed
	}
	delete(l.net.listeners, l.addr.String())
	close(l.waiting)
	for c := range l.waiting {
		_ = c.Close()
	}
	return nil
}

func (l *listener) Addr() net.Addr { return l.addr }
