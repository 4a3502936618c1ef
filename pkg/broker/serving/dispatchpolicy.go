package serving

import (
	"math"
	"time"

	"geminga/pkg/messaging/policy"
	"geminga/pkg/sys/executor"
	"geminga/pkg/topics/ratelimit"
	"geminga/pkg/topics/topic"
)

// setDispatchRates puts the dispatch rates of policies into a topic's options. On the topic's executor.
func (lt *Loaded) setDispatchRates(o *topic.Options, p *policy.Policies) {
	cluster := lt.topics.opts.ClusterName
	if r := p.DispatchRate[cluster]; r != nil {
		o.Subscriptions.DispatchRatePerTopic = lt.dispatchRate(r)
	}
	if r := p.SubscriptionDispatchRate[cluster]; r != nil {
		o.Subscriptions.DispatchRatePerSubscription = lt.dispatchRate(r)
	}
	if r := p.ReplicatorDispatchRate[cluster]; r != nil {
		o.Subscriptions.DispatchRatePerReplicator = lt.dispatchRate(r)
	}
	if len(p.NamedDispatchRate) > 0 {
		rates := ratelimit.ByName{}
		for name, r := range p.NamedDispatchRate {
			if r != nil {
				rates[name] = lt.dispatchRate(r)
			}
		}
		o.Subscriptions.DispatchRateOf = &rates
	}
}

func (lt *Loaded) dispatchRate(r *policy.DispatchRate) ratelimit.Rate {
	seconds := int64(max(1, r.Seconds))
	var published Rate
	if r.Relative {
		published = lt.published.follow(lt)
	}
	limit := func(n, published int64) int64 {
		if n <= 0 {
			return 0
		}
		return min(n, math.MaxInt64/2) + published*seconds
	}
	return ratelimit.Rate{
		Messages: limit(r.Messages, published.Messages), Bytes: limit(r.Bytes, published.Bytes),
		Period: time.Duration(seconds) * time.Second,
	}
}

// publishMeter measures what was published to a topic in the last second, only while a dispatch rate is relative to that.
type publishMeter struct {
	last      Rate
	measuring bool
}

// follow returns the last measurement, and has the topic apply its policies again after the next.
func (f *publishMeter) follow(lt *Loaded) Rate {
	if !f.measuring {
		f.measuring = true
		messages, bytes := lt.In.Messages.Load(), lt.In.Bytes.Load()
		lt.Exec.After(time.Second, executor.Func(func() {
			*f = publishMeter{last: Rate{Messages: lt.In.Messages.Load() - messages, Bytes: lt.In.Bytes.Load() - bytes}}
			lt.applyPolicies()
		}))
	}
	return f.last
}
