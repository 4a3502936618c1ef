package brokerconf

import (
	"fmt"

	"geminga/cmd/internal/settings"
)

const pulsarAuthorizationProvider = "org.apache.pulsar.broker.authorization.PulsarAuthorizationProvider"

type authorizationSettings struct {
	provider string
	Metrics  bool
}

func (c *Config) registerAuthorization(s *settings.Set) {
	o := &c.Options.Authorization
	s.Bool(&o.Enabled, "authorizationEnabled", false, "allow a role only what it has been granted; needs authenticationEnabled")
	s.String(&c.Authorization.provider, "authorizationProvider", pulsarAuthorizationProvider, "whose rules apply; there is no other")
	s.List(&o.Superusers, "superUserRoles", "", "roles that may do everything; the brokers' own role must be among them").Dynamic()
	s.Bool(&o.Wildcards, "authorizationAllowWildcardsMatching", false,
		"a * at the start or the end of a granted role matches any text")
	s.Bool(&c.Authorization.Metrics, "authenticateMetricsEndpoint", false,
		"with authenticationEnabled, /metrics too needs credentials, of any role")
}

func (c *Config) checkAuthorization() error {
	switch o := &c.Options.Authorization; {
	case !o.Enabled:
	case !c.Authentication.Enabled:
		return fmt.Errorf("%w: authorizationEnabled needs authenticationEnabled, which tells the roles", settings.ErrBadSetting)
	case c.Authorization.provider != pulsarAuthorizationProvider:
		return fmt.Errorf("%w: authorizationProvider: %q is not supported, only %s", settings.ErrBadSetting, c.Authorization.provider,
			pulsarAuthorizationProvider)
	}
	return nil
}
