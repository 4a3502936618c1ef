package brokerconf

import "geminga/cmd/internal/settings"

// registerNamespaces has the settings that say what administrators may delete at once.
func (c *Config) registerNamespaces(s *settings.Set) {
	r := &c.Options.Rules
	s.Bool(&r.ForceDeleteNamespaces, "forceDeleteNamespaceAllowed", false,
		"let DELETE with force=true remove a namespace with all its topics").Dynamic()
	s.Bool(&r.ForceDeleteTenants, "forceDeleteTenantAllowed", false,
		"let DELETE with force=true remove a tenant with all its namespaces; needs forceDeleteNamespaceAllowed too").Dynamic()
}
