package brokerd

import (
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"os"
	"slices"

	"google.golang.org/grpc/test/bufconn"

	"geminga/pkg/security/certs"
	"geminga/pkg/storage/bookie"
)

type dialFunc = func(ctx context.Context, address string) (net.Conn, error)

// openLinks prepares the connections of a broker in a cluster.
func (s *server) openLinks() (err error) {
	if err := s.conf.Links.CheckGossip(s.log, s.conf.GossipKey); err != nil {
		return err
	}
	s.links, err = s.conf.Links.Open(s.log, s.tele.MeterProvider())
	if err != nil {
		return err
	}
	s.dialBookie = s.links.DialerOn(s.host.Network)
	if s.links == nil && s.conf.ChecksClients() {
		s.log.Warn(
			"clients must authenticate, but anybody who reaches a bookie can read and change all data: set clusterSecretsDirectory")
	}
	if shareCA(s.conf.Links.TrustFile(), s.conf.TLS.Server.Options().TrustFile) {
		s.log.Warn("tlsTrustCertsFilePath holds a CA of the cluster: a client with a certificate of that CA can read and change all " +
			"data on the bookies")
	}
	return nil
}

// withTLSDiagnosis adds any problem with TLS to an error about bookies that do not answer.
func (s *server) withTLSDiagnosis(ctx context.Context, err error, bookies []string) error {
	if s.standalone() {
		return err
	}
	return errors.Join(err, s.links.DiagnoseOn(ctx, s.host.Network, bookies))
}

// shareCA reports whether two files have a certificate in common. A file that cannot be read is reported where it is used.
func shareCA(a, b string) bool {
	read := func(path string) []*x509.Certificate {
		text, _ := os.ReadFile(path)
		cas, _ := certs.ParseCertificates(text)
		return cas
	}
	others := read(b)
	return slices.ContainsFunc(read(a), func(ca *x509.Certificate) bool { return slices.ContainsFunc(others, ca.Equal) })
}

// privateListeners connects a secured standalone to its bookies in memory, because any user of the machine can reach a port on
// loopback. It returns their listeners by address, and none for an open standalone.
func (s *server) privateListeners(members []bookie.Member) map[string]net.Listener {
	if !s.conf.ChecksClients() && !s.conf.Links.TLS() {
		return nil
	}
	listeners := map[string]net.Listener{}
	for _, m := range members {
		listeners[m.Address] = privateListener{bufconn.Listen(256 << 10), memoryAddr(m.Address)}
	}
	s.dialBookie = func(ctx context.Context, address string) (net.Conn, error) {
		if l, ok := listeners[address].(privateListener); ok {
			return l.DialContext(ctx)
		}
		return nil, fmt.Errorf("no embedded bookie has the address %s", address)
	}
	s.log.Info("the embedded bookies open no port, and need no certificates")
	return listeners
}

// privateListener keeps the address under which its bookie is registered.
type privateListener struct {
	*bufconn.Listener
	addr memoryAddr
}

func (l privateListener) Addr() net.Addr { return l.addr }

type memoryAddr string

func (memoryAddr) Network() string  { return "memory" }
func (a memoryAddr) String() string { return string(a) }
