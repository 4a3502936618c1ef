package mtls

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"log/slog"
	"maps"
	"net"
	"slices"
	"sync"
	"time"

	"geminga/pkg/security/certs"
	"geminga/pkg/sys/jobs"
)

// Options configures an Endpoint.
type Options struct {
	certs.Options
	// AcceptPlain and DialPlain are for the time in which a running cluster changes to TLS.
	AcceptPlain, DialPlain bool
}

// Endpoint is one process's end of all its connections.
type Endpoint struct {
	opts     Options
	source   *certs.Source
	stop     context.CancelFunc
	checking sync.WaitGroup

	mu     sync.Mutex
	open   map[*conn]struct{}
	warned map[string]bool // since warnedSince

	warnedSince time.Time
}

// Open reads the files, all three of which are required.
func Open(o Options) (*Endpoint, error) {
	if o.CertFile == "" || o.TrustFile == "" {
		return nil, errors.New("mutual TLS needs a certificate, its key and the trusted CAs")
	}
	o.Logger = cmp.Or(o.Logger, slog.New(slog.DiscardHandler))
	source, err := certs.Open(o.Options)
	if err != nil {
		return nil, err
	}
	ctx, stop := context.WithCancel(context.Background())
	e := &Endpoint{opts: o, source: source, stop: stop, open: map[*conn]struct{}{}}
	e.checking.Go(func() { e.closeUntrusted(ctx, min(cmp.Or(o.Refresh, time.Second), time.Second)) })
	return e, nil
}

// Close stops reading the files and checking the connections, which their users close.
func (e *Endpoint) Close() {
	if e != nil {
		e.stop()
		e.checking.Wait()
		e.source.Close()
	}
}

// CheckOwn returns why a peer with the same CAs would refuse this process as a client or, given an address, as the server there.
func (e *Endpoint) CheckOwn(address string) error {
	if e == nil {
		return nil
	}
	chain, err := x509.ParseCertificates(slices.Concat(e.source.Certificate().Certificate...))
	if err != nil {
		return err
	}
	return cmp.Or(e.verify(chain, ""), e.verify(chain, hostOf(address)))
}

// verify checks a server at host or, without a host, a client.
func (e *Endpoint) verify(chain []*x509.Certificate, host string) (err error) {
	if host == "" {
		_, err = e.source.VerifyClient(chain)
	} else {
		_, err = e.source.VerifyServer(chain, host)
	}
	return err
}

// closeUntrusted spreads the closing over an interval, so that a leader does not lose all its followers at the same moment.
func (e *Endpoint) closeUntrusted(ctx context.Context, interval time.Duration) {
	for jobs.Pause(ctx, interval) == nil {
		untrusted := e.untrusted()
		for c, err := range untrusted {
			e.opts.Logger.Info("closing a connection whose certificate is no longer trusted",
				"peer", c.RemoteAddr().String(), "name", c.chain[0].Subject.CommonName, "reason", err)
			_ = c.Close()
			_ = jobs.Pause(ctx, interval/time.Duration(len(untrusted)))
		}
	}
}

func (e *Endpoint) untrusted() map[*conn]error {
	e.mu.Lock()
	open := slices.Collect(maps.Keys(e.open))
	e.mu.Unlock()
	verdicts := map[[2]string]error{} // a peer has several connections, and a signature is costly to check
	untrusted := map[*conn]error{}
	for _, c := range open {
		key := [2]string{string(c.chain[0].Raw), c.host}
		if _, known := verdicts[key]; !known {
			verdicts[key] = e.verify(c.chain, c.host)
		}
		if err := verdicts[key]; err != nil {
			untrusted[c] = err
		}
	}
	return untrusted
}

// warn logs a message about a host once a minute. Anybody can connect, so the lines of a minute are limited too.
func (e *Endpoint) warn(message, peer string, err error) {
	const maxLines = 32
	key := message + hostOf(peer)
	e.mu.Lock()
	if time.Since(e.warnedSince) > time.Minute {
		e.warned, e.warnedSince = map[string]bool{}, time.Now()
	}
	due := !e.warned[key] && len(e.warned) < maxLines
	if due {
		e.warned[key] = true
	}
	e.mu.Unlock()
	if due {
		e.opts.Logger.Warn(message, "peer", peer, "error", err)
	}
}

func hostOf(address string) string {
	host, _, _ := net.SplitHostPort(address)
	return host
}

func baseConfig() *tls.Config {
	// Small first records help browsers. Here they would only cost system calls.
	return &tls.Config{MinVersion: tls.VersionTLS13, ClientAuth: tls.RequireAndVerifyClientCert, DynamicRecordSizingDisabled: true}
}

// conn is a connection after its handshake.
type conn struct {
	*tls.Conn
	owner *Endpoint
	chain []*x509.Certificate // the peer's
	host  string              // that was dialled; empty if the connection was accepted
}

func (e *Endpoint) track(secured *tls.Conn, host string) *conn {
	c := &conn{secured, e, secured.ConnectionState().PeerCertificates, host}
	e.mu.Lock()
	defer e.mu.Unlock()
	e.open[c] = struct{}{}
	return c
}

// Read logs a refusal: with TLS 1.3 a client learns of it only after its own part of the handshake.
func (c *conn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	if err != nil && c.host != "" && isAlert(err) {
		c.owner.warn("a bookie refuses the certificate of this process", c.RemoteAddr().String(), err)
	}
	return n, err
}

// Close sends no close_notify, which can block for seconds on a frozen peer. The protocols above notice a cut message themselves.
func (c *conn) Close() error {
	c.owner.mu.Lock()
	delete(c.owner.open, c)
	c.owner.mu.Unlock()
	return c.NetConn().Close()
}

// Source returns the certificates, or nil without TLS.
func (e *Endpoint) Source() *certs.Source {
	if e == nil {
		return nil
	}
	return e.source
}
