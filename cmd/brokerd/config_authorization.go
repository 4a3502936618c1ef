package main

import (
	"fmt"

	"geminga/cmd/internal/settings"
)

const pulsarAuthorizationProvider = "org.apache.pulsar.broker.authorization.PulsarAuthorizationProvider"

type authorizationSettings struct {
	provider string
	metrics  bool
}

func (c *config) registerAuthorization(s *settings.Set) {
	o := &c.options.Authorization
	s.Bool(&o.Enabled, "authorizationEnabled", false, "allow a role only what it has been granted; needs authenticationEnabled")
	s.String(&c.authz.provider, "authorizationProvider", pulsarAuthorizationProvider, "whose rules apply; there is no other")
	s.List(&o.Superusers, "superUserRoles", "", "roles that may do everything; the brokers' own role must be among them").Dynamic()
	s.Bool(&o.Wildcards, "authorizationAllowWildcardsMatching", false, "a * at the start or the end of a granted role matches any text")
	s.Bool(&c.authz.metrics, "authenticateMetricsEndpoint", false, "with authenticationEnabled, /metrics too needs credentials, of any role")
}

func (c *config) checkAuthorization() error {
	switch o := &c.options.Authorization; {
	case !o.Enabled:
	case !c.authn.enabled:
		return fmt.Errorf("%w: authorizationEnabled needs authenticationEnabled, which tells the roles", settings.ErrBadSetting)
	case c.authz.provider != pulsarAuthorizationProvider:
		return fmt.Errorf("%w: authorizationProvider: %q is not supported, only %s", settings.ErrBadSetting, c.authz.provider, pulsarAuthorizationProvider)
	}
	return nil
}
