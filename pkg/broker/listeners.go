package broker

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net"
	"time"

	"geminga/pkg/metadata"
)

// A client that names a listener, or connects to a port of one (bindAddresses), is told the brokers' addresses of that name
// (advertisedListeners). Each broker stores its own in the metadata, for those that redirect to it.

// ErrNoListener says that a lookup names a listener that is not among this broker's.
var ErrNoListener = errors.New("advertisedListeners has no listener of this name")

// BindAddress is a port whose clients are answered with the addresses of a listener.
type BindAddress struct{ Listener, Address string }

// boundPort is a BindAddress that is open.
type boundPort struct {
	listener string
	addr     *net.TCPAddr
}

// portSet is the ports of one scheme.
type portSet struct {
	scheme, setting string
	main            string // "": none; it may be among binds
	binds           []BindAddress
	listen          func(ctx context.Context, network, address string) (net.Addr, error)
	url             *string // gets that of the main port, if empty
}

func (p portSet) open(ctx context.Context) (ports []boundPort, err error) {
	var main net.Addr
	if p.main != "" {
		if main, err = p.listen(ctx, "tcp", p.main); err != nil {
			return nil, fmt.Errorf("broker: listen on %s (%s): %w", p.main, p.setting, err)
		}
		def(p.url, p.scheme+main.String())
	}
	for _, b := range p.binds {
		addr := main
		if b.Address != p.main {
			if addr, err = p.listen(ctx, "tcp", b.Address); err != nil {
				return nil, fmt.Errorf("broker: listen on %s (bindAddresses): %w", b.Address, err)
			}
		}
		ports = append(ports, boundPort{b.Listener, addr.(*net.TCPAddr)})
	}
	return ports, nil
}

// listener returns the listener of the port that the client has connected to; "" if it has none.
func (c *conn) listener() string {
	local, ok := c.ec.LocalAddr().(*net.TCPAddr)
	if u := c.server.urls.Load(); ok && u != nil {
		for _, p := range u.bound {
			if p.addr.Port == local.Port && (p.addr.IP.IsUnspecified() || p.addr.IP.Equal(local.IP)) {
				return p.listener
			}
		}
	}
	return ""
}

// tlsSuffix follows a listener's name in the key of its stored TLS address. No name has a colon.
const tlsSuffix = ":tls"

func listenersRecord(plain, tls map[string]string) []byte {
	all := map[string]string{}
	maps.Copy(all, plain)
	for name, url := range tls {
		all[name+tlsSuffix] = url
	}
	record, _ := json.Marshal(all) // strings always encode
	return record
}

// storeListeners tries until it has succeeded or ctx ends.
func (s *Server) storeListeners(ctx context.Context) {
	o := &s.opts
	txn := metadata.Txn{}.Then(metadata.Put(metadata.ListenersKey(s.service().Any()), listenersRecord(o.Listeners, o.ListenersTLS)))
	if web := s.web().Any(); web != "" {
		txn = txn.Then(metadata.Put(metadata.ListenersKey(web), listenersRecord(o.WebListeners, o.WebListenersTLS)))
	}
	for {
		if _, err := s.Directory().commit(ctx, txn); err == nil || !receive(ctx, time.After(time.Second)) {
			return
		}
	}
}

// ownListener returns this broker's service URLs for a listener; "" names none.
func (s *Server) ownListener(listener string) (_ Endpoints, known bool) {
	if listener == "" || listener == s.opts.InternalListener {
		return s.service(), true
	}
	own := Endpoints{s.opts.Listeners[listener], s.opts.ListenersTLS[listener]}
	return own, own.Any() != ""
}

// ListenerURLs translates the service URLs of a broker for a client of a listener. Another broker that has no
// such listener keeps its URLs, and tells the client itself.
func (d Directory) ListenerURLs(ctx context.Context, service Endpoints, listener string) (Endpoints, error) {
	own, ok := d.server.ownListener(listener)
	switch {
	case listener == "" || listener == d.server.opts.InternalListener:
		return service, nil
	case !ok:
		return Endpoints{}, fmt.Errorf("%w: %q", ErrNoListener, clip(listener, 100))
	case service.Any() == d.server.service().Any():
		return own, nil
	}
	return d.storedListener(ctx, service, listener)
}

// ListenerWebURLs does the same for a broker's HTTP ports. A URL stays as it is if the listener has none of its scheme.
func (d Directory) ListenerWebURLs(ctx context.Context, web Endpoints, listener string) (_ Endpoints, err error) {
	o := &d.server.opts
	outer := Endpoints{o.WebListeners[listener], o.WebListenersTLS[listener]}
	switch {
	case outer.Any() == "" || web.Any() == "" || listener == o.InternalListener:
		return web, nil
	case web.Any() != d.server.web().Any():
		outer, err = d.storedListener(ctx, web, listener)
	}
	return Endpoints{cmp.Or(outer.Plain, web.Plain), cmp.Or(outer.TLS, web.TLS)}, err
}

// storedListener waits up to three seconds for a missing record: gossip may know a new broker before that has stored its
// listeners, and the client may be unable to reach the inner address.
func (d Directory) storedListener(ctx context.Context, inner Endpoints, listener string) (Endpoints, error) {
	for range 12 {
		item, err := d.get(ctx, metadata.ListenersKey(inner.Any()))
		if err != nil {
			return Endpoints{}, err
		}
		if item.Version != 0 {
			var theirs map[string]string
			err := json.Unmarshal(item.Value, &theirs)
			return cmp.Or(Endpoints{theirs[listener], theirs[listener+tlsSuffix]}, inner), err
		}
		if !receive(ctx, time.After(250*time.Millisecond)) {
			break
		}
	}
	return inner, nil
}
