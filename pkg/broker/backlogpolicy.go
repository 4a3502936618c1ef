package broker

import (
	"time"

	"geminga/pkg/policy"
	"geminga/pkg/topic"
)

// retention is how long, and how much of, what no subscription needs is kept.
func (h *hosted) retention() (time.Duration, int64) {
	if r := h.policies.Load().Retention; r != nil {
		return r.Time(), r.Bytes()
	}
	return h.server.opts.Ledger.RetentionTime, h.server.opts.Ledger.RetentionBytes
}

// mayDelete is false at the start, until the watches have told of all stored settings and policies. Before that a topic goes
// by the broker's own settings, and the stored ones may keep more.
func (s *Server) mayDelete() bool {
	return s.opts.Watch == nil || s.settings.known() && s.policies.complete()
}

func (h *hosted) setBacklogRules(r *topic.BacklogRules, p *policy.Policies) {
	if !h.server.mayDelete() {
		return
	}
	if p.MessageTTL != nil {
		r.TTL = policy.Duration(int64(*p.MessageTTL), time.Second)
	}
	if p.SubscriptionExpiration != nil {
		r.SubscriptionExpiration = policy.Duration(int64(*p.SubscriptionExpiration), time.Minute)
	}
	if q := p.BacklogQuotas[policy.QuotaOfSize]; q != nil {
		r.SizeQuota = topic.Quota{Limit: max(0, q.Bytes), Action: quotaActionNames[q.Action]}
	}
	if q := p.BacklogQuotas[policy.QuotaOfAge]; q != nil {
		r.AgeQuota = topic.Quota{Limit: max(0, int64(q.Seconds)), Action: quotaActionNames[q.Action]}
	}
}

var quotaActionNames = map[string]topic.QuotaAction{
	policy.HoldProducers: topic.HoldProducers, policy.RefuseProducers: topic.RefuseProducers, policy.EvictBacklog: topic.EvictBacklog,
}

// admitWithinQuotas is admit, unless a backlog keeps producers out.
func (p *producer) admitWithinQuotas() {
	p.hosted.t.WithinQuotas(func(err error) {
		if err != nil {
			p.finish(nil, err)
			return
		}
		p.admit()
	})
}
