package broker

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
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

// bindListeners opens Options.BindAddresses. main is open already, and may be among them.
func (s *Server) bindListeners(ctx context.Context, main net.Addr) (ports []boundPort, err error) {
	for _, b := range s.opts.BindAddresses {
		addr := main
		if b.Address != s.opts.ListenAddress {
			if addr, err = s.group.Listen(ctx, "tcp", b.Address); err != nil {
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

// storeListeners tries until it has succeeded or ctx ends.
func (s *Server) storeListeners(ctx context.Context) {
	service, _ := json.Marshal(s.opts.Listeners) // strings always encode
	txn := metadata.Txn{}.Then(metadata.Put(metadata.ListenersKey(s.ServiceURL()), service))
	if s.opts.AdvertisedWebURL != "" {
		web, _ := json.Marshal(s.opts.WebListeners)
		txn = txn.Then(metadata.Put(metadata.ListenersKey(s.opts.AdvertisedWebURL), web))
	}
	for {
		if _, err := s.Directory().commit(ctx, txn); err == nil || !receive(ctx, time.After(time.Second)) {
			return
		}
	}
}

// ListenerURL translates the service URL of a broker for a client of a listener; "" names none. Another broker that has no
// such listener keeps its URL, and tells the client itself.
func (d Directory) ListenerURL(ctx context.Context, serviceURL, listener string) (string, error) {
	own, ok := d.server.opts.Listeners[listener]
	switch {
	case listener == "" || listener == d.server.opts.InternalListener:
		return serviceURL, nil
	case !ok:
		return "", fmt.Errorf("%w: %q", ErrNoListener, clip(listener, 100))
	case serviceURL == d.server.ServiceURL():
		return own, nil
	}
	return d.storedListener(ctx, serviceURL, listener)
}

// ListenerWebURL does the same for the URL of a broker's HTTP port. A listener without an http:// address leaves it as it is.
func (d Directory) ListenerWebURL(ctx context.Context, webURL, listener string) (string, error) {
	own, ok := d.server.opts.WebListeners[listener]
	switch {
	case !ok || webURL == "" || listener == d.server.opts.InternalListener:
		return webURL, nil
	case webURL == d.server.opts.AdvertisedWebURL:
		return own, nil
	}
	return d.storedListener(ctx, webURL, listener)
}

// storedListener waits up to three seconds for a missing record: gossip may know a new broker before that has stored its
// listeners, and the client may be unable to reach the inner address.
func (d Directory) storedListener(ctx context.Context, inner, listener string) (string, error) {
	for range 12 {
		item, err := d.get(ctx, metadata.ListenersKey(inner))
		if err != nil {
			return "", err
		}
		if item.Version != 0 {
			var theirs map[string]string
			err := json.Unmarshal(item.Value, &theirs)
			return cmp.Or(theirs[listener], inner), err
		}
		if !receive(ctx, time.After(250*time.Millisecond)) {
			break
		}
	}
	return inner, nil
}
