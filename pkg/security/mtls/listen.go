package mtls

import (
	"bytes"
	"context"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"net/http"
	"sync"
	"sync/atomic"

	"geminga/pkg/sys/rawconn"
)

// FirstByte begins every TLS connection, and neither HTTP nor a Raft lane.
const FirstByte = 0x16

// refusal is the TLS alert protocol_version. It tells Diagnose why a plain connection ends.
const refusal = "\x15\x03\x03\x00\x02\x02\x46"

// Listener returns a listener whose connections do the TLS handshake at their first Read or Write. Its user must set a deadline
// for that.
func (e *Endpoint) Listener(l net.Listener) net.Listener {
	if e == nil {
		return l
	}
	return &listener{l, e, e.source.Server(baseConfig()), e.opts.AcceptPlain}
}

// GuardHTTP makes a server speak HTTP and HTTPS on the listener returned, and refuse plain requests that are not public.
func (e *Endpoint) GuardHTTP(s *http.Server, l net.Listener, public func(*http.Request) bool) net.Listener {
	if e == nil {
		return l
	}
	type connKey struct{}
	s.ConnContext = func(ctx context.Context, c net.Conn) context.Context { return context.WithValue(ctx, connKey{}, c) }
	next := s.Handler
	s.Handler = http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if c, _ := r.Context().Value(connKey{}).(*accepted); c.secured.Load() == nil && !e.opts.AcceptPlain && !public(r) {
			w.Header().Set("Content-Type", "application/json")
			w.WriteHeader(http.StatusForbidden)
			_, _ = io.WriteString(w, `{"reason":"this path needs https, on the same port, and a certificate of the cluster"}`+"\n")
			return
		}
		next.ServeHTTP(w, r)
	})
	return &listener{l, e, e.source.Server(baseConfig()), true}
}

type listener struct {
	net.Listener
	owner       *Endpoint
	config      *tls.Config
	acceptPlain bool
}

func (l *listener) Accept() (net.Conn, error) {
	raw, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	c := &accepted{Conn: rawconn.Wrap(raw)}
	c.stream = sync.OnceValues(func() (net.Conn, error) {
		stream, err := l.handshake(c)
		if err != nil && !isNetworkError(err) {
			l.owner.warn("refused a connection", raw.RemoteAddr().String(), err)
		}
		return stream, err
	})
	return c, nil
}

func (l *listener) handshake(c *accepted) (net.Conn, error) {
	first := make([]byte, 1)
	if _, err := io.ReadFull(c.Conn, first); err != nil {
		return nil, err
	}
	whole := &replayed{c.Conn, io.MultiReader(bytes.NewReader(first), c.Conn)}
	if first[0] != FirstByte {
		if l.acceptPlain {
			return whole, nil
		}
		_, err := io.WriteString(c.Conn, refusal)
		return nil, errors.Join(errPeerIsPlain, err)
	}
	server := tls.Server(whole, l.config)
	if err := server.Handshake(); err != nil {
		return nil, err
	}
	secured := l.owner.track(server, "")
	c.secured.Store(secured)
	if c.closed.Load() {
		_ = secured.Close() // Close came too early to see it
	}
	return secured, nil
}

// replayed is a connection whose first byte is read a second time.
type replayed struct {
	net.Conn
	from io.Reader
}

func (c *replayed) Read(p []byte) (int, error) { return c.from.Read(p) }

// accepted leaves the handshake to the goroutine that serves it, so that a silent peer does not hold up Accept.
type accepted struct {
	net.Conn
	stream  func() (net.Conn, error)
	secured atomic.Pointer[conn]
	closed  atomic.Bool
}

func (c *accepted) Read(p []byte) (int, error) {
	stream, err := c.stream()
	if err != nil {
		return 0, err
	}
	return stream.Read(p)
}

func (c *accepted) Write(p []byte) (int, error) {
	stream, err := c.stream()
	if err != nil {
		return 0, err
	}
	return stream.Write(p)
}

func (c *accepted) Close() error {
	c.closed.Store(true)
	if secured := c.secured.Load(); secured != nil {
		return secured.Close()
	}
	return c.Conn.Close()
}

// RemoteAddr also carries the peer's name, because gRPC hands the address on to its services.
func (c *accepted) RemoteAddr() net.Addr {
	if secured := c.secured.Load(); secured != nil {
		return namedAddr{c.Conn.RemoteAddr(), secured.chain[0].Subject.CommonName}
	}
	return c.Conn.RemoteAddr()
}

type namedAddr struct {
	net.Addr
	name string
}

// PeerName takes the RemoteAddr of an accepted connection, and returns the common name in the peer's certificate, if it has one.
func PeerName(remote net.Addr) string {
	a, _ := remote.(namedAddr)
	return a.name
}
