package main

import (
	"crypto/tls"
	"fmt"
	"net/http"
	"slices"

	"geminga/pkg/broker"
	"geminga/pkg/frontend/pulsar"
	"geminga/pkg/security/certs"
)

// openTLS reads the certificates of the TLS ports, and makes the client that calls other brokers.
func (s *server) openTLS() (err error) {
	t := &s.conf.tls
	if s.conf.servesTLS() {
		if s.serverCerts, err = s.openCerts("broker", t.server.options()); err != nil {
			return fmt.Errorf("files of the TLS ports: %w", err)
		}
	}
	for _, warning := range s.conf.tlsWarnings() {
		s.log.Warn(warning)
	}
	transport := http.DefaultTransport.(*http.Transport).Clone()
	transport.Proxy = nil              // HTTP_PROXY is for calls that leave the cluster
	transport.MaxIdleConnsPerHost = 32 // transactions make many calls at once
	s.peers = &http.Client{Transport: transport}
	if s.standalone() {
		return nil
	}
	if s.peerCerts, err = s.openCerts("broker-client", s.peerFiles()); err != nil {
		if s.conf.servesTLS() {
			return fmt.Errorf("files of the brokerClient settings: %w", err)
		}
		s.log.Warn("the files of the brokerClient settings are not used", "error", err)
		return nil
	}
	transport.DialTLSContext = s.peerCerts.Dialer(t.peer.config())
	return nil
}

func (s *server) openCerts(name string, o certs.Options) (*certs.Source, error) {
	o.Name, o.Refresh, o.Logger, o.MeterProvider = name, s.conf.tls.refresh, s.log, s.tele.MeterProvider()
	return certs.Open(o)
}

// tlsWarnings names settings that protect less than they seem to.
func (c *config) tlsWarnings() []string {
	t := &c.tls
	all := slices.Concat(t.binary.warnings, t.web.warnings, t.peer.warnings)
	if t.peerEnabled && !c.callsByTLS() {
		all = append(all, "brokerClientTlsEnabled has no effect without webServicePortTls")
	}
	if t.requireCert && t.allowUntrusted {
		all = append(all, "with tlsAllowInsecureConnection, any certificate satisfies tlsRequireTrustedClientCertOnConnect")
	}
	if t.requireCert && c.mainAddress("pulsar")+c.mainAddress("http") != "" {
		all = append(all, "the plain ports ask for no certificate; empty values of brokerServicePort and webServicePort close them")
	}
	return all
}

func (s *server) portTLS(a *tlsAlgorithms) *tls.Config {
	config := a.config()
	config.DynamicRecordSizingDisabled = true // small first records help only browsers
	switch t := &s.conf.tls; {
	case t.requireCert && t.allowUntrusted:
		config.ClientAuth = tls.RequireAnyClientCert
	case t.requireCert:
		config.ClientAuth = tls.RequireAndVerifyClientCert
	case t.server.options().TrustFile == "":
	case t.allowUntrusted:
		config.ClientAuth = tls.RequestClientCert
	default:
		config.ClientAuth = tls.VerifyClientCertIfGiven
	}
	return s.serverCerts.Server(config)
}

func (s *server) addTLS(o *broker.Options, front *pulsar.Options) {
	c := s.conf
	front.AdvertisedURLTLS, o.AdvertisedWebURLTLS, o.PeerTLS = c.internalURL("pulsar+ssl"), c.internalURL("https"), c.callsByTLS()
	if s.serverCerts != nil {
		front.ListenAddress, front.ListenAddressTLS = c.mainAddress("pulsar"), c.mainAddress("pulsar+ssl")
		front.BindAddressesTLS = c.bindAddresses("pulsar+ssl")
		front.TLSConfig, o.VerifyClient = s.portTLS(&c.tls.binary), s.serverCerts.VerifyClient
	}
}
