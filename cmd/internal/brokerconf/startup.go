package brokerconf

import (
	"geminga/cmd/internal/settings"
	"geminga/pkg/broker"
)

// startupSettings implements broker.Settings: the stored settings override those that brokerd was started with. The file is
// not read again.
type startupSettings struct{ loaded *settings.Set }

// Dynamic implements broker.Settings.
func (s startupSettings) Dynamic() []string { return s.loaded.Dynamic() }

// With implements broker.Settings.
func (s startupSettings) With(stored map[string]string) (broker.Options, map[string]string, error) {
	c := &Config{loaded: s.loaded}
	set := c.register()
	if err := set.Overlay(s.loaded, stored); err != nil {
		return broker.Options{}, nil, err
	}
	return c.BrokerOptions(), set.Values(), nil
}
