package brokerconf

import (
	"cmp"
	"errors"
	"fmt"
	"net"
	"net/url"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"geminga/cmd/internal/settings"
	"geminga/pkg/frontend/pulsar"
)

// listenerEntry is one name:scheme://host:port of advertisedListeners or bindAddresses.
type listenerEntry struct {
	Name string
	Url  *url.URL
}

func (e listenerEntry) String() string { return e.Name + ":" + e.Url.String() }

func (c *Config) registerListeners(s *settings.Set) {
	o := &c.Options
	s.Func("advertisedListeners", "", "name:pulsar://host:port,name:http://host:port,…: what lookups and redirects answer to "+
		"the clients of a listener; also pulsar+ssl:// and https://",
		func(v string) error {
			return cmp.Or(listeners(&o.Listeners, "pulsar")(v), listeners(&o.WebListeners, "http")(v),
				listeners(&o.ListenersTLS, "pulsar+ssl")(v), listeners(&o.WebListenersTLS, "https")(v))
		})
	s.String(&o.InternalListener, "internalListenerName", "", "listener of other brokers, and of clients that have none; where "+
		"advertisedListeners has no address for it, advertisedAddress counts")
	s.Func("bindAddresses", "", "name:pulsar://ip:port,name:http://ip:port,…: further ports, whose clients belong to that "+
		"listener unless they name another; also pulsar+ssl:// and https://",
		func(v string) (err error) {
			c.Binds, err = parseListeners(v)
			return err
		})
}

// expandVariables replaces each $(NAME) with that variable of the environment. So a file that is written in advance can advertise
// an address that is known only at the start, such as that of a pod's node.
func expandVariables(v string) (_ string, err error) {
	v = regexp.MustCompile(`\$\(\w+\)`).ReplaceAllStringFunc(v, func(reference string) string {
		value := os.Getenv(strings.Trim(reference, "$()"))
		if value == "" {
			err = fmt.Errorf("the environment has no value for %s", reference)
		}
		return value
	})
	return v, err
}

func parseListeners(v string) (entries []listenerEntry, err error) {
	v, err = expandVariables(v)
	if err != nil {
		return nil, err
	}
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
			case e.Url.Scheme != scheme:
			case (*p)[e.Name] != "":
				return fmt.Errorf("the listener %q has two %s:// addresses", e.Name, scheme)
			default:
				(*p)[e.Name] = strings.TrimSuffix(e.Url.String(), "/")
			}
		}
		return err
	}
}

func (c *Config) listenersOf(scheme string) map[string]string {
	o := &c.Options
	return map[string]map[string]string{
		"pulsar": o.Listeners, "pulsar+ssl": o.ListenersTLS, "http": o.WebListeners, "https": o.WebListenersTLS,
	}[scheme]
}

// ServesScheme reports that a port is open for URLs of that scheme.
func (c *Config) ServesScheme(scheme string) bool {
	return scheme == "pulsar" || scheme == "http" || (scheme == "pulsar+ssl" || scheme == "https") && c.ServesTLS()
}

// InternalURL returns an address of the internal listener; "" if it has none of this scheme.
func (c *Config) InternalURL(scheme string) string {
	listed := c.listenersOf(scheme)[c.Options.InternalListener]
	if port, open := c.MainPort(scheme); open {
		return cmp.Or(listed, scheme+"://"+c.advertise(port))
	}
	if slices.ContainsFunc(c.BindAddresses(scheme), func(b pulsar.BindAddress) bool {
		return b.Listener == c.Options.InternalListener
	}) && c.ServesScheme(scheme) {
		return listed
	}
	return ""
}

func (c *Config) serviceURL() string { return c.InternalURL("pulsar") }

// WebURL is where other brokers call this one without TLS.
func (c *Config) WebURL() string { return c.InternalURL("http") }

// bindAddress returns where an entry of bindAddresses listens: the main port of its scheme if the two overlap.
func (c *Config) bindAddress(e listenerEntry) string {
	port, open := c.MainPort(e.Url.Scheme)
	if open && e.Url.Port() == strconv.Itoa(port) &&
		(net.ParseIP(c.Bind).IsUnspecified() || net.ParseIP(e.Url.Hostname()).IsUnspecified()) {
		return c.Address(port)
	}
	return e.Url.Host
}

// BindAddresses returns the further ports of a scheme that the setting bindAddresses opens.
func (c *Config) BindAddresses(scheme string) (binds []pulsar.BindAddress) {
	for _, e := range c.Binds {
		if e.Url.Scheme == scheme {
			binds = append(binds, pulsar.BindAddress{Listener: e.Name, Address: c.bindAddress(e)})
		}
	}
	return binds
}

func (c *Config) checkBinds() error {
	taken := map[string]bool{}
	for _, e := range c.Binds {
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

func (c *Config) checkBind(e listenerEntry) error {
	o := &c.Options
	advertised := c.listenersOf(e.Url.Scheme)
	switch port, err := strconv.ParseUint(e.Url.Port(), 10, 16); {
	case err != nil || port == 0:
		return errors.New("it needs a port from 1 to 65535")
	case !c.ServesScheme(e.Url.Scheme) || e.Name == o.InternalListener:
	case advertised[e.Name] == "":
		return fmt.Errorf("advertisedListeners has no %s:// address of the listener %q", e.Url.Scheme, e.Name)
	case c.bindAddress(e) == c.MainAddress("http") && advertised[e.Name] != c.WebURL():
		return errors.New("webServicePort is for the internal listener: choose another port, or set internalListenerName")
	case c.bindAddress(e) == c.MainAddress("https") && advertised[e.Name] != c.InternalURL("https"):
		return errors.New("webServicePortTls is for the internal listener: choose another port, or set internalListenerName")
	}
	return nil
}
