package catalog

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"reflect"
	"slices"

	"geminga/pkg/messaging/naming"
	"geminga/pkg/messaging/policy"
	"geminga/pkg/observe/audit"
	"geminga/pkg/security/authz"
	"geminga/pkg/storage/metadata"
	"geminga/pkg/storage/metastore"
	"geminga/pkg/topics/topic"
)

// Policies reads and edits policies for administrators. They are stored in the record of their namespace, or in a record of the
// same shape for their topic.
type Policies struct {
	meta       *metastore.Store
	config     *liveConfig
	watch      *policyWatch
	namespaces *Namespaces
	catalog    *Catalog
}

// ClusterName is the key of this cluster's rates in policies.
func (ps *Policies) ClusterName() string { return ps.config.opts.ClusterName }

func policiesIn(item metadata.Item) (policy.Policies, error) {
	r, err := decodeNamespace(item)
	if err != nil {
		return policy.Policies{}, err
	}
	return policy.Decode(r.fields[fieldPolicies])
}

func namespaceKey(ns naming.NamespaceName) string {
	return metadata.NamespaceKey(ns.Tenant, ns.Local())
}

// policiesKey is the same for all partitions or segments of a topic.
func policiesKey(n naming.TopicName) string {
	n = n.Partitioned()
	return metadata.TopicPoliciesKey(n.Tenant, n.NamespaceName().Local(), n.Domain, n.Local)
}

// PoliciesOfTopic returns what a topic sets, and what is in force for it.
func (ps *Policies) PoliciesOfTopic(ctx context.Context, name naming.TopicName) (own, applied policy.Policies, err error) {
	if _, err := ps.whileExists(ctx, name); err != nil {
		return own, applied, err
	}
	own, applied, err = ps.watch.policiesOf(ctx, name)
	return own, applied.Over(ps.config.opts.SettingsAsPolicies()), err
}

// PoliciesOfNamespace returns what a namespace sets, and what is in force for its topics that set nothing.
func (ps *Policies) PoliciesOfNamespace(ctx context.Context, ns naming.NamespaceName) (own, applied policy.Policies, err error) {
	r, err := ps.namespaces.existingNamespace(ctx, ns)
	if err == nil {
		own, err = policy.Decode(r.fields[fieldPolicies])
	}
	return own, ps.config.effectivePolicies(policy.Policies{}, own).Over(ps.config.opts.SettingsAsPolicies()), err
}

// PreferredRacks returns that policy of a namespace as it was last seen. It does not block.
func (ps *Policies) PreferredRacks(ns naming.NamespaceName) string {
	return ps.watch.record(namespaceKey(ns)).PreferredRacks
}

// PoliciesOfBroker returns what is in force where neither a topic nor its namespace sets anything.
func (ps *Policies) PoliciesOfBroker() policy.Policies {
	return ps.config.effectivePolicies(policy.Policies{}, policy.Policies{}).Over(ps.config.opts.SettingsAsPolicies())
}

// EditTopicPolicies changes the policies of a topic, for all its partitions. edit may be called more than once.
func (ps *Policies) EditTopicPolicies(ctx context.Context, name naming.TopicName, edit func(*policy.Policies)) error {
	if name.IsSegment() {
		return fmt.Errorf("%w: %s is a segment, which has the policies of its topic", naming.ErrBadTopicName, name)
	}
	if name.Partition >= 0 {
		return fmt.Errorf("%w: %s is a partition, which has the policies of its topic", naming.ErrBadTopicName, name)
	}
	namespace, err := ps.watch.policiesAt(ctx, namespaceKey(name.NamespaceName()))
	if err != nil {
		return err
	}
	level := policyLevel{name.NamespaceName(), &name, policiesKey(name), namespace}
	return ps.editPolicies(ctx, level, policy.KeepingKafkaTopic(policy.NotingRetention(edit)),
		func(ctx context.Context) (metadata.Txn, error) {
			return ps.whileExists(ctx, name)
		})
}

// IsKafkaTopic is that of a topic's own policies. It is false for a topic that does not exist.
func (ps *Policies) IsKafkaTopic(ctx context.Context, name naming.TopicName) (bool, error) {
	own, err := ps.watch.policiesAt(ctx, policiesKey(name))
	return own.IsKafkaTopic(), err
}

// whileExists returns the condition for storing the policies of a topic, so that none are stored after its deletion.
// Policies that a deleted topic has left are in force, so they can be read and changed too.
func (ps *Policies) whileExists(ctx context.Context, name naming.TopicName) (metadata.Txn, error) {
	ns := name.NamespaceName()
	switch p, err := ps.catalog.partitioned(ctx, name.Partitioned()); {
	case err != nil:
		return metadata.Txn{}, err
	case p.version != 0 && (name.Partition < 0 || p.has(name.Partition)):
		return metadata.Txn{}.If(partitionedKey(name.Partitioned()), p.version), nil
	}
	keys := []string{topic.Key(name)}
	if name.Partition < 0 {
		keys = append(keys, policiesKey(name))
	}
	if name.IsPersistent() && name.Partition < 0 {
		keys = append(keys, scalableKey(name))
	}
	for _, key := range keys {
		if item, err := ps.meta.Get(ctx, key); err != nil || item.Version != 0 {
			return metadata.Txn{}.If(key, item.Version), err
		}
	}
	if name.IsPersistent() ||
		!ps.catalog.isLoaded(name) && !slices.Contains(ps.catalog.Lists.NonPersistentTopics(ctx, ns), name.String()) {
		return metadata.Txn{}, fmt.Errorf("%s: %w", name, ErrNoSuchTopic)
	}
	return ps.namespaces.useNamespace(ctx, ns)
}

// EditNamespacePolicies is EditTopicPolicies for a namespace.
func (ps *Policies) EditNamespacePolicies(ctx context.Context, ns naming.NamespaceName, edit func(*policy.Policies)) error {
	return ps.editPolicies(ctx, policyLevel{namespace: ns, key: namespaceKey(ns)}, edit,
		func(ctx context.Context) (metadata.Txn, error) {
			r, err := ps.namespaces.existingNamespace(ctx, ns)
			return metadata.Txn{}.If(namespaceKey(ns), r.version), err
		})
}

// policyLevel is the record of a namespace's or a topic's policies.
type policyLevel struct {
	namespace naming.NamespaceName
	topic     *naming.TopicName // nil for a namespace
	key       string
	below     policy.Policies // what it inherits
}

// change describes an edit for the audit trail. It says which properties have changed, but not their values, which may be secrets.
func (l *policyLevel) change(before, now policy.Policies) audit.Change {
	for name, value := range now.Properties {
		old, had := before.Properties[name]
		now.Properties[name] = "***"
		if had && old != value {
			now.Properties[name] = "*** (changed)"
		}
	}
	for name := range before.Properties {
		before.Properties[name] = "***"
	}
	return audit.Difference(authz.Request{Namespace: l.namespace, Topic: l.topic}.Resource(), before, now)
}

// editPolicies stores the change under the condition that exists returns.
func (ps *Policies) editPolicies(
	ctx context.Context, level policyLevel, edit func(*policy.Policies), exists func(context.Context) (metadata.Txn, error),
) error {
	tenant, key, below := level.namespace.Tenant, level.key, level.below
	return ps.meta.Retry(ctx, func(ctx context.Context) error {
		guard, err := exists(ctx)
		if err != nil {
			return err
		}
		item, err := ps.meta.Get(ctx, key)
		if err != nil {
			return err
		}
		r, err := decodeNamespace(item)
		if err != nil {
			return err
		}
		before, _ := policy.Decode(r.fields[fieldPolicies])
		r.fields[fieldPolicies], err = ps.edited(r.fields[fieldPolicies], below, edit)
		if err != nil {
			return err
		}
		now, _ := policy.Decode(r.fields[fieldPolicies])
		if err := ps.namespaces.tenants.checkReplication(ctx, tenant, replicationOf(before), replicationOf(now),
			now.Over(below).AllowedClusters); err != nil {
			return err
		}
		if clusters := replicationOf(now); len(clusters) > 1 && !slices.Equal(clusters, replicationOf(before)) {
			if err := ps.catalog.Scalable.checkReplicable(ctx, level.namespace, level.topic); err != nil {
				return err
			}
		}
		value, err := json.Marshal(r.fields)
		if err != nil {
			return err
		}
		if _, err = ps.meta.Commit(ctx, guard.If(key, r.version).Then(metadata.Put(key, value))); err == nil {
			audit.NoteChange(ctx, level.change(before, now))
			ps.watch.awaitChange(ctx, key, r.version)
		}
		return err
	})
}

// maxPolicyBytes bounds the JSON of one namespace or topic, with properties and permissions. Every broker keeps all.
const maxPolicyBytes = 512 << 10

// edited changes the policies in a JSON object, if the result is valid.
func (ps *Policies) edited(object json.RawMessage, below policy.Policies, edit func(*policy.Policies)) (json.RawMessage, error) {
	before, bad := policy.Decode(object)
	p, _ := policy.Decode(object)
	mark := p.Declared
	edit(&p)
	if p.Declared == mark { // else the owner has made the change
		p.DisownChanged(&before, ps.ClusterName())
	}
	err := cmp.Or(bad, ps.checkChange(before.Globals(), p.Globals(), below), ps.checkChange(before, p, p.Globals().Over(below)))
	if err != nil {
		return nil, err
	}
	return withPolicies(object, p)
}

// withPolicies replaces the policies in a JSON object and keeps its other fields.
func withPolicies(object json.RawMessage, p policy.Policies) (json.RawMessage, error) {
	fields, err := objectIn(object)
	if err != nil {
		return nil, err
	}
	for _, name := range policy.Names() {
		delete(fields, name)
	}
	set, err := json.Marshal(p)
	if err := cmp.Or(err, json.Unmarshal(set, &fields)); err != nil {
		return nil, err
	}
	if len(set) > maxPolicyBytes {
		return nil, fmt.Errorf("%w: with properties and permissions they take %d bytes, more than %d", policy.ErrOutOfRange,
			len(set), maxPolicyBytes)
	}
	return json.Marshal(fields)
}

// checkChange validates p. It compares with other levels only what has just been set: they may have changed since the rest was.
func (ps *Policies) checkChange(before, p, below policy.Policies) error {
	err := p.Check(ps.ClusterName())
	if most := ps.config.opts.MaxMessageSize; setAnew(before.MaxMessageSize, p.MaxMessageSize) && int(*p.MaxMessageSize) > most {
		return fmt.Errorf("%w: maxMessageSize is above the broker's, %d", policy.ErrOutOfRange, most)
	}
	if !reflect.DeepEqual(before.Offload, p.Offload) {
		err = cmp.Or(err, ps.config.opts.checkOffload(p.Offload))
	}
	compare := setAnew(before.Retention, p.Retention)
	for kind, quota := range p.BacklogQuotas {
		compare = compare || setAnew(before.BacklogQuotas[kind], quota)
	}
	both := p.Over(below)
	if compare {
		err = cmp.Or(err, both.CheckQuotasFit())
	}
	return err
}

func setAnew[T comparable](before, now *T) bool {
	return now != nil && (before == nil || *before != *now)
}

// objectIn decodes a JSON object; nothing, and null, which clients write for what they leave open, are an empty one.
func objectIn(text json.RawMessage) (map[string]json.RawMessage, error) {
	var fields map[string]json.RawMessage
	if text != nil && json.Unmarshal(text, &fields) != nil {
		return nil, ErrBadPolicies
	}
	if fields == nil {
		fields = map[string]json.RawMessage{}
	}
	return fields, nil
}

// NamespacePolicies returns the policies and the bundles of a namespace, as the JSON object that Pulsar shows.
func (ps *Policies) NamespacePolicies(ctx context.Context, ns naming.NamespaceName) ([]byte, error) {
	own, applied, err := ps.PoliciesOfNamespace(ctx, ns)
	if err != nil {
		return nil, err
	}
	own.Replication, own.AutoUpdateSchema = applied.Replication, applied.AutoUpdateSchema
	own.Declared = nil // tools copy this answer to other namespaces and clusters
	fields, bad := own.Shown()
	bundles, err := ps.namespaces.Bundles(ctx, ns)
	if err := cmp.Or(err, bad); err != nil {
		return nil, err
	}
	fields[fieldBundles], err = json.Marshal(bundles)
	if err != nil {
		return nil, err
	}
	return json.Marshal(fields)
}
