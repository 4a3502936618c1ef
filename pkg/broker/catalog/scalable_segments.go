package catalog

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"geminga/pkg/log/cursor"
	"geminga/pkg/log/managedledger"
	"geminga/pkg/messaging/naming"
	"geminga/pkg/messaging/refusal"
	"geminga/pkg/storage/metadata"
	"geminga/pkg/topics/layout"
	"geminga/pkg/topics/topic"
)

// A segment exists while its topic's record has it. As with a partition, its list of ledgers is stored when it is first used, and
// by then it has a cursor for each of the topic's subscriptions.

// segmentsPrefix begins the keys of the lists of a topic's segments.
func segmentsPrefix(name naming.TopicName) string {
	return metadata.TopicKey(name.Tenant, name.NamespaceName().Local(), naming.Segment, name.Local+"/")
}

func (st *ScalableTopics) hasSegment(ctx context.Context, name naming.TopicName) (bool, error) {
	r, _, err := st.read(ctx, name)
	if r == nil || r.Deleting {
		return false, err
	}
	_, found := r.Find(name)
	return found, nil
}

// prepareSegment is called before a segment is opened. It also gives a stored segment the cursors that it lacks, as it may after
// a restore: a backup takes the cursors before the lists.
func (st *ScalableTopics) prepareSegment(ctx context.Context, name naming.TopicName) error {
	r, version, err := st.read(ctx, name)
	if r == nil || r.Deleting {
		return cmp.Or(err, fmt.Errorf("%s: %w", name, ErrNoSuchTopic))
	}
	if _, found := r.Find(name); !found {
		return fmt.Errorf("%s: %w", name, ErrNoSuchTopic)
	}
	key := topic.Key(name)
	stored, err := st.meta.Has(ctx, key)
	cursors, unlisted := st.meta.List(ctx, metadata.CursorPrefix(key))
	if err := cmp.Or(err, unlisted); err != nil {
		return err
	}
	txn, have := metadata.Txn{}.If(scalableKey(name), version), cursorNames(cursors)
	for subscription, s := range r.Subscriptions {
		_, has := slices.BinarySearch(have, subscription)
		if has || s.State == layout.Deleting || s.State == layout.Creating && stored {
			continue
		}
		op, err := cursor.CreateOp(key, subscription, nil)
		if err != nil {
			return err
		}
		txn = txn.If(op.Key, 0).Then(op)
	}
	if !stored {
		ops, err := managedledger.CreateOps(key, nil)
		if err != nil {
			return err
		}
		txn = txn.If(key, 0).Then(ops...)
	}
	if len(txn.Ops) > 0 {
		_, err = st.meta.Commit(ctx, txn)
	}
	return err
}

// whileNotScalable adds the condition under which a persistent topic or partition may be created. The only ones that a scalable
// topic allows are the partitions that its migration has still to seal.
func (st *ScalableTopics) whileNotScalable(ctx context.Context, guard metadata.Txn, name naming.TopicName) (metadata.Txn, error) {
	r, version, err := st.read(ctx, name)
	if r != nil {
		if s, found := r.Find(name); !found || s.Sealed() || r.Deleting || name.Partition < 0 {
			err = errScalable(name)
		}
	}
	return guard.If(scalableKey(name), version), err
}

// checkLegacy lets clients ask only for what a migration has made a segment: V5 clients do so before they use it. r may be nil.
func checkLegacy(r *layout.Record, name naming.TopicName) error {
	if r != nil {
		if _, found := r.Find(name); found {
			return nil
		}
	}
	return errScalable(name)
}

func errScalable(name naming.TopicName) error {
	return fmt.Errorf("%s: %w", name.Partitioned().AsScalable(), naming.ErrScalable)
}

// CheckNotPart refuses a request that would make one segment differ from what its topic's record says.
func (st *ScalableTopics) CheckNotPart(ctx context.Context, name naming.TopicName) error {
	if !name.IsPersistent() {
		return nil
	}
	if r, _, err := st.read(ctx, name); r == nil && !name.IsSegment() {
		return err
	}
	return PartError(name)
}

// PartError is that of CheckNotPart.
func PartError(name naming.TopicName) error {
	return fmt.Errorf("%s belongs to the scalable topic %s, so use the routes below /admin/v2/scalable: %w", name,
		name.Partitioned().AsScalable(), refusal.ErrNotAllowed)
}

// checkReplicable refuses other clusters for a namespace that has scalable topics, or for one of those. name is nil for a
// namespace.
func (st *ScalableTopics) checkReplicable(ctx context.Context, ns naming.NamespaceName, name *naming.TopicName) error {
	names, err := st.List(ctx, ns, nil)
	for _, scalable := range names {
		if name == nil || *name == scalable {
			return fmt.Errorf("%s: %w", scalable.AsScalable(), ErrNotReplicable)
		}
	}
	return err
}
