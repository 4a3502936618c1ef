package broker

import (
	"math"
	"time"

	"geminga/pkg/executor"
	"geminga/pkg/policy"
	"geminga/pkg/topic"
)

// setDispatchRates puts the dispatch rates of policies into a topic's options. On the topic's executor.
func (h *hosted) setDispatchRates(o *topic.Options, p *policy.Policies) {
	cluster := h.server.opts.ClusterName
	if r := p.DispatchRate[cluster]; r != nil {
		o.DispatchRatePerTopic = h.dispatchRate(r)
	}
	if r := p.SubscriptionDispatchRate[cluster]; r != nil {
		o.DispatchRatePerSubscription = h.dispatchRate(r)
	}
	if len(p.NamedDispatchRate) > 0 {
		rates := topic.RatesByName{}
		for name, r := range p.NamedDispatchRate {
			if r != nil {
				rates[name] = h.dispatchRate(r)
			}
		}
		o.DispatchRateOf = &rates
	}
}

func (h *hosted) dispatchRate(r *policy.DispatchRate) topic.MaxRate {
	seconds := int64(max(1, r.Seconds))
	var published Rate
	if r.Relative {
		published = h.inflow.follow(h)
	}
	limit := func(n, published int64) int64 {
		if n <= 0 {
			return 0
		}
		return min(n, math.MaxInt64/2) + published*seconds
	}
	return topic.MaxRate{Messages: limit(r.Messages, published.Messages), Bytes: limit(r.Bytes, published.Bytes), Period: time.Duration(seconds) * time.Second}
}

// inflow is what was published to a topic in the last second. It is measured only while a dispatch rate is relative to it.
type inflow struct {
	last      Rate
	measuring bool
}

// follow returns it, and has the topic's policies enforced again when another second is measured.
func (f *inflow) follow(h *hosted) Rate {
	if !f.measuring {
		f.measuring = true
		messages, bytes := h.in.messages.Load(), h.in.bytes.Load()
		h.exec.After(time.Second, executor.Func(func() {
			*f = inflow{last: Rate{Messages: h.in.messages.Load() - messages, Bytes: h.in.bytes.Load() - bytes}}
			h.enforce()
		}))
	}
	return f.last
}
