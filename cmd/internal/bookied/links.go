package bookied

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"slices"
	"strings"

	"geminga/cmd/internal/daemon"
	"geminga/cmd/internal/settings"
	"geminga/pkg/security/mtls"
	"geminga/pkg/storage/bookie"
	"geminga/pkg/sys/network"
)

// linksConfig holds the settings that secure the ports of a bookie.
type linksConfig struct {
	daemon.Links
	factory        string
	privateMetrics bool
}

func (c *linksConfig) register(s *settings.Set) {
	c.Register(s, daemon.LinkNames{
		Cert: "tlsCertificatePath", Key: "tlsKeyStore", Trust: "tlsTrustStore", Refresh: "tlsCertFilesRefreshDurationSeconds",
		Required: "tlsClientAuthentication",
	})
	s.String(&c.factory, "tlsProviderFactoryClass", "",
		"BookKeeper's switch for TLS: any value acts as tlsClientAuthentication=true")
	s.Bool(&c.privateMetrics, "authenticateMetricsEndpoint", false,
		"/metrics needs https and a certificate of the cluster, as /status does with TLS")
}

func (c *linksConfig) check() error {
	if !c.TLS() && (c.factory != "" || c.privateMetrics) {
		return fmt.Errorf("%w: tlsProviderFactoryClass and authenticateMetricsEndpoint need tlsCertificatePath, tlsKeyStore and "+
			"tlsTrustStore, or clusterSecretsDirectory",
			settings.ErrBadSetting)
	}
	return c.Check()
}

// public reports whether a request needs no certificate. Probes have none, and a certificate would give a scraper access to all
// data.
func (c *linksConfig) public(r *http.Request) bool {
	switch r.URL.Path {
	case "/healthz", "/readyz", "/status.html":
		return true
	case "/metrics", "/metrics/":
		return !c.privateMetrics
	}
	return false
}

func (s *server) openTLS() (err error) {
	if err := s.conf.links.CheckGossip(s.log, s.conf.gossipKey); err != nil {
		return err
	}
	s.tls, err = s.conf.links.Open(s.log, s.tele.MeterProvider())
	return err
}

// openBookie is bookie.Open behind TLS. It refuses a certificate with which the bookie could not even dial itself.
func (s *server) openBookie(ctx context.Context, o bookie.Options) (*bookie.Bookie, error) {
	if s.tls == nil && s.host.Network == nil {
		return bookie.Open(ctx, o)
	}
	l, err := network.Listen(s.host.Network, o.ListenAddress)
	if err != nil {
		return nil, fmt.Errorf("bookiePort: %w", err)
	}
	o.Listener, o.Dial = s.tls.Listener(l), s.tls.DialerOn(s.host.Network)
	b, err := bookie.Open(ctx, o)
	if err != nil {
		_ = l.Close()
		return nil, err
	}
	if err := s.tls.CheckOwn(b.Address()); err != nil {
		return nil, errors.Join(fmt.Errorf("others would refuse the certificate of this bookie, which advertises %s: %w",
			b.Address(), err), b.Close(ctx))
	}
	return b, nil
}

func (s *server) guardHTTP(h *http.Server, l net.Listener) net.Listener {
	return s.tls.GuardHTTP(h, l, s.conf.links.public)
}

// operatorTLS finds the certificate of a command in the settings of run, and ignores all others in the file and the environment.
func operatorTLS(file string, sets []string) (*mtls.Endpoint, error) {
	var c linksConfig
	s := settings.New()
	c.register(s)
	known := s.Values()
	environ := slices.DeleteFunc(os.Environ(), func(v string) bool {
		name, _, _ := strings.Cut(strings.TrimPrefix(strings.TrimPrefix(v, settings.PulsarPrefix), settings.EnvPrefix), "=")
		_, ok := known[name]
		return !ok
	})
	if _, err := s.Load(settings.Sources{File: file, Environ: environ, Sets: sets}); err != nil {
		return nil, err
	}
	if err := c.check(); err != nil {
		return nil, err
	}
	return c.Open(nil, nil)
}
