package brokerconf

import (
	"fmt"
	"os"

	"geminga/cmd/internal/settings"
	"geminga/pkg/security/origin"
)

// OriginGuard lets browsers reach a port on loopback under the names of this machine too.
func (c *Config) OriginGuard() (*origin.Guard, error) {
	machine, _ := os.Hostname()
	g, err := origin.New(c.trustedOrigins, c.advertised, machine)
	if err != nil {
		return nil, fmt.Errorf("%w: webServiceTrustedOrigins: %w", settings.ErrBadSetting, err)
	}
	return g, nil
}
