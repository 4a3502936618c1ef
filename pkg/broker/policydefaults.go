package broker

import (
	"time"

	"geminga/pkg/policy"
	"geminga/pkg/topic"
)

// inForce returns the policies that count for a topic. Those of schemas, deduplication and automatic creation are always
// set; where another is not, the broker's option of that meaning counts.
func (s *Server) inForce(topic, namespace policy.Policies) policy.Policies {
	o, rules, broker := &s.opts.Schemas, s.rules.Load(), *s.defaults.Load()
	broker.SchemaStrategy, broker.AutoUpdateSchema, broker.SchemaValidation = o.Strategy, new(!o.DisableAutoUpdate), new(false)
	broker.Deduplication = new(s.opts.Topic.BrokerDeduplicationEnabled)
	broker.AutoSubscriptionCreation = &policy.AutoSubscriptionCreation{Allow: !rules.DisableAutoSubscriptionCreation}
	broker.AutoTopicCreation = &policy.AutoTopicCreation{Allow: !rules.DisableAutoTopicCreation, Type: policy.NonPartitioned}
	if rules.AutoPartitioned {
		broker.AutoTopicCreation.Type, broker.AutoTopicCreation.Partitions = policy.Partitioned, new(int32(rules.DefaultPartitions))
	}
	p := topic.Over(topic.Globals().Over(namespace.Over(broker)))
	if o.ValidationEnforced { // cannot be turned off, as in Pulsar
		p.SchemaValidation = new(true)
	}
	return p
}

// optionsAsPolicies shows administrators what counts where inForce sets nothing.
func (s *Server) optionsAsPolicies() policy.Policies {
	o, rules, cluster := s.topicOptions.Load(), s.rules.Load(), s.opts.ClusterName
	publish, subscribe := s.topicRate.Load(), s.subscribes.Load()
	limit := func(n int) *int32 { return new(int32(max(0, n))) }
	dispatch := func(r topic.MaxRate) map[string]*policy.DispatchRate {
		return map[string]*policy.DispatchRate{cluster: {Messages: r.Messages, Bytes: r.Bytes, Seconds: 1}}
	}
	inactive := &policy.InactiveTopics{Mode: policy.WithoutSubscriptions, Seconds: int32(rules.InactiveAfter.Seconds()), Delete: rules.DeleteInactive}
	if rules.CaughtUp {
		inactive.Mode = policy.CaughtUp
	}
	return policy.Policies{
		Retention:      &policy.Retention{Minutes: int32(s.opts.Ledger.RetentionTime / time.Minute), MB: s.opts.Ledger.RetentionBytes >> 20},
		InactiveTopics: inactive, CompactionThreshold: new(int64(0)), Replication: []string{cluster},

		PublishRate:   map[string]*policy.PublishRate{cluster: {Messages: publish.Messages, Bytes: publish.Bytes}},
		SubscribeRate: map[string]*policy.SubscribeRate{cluster: {Times: int32(subscribe.Times), Seconds: int32(subscribe.Period.Seconds())}},
		DispatchRate:  dispatch(o.DispatchRatePerTopic), SubscriptionDispatchRate: dispatch(o.DispatchRatePerSubscription),
		ReplicatorDispatchRate: dispatch(topic.MaxRate{}),

		MaxProducers: limit(o.MaxProducersPerTopic), MaxConsumers: limit(o.MaxConsumersPerTopic),
		MaxConsumersPerSubscription: limit(o.MaxConsumersPerSubscription), MaxSubscriptions: limit(o.MaxSubscriptionsPerTopic),
		MaxUnackedPerConsumer: limit(o.MaxUnackedMessagesPerConsumer), MaxUnackedPerSubscription: limit(o.MaxUnackedMessagesPerSubscription),

		DeduplicationInterval: new(int32(o.BrokerDeduplicationSnapshotInterval.Seconds())),
		DelayedDelivery:       &policy.DelayedDelivery{Active: !o.DelayedDeliveryDisabled, TickMillis: o.DelayedDeliveryTickTime.Milliseconds()},
	}
}
