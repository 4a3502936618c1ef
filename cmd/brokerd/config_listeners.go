package main

import (
	"cmp"
	"errors"
	"fmt"
	"net"
	"net/url"
	"strconv"
	"strings"

	"geminga/cmd/internal/settings"
	"geminga/pkg/broker"
)

// listenerEntry is one name:scheme://host:port of advertisedListeners or bindAddresses.
type listenerEntry struct {
	name string
	url  *url.URL
}

func (e listenerEntry) String() string { return e.name + ":" + e.url.String() }

func (c *config) registerListeners(s *settings.Set) {
	o := &c.options
	s.Func("advertisedListeners", "", "name:pulsar://host:port,name:http://host:port,…: what lookups and redirects answer to the clients of a listener; other schemes have no effect",
		func(v string) error {
			return cmp.Or(listeners(&o.Listeners, "pulsar")(v), listeners(&o.WebListeners, "http")(v))
		})
	s.String(&o.InternalListener, "internalListenerName", "", "listener of other brokers, and of clients that have none; where advertisedListeners has no address for it, advertisedAddress counts")
	s.Func("bindAddresses", "", "name:pulsar://ip:port,name:http://ip:port,…: further ports, whose clients belong to that listener unless they name another",
		func(v string) (err error) {
			c.binds, err = parseListeners(v)
			return err
		})
}

func parseListeners(v string) (entries []listenerEntry, _ error) {
	for entry := range strings.SplitSeq(v, ",") {
		name, address, _ := strings.Cut(entry, ":")
		name = strings.TrimSpace(name)
		switch u, err := url.Parse(strings.TrimSpace(address)); {
		case strings.TrimSpace(entry) == "":
		case err != nil || name == "" || u.Scheme == "" || u.Hostname() == "":
			return nil, fmt.Errorf("%q is not name:pulsar://host:port or name:http://host:port", entry)
		default:
			entries = append(entries, listenerEntry{name, u})
		}
	}
	return entries, nil
}

// listeners sets p to the addresses of one scheme in a value of advertisedListeners, by name.
func listeners(p *map[string]string, scheme string) func(string) error {
	return func(v string) error {
		*p = map[string]string{}
		entries, err := parseListeners(v)
		for _, e := range entries {
			switch {
			case e.url.Scheme != scheme:
			case (*p)[e.name] != "":
				return fmt.Errorf("the listener %q has two %s:// addresses", e.name, scheme)
			default:
				(*p)[e.name] = strings.TrimSuffix(e.url.String(), "/")
			}
		}
		return err
	}
}

// serviceURL and webURL are the addresses of the internal listener.
func (c *config) serviceURL() string {
	return cmp.Or(c.options.Listeners[c.options.InternalListener], "pulsar://"+c.advertise(c.port))
}

func (c *config) webURL() string {
	return cmp.Or(c.options.WebListeners[c.options.InternalListener], "http://"+c.advertise(c.webPort))
}

// bindAddress returns where an entry of bindAddresses listens: the main port of its scheme if the two overlap.
func (c *config) bindAddress(e listenerEntry) string {
	port := c.port
	if e.url.Scheme == "http" {
		port = c.webPort
	}
	if e.url.Port() == strconv.Itoa(port) && (net.ParseIP(c.bind).IsUnspecified() || net.ParseIP(e.url.Hostname()).IsUnspecified()) {
		return c.address(port)
	}
	return e.url.Host
}

func (c *config) bindAddresses(scheme string) (binds []broker.BindAddress) {
	for _, e := range c.binds {
		if e.url.Scheme == scheme {
			binds = append(binds, broker.BindAddress{Listener: e.name, Address: c.bindAddress(e)})
		}
	}
	return binds
}

func (c *config) checkBinds() error {
	taken := map[string]bool{}
	for _, e := range c.binds {
		err := c.checkBind(e)
		if taken[c.bindAddress(e)] {
			err = errors.New("the port is named twice")
		}
		if err != nil {
			return fmt.Errorf("%w: bindAddresses: %s: %w", settings.ErrBadSetting, e, err)
		}
		taken[c.bindAddress(e)] = true
	}
	return nil
}

func (c *config) checkBind(e listenerEntry) error {
	o := &c.options
	advertised, served := map[string]map[string]string{"pulsar": o.Listeners, "http": o.WebListeners}[e.url.Scheme]
	switch port, err := strconv.ParseUint(e.url.Port(), 10, 16); {
	case err != nil || port == 0:
		return errors.New("it needs a port from 1 to 65535")
	case !served || e.name == o.InternalListener:
	case advertised[e.name] == "":
		return fmt.Errorf("advertisedListeners has no %s:// address of the listener %q", e.url.Scheme, e.name)
	case c.bindAddress(e) == c.address(c.webPort) && advertised[e.name] != c.webURL():
		return errors.New("webServicePort is for the internal listener: choose another port, or set internalListenerName")
	}
	return nil
}
