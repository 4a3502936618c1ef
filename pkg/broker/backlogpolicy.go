package broker

import (
	"context"
	"errors"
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
	return s.opts.Watch == nil || s.stored.known() && s.policies.complete()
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

func (st *storedSettings) known() bool {
	st.mu.Lock()
	defer st.mu.Unlock()
	return st.mu.synced || st.server.opts.Settings == nil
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

// CheckBacklogQuotas enforces the quotas of the topics that are open here now, and not at their next check.
func (d Directory) CheckBacklogQuotas(ctx context.Context) error {
	all := d.server.topics.all(nil)
	results := make(chan error, len(all))
	for _, h := range all {
		h.exec.PostFunc(func() {
			if d.server.topics.serving(h.text) != h {
				results <- nil
				return
			}
			h.t.CheckQuotas(func(err error) { results <- err })
		})
	}
	var errs []error
	for range all {
		select {
		case err := <-results:
			if !errors.Is(err, topic.ErrNotReady) {
				errs = append(errs, err)
			}
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	return someOf(errs)
}
