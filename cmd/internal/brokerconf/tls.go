package brokerconf

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"time"

	"geminga/cmd/internal/settings"
	"geminga/pkg/security/certs"
)

// tlsSettings are those of the clients' TLS ports, and of a broker's REST calls to others.
type tlsSettings struct {
	port, WebPort               int
	noPort, noWebPort           bool // the TLS port is empty
	emptyPlain, emptyPlainWeb   bool // the plain port is
	demanded                    bool // tlsEnabled
	Server, Client              tlsFiles
	Binary, Web, Peer           TLSAlgorithms
	RequireCert, AllowUntrusted bool
	PeerEnabled                 bool
	Refresh                     time.Duration
}

// tlsFiles are the certificate and the trusted CAs of one side.
type tlsFiles struct {
	cert, key, trust     string
	useStores            bool
	keyStore, trustStore keyStore
}

func (t *tlsSettings) register(s *settings.Set) {
	s.Func("brokerServicePortTls", "", "port of the Pulsar binary protocol with TLS, usually 6651",
		optionalPort(&t.port, &t.noPort, 0))
	s.Func("webServicePortTls", "", "port of the admin API, health and metrics with TLS, usually 8443",
		optionalPort(&t.WebPort, &t.noWebPort, 0))
	s.Bool(&t.demanded, "tlsEnabled", false, "refuse to start without a TLS port; the ports alone turn TLS on")
	s.String(&t.Server.cert, "tlsCertificateFilePath",
		"", "PEM file with the certificate of the TLS ports, followed by its intermediates")
	s.String(&t.Server.key, "tlsKeyFilePath", "", "PEM file with the key of that certificate")
	s.String(&t.Server.trust, "tlsTrustCertsFilePath", "", "PEM file with the CAs of clients' certificates; empty: none is trusted")
	s.Bool(&t.RequireCert, "tlsRequireTrustedClientCertOnConnect", false,
		"the TLS ports refuse clients without a trusted certificate")
	s.Bool(&t.AllowUntrusted, "tlsAllowInsecureConnection", false,
		"let a client with an untrusted certificate connect; it never authenticates the client")
	s.DurationOrNone(&t.Refresh, "tlsCertRefreshCheckDurationSec", 300, time.Second,
		"how often certificates, keys and CAs are read again; 0: every second")
	t.Binary.register(s, "tls", "brokerServicePortTls")
	t.Web.register(s, "webServiceTls", "webServicePortTls")
	t.Server.registerStores(s, "tls")

	s.Bool(&t.PeerEnabled, "brokerClientTlsEnabled", false,
		"call the admin API of other brokers only by https; otherwise only those without a plain port")
	s.String(&t.Client.trust, "brokerClientTrustCertsFilePath", "",
		"PEM file with the CAs of other brokers' certificates; empty: the system's")
	s.String(&t.Client.cert, "brokerClientCertificateFilePath", "",
		"PEM file with the certificate that is presented to other brokers")
	s.String(&t.Client.key, "brokerClientKeyFilePath", "", "PEM file with the key of that certificate")
	t.Peer.register(s, "brokerClientTls", "calls to other brokers")
	t.Client.registerStores(s, "brokerClientTls")
}

func (f *tlsFiles) registerStores(s *settings.Set, prefix string) {
	s.Bool(&f.useStores, prefix+"EnabledWithKeyStore", false,
		"read "+prefix+"KeyStore and "+prefix+"TrustStore instead of PEM files")
	f.keyStore.register(s, prefix+"KeyStore", "one key and its certificate")
	f.trustStore.register(s, prefix+"TrustStore", "the trusted CAs")
}

func (f *tlsFiles) Options() certs.Options {
	if !f.useStores {
		return certs.Options{CertFile: f.cert, KeyFile: f.key, TrustFile: f.trust}
	}
	return certs.Options{
		CertFile: f.keyStore.path, KeyFile: f.keyStore.path, DecodePair: f.keyStore.decodePair,
		TrustFile: f.trustStore.path, DecodeTrust: f.trustStore.decodeTrust,
	}
}

// optionalPort parses a port that may be empty, in which case it is def.
func optionalPort(port *int, empty *bool, def int) func(string) error {
	return func(v string) (err error) {
		*empty = v == ""
		*port, err = strconv.Atoi(cmp.Or(v, strconv.Itoa(def)))
		if err != nil || *port < 0 || *port > 65535 {
			return fmt.Errorf("%q is not a whole number within 0..65535", v)
		}
		return nil
	}
}

// MainPort returns the port that a setting gives to a scheme. An empty plain port is closed only if its TLS port is set.
func (c *Config) MainPort(scheme string) (port int, open bool) {
	t := &c.TLS
	switch scheme {
	case "pulsar":
		return c.port, !t.emptyPlain || t.noPort
	case "http":
		return c.webPort, !t.emptyPlainWeb || t.noWebPort
	case "pulsar+ssl":
		return t.port, !t.noPort
	case "https":
		return t.WebPort, !t.noWebPort
	}
	return 0, false
}

// MainAddress returns where that port listens; "" if it is closed.
func (c *Config) MainAddress(scheme string) string {
	if port, open := c.MainPort(scheme); open {
		return c.Address(port)
	}
	return ""
}

// BrokerID names the broker in gossip and in the records of its bundles.
func (c *Config) BrokerID() string {
	if port, open := c.MainPort("pulsar"); open {
		return c.advertise(port)
	}
	return c.advertise(c.TLS.port)
}

// ServesTLS reports whether any TLS port is to be opened.
func (c *Config) ServesTLS() bool {
	return !c.TLS.noPort || !c.TLS.noWebPort || c.TLS.Server.Options().CertFile != "" &&
		slices.ContainsFunc(c.Binds, func(e listenerEntry) bool { return e.Url.Scheme == "pulsar+ssl" || e.Url.Scheme == "https" })
}

// CallsByTLS reports that other brokers are never called by plain HTTP.
func (c *Config) CallsByTLS() bool { return c.TLS.PeerEnabled && c.InternalURL("https") != "" }

func (c *Config) checkTLS() error {
	t, files := &c.TLS, c.TLS.Server.Options()
	var err error
	switch on := c.ServesTLS(); {
	case !on && t.demanded:
		err = errors.New("tlsEnabled=true needs brokerServicePortTls or webServicePortTls")
	case !on && t.RequireCert:
		err = errors.New("tlsRequireTrustedClientCertOnConnect=true needs brokerServicePortTls or webServicePortTls")
	case !on:
	case files.CertFile == "" || files.KeyFile == "":
		err = errors.New("a TLS port needs tlsCertificateFilePath and tlsKeyFilePath, or tlsKeyStore with tlsEnabledWithKeyStore=true")
	case t.RequireCert && files.TrustFile == "" && !t.AllowUntrusted:
		err = errors.New(
			"tlsRequireTrustedClientCertOnConnect=true needs tlsTrustCertsFilePath, or tlsTrustStore with tlsEnabledWithKeyStore=true")
	default:
		err = errors.Join(t.Binary.parse(), t.Web.parse(), t.Peer.parse())
	}
	if err != nil {
		return fmt.Errorf("%w: %w", settings.ErrBadSetting, err)
	}
	return nil
}

// TLSWarnings names settings that protect less than they seem to.
func (c *Config) TLSWarnings() []string {
	t := &c.TLS
	all := slices.Concat(t.Binary.warnings, t.Web.warnings, t.Peer.warnings)
	if t.PeerEnabled && !c.CallsByTLS() {
		all = append(all, "brokerClientTlsEnabled has no effect without webServicePortTls")
	}
	if t.RequireCert && t.AllowUntrusted {
		all = append(all, "with tlsAllowInsecureConnection, any certificate satisfies tlsRequireTrustedClientCertOnConnect")
	}
	if t.RequireCert && c.MainAddress("pulsar")+c.MainAddress("http") != "" {
		all = append(all, "the plain ports ask for no certificate; empty values of brokerServicePort and webServicePort close them")
	}
	return all
}
