package policies

import (
	"cmp"
	"math"

	"geminga/pkg/messaging/policy"
)

// notation is how people write one of the broker's policies. All of it but its rules comes from the policy's descriptor.
type notation struct {
	name, route string // route is the broker's name of it
	doc         string
	parts       []part
	loses       string // what is lost when one of the bounds of a value shrinks
	rules
}

// rules are for the few policies whose parts depend on each other, or must be sent although nobody has given them.
type rules struct {
	defaults string // the JSON that parts are filled into if no value is in force
	// off is the JSON that the single word "off" stands for, if any.
	off string
	// complete makes a value whole after some parts were given.
	complete func(v value, given map[string]bool)
	// bounds returns the limits of a value beyond which messages are lost.
	bounds func(value) []float64
}

func all() (table []notation) {
	for _, d := range policy.All() {
		if d.Command == "" {
			continue
		}
		n := notation{name: d.Command, route: d.Name(), doc: cmp.Or(d.Help, d.Description), loses: d.Loses, rules: rulesOf(&d)}
		for _, p := range d.Parts {
			n.parts = append(n.parts, partOf(p))
		}
		table = append(table, n)
	}
	return table
}

// rulesOf goes by the type of the value, so that a new policy of a known type needs nothing here.
func rulesOf(d *policy.Descriptor) (r rules) {
	switch d.NewValue().(type) {
	case **policy.Retention:
		return retentionRules()
	case **policy.BacklogQuota:
		return quotaRules(d.Parts[0].Key)
	case **policy.InactiveTopics:
		return inactiveTopicRules()
	case **policy.AutoTopicCreation:
		return topicCreationRules()
	case **policy.DispatchRate:
		return rules{defaults: `{"dispatchThrottlingRateInMsg":-1,"dispatchThrottlingRateInByte":-1,"ratePeriodInSecond":1}`}
	case **policy.SubscribeRate:
		return rules{defaults: `{"ratePeriodInSecond":30}`}
	case **policy.DelayedDelivery:
		return rules{defaults: `{"active":true}`}
	}
	if d.Parts[0].Key != "" {
		r.defaults = `{}`
	}
	if d.Loses != "" {
		r.bounds = func(v value) (bounds []float64) {
			for _, p := range d.Parts {
				bounds = append(bounds, bound(v, p.Key, true))
			}
			return bounds
		}
	}
	return r
}

// bound is a number that is no limit unless it is positive, or unless the policy is inactive.
func bound(v value, field string, active bool) float64 {
	if n := v.number(field); n > 0 && active {
		return float64(n)
	}
	return math.Inf(1)
}

func retentionRules() rules {
	const minutes, mb = "retentionTimeInMinutes", "retentionSizeInMB"
	const nothing = `{"` + minutes + `":0,"` + mb + `":0}`
	return rules{
		defaults: nothing, off: nothing,
		complete: func(v value, given map[string]bool) { // 0 in one of them would keep nothing
			for field, other := range map[string]string{minutes: mb, mb: minutes} {
				if !given[field] && v.number(other) == 0 {
					v[field] = int64(0)
				} else if !given[field] && v.number(field) == 0 {
					v[field] = int64(-1)
				}
			}
		},
		bounds: func(v value) []float64 {
			if v.number(minutes) == 0 {
				return []float64{0, 0}
			}
			return []float64{bound(v, minutes, true), bound(v, mb, true)}
		},
	}
}

func quotaRules(limit string) rules {
	return rules{
		defaults: `{"limitSize":-1,"limitTime":-1,"policy":"` + policy.HoldProducers + `"}`,
		complete: func(v value, _ map[string]bool) { delete(v, "limit") }, // the older name of limitSize
		bounds:   func(v value) []float64 { return []float64{bound(v, limit, v["policy"] == policy.EvictBacklog)} },
	}
}

func inactiveTopicRules() rules {
	const after, mode = "maxInactiveDurationSeconds", "inactiveTopicDeleteMode"
	return rules{
		defaults: `{"deleteWhileInactive":true,"` + after + `":60,"` + mode + `":"` + policy.WithoutSubscriptions + `"}`,
		bounds: func(v value) []float64 {
			b := []float64{math.Inf(1), math.Inf(1)}
			if v["deleteWhileInactive"] == true {
				b[0] = float64(v.number(after))
				if v[mode] == policy.CaughtUp {
					b[1] = b[0]
				}
			}
			return b
		},
	}
}

func topicCreationRules() rules {
	return rules{
		defaults: `{"allowAutoTopicCreation":true}`,
		complete: func(v value, given map[string]bool) {
			if v.number("defaultNumPartitions") > 0 && (given["defaultNumPartitions"] || v["topicType"] == policy.Partitioned) {
				v["topicType"] = policy.Partitioned
				return
			}
			v["topicType"] = policy.NonPartitioned
			delete(v, "defaultNumPartitions")
		},
	}
}
