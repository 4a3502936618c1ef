package certs

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"net"
	"time"

	"geminga/pkg/sys/network"
)

// Server returns a copy of base, which may be nil, that presents the current certificate and checks clients against the
// current CAs as base.ClientAuth says. Changes to the result have no effect: set NextProtos and the like in base.
func (s *Source) Server(base *tls.Config) *tls.Config {
	base = cmp.Or(base.Clone(), &tls.Config{})
	base.SessionTicketsDisabled = true // so that each connection is checked against the current files
	base.GetCertificate = func(*tls.ClientHelloInfo) (*tls.Certificate, error) { return s.Certificate(), nil }
	config := base.Clone()
	config.GetConfigForClient = func(*tls.ClientHelloInfo) (*tls.Config, error) {
		current := base.Clone()
		// Clients withhold a certificate whose CA the server does not list, so one that accepts any lists none.
		if base.ClientAuth >= tls.VerifyClientCertIfGiven {
			current.ClientCAs = s.clientCAs()
		}
		return current, nil
	}
	return config
}

// clientCAs is never nil, which would stand for the system's CAs.
func (s *Source) clientCAs() *x509.CertPool {
	if b := s.trust.value.Load(); b != nil {
		return b.pool
	}
	return x509.NewCertPool()
}

// VerifyClient checks a client's certificates against the current CAs, and returns the verified chains.
func (s *Source) VerifyClient(presented []*x509.Certificate) ([][]*x509.Certificate, error) {
	return verify(presented, x509.VerifyOptions{Roots: s.clientCAs(), KeyUsages: []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth}})
}

// VerifyServer checks a server's certificates against the current CAs and a host name or IP address.
func (s *Source) VerifyServer(presented []*x509.Certificate, host string) ([][]*x509.Certificate, error) {
	if host == "" {
		return nil, errors.New("no host to check the server's certificate against")
	}
	o := x509.VerifyOptions{DNSName: host}
	if b := s.trust.value.Load(); b != nil {
		o.Roots = b.pool
	}
	return verify(presented, o)
}

func verify(presented []*x509.Certificate, o x509.VerifyOptions) ([][]*x509.Certificate, error) {
	if len(presented) == 0 {
		return nil, errors.New("the peer presented no certificate")
	}
	o.Intermediates = x509.NewCertPool()
	for _, c := range presented[1:] {
		o.Intermediates.AddCert(c)
	}
	chains, err := presented[0].Verify(o)
	if err != nil {
		return nil, &tls.CertificateVerificationError{UnverifiedCertificates: presented, Err: err}
	}
	return chains, nil
}

// Client returns a copy of base, which may be nil, for connections to one host or host:port. It checks the server against
// the current CAs and that host, then calls base.VerifyConnection, and only then presents the current certificate.
func (s *Source) Client(base *tls.Config, host string) *tls.Config {
	if h, _, err := net.SplitHostPort(host); err == nil {
		host = h
	}
	config := cmp.Or(base.Clone(), &tls.Config{})
	config.ServerName = host
	config.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) {
		return cmp.Or(s.Certificate(), &tls.Certificate{}), nil
	}
	// RootCAs cannot change in a configuration that is in use, so VerifyConnection replaces the built-in check.
	config.InsecureSkipVerify = true
	next := config.VerifyConnection
	config.VerifyConnection = func(state tls.ConnectionState) (err error) {
		state.VerifiedChains, err = s.VerifyServer(state.PeerCertificates, host)
		if err != nil || next == nil {
			return err
		}
		return next(state)
	}
	return config
}

// Dialer returns a function for http.Transport.DialTLSContext and the like. It connects as Client says, and completes the
// handshake.
func (s *Source) Dialer(base *tls.Config) func(ctx context.Context, network, address string) (net.Conn, error) {
	return func(ctx context.Context, _, address string) (net.Conn, error) {
		ctx, cancel := context.WithTimeout(ctx, dialTimeout)
		defer cancel()
		raw, err := network.Dial(ctx, s.opts.Network, address)
		if err != nil {
			return nil, err
		}
		secured := tls.Client(raw, s.Client(base, address))
		if err := secured.HandshakeContext(ctx); err != nil {
			_ = raw.Close()
			return nil, err
		}
		return secured, nil
	}
}

// dialTimeout includes the handshake. net/http goes on dialing after its request has ended.
const dialTimeout = 30 * time.Second
