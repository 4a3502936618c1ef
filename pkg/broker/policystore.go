package broker

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"

	"geminga/pkg/metadata"
	"geminga/pkg/policy"
	"geminga/pkg/protocol"
)

// Policies are stored in the record of their namespace, or in a record of the same shape for their topic.

// ClusterName is the key of this cluster's rates in policies.
func (d Directory) ClusterName() string { return d.server.opts.ClusterName }

func policiesIn(item metadata.Item) (policy.Policies, error) {
	r, err := decodeNamespace(item)
	if err != nil {
		return policy.Policies{}, err
	}
	return policy.Decode(r.fields[fieldPolicies])
}

func namespaceKey(ns protocol.NamespaceName) string {
	return metadata.NamespaceKey(ns.Tenant, ns.Local())
}

// policiesKey is the same for all partitions of a topic.
func policiesKey(n protocol.TopicName) string {
	return metadata.TopicPoliciesKey(n.Tenant, n.NamespaceName().Local(), n.Domain, n.Partitioned().Local)
}

func (d Directory) policiesAt(ctx context.Context, key string) (policy.Policies, error) {
	item, err := d.get(ctx, key)
	if err != nil {
		return policy.Policies{}, err
	}
	return policiesIn(item)
}

// policiesOf reads what a topic sets and what is in force for it. The topic need not exist.
func (d Directory) policiesOf(ctx context.Context, name protocol.TopicName) (own, applied policy.Policies, err error) {
	namespace, err := d.policiesAt(ctx, namespaceKey(name.NamespaceName()))
	if err == nil {
		own, err = d.policiesAt(ctx, policiesKey(name))
	}
	return own, d.server.inForce(own, namespace), err
}

// PoliciesOfTopic returns what a topic sets, and what is in force for it.
func (d Directory) PoliciesOfTopic(ctx context.Context, name protocol.TopicName) (own, applied policy.Policies, err error) {
	if err := d.checkTopic(ctx, name); err != nil {
		return own, applied, err
	}
	own, applied, err = d.policiesOf(ctx, name)
	return own, applied.Over(d.server.optionsAsPolicies()), err
}

// PoliciesOfNamespace returns what a namespace sets, and what is in force for its topics that set nothing.
func (d Directory) PoliciesOfNamespace(ctx context.Context, ns protocol.NamespaceName) (own, applied policy.Policies, err error) {
	r, err := d.existingNamespace(ctx, ns)
	if err == nil {
		own, err = policy.Decode(r.fields[fieldPolicies])
	}
	return own, d.server.inForce(policy.Policies{}, own).Over(d.server.optionsAsPolicies()), err
}

// EditTopicPolicies changes the policies of a topic, for all its partitions. edit may be called more than once.
func (d Directory) EditTopicPolicies(ctx context.Context, name protocol.TopicName, edit func(*policy.Policies)) error {
	if name.Partition >= 0 {
		return fmt.Errorf("%w: %s is a partition, which has the policies of its topic", protocol.ErrBadTopicName, name)
	}
	if err := d.checkTopic(ctx, name); err != nil {
		return err
	}
	namespace, err := d.policiesAt(ctx, namespaceKey(name.NamespaceName()))
	if err != nil {
		return err
	}
	return d.editPolicies(ctx, policiesKey(name), namespace, edit)
}

// EditNamespacePolicies is EditTopicPolicies for a namespace.
func (d Directory) EditNamespacePolicies(ctx context.Context, ns protocol.NamespaceName, edit func(*policy.Policies)) error {
	if _, err := d.existingNamespace(ctx, ns); err != nil {
		return err
	}
	return d.editPolicies(ctx, namespaceKey(ns), policy.Policies{}, edit)
}

func (d Directory) editPolicies(ctx context.Context, key string, below policy.Policies, edit func(*policy.Policies)) error {
	return d.server.retry(ctx, func(ctx context.Context) error {
		item, err := d.get(ctx, key)
		if err != nil {
			return err
		}
		r, err := decodeNamespace(item)
		if err != nil {
			return err
		}
		if r.fields[fieldPolicies], err = d.edited(r.fields[fieldPolicies], below, edit); err != nil {
			return err
		}
		if err = d.put(ctx, key, r.version, r.fields, errConflict); err == nil {
			d.server.policies.awaitChange(ctx, key, r.version)
		}
		return err
	})
}

// maxPolicyBytes bounds the JSON of one namespace or topic, with properties and permissions. Every broker keeps all.
const maxPolicyBytes = 512 << 10

// edited changes the policies in a JSON object and keeps its other fields.
func (d Directory) edited(object json.RawMessage, below policy.Policies, edit func(*policy.Policies)) (json.RawMessage, error) {
	fields, err := objectIn(object)
	before, bad := policy.Decode(object)
	p, _ := policy.Decode(object)
	edit(&p)
	if err := cmp.Or(err, bad, d.checkChange(before.Globals(), p.Globals(), below), d.checkChange(before, p, p.Globals().Over(below))); err != nil {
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
		return nil, fmt.Errorf("%w: with properties and permissions they take %d bytes, more than %d", policy.ErrOutOfRange, len(set), maxPolicyBytes)
	}
	return json.Marshal(fields)
}

// checkChange compares with other levels only what has been set anew: they may have changed since the rest was.
func (d Directory) checkChange(before, p, below policy.Policies) error {
	err := p.Check(d.ClusterName())
	if most := d.server.opts.MaxMessageSize; setAnew(before.MaxMessageSize, p.MaxMessageSize) && int(*p.MaxMessageSize) > most {
		return fmt.Errorf("%w: maxMessageSize is above the broker's, %d", policy.ErrOutOfRange, most)
	}
	compare := setAnew(before.Retention, p.Retention)
	for kind, quota := range p.BacklogQuotas {
		compare = compare || setAnew(before.BacklogQuotas[kind], quota)
	}
	if both := p.Over(below); compare {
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
