package broker

import (
	"context"
	"encoding/json"
	"fmt"

	"geminga/pkg/ledger"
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
	var next Member
	if destination != "" {
		if next, err = d.brokerNamed(destination); err != nil {
			return fmt.Errorf("%w: %w", ErrBadDestination, err)
		}
	}
	return d.giveUp(ctx, ns, r, func(ctx context.Context, b *bundle) error {
		return d.put(ctx, b.key, b.version, ownerRecord(next, b.epoch+1), errMoved)
	})
}

// ownerRecord gives a bundle to a broker, which takes it at its next lookup, or to nobody.
func ownerRecord(m Member, epoch ledger.Epoch) json.RawMessage {
	text, _ := json.Marshal(metadata.OwnerInfo{ // strings and a number always encode
		Broker: m.ID, Incarnation: m.Incarnation, Epoch: epoch, ServiceURL: m.ServiceURL, TLSURL: m.TLSURL, WebURL: m.WebURL, WebURLTLS: m.WebURLTLS,
	})
	return text
}

// giveUp closes the topics of a bundle, then lets record say what becomes of it. Lookups wait meanwhile, and then read the
// owner record: if that is unchanged, this broker takes the bundle again.
func (d Directory) giveUp(ctx context.Context, ns protocol.NamespaceName, r Range, record func(context.Context, *bundle) error) error {
	s := d.server
	p, err := d.findBundle(ctx, ns, r, true)
	if err != nil {
		return err
	}
	b := p.bundle
	if b == nil || b.key != r.key(ns) || !s.owners.suspend(b) {
		return fmt.Errorf("bundle %s: %w", r, errConflict)
	}
	defer s.owners.resume(b)
	left := s.topics.closeAll(ctx, b)
	s.log.Info("Bundle unloaded", "bundle", b.key, "epoch", b.epoch, "topicsToRecover", left)
	return record(ctx, b)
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
