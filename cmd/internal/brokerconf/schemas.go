package brokerconf

import (
	"strings"

	"geminga/cmd/internal/settings"
	"geminga/pkg/messaging/policy"
)

// registerSchemas has what holds for schemas unless a namespace or topic says otherwise.
func (c *Config) registerSchemas(s *settings.Set) {
	o := &c.Options.Schemas
	s.Func("schemaCompatibilityStrategy", string(policy.SchemaFull),
		"which changes of a topic's schema are allowed: BACKWARD, FORWARD, FULL, each also with _TRANSITIVE, ALWAYS_COMPATIBLE or "+
			"ALWAYS_INCOMPATIBLE",
		func(v string) (err error) {
			o.Strategy, err = policy.ParseSchemaStrategy(strings.ToUpper(v))
			if o.Strategy == policy.SchemaUndefined {
				o.Strategy = policy.SchemaFull
			}
			return err
		})
	s.Func("isAllowAutoUpdateSchemaEnabled", "true", "clients may add versions of a schema; false: only the admin API may",
		settings.Inverted(&o.DisableAutoUpdate))
	s.Bool(&o.ValidationEnforced, "isSchemaValidationEnforced", false, "refuse producers without a schema on topics that have one")
}
