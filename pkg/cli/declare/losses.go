package declare

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"geminga/pkg/cli/units"
	"geminga/pkg/messaging/naming"
	"geminga/pkg/messaging/policy"
	"geminga/pkg/remote/adminclient"
)

// inForce returns the policies that apply to a topic now, or when the plan has run.
func (t *topicState) inForce(ns *namespaceState, after bool) policy.Policies {
	own, namespace := &t.Own, &ns.Own
	if after {
		own, namespace = cmp.Or(t.after, own), ns.policiesAfter()
	}
	inherited := own.Globals().Over(namespace.Over(ns.Broker))
	return own.WithOperatorsRetention(func() *policy.Retention { return inherited.Retention }).Over(inherited)
}

// stricter returns the policies whose change can delete messages.
func (p *planner) stricter(before, after policy.Policies) (found []*kind) {
	for _, key := range slices.Sorted(maps.Keys(p.kinds)) {
		k := p.kinds[key]
		if k.Loses != "" && k.notation != nil && k.notation.Tightens(k.in(&before, p.cluster), k.in(&after, p.cluster)) {
			found = append(found, k)
		}
	}
	return found
}

// effect is a change that can delete messages of a topic.
type effect struct {
	text      string
	retention *policy.Retention // if it is a shorter one
	ifEmpty   bool              // it also deletes something of a topic without messages
}

func (p *planner) effectsOn(ns *namespaceState, t *topicState) (all []effect) {
	if t.deleted {
		text := "The topic is deleted with all its messages"
		if len(t.Subscriptions) > 0 {
			text += ", and with its subscriptions " + strings.Join(slices.Sorted(maps.Keys(t.Subscriptions)), ", ")
		}
		return []effect{{text: text + ".", ifEmpty: true}}
	}
	if t.after == nil && ns.after == nil {
		return nil
	}
	before, after := t.inForce(ns, false), t.inForce(ns, true)
	for _, k := range p.stricter(before, after) {
		e := effect{text: fmt.Sprintf("%s goes from %s to %s. %s",
			k.name, k.notation.Print(k.in(&before, p.cluster)), k.notation.Print(k.in(&after, p.cluster)), k.Loses)}
		switch k.NewValue().(type) {
		case **policy.Retention:
			e.retention = cmp.Or(after.Retention, &policy.Retention{})
		case **policy.InactiveTopics:
			if p.topics[t.name] != nil || t.Own.Declared.For(t.name.String()) != nil {
				continue
			}
			e.ifEmpty = true
		}
		all = append(all, e)
	}
	return append(all, cleanupEffects(&before, &after)...)
}

func cleanupEffects(before, after *policy.Policies) (all []effect) {
	old, now := cmp.Or(before.Kafka, &policy.KafkaTopic{}), cmp.Or(after.Kafka, &policy.KafkaTopic{})
	if now.NeedsKeys && !old.NeedsKeys {
		all = append(all, effect{text: "cleanup.policy gets compact. Of each key, only the newest record is kept."})
	}
	if now.KeysExpire && !old.KeysExpire && old.NeedsKeys {
		all = append(all, effect{text: "cleanup.policy gets delete. The retention then also deletes the newest record of a key."})
	}
	return all
}

// loss says which messages of a topic a plan deletes.
type loss struct {
	Topic   string   `json:"topic"`
	Stored  string   `json:"stored"`
	Effects []string `json:"effects"`
}

// losses looks at every topic that the plan affects, also at those that only inherit from a declared namespace.
func (p *planner) losses(ctx context.Context) (all []loss) {
	var mu sync.Mutex
	for _, ns := range p.states {
		each(ctx, slices.Collect(maps.Values(ns.topics)), func(t *topicState) {
			effects := p.effectsOn(ns, t)
			if len(effects)+len(t.dropped) == 0 {
				return
			}
			if l := p.lossOf(ctx, t, effects); len(l.Effects) > 0 {
				mu.Lock()
				defer mu.Unlock()
				all = append(all, l)
			}
		})
	}
	slices.SortFunc(all, func(a, b loss) int { return cmp.Compare(a.Topic, b.Topic) })
	return all
}

// lossOf takes a topic whose figures cannot be read for one that has messages.
func (p *planner) lossOf(ctx context.Context, t *topicState, effects []effect) loss {
	detail, err := p.admin.TopicDetail(ctx, t.name)
	known := err == nil && !detail.Topic.Incomplete && len(detail.Warnings) == 0
	l, bytes := loss{Topic: shortName(t.name), Stored: "an unknown amount"}, detail.Topic.StorageBytes+detail.Topic.StoreOnlyBytes
	if known {
		l.Stored = units.RoughSize(bytes)
	}
	for _, e := range effects {
		if known && bytes == 0 && !e.ifEmpty {
			continue
		}
		if e.retention != nil {
			e.text += p.beyond(ctx, t, e.retention, detail)
		}
		l.Effects = append(l.Effects, e.text)
	}
	for _, name := range t.dropped {
		backlog := "its backlog"
		if i := slices.IndexFunc(detail.Subscriptions, func(s adminclient.SubscriptionSummary) bool { return s.Name == name }); i >= 0 && known {
			backlog = "a backlog of " + entries(detail.Subscriptions[i].Backlog)
		}
		l.Effects = append(l.Effects, fmt.Sprintf("The subscription %s is deleted with %s.", name, backlog))
	}
	return l
}

// entries are what brokers count: each is a message or a batch.
func entries(n int64) string {
	if n == 1 {
		return "1 message or batch"
	}
	return units.Count(n) + " messages or batches"
}

// beyond says how much of a topic is beyond a retention now.
func (p *planner) beyond(ctx context.Context, t *topicState, r *policy.Retention, detail adminclient.TopicDetail) (text string) {
	if r.Minutes >= 0 {
		limit := time.Now().Add(-r.Time())
		if n, err := p.entriesBefore(ctx, adminclient.Topic{Name: t.name, Partitions: t.Partitions}.Parts(), limit); err == nil {
			text += fmt.Sprintf(" Published before %s: %s.", limit.UTC().Format(time.RFC3339), entries(n))
		}
	}
	if r.MB > 0 {
		partitions, excess := detail.Partitions, int64(0)
		if len(partitions) == 0 {
			partitions = append(partitions, detail.Topic)
		}
		for i := range partitions {
			excess += max(0, partitions[i].StorageBytes+partitions[i].StoreOnlyBytes-r.Bytes())
		}
		text += " Beyond the size: the oldest " + units.RoughSize(excess) + "."
	}
	return text
}

func (p *planner) entriesBefore(ctx context.Context, partitions []naming.TopicName, limit time.Time) (sum int64, _ error) {
	for _, partition := range partitions {
		n, err := p.admin.EntriesBefore(ctx, partition, limit)
		if err != nil && !adminclient.IsNotFound(err) { // a partition that nobody has used is not found
			return 0, err
		}
		sum += n
	}
	return sum, nil
}
