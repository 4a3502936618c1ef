package serving

import (
	"math"
	"time"

	"geminga/pkg/messaging/policy"
	"geminga/pkg/topics/topic"
)

// retention is how long, and up to what size, acknowledged messages are kept.
func (tp *topicPolicies) retention() (time.Duration, int64) {
	ts := tp.topics
	if _, moving := markOf(tp.inForce.Load()); moving || ts.meta.Watch != nil && !ts.opts.KnowsAllSettings() {
		return -1, -1 // a stored default may keep more than the broker's own
	}
	if r := tp.inForce.Load().Retention; r != nil {
		return r.Time(), r.Bytes()
	}
	defaults := ts.dynamic.Load()
	return defaults.RetentionTime, defaults.RetentionBytes
}

// MayDelete is false at startup, until the watches have delivered all stored settings and policies. Until then a topic follows
// the broker's own settings, which may keep less than the stored ones.
func (ts *Registry) MayDelete() bool {
	return ts.meta.Watch == nil || ts.opts.KnowsAllSettings() && ts.catalog.KnowsAllPolicies()
}

func (tp *topicPolicies) setBacklogRules(r *topic.BacklogRules, p *policy.Policies) {
	r.KafkaRetention = p.Kafka != nil && p.Kafka.OwnsRetention
	if !tp.topics.MayDelete() {
		return
	}
	// With cleanup.policy=compact alone, retention deletes nothing that Kafka's consumers read.
	r.RetentionOverShares = p.Kafka.IsOn(policy.ConfigRetentionOverShares) && (!p.Kafka.NeedsKeys || p.Kafka.KeysExpire)
	if p.MessageTTL != nil {
		r.TTL = policy.Duration(int64(*p.MessageTTL), time.Second)
	}
	if p.SubscriptionExpiration != nil {
		r.SubscriptionExpiration = policy.Duration(int64(*p.SubscriptionExpiration), time.Minute)
	}
	if tp.topics.catalog.Scalable.Covers(tp.name) { // a cursor is idle there while its consumers read the segments before it
		r.SubscriptionExpiration = 0
	}
	if q := p.BacklogQuotas[policy.QuotaOfSize]; q != nil {
		r.SizeQuota = topic.Quota{Limit: max(0, q.Bytes), Action: quotaActionNames[q.Action]}
	}
	if q := p.BacklogQuotas[policy.QuotaOfAge]; q != nil {
		r.AgeQuota = topic.Quota{Limit: max(0, int64(q.Seconds)), Action: quotaActionNames[q.Action]}
	}
}

var quotaActionNames = map[string]topic.QuotaAction{
	policy.HoldProducers: topic.HoldProducers, policy.RefuseProducers: topic.RefuseProducers,
	policy.EvictBacklog: topic.EvictBacklog,
}

// Retention returns the broker's retention as a policy.
func (o DynamicOptions) Retention() policy.Retention {
	r := policy.Retention{Minutes: int32(min(o.RetentionTime/time.Minute, math.MaxInt32)), MB: o.RetentionBytes >> 20}
	if o.RetentionTime < 0 {
		r.Minutes = -1
	}
	return r
}
