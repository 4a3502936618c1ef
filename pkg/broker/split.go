package broker

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"slices"

	"geminga/pkg/ledger"
	"geminga/pkg/metadata"
	"geminga/pkg/protocol"
)

// retired is the owner record of a range that is no bundle any more. It is never deleted: a broker that still has the old
// boundaries learns of the new ones from it. It is no OwnerInfo, so a build that knows no splits cannot take it either.
const retired = `"retired"`

var errRetired = fmt.Errorf("the bundle has been split: %w", errNoOwner)

func decodeOwner(item metadata.Item) (info metadata.OwnerInfo, _ error) {
	if string(item.Value) == retired {
		return info, errRetired
	}
	if err := json.Unmarshal(item.Value, &info); err != nil && item.Version != 0 {
		return info, fmt.Errorf("owner record %s does not decode: %w", item.Key, err)
	}
	return info, nil
}

// maxSplitPositions keeps a split within one transaction.
const maxSplitPositions = 1000

// SplitBundle divides a bundle at the given hashes, on its owner. The new bundles stay with this broker unless release is
// set. The topics are closed in both cases, because an open topic keeps its epoch.
func (d Directory) SplitBundle(ctx context.Context, ns protocol.NamespaceName, r Range, at []uint32, release bool) error {
	if len(at) == 0 || len(at) > maxSplitPositions || slices.Min(at) <= r.Low || slices.Max(at) >= r.High {
		return fmt.Errorf("%w: a split of %s takes 1 to %d positions between %d and %d", ErrBadBundle, r, maxSplitPositions, r.Low, r.High)
	}
	b, err := d.takeBundle(ctx, ns, r)
	if err != nil {
		return err
	}
	dep := &departure{why: reasonAdmin, movedAt: b.movedAt}
	if !release {
		dep.to = d.server.owners.live()[0]
	}
	return d.server.split(ctx, b, dep, at, maxBundles)
}

// split divides a bundle, unless its namespace would have more than most.
func (s *Server) split(ctx context.Context, b *bundle, dep *departure, at []uint32, most int) error {
	d := s.Directory()
	ns, _ := bundleOfKey(b.key)
	split := func(ctx context.Context) error {
		record, err := d.namespace(ctx, ns)
		old, bad := record.boundaries()
		if err := cmp.Or(err, bad); err != nil {
			return err
		}
		now := Boundaries(slices.Compact(slices.Sorted(slices.Values(append(old, at...)))))
		if !now.valid() || len(now)-1 > most {
			return fmt.Errorf("%w: a namespace has at most %d bundles", ErrBadBundle, most)
		}
		return d.putBoundaries(ctx, ns, record, now, dep)
	}
	err := s.giveUp(ctx, b, dep, func(ctx context.Context) error { return s.retry(ctx, split) })
	if err == nil {
		s.load.counts.splits.add(dep.why)
		s.log.Info("Bundle split", dep.facts(b, "parts", len(at)+1)...)
	}
	return err
}

// putBoundaries stores the record of a namespace with new boundaries. The same transaction retires the bundles that go,
// provided that nobody has taken one meanwhile, and gives those that come to dep.to, with an epoch above all of theirs.
func (d Directory) putBoundaries(ctx context.Context, ns protocol.NamespaceName, record namespaceRecord, now Boundaries, dep *departure) error {
	old, bad := record.boundaries()
	record.fields[fieldBundles] = now.stored()
	value, err := json.Marshal(record.fields)
	if err := cmp.Or(bad, err); err != nil {
		return err
	}
	if old == nil { // no broker has used any
		old = now
	}
	txn := metadata.Txn{}.If(namespaceKey(ns), record.version).Then(metadata.Put(namespaceKey(ns), value))
	var epoch ledger.Epoch
	for _, r := range old.without(now) {
		item, err := d.get(ctx, r.key(ns))
		info, bad := decodeOwner(item)
		if err := cmp.Or(err, bad); err != nil {
			return err
		}
		epoch = max(epoch, info.Epoch)
		txn = txn.If(r.key(ns), item.Version).Then(metadata.Put(r.key(ns), []byte(retired)))
	}
	for _, r := range now.without(old) {
		txn = txn.Then(metadata.Put(r.key(ns), dep.ownerRecord(r, epoch+1)))
	}
	_, err = d.commit(ctx, txn)
	return err
}
