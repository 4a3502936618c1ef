package broker

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"geminga/pkg/ledger"
	"geminga/pkg/metadata"
	"geminga/pkg/protocol"
)

// ownership knows which bundles this broker owns and finds the owners of others.
//
// A bundle is a range of the hashes of the topics of a namespace; its owner is the record OwnerKey. Taking a bundle is a
// compare-and-set of that record which raises its epoch, and the epoch goes with everything the owner does to ledgers.
// So it does not matter if gossip is wrong about who lives: an owner that was deposed while it slept finds out by its
// next write, and nothing that it was told is stored gets lost.
//
//	       read record
//	          │ ours, this incarnation ────────────────────────────────▶ owned
//	          │ of a live other ───────────────────────────────────────▶ redirect there, if it answers
//	          │ free, or its owner is dead ─▶ candidate by rendezvous: other ▶ redirect there (authoritative), if it answers
//	          │                                                         ours, or asked authoritatively
//	          ▼
//	compare-and-set {us, incarnation, epoch+1} ── ok ──────────────────▶ owned
//	          │ somebody was faster, or the outcome is not known
//	          └──▶ read again (a few times)
//
// An owner that does not answer, or that gossip has yet to tell of after our start, is not given up at once: the decision is
// made again until more is known, and clients wait meanwhile.
type ownership struct {
	server            *Server
	arrivals, reopens gate
	mu                struct {
		sync.Mutex
		boundaries map[protocol.NamespaceName]Boundaries // may be from before a split
		waiting    map[protocol.NamespaceName][]func(Boundaries, error)
		bundles    map[string]*bundle // by key
	}
}

// bundle is a bundle that this broker owns or is about to take.
type bundle struct {
	key       string
	movedAt   int64                     // as in its record
	departure atomic.Pointer[departure] // set if the clients are to be told the next owner
	carried   atomic.Pointer[[]protocol.TopicName]

	// Guarded by ownership.mu; epoch is read freely by those who got the bundle as owned: it never changes then.
	owned   bool
	epoch   ledger.Epoch
	version int64 // of the record
	busy    bool  // a search or an unloading is under way
	stale   bool  // the record has changed since the search has read it
	newest  int64 // the version that the watch has told last
	waiting []seeker
}

type seeker struct {
	authoritative bool
	done          func(place, error)
}

// maxAttempts bounds the rounds of one search.
const maxAttempts = 5

func (o *ownership) init(s *Server) {
	o.server = s
	o.arrivals.setLimit(arrivalChecks)
	o.reopens.setLimit(reopensAtOnce)
	o.mu.boundaries = make(map[protocol.NamespaceName]Boundaries)
	o.mu.waiting = make(map[protocol.NamespaceName][]func(Boundaries, error))
	o.mu.bundles = make(map[string]*bundle)
}

// owned returns the bundle of a topic if this broker owns it as far as it knows.
func (o *ownership) owned(n protocol.TopicName) *bundle {
	o.mu.Lock()
	defer o.mu.Unlock()
	ns := n.NamespaceName()
	all := o.mu.boundaries[ns]
	if all == nil {
		return nil
	}
	if b := o.mu.bundles[all.Of(n.String()).key(ns)]; b != nil && b.owned {
		return b
	}
	return nil
}

// ownedByKey is owned for the key of a bundle.
func (o *ownership) ownedByKey(key string) *bundle {
	o.mu.Lock()
	defer o.mu.Unlock()
	if b := o.mu.bundles[key]; b != nil && b.owned {
		return b
	}
	return nil
}

// all returns the bundles that this broker owns.
func (o *ownership) all() (mine []*bundle) {
	o.mu.Lock()
	defer o.mu.Unlock()
	for _, b := range o.mu.bundles {
		if b.owned {
			mine = append(mine, b)
		}
	}
	return mine
}

// lookup finds who serves a topic, and takes its bundle if it is ours to take. done comes on any goroutine, perhaps
// inline.
func (o *ownership) lookup(n protocol.TopicName, authoritative bool, done func(place, error)) {
	o.lookupHash(n.NamespaceName(), TopicHash(n.String()), seeker{authoritative, done}, 0)
}

// lookupHash reads the boundaries again when they have led to a retired bundle.
func (o *ownership) lookupHash(ns protocol.NamespaceName, hash uint32, s seeker, attempt int) {
	if o.server.listeners.urls.Load() == nil || o.server.closing.Load() {
		s.done(place{}, errShuttingDown)
		return
	}
	o.boundaries(ns, attempt > 0, func(all Boundaries, err error) {
		if err != nil {
			s.done(place{}, err)
			return
		}
		o.seek(all.at(hash).key(ns), seeker{s.authoritative, func(p place, err error) {
			if errors.Is(err, errRetired) && attempt < maxAttempts {
				o.lookupHash(ns, hash, s, attempt+1)
				return
			}
			s.done(p, err)
		}})
	})
}

// seek starts a search for the owner of a bundle, or joins the one under way.
func (o *ownership) seek(key string, s seeker) {
	o.mu.Lock()
	b := o.mu.bundles[key]
	if b == nil {
		b = &bundle{key: key}
		o.mu.bundles[key] = b
	}
	if b.owned {
		o.mu.Unlock()
		s.done(place{bundle: b}, nil)
		return
	}
	b.waiting = append(b.waiting, s)
	search := !b.busy
	b.busy = true
	o.mu.Unlock()
	if search {
		o.read(b, s.authoritative, 0)
	}
}

// read is one round of a search.
func (o *ownership) read(b *bundle, authoritative bool, attempt int) {
	if attempt == maxAttempts {
		o.finish(b, place{}, errNoOwner)
		return
	}
	o.mu.Lock()
	b.stale = false
	o.mu.Unlock()
	o.server.opts.Store.Get(b.key, func(item metadata.Item, err error) {
		if err != nil {
			o.finish(b, place{}, fmt.Errorf("%w: %w", errMetadata, err))
			return
		}
		info, err := decodeOwner(item)
		if err != nil {
			o.finish(b, place{}, err)
			return
		}
		o.decide(b, info, item.Version, authoritative, attempt)
	})
}

// decide looks at the record: ours, another's, or to be taken.
func (o *ownership) decide(b *bundle, info metadata.OwnerInfo, version int64, authoritative bool, attempt int) {
	me := &o.server.opts
	if info.Broker == me.ID && info.Incarnation == me.Incarnation {
		// Ours by a compare-and-set whose answer was lost, or by an unload or a split. Or given up by us a moment ago: its
		// epoch is used up by then, so it is taken anew.
		if !o.take(b, info, version) {
			o.claim(b, info, version, authoritative, attempt)
		}
		return
	}
	later := func() {
		o.again(b, authoritative, attempt, func() { o.decide(b, info, version, authoritative, attempt) })
	}
	live := o.live()
	if info.Broker != "" && info.Broker != me.ID {
		i := slices.IndexFunc(live, func(m Member) bool { return m.ID == info.Broker })
		switch {
		case i >= 0 && (live[i].Incarnation == "" || live[i].Incarnation == info.Incarnation):
			o.redirect(b, place{url: info.ServiceURL, urlTLS: info.TLSURL, web: info.WebURL, webTLS: info.WebURLTLS, owned: true}, later)
			return
		case i < 0 && me.Members != nil && !me.Members.Settled():
			later()
			return
		}
	}
	if c := o.server.load.candidate(b.key, live); !authoritative && c.ID != me.ID && c.Service().Any() != "" {
		o.redirect(b, place{url: c.ServiceURL, urlTLS: c.TLSURL, web: c.WebURL, webTLS: c.WebURLTLS}, later)
		return
	}
	o.claim(b, info, version, authoritative, attempt)
}

// redirect ends a search at another broker if that one answers. Clients that are sent to a dead one try to reach it for as
// long as they let a request take, half a minute; so they wait here for the few seconds until somebody else takes over.
func (o *ownership) redirect(b *bundle, p place, later func()) {
	if o.server.opts.Members == nil {
		o.finish(b, p, nil)
		return
	}
	o.server.opts.Members.Answers(p.service().Any(), func(ok bool) {
		if ok {
			o.finish(b, p, nil)
		} else {
			later()
		}
	})
}

// again goes on with a search a little later, when more may be known of who lives. To answer that there is no owner yet
// would not do: the client for Go gives that to its user. The record is read again only if it has changed: a broker may have
// died with thousands of bundles, and whoever takes them over needs the metadata.
func (o *ownership) again(b *bundle, authoritative bool, attempt int, decide func()) {
	const pause = 50 * time.Millisecond
	if o.server.closing.Load() {
		o.finish(b, place{}, errShuttingDown)
		return
	}
	time.AfterFunc(pause, func() {
		o.mu.Lock()
		stale := b.stale || o.server.opts.Watch == nil
		o.mu.Unlock()
		if stale {
			o.read(b, authoritative, attempt)
		} else {
			decide()
		}
	})
}

// claim tries to become the owner.
func (o *ownership) claim(b *bundle, old metadata.OwnerInfo, version int64, authoritative bool, attempt int) {
	s := o.server
	if s.closing.Load() {
		o.finish(b, place{}, errShuttingDown)
		return
	}
	info := metadata.OwnerInfo{Epoch: old.Epoch + 1, MovedAt: old.MovedAt}
	txn := metadata.Txn{}.If(b.key, version).Then(metadata.Put(b.key, ownerRecord(o.live()[0], info)))
	s.opts.Store.Commit(txn, func(out metadata.Outcome, err error) {
		if err != nil || out.Err != nil || len(out.Versions) != 1 {
			o.read(b, authoritative, attempt+1) // lost the race, or do not know: the record tells
			return
		}
		if !o.take(b, info, out.Versions[0]) {
			o.read(b, authoritative, attempt+1)
		}
	})
}

// take notes that the bundle is ours. An epoch that was ours before and has been given up is refused, and so is a
// record that has been replaced already.
func (o *ownership) take(b *bundle, info metadata.OwnerInfo, version int64) bool {
	o.mu.Lock()
	if info.Epoch <= b.epoch || version < b.newest {
		o.mu.Unlock()
		return false
	}
	// The bundle is replaced, so that epoch never changes in one that was given out.
	n := &bundle{key: b.key, owned: true, epoch: info.Epoch, version: version, movedAt: info.MovedAt}
	o.mu.bundles[b.key] = n
	waiting := b.waiting
	b.waiting, b.busy = nil, false
	o.mu.Unlock()
	o.server.log.Info("Bundle taken", "bundle", b.key, "epoch", n.epoch)
	if len(info.Topics) > 0 {
		o.reopen(n, info.Topics)
	}
	for _, w := range waiting {
		w.done(place{bundle: n}, nil)
	}
	return true
}

// finish ends a search without ownership.
func (o *ownership) finish(b *bundle, p place, err error) {
	o.mu.Lock()
	waiting := b.waiting
	b.waiting, b.busy = nil, false
	o.mu.Unlock()
	for _, w := range waiting {
		w.done(p, err)
	}
}

// lost gives up a bundle that another broker has, or may have: its topics are closed. The next lookup reads the record.
func (o *ownership) lost(b *bundle) {
	o.mu.Lock()
	had := b.owned
	b.owned = false
	o.mu.Unlock()
	if !had {
		return
	}
	o.server.log.Warn("Bundle lost", "bundle", b.key, "epoch", b.epoch)
	for _, h := range o.server.topics.all(b) {
		o.server.topics.unload(h, func(error) {})
	}
}

// changed is told by the watch of owner records.
func (o *ownership) changed(items []metadata.Item, _ bool) {
	for i := range items {
		o.mu.Lock()
		b := o.mu.bundles[items[i].Key]
		newer := b != nil && b.owned && (items[i].Version > b.version || items[i].Version == 0)
		if b != nil {
			b.stale, b.newest = true, items[i].Version
		}
		o.mu.Unlock()
		if newer {
			o.lost(b)
		}
		if o.server.opts.clustered() {
			o.accept(items[i], func(place, error) {})
		}
	}
}

// releaseAll gives every bundle up, so that others can take it at once.
func (o *ownership) releaseAll(ctx context.Context) error {
	o.mu.Lock()
	var mine []*bundle
	for _, b := range o.mu.bundles {
		if b.owned {
			b.owned = false
			mine = append(mine, b)
		}
	}
	o.mu.Unlock()
	done := make(chan error, len(mine))
	for _, b := range mine {
		value, err := json.Marshal(metadata.OwnerInfo{Epoch: b.epoch, MovedAt: b.movedAt})
		if err != nil {
			return err
		}
		var txn metadata.Txn
		txn = txn.If(b.key, b.version).Then(metadata.Put(b.key, value))
		o.server.opts.Store.Commit(txn, func(out metadata.Outcome, err error) {
			if errors.Is(out.Err, metadata.ErrBadVersion) {
				out.Err = nil // another has it already
			}
			done <- errors.Join(err, out.Err)
		})
	}
	var errs []error
	for range mine {
		select {
		case err := <-done:
			errs = append(errs, err)
		case <-ctx.Done():
			return errors.Join(append(errs, fmt.Errorf("broker: releasing bundles: %w", ctx.Err()))...)
		}
	}
	return errors.Join(errs...)
}

// live returns the brokers that are alive, this one first.
func (o *ownership) live() []Member {
	s := o.server
	u := cmp.Or(s.listeners.urls.Load(), &urls{}) // a client may be served before listen has returned
	me := Member{ID: s.opts.ID, Incarnation: s.opts.Incarnation, ServiceURL: u.plain, TLSURL: u.tls, WebURL: s.opts.AdvertisedWebURL}
	me.WebURLTLS = s.opts.AdvertisedWebURLTLS
	out := []Member{me}
	if s.opts.Members != nil {
		for _, m := range s.opts.Members.Brokers() {
			if m.ID != me.ID {
				out = append(out, m)
			}
		}
	}
	return out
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
