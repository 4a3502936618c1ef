package broker

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"

	"geminga/pkg/metadata"
	"geminga/pkg/protocol"
	"geminga/pkg/schema"
)

// Policies are what a topic may set above its namespace, and a namespace above the broker's settings. A zero field is not
// set. The names in JSON are those of a namespace's policies in Pulsar; a topic's record has the shape of a namespace's.
type Policies struct {
	SchemaStrategy schema.Strategy `json:"schema_compatibility_strategy,omitempty"`
	// AutoUpdateStrategy is the older form of SchemaStrategy, and counts where that is not set.
	AutoUpdateStrategy string `json:"schema_auto_update_compatibility_strategy,omitempty"`
	AutoUpdateSchema   *bool  `json:"is_allow_auto_update_schema,omitempty"`
	SchemaValidation   *bool  `json:"schema_validation_enforced,omitempty"`
	Deduplication      *bool  `json:"deduplicationEnabled,omitempty"`
}

var policyNames = []string{
	"schema_compatibility_strategy", "schema_auto_update_compatibility_strategy", "is_allow_auto_update_schema",
	"schema_validation_enforced", "deduplicationEnabled",
}

var autoUpdateStrategyNames = map[string]schema.Strategy{
	"AutoUpdateDisabled": schema.AlwaysIncompatible, "AlwaysCompatible": schema.AlwaysCompatible,
	"Backward": schema.Backward, "BackwardTransitive": schema.BackwardTransitive,
	"Forward": schema.Forward, "ForwardTransitive": schema.ForwardTransitive,
	"Full": schema.Full, "FullTransitive": schema.FullTransitive,
}

// check refuses names of strategies that there are not, and takes UNDEFINED for none.
func (p *Policies) check() error {
	if _, err := schema.ParseStrategy(string(cmp.Or(p.SchemaStrategy, schema.Undefined))); err != nil {
		return fmt.Errorf("%w: %w", ErrBadPolicy, err)
	}
	if p.AutoUpdateStrategy != "" && autoUpdateStrategyNames[p.AutoUpdateStrategy] == "" {
		return fmt.Errorf("%w: %q is no strategy of automatic updates, such as Backward or Full", ErrBadPolicy, clip(p.AutoUpdateStrategy, 100))
	}
	if p.SchemaStrategy == schema.Undefined {
		p.SchemaStrategy = ""
	}
	return nil
}

// decodePolicies picks the Policies out of a JSON object, or out of nothing.
func decodePolicies(object []byte) (p Policies, err error) {
	if len(object) == 0 {
		return p, nil
	}
	if err := json.Unmarshal(object, &p); err != nil {
		return p, fmt.Errorf("%w: %w", ErrBadPolicy, err)
	}
	err = p.check()
	return p, err
}

func policiesIn(item metadata.Item) (Policies, error) {
	r, err := decodeNamespace(item)
	if err != nil {
		return Policies{}, err
	}
	return decodePolicies(r.fields[fieldPolicies])
}

// applied returns the policies in force, all but AutoUpdateStrategy set. Validation that the broker enforces cannot be
// turned off, as in Pulsar.
func (s *Server) applied(topic, namespace Policies) Policies {
	o := &s.opts.Schemas
	return Policies{
		SchemaStrategy:   cmp.Or(topic.SchemaStrategy, namespace.SchemaStrategy, autoUpdateStrategyNames[namespace.AutoUpdateStrategy], o.Strategy),
		AutoUpdateSchema: cmp.Or(namespace.AutoUpdateSchema, new(!o.DisableAutoUpdate)),
		SchemaValidation: new(o.ValidationEnforced || *cmp.Or(topic.SchemaValidation, namespace.SchemaValidation, new(false))),
		Deduplication:    cmp.Or(topic.Deduplication, namespace.Deduplication, new(s.opts.Topic.BrokerDeduplicationEnabled)),
	}
}

func namespaceKey(ns protocol.NamespaceName) string {
	return metadata.NamespaceKey(ns.Tenant, ns.Local())
}

// policiesKey is the same for all partitions of a topic.
func policiesKey(n protocol.TopicName) string {
	return metadata.TopicPoliciesKey(n.Tenant, n.NamespaceName().Local(), n.Domain, n.Partitioned().Local)
}

func (d Directory) policiesAt(ctx context.Context, key string) (Policies, error) {
	item, err := d.get(ctx, key)
	if err != nil {
		return Policies{}, err
	}
	return policiesIn(item)
}

// policiesOf reads what a topic sets and what is in force for it. The topic need not exist.
func (d Directory) policiesOf(ctx context.Context, name protocol.TopicName) (own, applied Policies, err error) {
	namespace, err := d.policiesAt(ctx, namespaceKey(name.NamespaceName()))
	if err == nil {
		own, err = d.policiesAt(ctx, policiesKey(name))
	}
	return own, d.server.applied(own, namespace), err
}

// PoliciesOfTopic returns what a topic sets, and what is in force for it.
func (d Directory) PoliciesOfTopic(ctx context.Context, name protocol.TopicName) (own, applied Policies, err error) {
	if err := d.checkTopic(ctx, name); err != nil {
		return own, applied, err
	}
	return d.policiesOf(ctx, name)
}

// PoliciesOfNamespace returns what a namespace sets, and what is in force for its topics that set nothing.
func (d Directory) PoliciesOfNamespace(ctx context.Context, ns protocol.NamespaceName) (own, applied Policies, err error) {
	r, err := d.existingNamespace(ctx, ns)
	if err == nil {
		own, err = decodePolicies(r.fields[fieldPolicies])
	}
	return own, d.server.applied(Policies{}, own), err
}

// EditTopicPolicies changes the policies of a topic, for all its partitions. edit may be called more than once.
func (d Directory) EditTopicPolicies(ctx context.Context, name protocol.TopicName, edit func(*Policies)) error {
	if name.Partition >= 0 {
		return fmt.Errorf("%w: %s is a partition, which has the policies of its topic", protocol.ErrBadTopicName, name)
	}
	if err := d.checkTopic(ctx, name); err != nil {
		return err
	}
	return d.editPolicies(ctx, policiesKey(name), edit)
}

// EditNamespacePolicies is EditTopicPolicies for a namespace.
func (d Directory) EditNamespacePolicies(ctx context.Context, ns protocol.NamespaceName, edit func(*Policies)) error {
	if _, err := d.existingNamespace(ctx, ns); err != nil {
		return err
	}
	return d.editPolicies(ctx, namespaceKey(ns), edit)
}

func (d Directory) editPolicies(ctx context.Context, key string, edit func(*Policies)) error {
	return d.server.retry(ctx, func(ctx context.Context) error {
		item, err := d.get(ctx, key)
		if err != nil {
			return err
		}
		r, err := decodeNamespace(item)
		if err != nil {
			return err
		}
		if r.fields[fieldPolicies], err = edited(r.fields[fieldPolicies], edit); err != nil {
			return err
		}
		return d.put(ctx, key, r.version, r.fields, errConflict)
	})
}

// edited changes the Policies in a JSON object and keeps its other fields.
func edited(object json.RawMessage, edit func(*Policies)) (json.RawMessage, error) {
	fields, err := objectIn(object)
	p, bad := decodePolicies(object)
	edit(&p)
	if err := cmp.Or(err, bad, p.check()); err != nil {
		return nil, err
	}
	for _, name := range policyNames {
		delete(fields, name)
	}
	set, err := json.Marshal(p)
	if err := cmp.Or(err, json.Unmarshal(set, &fields)); err != nil {
		return nil, err
	}
	return json.Marshal(fields)
}
