package catalog

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"slices"
	"strconv"
	"time"

	"geminga/pkg/keyspace"
	"geminga/pkg/messaging/naming"
	"geminga/pkg/storage/metadata"
	"geminga/pkg/storage/metastore"
	"geminga/pkg/sys/jobs"
)

// DeleteNamespace removes a namespace that has no persistent or partitioned topics, with all records that belong to it.
func (n *Namespaces) DeleteNamespace(ctx context.Context, ns naming.NamespaceName) error {
	r, err := n.existingNamespace(ctx, ns)
	if err := cmp.Or(err, n.checkEmpty(ctx, ns)); err != nil {
		return err
	}
	if r.deleting() {
		return n.deleteMarked(ctx, ns)
	}
	if err := n.refuseTopicsUntil(ctx, ns, time.Now().Add(time.Minute).Unix()); err != nil {
		return err
	}
	if err = n.deleteMarked(ctx, ns); errors.Is(err, ErrNamespaceNotEmpty) {
		return errors.Join(err, n.refuseTopicsUntil(ctx, ns, 0))
	}
	return err
}

func (n *Namespaces) checkEmpty(ctx context.Context, ns naming.NamespaceName) error {
	if topics, err := n.nonPersistentPartitioned(ctx, ns); err != nil || len(topics) > 0 {
		return cmp.Or(err, ErrNamespaceNotEmpty)
	}
	if has, err := n.hasStoredTopics(ctx, ns); err != nil || has {
		return cmp.Or(err, ErrNamespaceNotEmpty)
	}
	return nil
}

// hasStoredTopics reports whether a namespace has persistent or scalable topics.
func (n *Namespaces) hasStoredTopics(ctx context.Context, ns naming.NamespaceName) (bool, error) {
	if topics, err := n.PersistentTopics(ctx, ns); err != nil || len(topics) > 0 {
		return len(topics) > 0, err
	}
	scalable, err := scalableTopicsIn(ctx, n.meta, ns, nil)
	return len(scalable) > 0, err
}

// deleteMarked deletes a namespace in which no topic can be created any more.
func (n *Namespaces) deleteMarked(ctx context.Context, ns naming.NamespaceName) error {
	r, err := n.existingNamespace(ctx, ns)
	if err := cmp.Or(err, n.checkEmpty(ctx, ns)); err != nil {
		return err
	}
	unchanged := metadata.Condition{Key: namespaceKey(ns), Version: r.version}
	if err := n.deleter.Delete(ctx, keyspace.Path{ns.Tenant, ns.Local()}, unchanged); err != nil {
		return err
	}
	delete(r.fields, fieldPolicies)
	r.unmark()
	r.fields[fieldDeleted] = json.RawMessage("true")
	if err := n.meta.Put(ctx, namespaceKey(ns), r.version, r.fields, metastore.ErrConflict); err != nil {
		return err
	}
	n.policies.awaitChange(ctx, namespaceKey(ns), r.version)
	return n.freeBundles(ctx, ns)
}

// deleteTopicPolicies removes the policies, permissions and properties of all topics, unless the namespace's record has changed.
func (n *Namespaces) deleteTopicPolicies(ctx context.Context, ns naming.NamespaceName, r namespaceRecord) error {
	items, err := n.meta.List(ctx, metadata.NamespaceTopicPoliciesPrefix(ns.Tenant, ns.Local()))
	for some := range slices.Chunk(items, 1000) {
		txn := metadata.Txn{}.If(namespaceKey(ns), r.version)
		for _, item := range some {
			txn.Ops = append(txn.Ops, metadata.Delete(item.Key))
		}
		if _, err := n.meta.Commit(ctx, txn); err != nil {
			return err
		}
	}
	return err
}

// deleteLeftPolicies is called before a deleted namespace comes back, because a deletion in format 1 leaves the policies of
// non-persistent topics. It spares a namespace that has persistent topics in spite of its mark: the policies may be theirs.
func (n *Namespaces) deleteLeftPolicies(ctx context.Context, ns naming.NamespaceName, r namespaceRecord) error {
	if r.fields[fieldDeleted] == nil {
		return nil
	}
	if has, err := n.hasStoredTopics(ctx, ns); err != nil || has {
		return err
	}
	delete(r.fields, fieldPolicies)
	return n.deleteTopicPolicies(ctx, ns, r)
}

// freeBundles takes the bundles of a deleted namespace from their owners, which then close its non-persistent topics.
func (n *Namespaces) freeBundles(ctx context.Context, ns naming.NamespaceName) error {
	items, err := n.meta.List(ctx, metadata.OwnerPrefix(ns.Tenant, ns.Local()))
	return cmp.Or(err, jobs.Each(len(items), func(i int) error {
		info, _ := DecodeOwner(items[i]) // a retired bundle has no owner
		if info.Broker == "" {
			return nil
		}
		return n.meta.Put(ctx, items[i].Key, items[i].Version, metadata.OwnerInfo{Epoch: info.Epoch}, nil)
	}))
}

// refuseTopicsUntil keeps connected clients from creating their topics again during a deletion. The mark expires in case this
// broker dies.
func (n *Namespaces) refuseTopicsUntil(ctx context.Context, ns naming.NamespaceName, unix int64) error {
	return n.meta.Retry(ctx, func(ctx context.Context) error {
		r, err := n.existingNamespace(ctx, ns)
		if err != nil {
			return err
		}
		r.fields[fieldDeleting] = json.RawMessage(strconv.FormatInt(unix, 10))
		return n.meta.Put(ctx, namespaceKey(ns), r.version, r.fields, metastore.ErrConflict)
	})
}

func (r *namespaceRecord) deleting() bool {
	until, _ := strconv.ParseInt(string(r.fields[fieldDeleting]), 10, 64) // 0 without a mark
	return time.Now().Unix() < until
}
