package broker

import (
	"context"
	"fmt"

	"geminga/pkg/protocol"
)

// Lookups finds the owner of a topic or bundle for callers that may block (Pulsar's NamespaceService).
type Lookups struct {
	namespaces *Namespaces
	owners     *ownership
	listeners  *Listeners
}

// Location is where a topic is served.
type Location struct {
	Here  bool // by this broker
	Owned bool // false: by nobody so far; the addresses are those of the broker that should take it
	// Addresses of the broker, empty when there is none of the kind: pulsar://, pulsar+ssl://, http://, https://.
	ServiceURL, TLSURL, WebURL, WebURLTLS string
}

// Locate returns where a topic is served. A topic that nobody owns is taken by this broker if it is the candidate, or if
// authoritative: another broker thought that it is.
func (l *Lookups) Locate(ctx context.Context, name protocol.TopicName, authoritative bool) (Location, error) {
	p, err := l.find(ctx, name, authoritative)
	switch {
	case err != nil:
		return Location{}, err
	case p.bundle != nil:
		service, web := l.listeners.service(), l.listeners.web()
		return Location{true, true, service.Plain, service.TLS, web.Plain, web.TLS}, nil
	}
	return Location{false, p.owned, p.url, p.urlTLS, p.web, p.webTLS}, nil
}

func (l *Lookups) find(ctx context.Context, name protocol.TopicName, authoritative bool) (place, error) {
	if err := l.namespaces.checkNamespace(ctx, name.NamespaceName()); err != nil {
		return place{}, err
	}
	return await(ctx, "lookup of "+name.String(), func(done func(place, error)) { l.owners.lookup(name, authoritative, done) })
}

// take returns the bundle of a topic that this broker is to serve.
func (l *Lookups) take(ctx context.Context, name protocol.TopicName) (*bundle, error) {
	p, err := l.find(ctx, name, true)
	if err == nil && p.bundle == nil {
		err = fmt.Errorf("%w: %s", errNotOwner, p.service().Any())
	}
	return p.bundle, err
}

// LocateBundle is Locate for a bundle.
func (l *Lookups) LocateBundle(ctx context.Context, ns protocol.NamespaceName, r Range, authoritative bool) (Location, error) {
	p, err := l.findBundle(ctx, ns, r, authoritative)
	return Location{Here: p.bundle != nil, Owned: p.owned || p.bundle != nil, ServiceURL: p.url, TLSURL: p.urlTLS, WebURL: p.web, WebURLTLS: p.webTLS}, err
}

func (l *Lookups) findBundle(ctx context.Context, ns protocol.NamespaceName, r Range, authoritative bool) (place, error) {
	return await(ctx, "lookup of "+r.String(), func(done func(place, error)) {
		l.owners.lookupHash(ns, r.Low, seeker{authoritative, done}, 0)
	})
}

// takeBundle returns a bundle that this broker is to own.
func (l *Lookups) takeBundle(ctx context.Context, ns protocol.NamespaceName, r Range) (*bundle, error) {
	p, err := l.findBundle(ctx, ns, r, true)
	if err == nil && (p.bundle == nil || p.bundle.key != r.key(ns)) {
		err = fmt.Errorf("bundle %s: %w", r, errConflict)
	}
	return p.bundle, err
}
