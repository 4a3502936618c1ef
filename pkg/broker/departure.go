package broker

import (
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"maps"
	"sync"
	"time"

	"geminga/pkg/balance"
	"geminga/pkg/ledger"
	"geminga/pkg/metadata"
	"geminga/pkg/protocol"
)

// Reasons for a departure beside the planner's.
const (
	reasonAdmin    balance.Reason = "admin"
	reasonShutdown balance.Reason = "shutdown"
)

// departure is the planned end of an ownership: the topics are closed, the owner record names the next broker, and only then
// the clients are told. They try the address in that notice once, at once and without a lookup, and back off if it fails.
type departure struct {
	to      Member // none: the next lookup decides
	why     balance.Reason
	detail  string
	movedAt int64
	reopen  bool // the next owner opens the topics that are open here

	began  time.Time
	topics []protocol.TopicName // for that
	left   int                  // topics that did not close in order

	mu struct {
		sync.Mutex
		over      bool
		addresses map[string]Endpoints // of the next owner, by listener; nil: clients must look it up
		waiting   []func(map[string]Endpoints)
	}
}

// bundleMover gives up bundles of this broker: by unloading, moving or splitting one, and all of them at shutdown.
type bundleMover struct {
	opts       *Options
	log        *slog.Logger
	meta       *metaStore
	namespaces *Namespaces
	owners     *ownership
	topics     *topics
	load       *loadManager
	waves      sync.WaitGroup // moves under way at shutdown
}

// move gives a bundle to another broker, or to nobody.
func (bm *bundleMover) move(ctx context.Context, b *bundle, dep *departure) error {
	return bm.giveUp(ctx, b, dep, func(ctx context.Context) error { return bm.recordMove(ctx, b, dep) })
}

// giveUp closes the topics of a bundle, then lets record say what becomes of it. Lookups wait meanwhile, and then read the
// owner record: if that is unchanged, this broker takes the bundle again.
func (bm *bundleMover) giveUp(ctx context.Context, b *bundle, dep *departure, record func(context.Context) error) error {
	if !bm.depart(b, dep, bm.topics.all(b)) {
		return fmt.Errorf("bundle %s: %w", b.fullName(), errConflict)
	}
	dep.left = bm.topics.closeAll(ctx, b)
	err := record(ctx)
	bm.departed(b, dep, err)
	return err
}

// depart begins a departure; departed must follow. False: the ownership has ended already.
func (bm *bundleMover) depart(b *bundle, dep *departure, open []*hosted) bool {
	if !bm.owners.suspend(b) {
		return false
	}
	dep.began = time.Now()
	if dep.to.ID != "" && bm.opts.clustered() {
		b.departure.Store(dep)
	}
	if dep.reopen {
		dep.topics = append(dep.topics, b.unopened()...)
		for _, h := range open {
			dep.topics = append(dep.topics, h.name)
		}
	}
	return true
}

func (bm *bundleMover) recordMove(ctx context.Context, b *bundle, dep *departure) error {
	if r, _ := bm.load.reportOf(dep.to); r.Leaving {
		dep.to = Member{}
	}
	_, r := bundleOfKey(b.key)
	if err := bm.meta.put(ctx, b.key, b.version, dep.ownerRecord(r, b.epoch+1), errMoved); err != nil {
		return err
	}
	if dep.to.ID == "" {
		bm.log.Info("Bundle unloaded", dep.facts(b)...)
		return nil
	}
	bm.load.counts.moves.add(dep.why)
	bm.log.Info("Bundle moved", dep.facts(b, "to", dep.to.Name())...)
	return nil
}

// facts are the attributes of the line in the log.
func (dep *departure) facts(b *bundle, more ...any) []any {
	facts := append([]any{"bundle", b.key, "epoch", b.epoch, "reason", string(dep.why)}, more...)
	facts = append(facts, "took", time.Since(dep.began).Round(time.Millisecond), "topicsToRecover", dep.left)
	if dep.detail != "" {
		facts = append(facts, "load", dep.detail)
	}
	return facts
}

// maxCarried bounds the bytes of topic names in an owner record. Further topics are opened by their clients only.
const maxCarried = 128 << 10

func (dep *departure) ownerRecord(r Range, epoch ledger.Epoch) json.RawMessage {
	info, room := metadata.OwnerInfo{Epoch: epoch, MovedAt: dep.movedAt}, maxCarried
	for _, name := range dep.topics {
		if dep.to.ID != "" && room > 0 && name.IsPersistent() && r.Has(name.String()) {
			info.Topics, room = append(info.Topics, name.Local), room-len(name.Local)
		}
	}
	info.Topics = sortedSet(info.Topics)
	return ownerRecord(dep.to, info)
}

// departed lets lookups go on, and tells the clients. A broker that reports no load may be of the released build, which
// takes a bundle only when it is looked up: its address is not told.
func (bm *bundleMover) departed(b *bundle, dep *departure, err error) {
	bm.owners.resume(b)
	var addresses map[string]Endpoints
	if r, ok := bm.load.reportOf(dep.to); ok && err == nil {
		addresses = map[string]Endpoints{"": dep.to.Service(), bm.opts.InternalListener: dep.to.Service()}
		maps.Copy(addresses, r.Listeners)
	}
	dep.mu.Lock()
	waiting := dep.mu.waiting
	dep.mu.over, dep.mu.addresses, dep.mu.waiting = true, addresses, nil
	dep.mu.Unlock()
	dep.topics = nil
	for _, tell := range waiting {
		tell(addresses)
	}
}

// outcome returns the next owner's addresses if the departure is over. If not, later gets them, on any goroutine.
func (dep *departure) outcome(later func(map[string]Endpoints)) (addresses map[string]Endpoints, over bool) {
	dep.mu.Lock()
	defer dep.mu.Unlock()
	if !dep.mu.over {
		dep.mu.waiting = append(dep.mu.waiting, later)
	}
	return dep.mu.addresses, dep.mu.over
}
