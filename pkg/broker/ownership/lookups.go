package ownership

import (
	"context"
	"fmt"
	"sync/atomic"
	"time"

	"geminga/pkg/broker/catalog"
	"geminga/pkg/messaging/naming"
	"geminga/pkg/storage/metastore"
	"geminga/pkg/sys/jobs"
)

// Lookups finds the owner of a topic or bundle for callers that may block (Pulsar's NamespaceService).
type Lookups struct {
	namespaces *catalog.Namespaces
	owners     *Owners
	listeners  *Listeners
	Counts     LookupCounts
	promisedAt atomic.Int64 // Unix seconds of the last result that is provisional and names this broker
}

// Location is where a topic is served.
type Location struct {
	Addresses
	Here  bool // by this broker
	Owned bool // false: by nobody so far; the addresses are those of the broker that should take it
	// Provisional says that the namespace does not exist. The broker takes the bundle when a client creates the topic there.
	Provisional bool

	bundle *Bundle // set if it is owned here
}

// OwnBundle returns the bundle if this broker owns it, else nil.
func (l Location) OwnBundle() *Bundle { return l.bundle }

// here returns the location of a bundle of this broker.
func (o *Owners) here(b *Bundle) Location {
	return Location{Addresses: o.Listeners.own(), Here: true, Owned: true, bundle: b}
}

// LocateIfHere is Locate for a topic whose bundle this broker owns. It does not block.
func (l *Lookups) LocateIfHere(name naming.TopicName) (Location, bool) {
	b := l.owners.Owned(name)
	if b == nil || l.owners.life.Closing.Load() {
		return Location{}, false
	}
	return l.owners.here(b), true
}

// Locate returns where a topic is served. This broker takes a free bundle if it is the candidate, or if the request is
// authoritative: another broker has chosen it.
func (l *Lookups) Locate(ctx context.Context, name naming.TopicName, authoritative bool) (Location, error) {
	switch exists, err := l.namespaces.HasNamespace(ctx, name.NamespaceName()); {
	case err != nil:
		return Location{}, err
	case !exists:
		return l.provisional(ctx, name, authoritative)
	}
	return jobs.Await(ctx, "lookup of "+name.String(), func(done func(Location, error)) {
		l.owners.lookup(name, authoritative, done)
	})
}

// Acquire returns the bundle of a topic, and takes it if it is free. It fails if another broker owns it.
func (l *Lookups) Acquire(ctx context.Context, name naming.TopicName) (*Bundle, error) {
	p, err := l.Locate(ctx, name, true)
	switch {
	case err != nil:
	case p.Provisional:
		err = fmt.Errorf("%s: %w", name, catalog.ErrNoSuchTopic)
	case p.bundle == nil:
		err = fmt.Errorf("%w: %s", ErrNotOwner, p.Service().Any())
	}
	return p.bundle, err
}

// provisional answers a lookup in a namespace that does not exist, and stores nothing: anybody can ask for any number of
// names. It names the broker that a lookup would choose if the namespace were there.
func (l *Lookups) provisional(ctx context.Context, name naming.TopicName, authoritative bool) (Location, error) {
	o := l.owners
	if l.listeners.urls.Load() == nil || o.life.Closing.Load() {
		return Location{}, metastore.ErrShuttingDown
	}
	key := l.namespaces.DefaultBundles().Of(name.String()).Key(name.NamespaceName())
	c := o.opts.Candidate(key, o.Live())
	if !authoritative && c.ID != o.opts.ID && c.Service().Any() != "" && o.Reachable(ctx, c) {
		return Location{Addresses: c.Addresses, Provisional: true}, nil
	}
	l.promisedAt.Store(time.Now().Unix())
	return Location{Addresses: l.listeners.own(), Here: true, Owned: true, Provisional: true}, nil
}

// ExpectsClients reports that clients may come for bundles which nobody has taken, sent by provisional results.
func (l *Lookups) ExpectsClients() bool { return time.Now().Unix()-l.promisedAt.Load() <= 60 }

// LocateBundle is Locate for a bundle.
func (l *Lookups) LocateBundle(
	ctx context.Context, ns naming.NamespaceName, r catalog.Range, authoritative bool,
) (Location, error) {
	return jobs.Await(ctx, "lookup of "+r.String(), func(done func(Location, error)) {
		l.owners.lookupHash(ns, r.Low, lookupRequest{authoritative, done}, 0)
	})
}

// AcquireBundle is acquire for a hash range.
func (l *Lookups) AcquireBundle(ctx context.Context, ns naming.NamespaceName, r catalog.Range) (*Bundle, error) {
	p, err := l.LocateBundle(ctx, ns, r, true)
	if err == nil && (p.bundle == nil || p.bundle.Key != r.Key(ns)) {
		err = fmt.Errorf("bundle %s: %w", r, metastore.ErrConflict)
	}
	return p.bundle, err
}
