package catalog

import (
	"context"
	"fmt"

	"geminga/pkg/messaging/naming"
	"geminga/pkg/messaging/policy"
	"geminga/pkg/storage/metadata"
)

// AllPolicies is the policies of every namespace and topic at one time.
type AllPolicies struct {
	config   *liveConfig
	settings policy.Policies
	byKey    map[string]*policy.Policies
}

// All reads them with two requests, however many topics there are.
func (ps *Policies) All(ctx context.Context) (*AllPolicies, error) {
	all := &AllPolicies{ps.config, ps.config.opts.SettingsAsPolicies(), map[string]*policy.Policies{}}
	for _, prefix := range []string{metadata.NamespacesPrefix, metadata.TopicPoliciesPrefix} {
		items, err := ps.meta.List(ctx, prefix)
		if err != nil {
			return nil, err
		}
		for _, item := range items {
			own, err := policiesIn(item)
			if err != nil {
				return nil, fmt.Errorf("%s: %w", item.Key, err)
			}
			all.byKey[item.Key] = &own
		}
	}
	return all, nil
}

func (all *AllPolicies) at(key string) policy.Policies {
	if own := all.byKey[key]; own != nil {
		return *own
	}
	return policy.Policies{}
}

// OfNamespace returns what is in force for its topics that set nothing.
func (all *AllPolicies) OfNamespace(ns naming.NamespaceName) policy.Policies {
	return all.config.effectivePolicies(policy.Policies{}, all.at(namespaceKey(ns))).Over(all.settings)
}

// OfTopic returns what is in force for it.
func (all *AllPolicies) OfTopic(name naming.TopicName) policy.Policies {
	return all.config.effectivePolicies(all.at(policiesKey(name)), all.at(namespaceKey(name.NamespaceName()))).Over(all.settings)
}
