package brokerconf

import (
	"math"

	"geminga/cmd/internal/settings"
	"geminga/pkg/messaging/policy"
	"geminga/pkg/topics/topic"
)

// policySettings are the broker's level of the policies that no other option stands for.
type policySettings struct {
	maxTopics, maxDelay, compactAt int
	types                          []string
	encrypted                      bool
}

func (c *policySettings) register(s *settings.Set) {
	s.Int(&c.maxTopics, "maxTopicsPerNamespace", 0, settings.Range{Min: math.MinInt32, Max: math.MaxInt32},
		"most persistent topics of a namespace, each partition counted; 0: no limit").In("topics").Dynamic()
	s.Int(&c.maxDelay, "delayedDeliveryMaxDelayInMillis", 0, settings.Range{Min: math.MinInt64, Max: math.MaxInt64},
		"longest delay that a message may ask for; 0: no limit").In("ms").Dynamic()
	s.List(&c.types, "subscriptionTypesEnabled", "Exclusive,Shared,Failover,Key_Shared",
		"the types that consumers may subscribe with").Dynamic()
	s.Bool(&c.encrypted, "encryptionRequireOnProducer", false,
		"refuse producers and messages without end-to-end encryption").Dynamic()
}

func (c *policySettings) fill(p *policy.Policies, t *topic.Options) {
	p.MaxTopics, p.SubscriptionTypes, p.EncryptionRequired = new(int32(max(0, c.maxTopics))), c.types, c.encrypted
	p.CompactionThreshold = new(int64(max(0, c.compactAt)))
	p.DelayedDelivery = &policy.DelayedDelivery{
		Active: !t.Subscriptions.DelayedDeliveryDisabled, TickMillis: t.Subscriptions.DelayedDeliveryTickTime.Milliseconds(),
		MaxMillis: int64(max(0, c.maxDelay)),
	}
}
