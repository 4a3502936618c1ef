package ownership

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"geminga/pkg/broker/catalog"
	"geminga/pkg/messaging/naming"
	"geminga/pkg/storage/ledger"
	"geminga/pkg/storage/metadata"
	"geminga/pkg/storage/metastore"
	"geminga/pkg/sys/jobs"
)

// Owners knows which bundles this broker owns, and finds the owners of others.
//
// A bundle is a hash range of a namespace's topics; the record OwnerKey names its owner. A broker takes a bundle by a
// compare-and-set that raises the record's epoch, and sends that epoch with every operation on ledgers. So gossip may be wrong
// about who is alive: a replaced owner is fenced at its next write, and no confirmed entry is lost.
//
//	       read record
//	          │ ours, this incarnation ────────────────────────────────▶ owned
//	          │ another live broker's ─────────────────────────────────▶ redirect there, if it answers
//	          │ free, or its owner is dead ─▶ candidate by rendezvous: other ▶ redirect there (authoritative), if it answers
//	          │                                                         ours, or asked authoritatively
//	          ▼
//	compare-and-set {us, incarnation, epoch+1} ── ok ──────────────────▶ owned
//	          │ another broker was faster, or the outcome is unknown
//	          └──▶ read again (a few times)
//
// An owner that does not answer, or that gossip has not reported yet after our start, keeps its bundle for now: the decision
// is repeated until more is known, and clients wait meanwhile.
type Owners struct {
	Brokers   *Brokers
	Listeners *Listeners
	Lookups   *Lookups

	opts           *Options
	meta           *metastore.Store
	namespaces     *catalog.Namespaces
	life           *metastore.Lifecycle
	transferChecks jobs.Limit
	mu             struct {
		sync.Mutex
		boundaries map[naming.NamespaceName]catalog.Boundaries // may be from before a split
		waiting    map[naming.NamespaceName][]func(catalog.Boundaries, error)
		bundles    map[string]*Bundle // by key
	}
}

// Bundle is a bundle that this broker owns or is about to take.
type Bundle struct {
	Key      string
	MovedAt  int64                    // as in its record
	handover atomic.Pointer[handover] // set if the clients are to be told the next owner
	toReopen atomic.Pointer[[]naming.TopicName]
	ended    chan struct{}

	// Guarded by ownership.mu; the epoch of an owned bundle never changes, so it is read without the lock.
	owned   bool
	Epoch   ledger.Epoch
	Version int64 // of the record
	busy    bool  // a search or an unloading is under way
	stale   bool  // the record has changed since the search has read it
	newest  int64 // the last version that the watch has delivered
	waiting []lookupRequest
}

// Ended is closed when this broker stops owning the bundle. It is for what is owned like a topic without being one.
func (b *Bundle) Ended() <-chan struct{} { return b.ended }

// disown is called under the lock.
func (b *Bundle) disown() {
	if b.owned {
		b.owned = false
		close(b.ended)
	}
}

type lookupRequest struct {
	authoritative bool
	done          func(Location, error)
}

// maxRounds bounds the rounds of one search.
const maxRounds = 5

// Errors after which a client looks its topic up again.
var (
	ErrNotOwner = metastore.NewRetryable("topic is not served here, look it up again")
	ErrMoved    = metastore.NewRetryable("topic moved meanwhile, look it up again")
)

// New returns an ownership without bundles. It takes none before Listeners.Advertise.
func New(opts Options, meta *metastore.Store, namespaces *catalog.Namespaces, life *metastore.Lifecycle) (*Owners, error) {
	o := &Owners{opts: &opts, meta: meta, namespaces: namespaces, life: life, Listeners: &Listeners{meta: meta, opts: &opts}}
	o.Brokers = &Brokers{meta, &opts, o.Live}
	o.Lookups = &Lookups{namespaces: namespaces, owners: o, listeners: o.Listeners}
	o.transferChecks.SetLimit(transferChecksAtOnce)
	o.mu.boundaries = make(map[naming.NamespaceName]catalog.Boundaries)
	o.mu.waiting = make(map[naming.NamespaceName][]func(catalog.Boundaries, error))
	o.mu.bundles = make(map[string]*Bundle)
	return o, o.Lookups.Counts.setUp(opts.MeterProvider)
}

// Follow watches the owner records until the broker closes.
func (o *Owners) Follow() { o.meta.Watch(o.life.Context, metadata.OwnersPrefix, o.changed) }

// Owned returns the bundle of a topic if this broker owns it as far as it knows.
func (o *Owners) Owned(n naming.TopicName) *Bundle {
	o.mu.Lock()
	defer o.mu.Unlock()
	ns := n.NamespaceName()
	all := o.mu.boundaries[ns]
	if all == nil {
		return nil
	}
	if b := o.mu.bundles[all.Of(n.String()).Key(ns)]; b != nil && b.owned {
		return b
	}
	return nil
}

// OwnedByKey is owned for the key of a bundle.
func (o *Owners) OwnedByKey(key string) *Bundle {
	o.mu.Lock()
	defer o.mu.Unlock()
	if b := o.mu.bundles[key]; b != nil && b.owned {
		return b
	}
	return nil
}

// All returns the bundles that this broker owns.
func (o *Owners) All() (mine []*Bundle) {
	o.mu.Lock()
	defer o.mu.Unlock()
	for _, b := range o.mu.bundles {
		if b.owned {
			mine = append(mine, b)
		}
	}
	return mine
}

// lookup finds the owner of a topic, and takes its bundle if this broker should have it. done comes on any goroutine,
// perhaps inline.
func (o *Owners) lookup(n naming.TopicName, authoritative bool, done func(Location, error)) {
	o.lookupHash(n.NamespaceName(), catalog.TopicHash(n.String()), lookupRequest{authoritative, done}, 0)
}

// lookupHash reads the boundaries again when they have led to a retired bundle.
func (o *Owners) lookupHash(ns naming.NamespaceName, hash uint32, s lookupRequest, attempt int) {
	if o.Listeners.urls.Load() == nil || o.life.Closing.Load() {
		s.done(Location{}, metastore.ErrShuttingDown)
		return
	}
	o.Boundaries(ns, attempt > 0, func(all catalog.Boundaries, err error) {
		if err != nil {
			s.done(Location{}, err)
			return
		}
		o.findOwner(all.At(hash).Key(ns), lookupRequest{s.authoritative, func(p Location, err error) {
			if errors.Is(err, catalog.ErrRetired) && attempt < maxRounds {
				o.lookupHash(ns, hash, s, attempt+1)
				return
			}
			s.done(p, err)
		}})
	})
}

// findOwner starts a search for the owner of a bundle, or joins the one under way.
func (o *Owners) findOwner(key string, s lookupRequest) {
	o.mu.Lock()
	b := o.mu.bundles[key]
	if b == nil {
		b = &Bundle{Key: key}
		o.mu.bundles[key] = b
	}
	if b.owned {
		o.mu.Unlock()
		s.done(o.here(b), nil)
		return
	}
	b.waiting = append(b.waiting, s)
	search := !b.busy
	b.busy = true
	o.mu.Unlock()
	if search {
		o.readOwner(b, s.authoritative, 0)
	}
}

// readOwner is one round of a search.
func (o *Owners) readOwner(b *Bundle, authoritative bool, attempt int) {
	if attempt == maxRounds {
		o.finish(b, Location{}, metastore.ErrNoOwner)
		return
	}
	o.mu.Lock()
	b.stale = false
	o.mu.Unlock()
	o.meta.Async.Get(b.Key, func(item metadata.Item, err error) {
		if err != nil {
			o.finish(b, Location{}, fmt.Errorf("%w: %w", metastore.ErrUnreachable, err))
			return
		}
		info, err := catalog.DecodeOwner(item)
		if err != nil {
			o.finish(b, Location{}, err)
			return
		}
		o.decide(b, info, item.Version, authoritative, attempt)
	})
}

// decide acts on the owner record: it keeps the bundle, redirects, waits, or claims it.
func (o *Owners) decide(b *Bundle, info metadata.OwnerInfo, version int64, authoritative bool, attempt int) {
	me := o.opts
	if info.Broker == me.ID && info.Incarnation == me.Incarnation {
		// The record names us after a compare-and-set whose answer was lost, a transfer or a split. Or we have just given the
		// bundle up: then its epoch is used, and it is claimed again.
		if !o.markOwned(b, info, version) {
			o.claim(b, info, version, authoritative, attempt)
		}
		return
	}
	later := func() {
		o.decideLater(b, authoritative, attempt, func() { o.decide(b, info, version, authoritative, attempt) })
	}
	live := o.Live()
	if info.Broker != "" && info.Broker != me.ID {
		i := slices.IndexFunc(live, func(m Member) bool { return m.ID == info.Broker })
		switch {
		case i >= 0 && (live[i].Incarnation == "" || live[i].Incarnation == info.Incarnation):
			o.redirect(b, Location{Addresses: Addresses{info.ServiceURL, info.TLSURL, info.WebURL, info.WebURLTLS}, Owned: true}, later)
			return
		case i < 0 && !o.Settled():
			later()
			return
		}
	}
	if c := o.opts.Candidate(b.Key, live); !authoritative && c.ID != me.ID && c.Service().Any() != "" {
		o.redirect(b, Location{Addresses: c.Addresses}, later)
		return
	}
	o.claim(b, info, version, authoritative, attempt)
}

// redirect ends a search at another broker if that one accepts connections. A client that is sent to a dead broker keeps
// trying it for half a minute, so it is better to hold the lookup for the few seconds until another takes over.
func (o *Owners) redirect(b *Bundle, p Location, later func()) {
	if o.opts.Members == nil {
		o.finish(b, p, nil)
		return
	}
	o.opts.Members.Answers(p.Service().Any(), func(ok bool) {
		if ok {
			o.finish(b, p, nil)
		} else {
			later()
		}
	})
}

// decideLater repeats a decision shortly, when more may be known about who is alive. It does not answer "no owner yet", which
// the Go client passes to its user. It reads the record again only if that has changed: a dead broker may have left
// thousands of bundles, and their next owners need the metadata.
func (o *Owners) decideLater(b *Bundle, authoritative bool, attempt int, decide func()) {
	const pause = 50 * time.Millisecond
	if o.life.Closing.Load() {
		o.finish(b, Location{}, metastore.ErrShuttingDown)
		return
	}
	time.AfterFunc(pause, func() {
		o.mu.Lock()
		stale := b.stale || o.meta.Watch == nil
		o.mu.Unlock()
		if stale {
			o.readOwner(b, authoritative, attempt)
		} else {
			decide()
		}
	})
}

// claim tries to become the owner.
func (o *Owners) claim(b *Bundle, old metadata.OwnerInfo, version int64, authoritative bool, attempt int) {
	if o.life.Closing.Load() {
		o.finish(b, Location{}, metastore.ErrShuttingDown)
		return
	}
	info := metadata.OwnerInfo{Epoch: old.Epoch + 1, MovedAt: old.MovedAt}
	txn := metadata.Txn{}.If(b.Key, version).Then(metadata.Put(b.Key, OwnerRecord(o.Self(), info)))
	o.meta.Async.Commit(txn, func(out metadata.Outcome, err error) {
		if err != nil || out.Err != nil || len(out.Versions) != 1 {
			o.readOwner(b, authoritative, attempt+1) // lost the race, or the outcome is unknown: the record will show
			return
		}
		if !o.markOwned(b, info, out.Versions[0]) {
			o.readOwner(b, authoritative, attempt+1)
		}
	})
}

// markOwned records that the bundle is ours. It refuses an epoch that this broker has already given up, and a record that has
// been replaced since.
func (o *Owners) markOwned(b *Bundle, info metadata.OwnerInfo, version int64) bool {
	o.mu.Lock()
	if info.Epoch <= b.Epoch || version < b.newest {
		o.mu.Unlock()
		return false
	}
	// The bundle is replaced, so that epoch never changes in one that was given out.
	n := &Bundle{Key: b.Key, owned: true, Epoch: info.Epoch, Version: version, MovedAt: info.MovedAt, ended: make(chan struct{})}
	o.mu.bundles[b.Key] = n
	waiting := b.waiting
	b.waiting, b.busy = nil, false
	o.mu.Unlock()
	o.opts.Logger.Info("bundle taken", "bundle", b.Key, "epoch", n.Epoch)
	if len(info.Topics) > 0 {
		o.reopen(n, info.Topics)
	}
	for _, w := range waiting {
		w.done(o.here(n), nil)
	}
	return true
}

// finish ends a search without ownership.
func (o *Owners) finish(b *Bundle, p Location, err error) {
	o.mu.Lock()
	waiting := b.waiting
	b.waiting, b.busy = nil, false
	o.mu.Unlock()
	for _, w := range waiting {
		w.done(p, err)
	}
}

// Lost closes the topics of a bundle that another broker has, or may have. The next lookup reads the record.
func (o *Owners) Lost(b *Bundle) { o.end(b, slog.LevelWarn, "bundle lost") }

func (o *Owners) end(b *Bundle, level slog.Level, message string) {
	o.mu.Lock()
	had := b.owned
	b.disown()
	o.mu.Unlock()
	if !had {
		return
	}
	o.opts.Logger.Log(context.Background(), level, message, "bundle", b.Key, "epoch", b.Epoch)
	o.opts.Lost(b)
}

// freed reports that the record has lost its owner without another broker having taken it, which would have raised the epoch.
// Besides the owner, only the deletion of the namespace does that.
func (b *Bundle) freed(record metadata.Item) bool {
	info, err := catalog.DecodeOwner(record)
	return err == nil && info.Broker == "" && info.Epoch == b.Epoch
}

// changed is the callback of the watch on owner records.
func (o *Owners) changed(items []metadata.Item, _ bool) {
	for i := range items {
		o.mu.Lock()
		b := o.mu.bundles[items[i].Key]
		newer := b != nil && b.owned && (items[i].Version > b.Version || items[i].Version == 0)
		if b != nil {
			b.stale, b.newest = true, items[i].Version
		}
		o.mu.Unlock()
		if newer && b.freed(items[i]) {
			o.end(b, slog.LevelInfo, "bundle of a deleted namespace given up")
		} else if newer {
			o.Lost(b)
		}
		if o.Clustered() {
			o.accept(items[i], func(Location, error) {})
		}
	}
}

// ReleaseAll gives every bundle up, so that others can take it at once.
func (o *Owners) ReleaseAll(ctx context.Context) error {
	o.mu.Lock()
	var mine []*Bundle
	for _, b := range o.mu.bundles {
		if b.owned {
			b.disown()
			mine = append(mine, b)
		}
	}
	o.mu.Unlock()
	done := make(chan error, len(mine))
	for _, b := range mine {
		value, err := json.Marshal(metadata.OwnerInfo{Epoch: b.Epoch, MovedAt: b.MovedAt})
		if err != nil {
			return err
		}
		var txn metadata.Txn
		txn = txn.If(b.Key, b.Version).Then(metadata.Put(b.Key, value))
		o.meta.Async.Commit(txn, func(out metadata.Outcome, err error) {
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

// Suspend ends the ownership of a bundle, and makes lookups wait for resume. False: it has ended already.
func (o *Owners) Suspend(b *Bundle) bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	if !b.owned {
		return false
	}
	b.disown()
	b.busy = true
	return true
}

// Resume lets the lookups go on that suspend has held.
func (o *Owners) Resume(b *Bundle) {
	o.mu.Lock()
	search := len(b.waiting) > 0
	b.busy = search
	o.mu.Unlock()
	if search {
		o.readOwner(b, false, 0)
	}
}

// StillOwns reports that the bundle has been neither lost nor given up.
func (o *Owners) StillOwns(b *Bundle) bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	return b.owned
}

// Confirm returns nil if no other broker had taken a bundle when it was called. It reads the record, because an owner that was
// paused or cut off has not heard of its successor. A write needs no such check, since it is fenced. Confirm blocks.
func (o *Owners) Confirm(ctx context.Context, b *Bundle) error {
	item, err := o.meta.Get(ctx, b.Key)
	if err != nil {
		return err
	}
	if item.Version != b.Version {
		return ErrMoved
	}
	return nil
}
