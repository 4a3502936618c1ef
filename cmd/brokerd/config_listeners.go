package main

import (
	"fmt"
	"net/url"
	"strings"
)

// listeners sets p to the pulsar:// addresses in a value of advertisedListeners, by name.
func listeners(p *map[string]string) func(string) error {
	return func(v string) error {
		*p = map[string]string{}
		for entry := range strings.SplitSeq(v, ",") {
			name, address, _ := strings.Cut(entry, ":")
			name, address = strings.TrimSpace(name), strings.TrimSpace(address)
			switch u, err := url.Parse(address); {
			case strings.TrimSpace(entry) == "":
			case err != nil || name == "" || u.Scheme == "" || u.Hostname() == "":
				return fmt.Errorf("%q is not name:pulsar://host:port", entry)
			case u.Scheme != "pulsar":
			case (*p)[name] != "":
				return fmt.Errorf("the listener %q has two pulsar:// addresses", name)
			default:
				(*p)[name] = address
			}
		}
		return nil
	}
}
