package broker

import (
	"cmp"
	"math"
	"time"

	"geminga/pkg/policy"
	"geminga/pkg/topic"
)

// enforceAll brings changed settings in force in the open topics.
func (ts *topics) enforceAll() {
	for _, h := range ts.all(nil) {
		h.exec.PostFunc(h.enforce)
	}
}

// enforce brings the newest policies and settings in force in an open topic, on its executor. One that is opening calls it
// when it is open.
func (h *hosted) enforce() {
	s := h.server
	if s.topics.serving(h.text) != h {
		return
	}
	if p, ok := s.policies.known(h.name); ok {
		h.policies.Store(&p)
	}
	p := h.policies.Load()
	rate := *s.config.topicRate.Load()
	if r := p.PublishRate[s.opts.ClusterName]; r != nil {
		rate = Rate{Messages: max(0, r.Messages), Bytes: max(0, r.Bytes)}
	}
	h.limit.set(rate, time.Now())
	h.t.Configure(h.options(p))
	h.t.SetRetention(h.retention())
	if h.name.IsPersistent() && *p.Deduplication != h.deduplicates {
		s.topics.unload(h, func(error) {}) // a topic recovers its producers' sequence ids when it opens
	}
}

// options are the broker's options for topics, with policies above them.
func (h *hosted) options(p *policy.Policies) topic.Options {
	o := *h.server.config.topicOptions.Load()
	limit := func(option *int, n *int32, none int) {
		if n != nil {
			if *option = int(*n); *n == 0 {
				*option = none
			}
		}
	}
	limit(&o.MaxProducersPerTopic, p.MaxProducers, 0)
	limit(&o.MaxConsumersPerTopic, p.MaxConsumers, 0)
	limit(&o.MaxConsumersPerSubscription, p.MaxConsumersPerSubscription, 0)
	limit(&o.MaxSubscriptionsPerTopic, p.MaxSubscriptions, 0)
	limit(&o.MaxUnackedMessagesPerConsumer, p.MaxUnackedPerConsumer, -1)
	limit(&o.MaxUnackedMessagesPerSubscription, p.MaxUnackedPerSubscription, -1)
	if bytes := p.CompactionThreshold; bytes != nil {
		o.CompactionThreshold = *bytes
	}
	h.setDispatchRates(&o, p)
	if d := p.DelayedDelivery; d != nil {
		o.DelayedDeliveryDisabled = !d.Active
		o.DelayedDeliveryTickTime = cmp.Or(policy.Duration(d.TickMillis, time.Millisecond), o.DelayedDeliveryTickTime)
	}
	if seconds := p.DeduplicationInterval; seconds != nil { // 0: only by the number of entries
		o.BrokerDeduplicationSnapshotInterval = cmp.Or(time.Duration(*seconds)*time.Second, math.MaxInt64)
	}
	o.BrokerDeduplicationEnabled = h.deduplicates
	h.setBacklogRules(&o.Backlog, p)
	return o
}
