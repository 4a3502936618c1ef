package eventloop

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"net"
	"syscall"

	"geminga/pkg/sys/rawconn"
)

// ListenTLS serves TLS connections to addr, each with goroutines of its own, on the same loops. The handshake follows
// Opened, on the goroutine that reads; the handler limits its time by closing connections that stay silent.
func (g *Group) ListenTLS(ctx context.Context, network, addr string, config *tls.Config) (net.Addr, error) {
	ln, err := g.openPort(ctx, network, addr)
	if err != nil {
		return nil, fmt.Errorf("event loops: %w", err)
	}
	limited := config.Clone()
	limited.GetConfigForClient = func(hello *tls.ClientHelloInfo) (*tls.Config, error) {
		if err := hello.Conn.(*tlsSocket).takeSlot(); err != nil || config.GetConfigForClient == nil {
			return nil, err
		}
		return config.GetConfigForClient(hello)
	}
	return ln.Addr(), g.acceptPortable(&tlsListener{ln, g, limited})
}

type tlsListener struct {
	net.Listener
	group  *Group
	config *tls.Config
}

func (l *tlsListener) Accept() (net.Conn, error) {
	conn, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	c := &tlsConn{socket: tlsSocket{Conn: rawconn.Wrap(conn), group: l.group, unpaced: make(chan struct{}, 1)}}
	c.Conn = tls.Server(&c.socket, l.config)
	return c, nil
}

// tlsConn is a connection from ListenTLS.
type tlsConn struct {
	*tls.Conn
	socket tlsSocket
	chain  []*x509.Certificate // set before the first Read returns
}

// TLS reports whether the connection came by ListenTLS.
func (c *Conn) TLS() bool {
	k, ok := c.transport.(*netTransport)
	return ok && k.tls != nil
}

// PeerChain returns the client's verified certificates, its own first; nil if it has presented none that is trusted.
// It may be called from the first call of Data on.
func (c *Conn) PeerChain() []*x509.Certificate {
	if !c.TLS() {
		return nil
	}
	return c.transport.(*netTransport).tls.chain
}

// NetConn returns the TCP connection.
func (c *tlsConn) NetConn() net.Conn { return c.socket.Conn }

// Read waits for one record and adds those that have arrived with it. Some clients send each message as a record, and
// crypto/tls returns one at a time, which would cost a turn of the loop for each message.
func (c *tlsConn) Read(b []byte) (n int, err error) {
	if !c.socket.established {
		err = c.handshake()
	}
	for err == nil && n < len(b) {
		var more int
		c.socket.noWait = n > 0
		more, err = c.Conn.Read(b[n:])
		n += more
	}
	if n > 0 {
		return n, nil // crypto/tls repeats a lasting error at the next call
	}
	return 0, err
}

func (c *tlsConn) handshake() error {
	g := c.socket.group
	err := c.Handshake()
	c.socket.freeSlot()
	if err != nil {
		// Load balancers and other brokers probe the port by connecting and closing.
		if !errors.Is(err, io.EOF) && !errors.Is(err, net.ErrClosed) && !errors.Is(err, syscall.ECONNRESET) {
			g.metrics.failedHandshakes.Add(1)
			g.warn(&g.limits.handshake, "TLS handshake failed", "remote", c.RemoteAddr().String(), "error", explainHandshake(err))
		}
		return err
	}
	c.socket.established = true
	state := c.ConnectionState()
	chains := state.VerifiedChains
	if len(chains) == 0 && g.options.VerifyClient != nil {
		chains, _ = g.options.VerifyClient(state.PeerCertificates) // an untrusted certificate counts as none
	}
	if len(chains) > 0 {
		c.chain = chains[0]
	}
	return nil
}

// tlsHint names both protocols, since the ports of Pulsar's and of Kafka's clients share a Group.
const tlsHint = "this port needs TLS: a pulsar+ssl:// URL for Pulsar's clients, security.protocol SSL or SASL_SSL for Kafka's"

func explainHandshake(err error) error {
	if header, ok := errors.AsType[tls.RecordHeaderError](err); ok && header.Conn != nil {
		return fmt.Errorf("%w: %s", err, tlsHint)
	}
	return err
}
