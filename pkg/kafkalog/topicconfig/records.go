package topicconfig

import (
	"math"

	"geminga/pkg/kafkalog/kafkabatch"
	"geminga/pkg/messaging/policy"
)

var codecNames = map[string]kafkabatch.Codec{
	"uncompressed": kafkabatch.None, "gzip": kafkabatch.Gzip, "snappy": kafkabatch.Snappy, "lz4": kafkabatch.LZ4,
	"zstd": kafkabatch.Zstd,
}

// BatchRules returns what the policies in force ask of a batch that comes at a time, in ms. It does not allocate.
func BatchRules(p *policy.Policies, now int64) (r kafkabatch.Rules) {
	k := p.Kafka
	if k == nil || len(k.Configs) == 0 {
		return r
	}
	r.NeedsKeys = p.CompactsForKafka()
	r.Codec, r.Recompresses = codecNames[k.Configs[compressionType]]
	either := k.Number(timestampDistance, math.MaxInt64)
	before, after := k.Number(timestampBefore, either), k.Number(timestampAfter, either)
	if !k.AppendTime && min(before, after) < math.MaxInt64 {
		r.LimitsTimes, r.Earliest, r.Latest = true, now-before, now+min(after, math.MaxInt64-now)
	}
	return r
}

// ReplicationFactor returns how many replicas a topic is shown with. One that was given no factor has the default, and at least
// enough for its min.insync.replicas, so that tools do not take it for ill.
func ReplicationFactor(p *policy.Policies, byDefault int) int16 {
	switch k := p.Kafka; {
	case k == nil:
		return int16(max(1, byDefault))
	case k.ReplicationFactor > 0:
		return k.ReplicationFactor
	default:
		return int16(min(max(k.Number(minInsyncReplicas, 1), int64(byDefault)), MaxReplicationFactor))
	}
}

// MaxReplicationFactor bounds what a Metadata answer shows for each partition.
const MaxReplicationFactor = 32
