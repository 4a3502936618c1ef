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

// split divides a bundle, unless its namespace would have more than most.
func (bm *bundleMover) split(ctx context.Context, b *bundle, dep *departure, at []uint32, most int) error {
	ns, _ := bundleOfKey(b.key)
	split := func(ctx context.Context) error {
		record, err := bm.namespaces.namespace(ctx, ns)
		old, bad := record.boundaries()
		if err := cmp.Or(err, bad); err != nil {
			return err
		}
		now := Boundaries(slices.Compact(slices.Sorted(slices.Values(append(old, at...)))))
		if !now.valid() || len(now)-1 > most {
			return fmt.Errorf("%w: a namespace has at most %d bundles", ErrBadBundle, most)
		}
		return bm.namespaces.putBoundaries(ctx, ns, record, now, dep)
	}
	err := bm.giveUp(ctx, b, dep, func(ctx context.Context) error { return bm.meta.retry(ctx, split) })
	if err == nil {
		bm.load.counts.splits.add(dep.why)
		bm.log.Info("Bundle split", dep.facts(b, "parts", len(at)+1)...)
	}
	return err
}

// putBoundaries stores the record of a namespace with new boundaries. The same transaction retires the bundles that go,
// provided that nobody has taken one meanwhile, and gives those that come to dep.to, with an epoch above all of theirs.
func (n *Namespaces) putBoundaries(ctx context.Context, ns protocol.NamespaceName, record namespaceRecord, now Boundaries, dep *departure) error {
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
		item, err := n.meta.get(ctx, r.key(ns))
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
	_, err = n.meta.commit(ctx, txn)
	return err
}

// ownerRecord gives a bundle to a broker, or to nobody.
func ownerRecord(m Member, info metadata.OwnerInfo) json.RawMessage {
	info.Broker, info.Incarnation = m.ID, m.Incarnation
	info.ServiceURL, info.TLSURL, info.WebURL, info.WebURLTLS = m.ServiceURL, m.TLSURL, m.WebURL, m.WebURLTLS
	text, _ := json.Marshal(info) // strings and numbers always encode
	return text
}
