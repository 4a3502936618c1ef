package broker

import (
	"bytes"
	"context"
	"time"

	"geminga/pkg/metadata"
	"geminga/pkg/protocol"
)

// A bundle arrives when its last owner writes this broker into the owner record. The watch tells of it, or a client that is faster.

const (
	// arrivalChecks run at a time. The first one takes the bundle, and spares those behind it their reads.
	arrivalChecks = 8
	// reopenDelay lets topics with clients go first, and a broker that shuts down finish.
	reopenDelay   = 5 * time.Second
	reopensAtOnce = 16 // bundles
)

// givenToUs reports whether a record names this broker, in an epoch that it has not had.
func (o *ownership) givenToUs(item metadata.Item) bool {
	me := &o.server.opts
	if !bytes.Contains(item.Value, []byte(me.Incarnation)) {
		return false
	}
	info, _ := decodeOwner(item) // one that does not decode names nobody
	o.mu.Lock()
	defer o.mu.Unlock()
	b := o.mu.bundles[item.Key]
	return info.Broker == me.ID && info.Incarnation == me.Incarnation && (b == nil || info.Epoch > b.epoch)
}

// accept takes a bundle if its record gives it to this broker. done comes on any goroutine, perhaps inline.
func (o *ownership) accept(item metadata.Item, done func(place, error)) {
	if !o.givenToUs(item) {
		done(place{}, nil)
		return
	}
	ns, r := bundleOfKey(item.Key)
	o.lookupHash(ns, r.Low, seeker{false, func(p place, err error) {
		if err != nil || p.bundle != nil {
			done(p, err)
			return
		}
		o.lookupHash(ns, r.Low, seeker{false, done}, 0) // it has joined a search that read the record before
	}}, 0)
}

// awaitArrival serves a client that comes without a lookup. It calls arrived if the topic's bundle is ours by its record,
// else refused; on any goroutine.
func (o *ownership) awaitArrival(name protocol.TopicName, arrived, refused func()) {
	if !o.server.opts.clustered() {
		refused()
		return
	}
	ctx, cancel := context.WithTimeout(o.server.life, silence)
	o.arrivals.run(func() {
		defer cancel()
		if o.owned(name) == nil && ctx.Err() == nil {
			o.checkArrival(ctx, name)
		}
		if o.owned(name) == nil {
			refused()
			return
		}
		arrived()
	})
}

func (o *ownership) checkArrival(ctx context.Context, name protocol.TopicName) {
	s, ns := o.server, name.NamespaceName()
	all, err := s.namespaces.Bundles(ctx, ns)
	if err != nil || o.owned(name) != nil {
		return
	}
	key := all.Of(name.String()).key(ns)
	if item, err := s.meta.get(ctx, key); err == nil {
		item.Key = key
		_, _ = await(ctx, key, func(done func(place, error)) { o.accept(item, done) }) // the caller looks at the outcome
	}
}

// reopen opens the topics that the last owner had open. Those without clients would otherwise drop out of expiry,
// retention and the metrics because of a move that nobody has asked for.
func (o *ownership) reopen(b *bundle, locals []string) {
	s := o.server
	ns, r := bundleOfKey(b.key)
	var names []protocol.TopicName
	for _, local := range locals {
		if name, err := protocol.ParseTopicName(protocol.Persistent + "://" + ns.String() + "/" + local); err == nil && name.NamespaceName() == ns && r.Has(name.String()) {
			names = append(names, name)
		}
	}
	b.carried.Store(&names)
	open := func() {
		for _, name := range names {
			if !o.holds(b) || s.load.leaving.Load() {
				return
			}
			if s.topics.serving(name.String()) == nil { // a failure is logged where it happens
				_, _ = await(s.life, name.String(), func(done func(*hosted, error)) { s.topics.openIf(s.catalog.exists, name, b, done) })
			}
		}
		b.carried.Store(nil)
	}
	time.AfterFunc(reopenDelay, func() { o.reopens.run(open) })
}

// unopened returns the topics that came with the bundle, until all of them have been opened.
func (b *bundle) unopened() []protocol.TopicName {
	if names := b.carried.Load(); names != nil {
		return *names
	}
	return nil
}
