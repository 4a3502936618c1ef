package ownership

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"sync/atomic"
	"time"

	"geminga/pkg/storage/metadata"
	"geminga/pkg/storage/metastore"
	"geminga/pkg/sys/jobs"
)

// A client that names a listener, or connects to a port of one (bindAddresses), is told the brokers' addresses of that name
// (advertisedListeners). Each broker stores its own addresses in the metadata, for the brokers that redirect to it.

// ErrNoListener says that a lookup names a listener that is not among this broker's.
var ErrNoListener = errors.New("advertisedListeners has no listener of this name")

// Listeners knows the addresses that clients are told for this broker and for other brokers.
type Listeners struct {
	meta *metastore.Store
	opts *Options
	urls atomic.Pointer[Endpoints] // nil until the ports are open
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

// StoreListeners stores this broker's listeners for the other brokers. It tries until it has succeeded or ctx ends.
func (ls *Listeners) StoreListeners(ctx context.Context) {
	o := ls.opts
	if len(o.Listeners)+len(o.WebListeners)+len(o.ListenersTLS)+len(o.WebListenersTLS) == 0 {
		return
	}
	txn := metadata.Txn{}.Then(metadata.Put(metadata.ListenersKey(ls.service().Any()), listenersRecord(o.Listeners, o.ListenersTLS)))
	if web := ls.web().Any(); web != "" {
		txn = txn.Then(metadata.Put(metadata.ListenersKey(web), listenersRecord(o.WebListeners, o.WebListenersTLS)))
	}
	for {
		if _, err := ls.meta.Commit(ctx, txn); err == nil || !jobs.Receive(ctx, time.After(time.Second)) {
			return
		}
	}
}

// Advertise sets the service URLs of this broker, once its ports are open. It takes no bundle before.
func (ls *Listeners) Advertise(service Endpoints) { ls.urls.Store(&service) }

// service returns what Advertise has set.
func (ls *Listeners) service() Endpoints { return *cmp.Or(ls.urls.Load(), &Endpoints{}) }

// own returns the addresses of this broker.
func (ls *Listeners) own() Addresses {
	service, web := ls.service(), ls.web()
	return Addresses{service.Plain, service.TLS, web.Plain, web.TLS}
}

func (ls *Listeners) web() Endpoints {
	return Endpoints{ls.opts.AdvertisedWebURL, ls.opts.AdvertisedWebURLTLS}
}

// OwnListener returns this broker's service URLs for a listener; "" names none.
func (ls *Listeners) OwnListener(listener string) (_ Endpoints, known bool) {
	if listener == "" || listener == ls.opts.InternalListener {
		return ls.service(), true
	}
	own := Endpoints{ls.opts.Listeners[listener], ls.opts.ListenersTLS[listener]}
	return own, own.Any() != ""
}

// OuterListeners returns this broker's advertisedListeners without the internal one.
func (ls *Listeners) OuterListeners() map[string]Endpoints {
	all := map[string]Endpoints{}
	for _, urls := range []map[string]string{ls.opts.Listeners, ls.opts.ListenersTLS} {
		for name := range urls {
			all[name], _ = ls.OwnListener(name)
		}
	}
	delete(all, ls.opts.InternalListener)
	return all
}

// ListenerURLs translates the service URLs of a broker for a client of a listener. Another broker that has no
// such listener keeps its URLs, and tells the client itself.
func (ls *Listeners) ListenerURLs(ctx context.Context, service Endpoints, listener string) (Endpoints, error) {
	own, ok := ls.OwnListener(listener)
	switch {
	case listener == "" || listener == ls.opts.InternalListener:
		return service, nil
	case !ok:
		return Endpoints{}, fmt.Errorf("%w: %.100q", ErrNoListener, listener)
	case service.Any() == ls.service().Any():
		return own, nil
	}
	return ls.storedListener(ctx, service, listener)
}

// ListenerWebURLs does the same for a broker's HTTP ports. A URL stays as it is if the listener has none of its scheme.
func (ls *Listeners) ListenerWebURLs(ctx context.Context, web Endpoints, listener string) (_ Endpoints, err error) {
	o := ls.opts
	outer := Endpoints{o.WebListeners[listener], o.WebListenersTLS[listener]}
	switch {
	case outer.Any() == "" || web.Any() == "" || listener == o.InternalListener:
		return web, nil
	case web.Any() != ls.web().Any():
		outer, err = ls.storedListener(ctx, web, listener)
	}
	return Endpoints{cmp.Or(outer.Plain, web.Plain), cmp.Or(outer.TLS, web.TLS)}, err
}

// storedListener waits up to three seconds for a missing record: gossip may know a new broker before that has stored its
// listeners, and the client may be unable to reach the inner address.
func (ls *Listeners) storedListener(ctx context.Context, inner Endpoints, listener string) (Endpoints, error) {
	for range 12 {
		item, err := ls.meta.Get(ctx, metadata.ListenersKey(inner.Any()))
		if err != nil {
			return Endpoints{}, err
		}
		if item.Version != 0 {
			var theirs map[string]string
			err := json.Unmarshal(item.Value, &theirs)
			return cmp.Or(Endpoints{theirs[listener], theirs[listener+tlsSuffix]}, inner), err
		}
		if !jobs.Receive(ctx, time.After(250*time.Millisecond)) {
			break
		}
	}
	return inner, nil
}
