package brokerconf

import (
	"geminga/cmd/internal/settings"
	"geminga/pkg/broker"
)

// ownSettings implements broker.Settings: the stored settings override those of the broker's file, environment and flags.
type ownSettings struct{ loaded *settings.Set }

// Dynamic implements broker.Settings.
func (s ownSettings) Dynamic() []string { return s.loaded.Dynamic() }

// With implements broker.Settings.
func (s ownSettings) With(stored map[string]string) (broker.Options, map[string]string, error) {
	c := &Config{loaded: s.loaded}
	set := c.register()
	if err := set.Overlay(s.loaded, stored); err != nil {
		return broker.Options{}, nil, err
	}
	if err := c.checkBackupInterval(); err != nil {
		return broker.Options{}, nil, err
	}
	return c.BrokerOptions(), set.Values(), nil
}

// Reload reads the settings file again. It returns the settings with the new dynamic values, and the names of other settings that
// have changed.
func (c *Config) Reload() (_ broker.Settings, needRestart []string, _ settings.Report, _ error) {
	_, newer, _, report, err := Parse(c.command, c.args)
	if err != nil {
		return nil, nil, report, err
	}
	merged := new(Config).register()
	needRestart, err = merged.Reloaded(c.loaded, newer)
	return ownSettings{merged}, needRestart, report, err
}
