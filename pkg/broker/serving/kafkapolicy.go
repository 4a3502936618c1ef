package serving

import (
	"math"
	"time"

	"geminga/pkg/kafkalog/kafkaimport"
	"geminga/pkg/messaging/policy"
	"geminga/pkg/topics/topic"
)

// setKafkaOptions puts what Kafka's configs say about compaction and segments into a topic's options.
func (tp *topicPolicies) setKafkaOptions(o *topic.Options, p *policy.Policies) {
	k := p.Kafka
	if k == nil {
		return
	}
	o.TombstoneRetention = k.Tombstones()
	o.CompactionLag = policy.Duration(k.CompactionLagMillis, time.Millisecond)
	o.CompactionDelay = policy.Duration(k.CompactionDelayMillis, time.Millisecond)
	o.KafkaCompaction = p.CompactsForKafka()
	o.KafkaOnlyDeletes = k.OnlyDeletes
	o.Segment.Bytes = k.Number(policy.ConfigSegmentBytes, 0)
	o.Segment.Age = policy.Duration(k.Number(policy.ConfigSegmentMs, 0), time.Millisecond)
	if o.KafkaCompaction {
		o.Segment.Bytes = k.Number(policy.ConfigSegmentBytes, policy.DefaultSegmentBytes)
	}
	if mark, moving := markOf(p); moving {
		o.CompactionDelay = math.MaxInt64
		o.ImportsFrom = mark.ImportSource()
		return
	}
	if k.KeysExpire && p.Retention != nil && tp.topics.MayDelete() {
		o.CompactedRetention = max(0, p.Retention.Time())
		if o.KafkaCompaction && k.Number(policy.ConfigRetentionBytes, -1) >= 0 {
			o.CompactedBytes = max(0, p.Retention.Bytes())
		}
	}
}

// markOf reports whether a topic is being moved from a Kafka. It then keeps everything, so that both sides can be compared.
func markOf(p *policy.Policies) (_ kafkaimport.Mark, moving bool) {
	if p.Kafka == nil {
		return kafkaimport.Mark{}, false
	}
	return kafkaimport.ParseMark(p.Kafka.Configs[kafkaimport.Config])
}
