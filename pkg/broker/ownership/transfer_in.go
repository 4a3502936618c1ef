package ownership

import (
	"bytes"
	"context"

	"geminga/pkg/broker/catalog"
	"geminga/pkg/messaging/naming"
	"geminga/pkg/storage/metadata"
	"geminga/pkg/storage/metastore"
	"geminga/pkg/sys/jobs"
)

// A bundle is transferred here when its previous owner writes this broker into the owner record. The broker learns of that from
// the watch, or from a client that is faster.

// transferChecksAtOnce run at a time. The first takes the bundle, so the later ones need no read.
const transferChecksAtOnce = 8

// givenToUs reports whether a record names this broker, in an epoch that it has not owned yet.
func (o *Owners) givenToUs(item metadata.Item) bool {
	me := o.opts
	if !bytes.Contains(item.Value, []byte(me.Incarnation)) {
		return false
	}
	info, _ := catalog.DecodeOwner(item) // one that does not decode names nobody
	o.mu.Lock()
	defer o.mu.Unlock()
	b := o.mu.bundles[item.Key]
	return info.Broker == me.ID && info.Incarnation == me.Incarnation && (b == nil || info.Epoch > b.Epoch)
}

// accept takes a bundle if its record gives it to this broker. done comes on any goroutine, perhaps inline.
func (o *Owners) accept(item metadata.Item, done func(Location, error)) {
	if !o.givenToUs(item) {
		done(Location{}, nil)
		return
	}
	ns, r := BundleOfKey(item.Key)
	o.lookupHash(ns, r.Low, lookupRequest{false, func(p Location, err error) {
		if err != nil || p.bundle != nil {
			done(p, err)
			return
		}
		o.lookupHash(ns, r.Low, lookupRequest{false, done}, 0) // the first lookup joined a search that had read the older record
	}}, 0)
}

// AwaitTransfer serves a client that comes without a lookup, sent by the previous owner. It calls arrived if the record gives the
// topic's bundle to this broker, else refused; on any goroutine.
func (o *Owners) AwaitTransfer(name naming.TopicName, arrived, refused func()) {
	if !o.Clustered() {
		refused()
		return
	}
	ctx, cancel := context.WithTimeout(o.life.Context, metastore.Timeout)
	o.transferChecks.Run(func() {
		defer cancel()
		if o.Owned(name) == nil && ctx.Err() == nil {
			o.checkTransfer(ctx, name)
		}
		if o.Owned(name) == nil {
			refused()
			return
		}
		arrived()
	})
}

func (o *Owners) checkTransfer(ctx context.Context, name naming.TopicName) {
	ns := name.NamespaceName()
	all, err := o.namespaces.Bundles(ctx, ns)
	if err != nil || o.Owned(name) != nil {
		return
	}
	key := all.Of(name.String()).Key(ns)
	if item, err := o.meta.Get(ctx, key); err == nil {
		item.Key = key
		_, _ = jobs.Await(ctx, key, func(done func(Location, error)) { o.accept(item, done) }) // the caller looks at the outcome
	}
}

// Unopened returns the topics that came with the bundle, until all of them have been opened.
func (b *Bundle) Unopened() []naming.TopicName {
	if names := b.toReopen.Load(); names != nil {
		return *names
	}
	return nil
}

// reopen has the topics opened that the previous owner had open.
func (o *Owners) reopen(b *Bundle, locals []string) {
	ns, r := BundleOfKey(b.Key)
	var names []naming.TopicName
	for _, local := range locals {
		name, err := naming.ParseTopicName(naming.Persistent + "://" + ns.String() + "/" + local)
		if err == nil && name.NamespaceName() == ns && r.Has(name.String()) {
			names = append(names, name)
		}
	}
	b.toReopen.Store(&names)
	o.opts.Arrived(b)
}

// AllOpened ends what unopened returns.
func (b *Bundle) AllOpened() { b.toReopen.Store(nil) }
