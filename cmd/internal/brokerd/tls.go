package brokerd

import (
	"context"
	"crypto/tls"
	"fmt"
	"net"
	"net/http"
	"time"

	"geminga/cmd/internal/brokerconf"
	"geminga/pkg/broker"
	"geminga/pkg/frontend/pulsar"
	"geminga/pkg/security/certs"
)

// openTLS reads the certificates of the TLS ports, and makes the client that calls other brokers.
func (s *server) openTLS() (err error) {
	t := &s.conf.TLS
	if s.conf.ServesTLS() {
		s.serverCerts, err = s.openCerts("broker", t.Server.Options())
		if err != nil {
			return fmt.Errorf("files of the TLS ports: %w", err)
		}
	}
	for _, warning := range s.conf.TLSWarnings() {
		s.log.Warn(warning)
	}
	transport := http.DefaultTransport.(*http.Transport).Clone()
	transport.Proxy = nil              // HTTP_PROXY is for calls that leave the cluster
	transport.MaxIdleConnsPerHost = 32 // transactions make many calls at once
	if n := s.host.Network; n != nil {
		transport.DialContext = func(ctx context.Context, _, address string) (net.Conn, error) {
			ctx, cancel := context.WithTimeout(ctx, 30*time.Second) // as in http.DefaultTransport
			defer cancel()
			return n.Dial(ctx, address)
		}
	}
	s.peers = &http.Client{Transport: transport}
	if s.standalone() {
		return nil
	}
	s.peerCerts, err = s.openCerts("broker-client", s.peerFiles())
	if err != nil {
		if s.conf.ServesTLS() {
			return fmt.Errorf("files of the brokerClient settings: %w", err)
		}
		s.log.Warn("the files of the brokerClient settings are not used", "error", err)
		return nil
	}
	transport.DialTLSContext = s.peerCerts.Dialer(t.Peer.Config())
	return nil
}

func (s *server) openCerts(name string, o certs.Options) (*certs.Source, error) {
	o.Name, o.Refresh, o.Logger, o.MeterProvider = name, s.conf.TLS.Refresh, s.log, s.tele.MeterProvider()
	o.Network = s.host.Network
	return certs.Open(o)
}

func (s *server) portTLS(a *brokerconf.TLSAlgorithms) *tls.Config {
	config := a.Config()
	config.DynamicRecordSizingDisabled = true // small first records help only browsers
	switch t := &s.conf.TLS; {
	case t.RequireCert && t.AllowUntrusted:
		config.ClientAuth = tls.RequireAnyClientCert
	case t.RequireCert:
		config.ClientAuth = tls.RequireAndVerifyClientCert
	case t.Server.Options().TrustFile == "":
	case t.AllowUntrusted:
		config.ClientAuth = tls.RequestClientCert
	default:
		config.ClientAuth = tls.VerifyClientCertIfGiven
	}
	return s.serverCerts.Server(config)
}

func (s *server) addTLS(o *broker.Options, front *pulsar.Options) {
	c := s.conf
	front.AdvertisedURLTLS, o.AdvertisedWebURLTLS, o.PeerTLS = c.InternalURL("pulsar+ssl"), c.InternalURL("https"), c.CallsByTLS()
	if s.serverCerts != nil {
		front.ListenAddress, front.ListenAddressTLS = c.MainAddress("pulsar"), c.MainAddress("pulsar+ssl")
		front.BindAddressesTLS = c.BindAddresses("pulsar+ssl")
		front.TLSConfig, o.VerifyClient = s.portTLS(&c.TLS.Binary), s.serverCerts.VerifyClient
	}
}
