package broker

import (
	"context"
	"encoding/json"
	"fmt"
	"time"

	"geminga/pkg/metadata"
	"geminga/pkg/protocol"
)

// Bundles returns the bundles that a namespace has, or will have when it is first used.
func (d Directory) Bundles(ctx context.Context, ns protocol.NamespaceName) (Boundaries, error) {
	r, err := d.existingNamespace(ctx, ns)
	if err != nil || r.fields[fieldBundles] == nil {
		return d.server.defaultBoundaries(), err
	}
	return r.boundaries()
}

// BundlesInUse returns the bundles of a namespace that a broker has taken, alive or not.
func (d Directory) BundlesInUse(ctx context.Context, ns protocol.NamespaceName) (ranges []Range, _ error) {
	all, err := d.Bundles(ctx, ns)
	if err != nil {
		return nil, err
	}
	prefix := metadata.OwnerPrefix(ns.Tenant, ns.Local())
	items, err := d.items(ctx, prefix)
	for _, item := range items {
		info, _ := decodeOwner(item) // a retired bundle has no owner
		if r, bad := all.Named(item.Key[len(prefix):]); bad == nil && info.Broker != "" {
			ranges = append(ranges, r)
		}
	}
	return ranges, err
}

// LocateBundle is Locate for a bundle.
func (d Directory) LocateBundle(ctx context.Context, ns protocol.NamespaceName, r Range, authoritative bool) (Location, error) {
	p, err := d.findBundle(ctx, ns, r, authoritative)
	return Location{Here: p.bundle != nil, Owned: p.owned || p.bundle != nil, ServiceURL: p.url, TLSURL: p.urlTLS, WebURL: p.web, WebURLTLS: p.webTLS}, err
}

func (d Directory) findBundle(ctx context.Context, ns protocol.NamespaceName, r Range, authoritative bool) (place, error) {
	return await(ctx, "lookup of "+r.String(), func(done func(place, error)) {
		d.server.owners.lookupHash(ns, r.Low, seeker{authoritative, done}, 0)
	})
}

// UnloadBundle closes the topics of a bundle on its owner, and gives the bundle to the named broker. Without a name, the
// next lookup decides.
func (d Directory) UnloadBundle(ctx context.Context, ns protocol.NamespaceName, r Range, destination string) (err error) {
	dep := &departure{why: reasonAdmin, movedAt: time.Now().UnixMilli()}
	if destination != "" {
		if dep.to, err = d.brokerNamed(destination); err != nil {
			return fmt.Errorf("%w: %w", ErrBadDestination, err)
		}
		if report, _ := d.server.load.reportOf(dep.to); report.Leaving {
			return fmt.Errorf("%w: %s is shutting down", ErrBadDestination, dep.to.Name())
		}
	}
	b, err := d.takeBundle(ctx, ns, r)
	if err != nil {
		return err
	}
	if destination == "" {
		dep.movedAt = b.movedAt
	}
	return d.server.move(ctx, b, dep)
}

// ownerRecord gives a bundle to a broker, or to nobody.
func ownerRecord(m Member, info metadata.OwnerInfo) json.RawMessage {
	info.Broker, info.Incarnation = m.ID, m.Incarnation
	info.ServiceURL, info.TLSURL, info.WebURL, info.WebURLTLS = m.ServiceURL, m.TLSURL, m.WebURL, m.WebURLTLS
	text, _ := json.Marshal(info) // strings and numbers always encode
	return text
}

// takeBundle returns a bundle that this broker is to own.
func (d Directory) takeBundle(ctx context.Context, ns protocol.NamespaceName, r Range) (*bundle, error) {
	p, err := d.findBundle(ctx, ns, r, true)
	if err == nil && (p.bundle == nil || p.bundle.key != r.key(ns)) {
		err = fmt.Errorf("bundle %s: %w", r, errConflict)
	}
	return p.bundle, err
}

// suspend ends the ownership of a bundle, and makes lookups wait for resume. False: it has ended already.
func (o *ownership) suspend(b *bundle) bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	if !b.owned {
		return false
	}
	b.owned, b.busy = false, true
	return true
}

func (o *ownership) resume(b *bundle) {
	o.mu.Lock()
	search := len(b.waiting) > 0
	b.busy = search
	o.mu.Unlock()
	if search {
		o.read(b, false, 0)
	}
}

// holds reports whether a bundle that was ours still is.
func (o *ownership) holds(b *bundle) bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	return b.owned
}
