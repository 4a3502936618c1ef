package mtls

import (
	"errors"
	"io"
	"net"
	"os"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"geminga/pkg/security/certs"
)

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func endpoint(t *testing.T, ca *certs.CA, validFor time.Duration, o Options) *Endpoint {
	o.Options = must(ca.IssueFiles(t.TempDir(), certs.Request{Name: "node", Hosts: []string{"127.0.0.1"}, ValidFor: validFor}))
	o.Refresh = 10 * time.Millisecond
	e := must(Open(o))
	t.Cleanup(e.Close)
	return e
}

// echo serves until the test ends.
func echo(t *testing.T, e *Endpoint) string {
	l := e.Listener(must(net.Listen("tcp", "127.0.0.1:0")))
	t.Cleanup(func() { l.Close() })
	go func() {
		for c, err := l.Accept(); err == nil; c, err = l.Accept() {
			go func() {
				io.Copy(c, c)
				c.Close()
			}()
		}
	}()
	return l.Addr().String()
}

func connect(t *testing.T, e *Endpoint, address string) net.Conn {
	c := must(e.dial(t.Context(), nil, address))
	t.Cleanup(func() { c.Close() })
	c.SetDeadline(time.Now().Add(time.Minute))
	return c
}

func echoes(c net.Conn) bool {
	b := []byte{'x'}
	c.Write(b)
	_, err := c.Read(b)
	return err == nil && b[0] == 'x'
}

func awaitEnd(t *testing.T, c net.Conn) {
	t.Helper()
	if _, err := c.Read(make([]byte, 1)); err == nil || errors.Is(err, os.ErrDeadlineExceeded) {
		t.Fatalf("the connection lasts: %v", err)
	}
}

func TestDroppedCAEndsItsConnectionsOnly(t *testing.T) {
	old, next := must(certs.NewCA("old", 0)), must(certs.NewCA("next", 0))
	trustingBoth := func(ca *certs.CA) *Endpoint {
		o := endpoint(t, ca, 0, Options{}).opts
		certs.WriteFile(o.TrustFile, slices.Concat(old.Cert, next.Cert), 0o644)
		e := must(Open(o))
		t.Cleanup(e.Close)
		return e
	}
	e, stale, fresh := trustingBoth(next), trustingBoth(old), trustingBoth(next)
	ending := []net.Conn{connect(t, stale, echo(t, e)), connect(t, e, echo(t, stale))}
	staying := []net.Conn{connect(t, fresh, echo(t, e)), connect(t, e, echo(t, fresh))}
	for i, c := range slices.Concat(ending, staying) {
		if !echoes(c) {
			t.Fatalf("connection %d is refused", i)
		}
	}
	certs.WriteFile(e.opts.TrustFile, next.Cert, 0o644)
	awaitEnd(t, ending[0])
	awaitEnd(t, ending[1])
	if left := e.untrusted(); len(left) > 0 || !echoes(staying[0]) || !echoes(staying[1]) {
		t.Fatalf("a trusted connection has ended, or an untrusted one is still tracked: %v", left)
	}
}

func TestExpiryEndsAConnection(t *testing.T) {
	t.Parallel()
	ca := must(certs.NewCA("ca", 0))
	address := echo(t, endpoint(t, ca, 0, Options{}))
	for validFor := time.Second; validFor < time.Minute; validFor *= 2 { // it may expire before the handshake
		if c := connect(t, endpoint(t, ca, validFor, Options{}), address); echoes(c) {
			awaitEnd(t, c)
			return
		}
	}
	t.Fatal("no connection")
}

func TestNeighbouringPhasesConnect(t *testing.T) {
	ca := must(certs.NewCA("ca", 0))
	phases := []*Endpoint{
		nil, endpoint(t, ca, 0, Options{AcceptPlain: true, DialPlain: true}), endpoint(t, ca, 0, Options{AcceptPlain: true}),
		endpoint(t, ca, 0, Options{}),
	}
	for i := range 3 {
		if a, b := phases[i], phases[i+1]; !echoes(connect(t, a, echo(t, b))) || !echoes(connect(t, b, echo(t, a))) {
			t.Errorf("phases %d and %d do not connect", i, i+1)
		}
	}
	if err := phases[1].greet(t.Context(), nil, echo(t, phases[3])); !errors.Is(err, errPeerWantsIt) {
		t.Errorf("a plain connection in the last phase: %v", err)
	}
}

// Bookies take a refused connection as a sign that their leader is dead.
func TestBookieThatIsDown(t *testing.T) {
	e := endpoint(t, must(certs.NewCA("ca", 0)), 0, Options{})
	l := must(net.Listen("tcp", "127.0.0.1:0"))
	l.Close()
	if _, err := e.dial(t.Context(), nil, l.Addr().String()); !errors.Is(err, syscall.ECONNREFUSED) {
		t.Error(err)
	}
	if err := e.Diagnose(t.Context(), []string{l.Addr().String()}); err != nil {
		t.Error(err)
	}
}

func TestCheckOwn(t *testing.T) {
	e := endpoint(t, must(certs.NewCA("ca", 0)), 0, Options{})
	if err := e.CheckOwn("127.0.0.1:1"); err != nil {
		t.Error(err)
	}
	if err := e.CheckOwn("127.0.0.2:1"); err == nil || !strings.Contains(err.Error(), "not 127.0.0.2") {
		t.Error(err)
	}
}
