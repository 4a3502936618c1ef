package topic

import (
	"errors"
	"time"

	"geminga/pkg/backups/offload"
	"geminga/pkg/log/managedledger"
	"geminga/pkg/messaging/policy"
	"geminga/pkg/topics/dedup"
	"geminga/pkg/topics/subscription"
)

// Options are the settings of topics. Their names are those of the broker's settings, in Go's spelling.
type Options struct {
	Subscriptions subscription.Options
	Dedup         dedup.Options

	AppendBrokerTimestamp bool // entries are stored with the broker's time, which seeks by time then use
	AppendIndex           bool // entries are stored with the index of their last message in the topic
	// Offsets gives a persistent topic the index, as Kafka's offsets. The topic then keeps it, whatever its later owners' options.
	Offsets bool

	ReplicationFromEarliest bool // replicationStartAt=earliest: a new replicator also sends what is stored already

	MaxProducersPerTopic     int // 0: no limit
	MaxSubscriptionsPerTopic int // 0: no limit

	Backlog BacklogRules

	CompactionThreshold int64 // bytes, see CompactionTracker.Due; 0: none
	// TombstoneRetention replaces the broker's time for which compaction keeps tombstones, unless it is 0. Negative: no limit.
	TombstoneRetention time.Duration
	// CompactedRetention is the age at which compaction removes Kafka's records although they are the latest of their keys. 0:
	// never.
	CompactedRetention time.Duration
	// CompactionLag is the age at which a message makes a compaction due below CompactionThreshold. 0: never.
	CompactionLag time.Duration
	// CompactionDelay is the age below which compaction leaves a message alone.
	CompactionDelay time.Duration
	// CompactedBytes is the size beyond which compaction removes the oldest records although they are the latest of their keys. 0:
	// none.
	CompactedBytes int64
	// KafkaCompaction says that the topic has cleanup.policy=compact. Kafka's consumers then read the compacted form, and a
	// compaction that nobody has asked for takes only whole segments.
	KafkaCompaction bool
	// KafkaOnlyDeletes says that the topic has cleanup.policy=delete. Kafka's consumers then get nothing from the compacted ledger.
	KafkaOnlyDeletes bool
	Offload          offload.Rules
	// Segment has Kafka's segment.bytes and segment.ms.
	Segment managedledger.Segment
	// ImportsFrom names the source that Import takes stretches from. While it is set, nothing else writes to the topic.
	ImportsFrom string
}

// EnsureDefaults fills in what is not set.
func (o *Options) EnsureDefaults() {
	o.Subscriptions.EnsureDefaults()
	o.Dedup.EnsureDefaults()
	o.Backlog.ensureDefaults()
}

// Validate reports all faults.
func (o *Options) Validate() error {
	return errors.Join(
		o.Subscriptions.Validate(),
		o.Dedup.Validate(),
		policy.AtLeast("maxProducersPerTopic", o.MaxProducersPerTopic, 0),
		policy.AtLeast("maxSubscriptionsPerTopic", o.MaxSubscriptionsPerTopic, 0),
	)
}
