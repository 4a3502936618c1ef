package policy

import "time"

// KafkaTopic holds the configs that Kafka's clients have given a topic, and what they ask for beyond Pulsar's policies.
type KafkaTopic struct {
	Configs         map[string]string `json:"configs,omitempty"`
	AppendTime      bool              `json:"appendTime,omitempty"`      // Kafka's records get the broker's time
	NeedsKeys       bool              `json:"needsKeys,omitempty"`       // cleanup.policy has compact
	KeysExpire      bool              `json:"keysExpire,omitempty"`      // the time of Retention also ends what compaction has kept
	TombstoneMillis *int64            `json:"tombstoneMillis,omitempty"` // nil: the broker's setting
	// CompactionLagMillis is the age at which a message is compacted although CompactionThreshold is not reached. 0: never.
	CompactionLagMillis int64 `json:"compactionLagMillis,omitempty"`
	// CompactionDelayMillis is the age below which a message is never compacted.
	CompactionDelayMillis int64 `json:"compactionDelayMillis,omitempty"`
}

// Tombstones is how long compaction keeps them, and 0 where the topic does not say.
func (k *KafkaTopic) Tombstones() time.Duration {
	if k.TombstoneMillis == nil {
		return 0
	}
	return max(1, Duration(max(0, *k.TombstoneMillis), time.Millisecond))
}
