package balancer

import (
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"time"

	"geminga/pkg/broker/balance"
	"geminga/pkg/broker/catalog"
	"geminga/pkg/broker/ownership"
	"geminga/pkg/broker/serving"
	"geminga/pkg/messaging/naming"
	"geminga/pkg/storage/ledger"
	"geminga/pkg/storage/metadata"
	"geminga/pkg/storage/metastore"
)

// Reasons for a transfer besides the planner's.
const (
	ReasonAdmin    balance.Reason = "admin"
	reasonShutdown balance.Reason = "shutdown"
)

// transfer is a planned change of a bundle's owner. The broker closes the topics, writes the next owner into the record, and only
// then tells the clients.
type transfer struct {
	to      ownership.Member // none: the next lookup decides
	reason  balance.Reason
	detail  string
	movedAt int64
	reopen  bool // the next owner opens the topics that are open here

	began    time.Time
	topics   []naming.TopicName // to reopen
	unclosed int                // topics that did not close cleanly
}

// Mover gives up bundles of this broker: by unloading, moving or splitting one, and all of them at shutdown.
type Mover struct {
	opts       *Options
	log        *slog.Logger
	meta       *metastore.Store
	namespaces *catalog.Namespaces
	owners     *ownership.Owners
	topics     *serving.Registry
	load       *Balancer
	moving     sync.WaitGroup // moves under way at shutdown
}

// move gives a bundle to another broker, or to nobody.
func (bm *Mover) move(ctx context.Context, b *ownership.Bundle, tr *transfer) error {
	return bm.unload(ctx, b, tr, func(ctx context.Context) error { return bm.recordMove(ctx, b, tr) })
}

// unload closes the topics of a bundle, then calls record to store what becomes of it. Lookups wait meanwhile, and then read
// the owner record: if that is unchanged, this broker takes the bundle again.
func (bm *Mover) unload(ctx context.Context, b *ownership.Bundle, tr *transfer, record func(context.Context) error) error {
	open := bm.topics.All(b)
	if !bm.beginTransfer(b, tr, open) {
		return fmt.Errorf("bundle %s: %w", b.FullName(), metastore.ErrConflict)
	}
	bm.topics.EndDispatch(ctx, open)
	tr.unclosed = bm.topics.CloseAll(ctx, b)
	err := record(ctx)
	bm.endTransfer(b, tr, err)
	return err
}

// beginTransfer suspends the ownership; endTransfer must follow. False: the broker no longer owns the bundle.
func (bm *Mover) beginTransfer(b *ownership.Bundle, tr *transfer, open []*serving.Loaded) bool {
	if !bm.owners.Suspend(b) {
		return false
	}
	tr.began = time.Now()
	if tr.to.ID != "" && bm.owners.Clustered() {
		b.BeginHandover()
	}
	if tr.reopen {
		tr.topics = append(tr.topics, b.Unopened()...)
		for _, lt := range open {
			tr.topics = append(tr.topics, lt.Name)
		}
	}
	return true
}

func (bm *Mover) recordMove(ctx context.Context, b *ownership.Bundle, tr *transfer) error {
	if r, _ := bm.load.reportOf(tr.to); r.Leaving {
		tr.to = ownership.Member{}
	}
	_, r := ownership.BundleOfKey(b.Key)
	if err := bm.meta.Put(ctx, b.Key, b.Version, tr.ownerRecord(r, b.Epoch+1), ownership.ErrMoved); err != nil {
		return err
	}
	if tr.to.ID == "" {
		bm.log.Info("bundle unloaded", tr.logAttrs(b)...)
		return nil
	}
	bm.load.Counts.Moves.add(tr.reason)
	bm.log.Info("bundle moved", tr.logAttrs(b, "to", tr.to.Name())...)
	return nil
}

func (tr *transfer) logAttrs(b *ownership.Bundle, more ...any) []any {
	facts := append([]any{"bundle", b.Key, "epoch", b.Epoch, "reason", string(tr.reason)}, more...)
	facts = append(facts, "took", time.Since(tr.began).Round(time.Millisecond), "topicsToRecover", tr.unclosed)
	if tr.detail != "" {
		facts = append(facts, "load", tr.detail)
	}
	return facts
}

// maxReopenBytes bounds the bytes of topic names in an owner record. Further topics are opened by their clients only.
const maxReopenBytes = 128 << 10

func (tr *transfer) ownerRecord(r catalog.Range, epoch ledger.Epoch) json.RawMessage {
	info, room := metadata.OwnerInfo{Epoch: epoch, MovedAt: tr.movedAt}, maxReopenBytes
	for _, name := range tr.topics {
		if tr.to.ID != "" && room > 0 && name.IsPersistent() && r.Has(name.String()) {
			info.Topics, room = append(info.Topics, name.Local), room-len(name.Local)
		}
	}
	info.Topics = slices.Compact(slices.Sorted(slices.Values(info.Topics)))
	return ownership.OwnerRecord(tr.to, info)
}

// endTransfer resumes lookups and tells the clients. They get no address of a broker that reports no load: it may run a
// build that takes a bundle only at a lookup.
func (bm *Mover) endTransfer(b *ownership.Bundle, tr *transfer, err error) {
	bm.owners.Resume(b)
	var addresses map[string]ownership.Endpoints
	if r, ok := bm.load.reportOf(tr.to); ok && err == nil {
		addresses = map[string]ownership.Endpoints{"": tr.to.Service(), bm.opts.InternalListener: tr.to.Service()}
		maps.Copy(addresses, r.Listeners)
	}
	tr.topics = nil
	b.EndHandover(addresses)
}

// split divides a bundle, unless its namespace would have more than most.
func (bm *Mover) split(ctx context.Context, b *ownership.Bundle, tr *transfer, at []uint32, most int) error {
	ns, _ := ownership.BundleOfKey(b.Key)
	err := bm.unload(ctx, b, tr, func(ctx context.Context) error { return bm.namespaces.Split(ctx, ns, at, most, tr.ownerRecord) })
	if err == nil {
		bm.load.Counts.Splits.add(tr.reason)
		bm.log.Info("bundle split", tr.logAttrs(b, "parts", len(at)+1)...)
	}
	return err
}
