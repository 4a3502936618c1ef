package policy

import (
	"cmp"
	"maps"
)

// DefaultKafkaMinutes is the retention of a topic that a Kafka client has made, where neither that nor the operator has set one.
const DefaultKafkaMinutes = 7 * 24 * 60

// RetentionSource says who has set the Retention of one of Kafka's topics.
type RetentionSource string

const (
	// RetentionOfCreation means that the topic was made by Kafka's protocol. Where it has no retention.ms or no retention.bytes,
	// that half of the policy is only a default, and the operator's retention takes its place.
	RetentionOfCreation RetentionSource = "creation"
	// RetentionOfPulsar means that an administrator has set or removed the policy by Pulsar's REST API.
	RetentionOfPulsar RetentionSource = "pulsar"
	// RetentionOfUnknown is for all other topics. Their users may rely on seven days, so only a longer retention takes their place.
	RetentionOfUnknown RetentionSource = ""
)

func (r *Retention) keeps() bool { return r != nil && r.Minutes != 0 && r.MB != 0 }

// NotingRetention returns an edit that records when a Kafka topic's retention is set or removed without its configs.
func NotingRetention(edit func(*Policies)) func(*Policies) {
	return func(p *Policies) {
		retention, kafka := p.Retention, p.Kafka
		edit(p)
		if p.Retention == retention || p.Kafka != kafka || !p.IsKafkaTopic() {
			return
		}
		k := *cmp.Or(kafka, &KafkaTopic{})
		k.RetentionSource, k.Configs = RetentionOfPulsar, maps.Clone(k.Configs)
		delete(k.Configs, ConfigRetentionMs)
		delete(k.Configs, ConfigRetentionBytes)
		p.Kafka = &k
	}
}

// WithOperatorsRetention returns a topic's own policies as they are in force. If it is one of Kafka's topics, the retention of
// its namespace or broker replaces our default, unless that retention is to keep nothing. operators is called only then.
func (p Policies) WithOperatorsRetention(operators func() *Retention) Policies {
	if !p.IsKafkaTopic() {
		return p
	}
	k := *cmp.Or(p.Kafka, &KafkaTopic{})
	k.OnlyDeletes = p.HasKafkasCleanupPolicy() && !k.NeedsKeys && !k.KeysExpire
	p.Kafka, k.OwnsRetention = &k, k.NeedsKeys
	cleanup, hasCleanup := k.Configs[ConfigCleanupPolicy]
	deletes := !hasCleanup || cleanup != "" && cleanup != "compact"
	if p.Retention != nil && k.RetentionSource != RetentionOfPulsar && deletes {
		retention, isKafkas := k.retentionBeside(*p.Retention, operators())
		p.Retention, k.OwnsRetention = &retention, k.NeedsKeys || isKafkas
	}
	return p
}

// InheritsRetention reports that the retention in these policies of a topic is only our default for Kafka's topics, and that
// WithOperatorsRetention has replaced it with the one that is in force.
func (p Policies) InheritsRetention(inForce *Retention) bool {
	if p.Retention == nil || inForce == nil || *p.Retention == *inForce {
		return false
	}
	k := cmp.Or(p.Kafka, &KafkaTopic{})
	_, hasTime := k.Configs[ConfigRetentionMs]
	_, hasSize := k.Configs[ConfigRetentionBytes]
	return !hasTime && !hasSize && p.Retention.Minutes == DefaultKafkaMinutes && p.Retention.MB < 0
}

// retentionBeside replaces the halves of a topic's retention that are our default. isKafkas says that the result is a client's,
// or all our default.
func (k *KafkaTopic) retentionBeside(own Retention, operators *Retention) (_ Retention, isKafkas bool) {
	_, hasTime := k.Configs[ConfigRetentionMs]
	_, hasSize := k.Configs[ConfigRetentionBytes]
	defaultTime, defaultSize := !hasTime && own.Minutes == DefaultKafkaMinutes, !hasSize && own.MB < 0
	yields := operators.keeps() && (k.RetentionSource == RetentionOfCreation || operators.keepsLongerThan(own))
	if yields && defaultTime {
		own.Minutes = operators.Minutes
	}
	if yields && defaultSize {
		own.MB = operators.MB
	}
	return own, hasTime || hasSize || defaultTime && defaultSize && !yields
}

func (r *Retention) keepsLongerThan(other Retention) bool {
	return r.MB < 0 && (r.Minutes < 0 || r.Minutes > other.Minutes)
}
