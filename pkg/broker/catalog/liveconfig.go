package catalog

import (
	"cmp"
	"sync/atomic"

	"geminga/pkg/messaging/policy"
	"geminga/pkg/security/authz"
)

// liveConfig is the options in force. Those in the pointers change at run time, and override their start values in opts.
// Any goroutine.
type liveConfig struct {
	opts *Options

	rules         atomic.Pointer[TopicRules]
	defaults      atomic.Pointer[policy.Policies] // Options.Policies
	retention     atomic.Pointer[policy.Retention]
	authorization atomic.Pointer[authz.Rules]
	grantChanges  atomic.Int64 // counts changes of authorization and of stored permissions
}

func newLiveConfig(o *Options) *liveConfig {
	c := &liveConfig{opts: o}
	c.rules.Store(&o.Rules)
	c.defaults.Store(&o.Policies)
	c.retention.Store(&o.Retention)
	c.authorization.Store(&o.Authorization)
	return c
}

func (c *liveConfig) defaultBoundaries() Boundaries {
	return evenBoundaries(c.opts.DefaultNumberOfNamespaceBundles)
}

// effectivePolicies merges the policies of a topic, its namespace and the broker. Those of schemas, deduplication and automatic
// creation are always set; for any other that is not, the broker's option applies.
func (c *liveConfig) effectivePolicies(topic, namespace policy.Policies) policy.Policies {
	o, rules, broker := &c.opts.Schemas, c.rules.Load(), *c.defaults.Load()
	broker.SchemaStrategy, broker.AutoUpdateSchema, broker.SchemaValidation = o.Strategy, new(!o.DisableAutoUpdate), new(false)
	broker.Deduplication = new(c.opts.Deduplication)
	broker.AutoSubscriptionCreation = &policy.AutoSubscriptionCreation{Allow: !rules.DisableAutoSubscriptionCreation}
	broker.AutoTopicCreation = &policy.AutoTopicCreation{Allow: !rules.DisableAutoTopicCreation, Type: policy.NonPartitioned}
	if rules.AutoPartitioned {
		broker.AutoTopicCreation.Type, broker.AutoTopicCreation.Partitions = policy.Partitioned, new(int32(rules.DefaultPartitions))
	}
	inherited := topic.Globals().Over(namespace.Over(broker))
	p := topic.WithOperatorsRetention(func() *policy.Retention {
		return cmp.Or(inherited.Retention, c.retention.Load())
	}).Over(inherited)
	if o.ValidationEnforced { // cannot be turned off, as in Pulsar
		p.SchemaValidation = new(true)
	}
	return p
}
