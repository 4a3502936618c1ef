package brokerconf

import (
	"errors"
	"net/url"
	"strings"

	"geminga/cmd/internal/settings"
	"geminga/pkg/broker/packages"
)

func (c *Config) registerFunctions(s *settings.Set) {
	s.Func("functionWorkerWebServiceURL", "", "Pulsar's worker, which gets the requests for functions and connectors, "+
		"with the credentials of the brokerClient settings", func(text string) error {
		c.Worker.URL = strings.TrimSuffix(text, "/")
		u, err := url.Parse(c.Worker.URL)
		if text != "" && (err != nil || u.Scheme != "http" && u.Scheme != "https" || u.Scheme+"://"+u.Host != c.Worker.URL) {
			return errors.New("it must be http://HOST:PORT or https://HOST:PORT")
		}
		return nil
	})
	s.Bool(&c.Worker.AllowTenantCode, "functionsAllowTenantCode", false, "let admins of tenants and roles with a grant upload "+
		"packages and create functions and connectors, whose code then runs with the rights of a superuser")
	s.Int(&c.Options.Packages.MaxMiB, "packagesMaxSizeMB", packages.DefaultMaxMiB, settings.Range{Min: 1, Max: 1 << 20},
		"largest file of a function or a connector").In("MiB")
}

func (c *Config) checkFunctions() error {
	if c.TLS.PeerEnabled && strings.HasPrefix(c.Worker.URL, "http:") {
		return errors.New("with brokerClientTlsEnabled, functionWorkerWebServiceURL must begin with https://: " +
			"the worker gets this broker's credentials")
	}
	return nil
}
