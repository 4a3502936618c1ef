package policy

import "math"

// IsKafkaTopic reports whether these are the own policies of a topic that a Kafka client has made, or that has been given Kafka's
// configs. The keys of such a topic belong in the partitions that Kafka's Java producer chooses.
//
// A topic that was made without any config may have no Kafka policy. It is known by its policy for inactivity.
func (p *Policies) IsKafkaTopic() bool {
	return p.Kafka != nil || p.staysForKafka()
}

func (p *Policies) staysForKafka() bool {
	return p.InactiveTopics != nil && *p.InactiveTopics == InactiveTopics{Mode: WithoutSubscriptions, Seconds: math.MaxInt32}
}

// HasKafkasCleanupPolicy reports that a topic's own policies are those of one that a Kafka client has made, or that has been
// given a cleanup.policy. On any other topic, Pulsar's compaction stands for that config.
func (p *Policies) HasKafkasCleanupPolicy() bool {
	if k := p.Kafka; k != nil {
		if _, set := k.Configs[ConfigCleanupPolicy]; set || k.RetentionSource == RetentionOfCreation {
			return true
		}
	}
	return p.staysForKafka()
}

// KeepingKafkaTopic returns an edit after which a Kafka topic still is one, so that removing a policy moves no key to another
// partition.
func KeepingKafkaTopic(edit func(*Policies)) func(*Policies) {
	return func(p *Policies) {
		was := p.IsKafkaTopic()
		edit(p)
		if was && !p.IsKafkaTopic() {
			p.Kafka = &KafkaTopic{}
		}
	}
}
