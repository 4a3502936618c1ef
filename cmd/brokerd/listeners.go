package main

import (
	"fmt"

	"geminga/pkg/admin"
)

// openWebListeners opens the http:// ports of bindAddresses; the broker has opened the pulsar:// ones.
func (s *server) openWebListeners() error {
	for _, e := range s.conf.binds {
		if e.url.Scheme != "http" && e.url.Scheme != "pulsar" {
			s.log.Warn("a port of bindAddresses stays closed: only pulsar:// and http:// are served", "entry", e.String())
		}
	}
	for _, b := range s.conf.bindAddresses("http") {
		o := s.adminOptions()
		if b.Address == o.Address {
			continue
		}
		o.Address, o.Listener = b.Address, b.Listener
		port, err := admin.Open(o)
		if err != nil {
			return fmt.Errorf("bindAddresses: %w", err)
		}
		s.webListeners = append(s.webListeners, port)
	}
	return nil
}
