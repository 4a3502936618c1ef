package brokerconf

import (
	"geminga/cmd/internal/daemon"
	"geminga/cmd/internal/settings"
)

func (c *Config) registerLinks(s *settings.Set) {
	c.Links.Register(s, daemon.LinkNames{
		Cert: "bookkeeperTLSCertificateFilePath", Key: "bookkeeperTLSKeyFilePath", Trust: "bookkeeperTLSTrustCertsFilePath",
		Refresh: "bookkeeperTlsCertFilesRefreshDurationSeconds", Required: "bookkeeperTLSClientAuthentication",
	})
}

// ChecksClients reports whether the broker turns some clients away. They must not reach the data through a bookie instead.
func (c *Config) ChecksClients() bool { return c.Authentication.Enabled || c.TLS.RequireCert }
