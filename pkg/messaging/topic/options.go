package topic

import (
	"errors"
	"fmt"
	"geminga/pkg/messaging/managedledger"
	"time"
)

// Options are the settings of topics. Their names are those of the broker's settings, in Go's spelling.
type Options struct {
	DispatcherMaxReadBatchSize       int // most entries per read
	DispatcherMaxReadSizeBytes       int // most bytes per read
	DispatcherMaxRoundRobinBatchSize int // most entries to one consumer of a shared subscription before the next one's turn

	DispatchRatePerTopic            MaxRate      // all subscriptions of a topic together
	DispatchRatePerSubscription     MaxRate      // each subscription
	DispatchRateOf                  *RatesByName // overrides that by name; never changed, only replaced
	DispatchRatePerReplicator       MaxRate      // each replicator, to which the rates above do not apply
	DispatchThrottlingOnlyOfBacklog bool         // dispatchThrottlingOnNonBacklogConsumerEnabled=false: no limit without a backlog

	MaxUnackedMessagesPerConsumer     int // shared subscriptions; -1: no limit
	MaxUnackedMessagesPerSubscription int // shared subscriptions; -1: no limit
	MaxUnackedMessagesPerBroker       int // shared subscriptions together, see UnackedLimit; 0: no limit
	// MaxUnackedMessagesPerSubscriptionOnBrokerBlocked is the fraction of MaxUnackedMessagesPerBroker up to which a
	// subscription may continue while the broker is at that limit.
	MaxUnackedMessagesPerSubscriptionOnBrokerBlocked float64

	// WholeBatchesOnly ignores acknowledgements of parts of batches: acknowledgmentAtBatchIndexLevelEnabled=false.
	WholeBatchesOnly bool

	ActiveConsumerFailoverDelay time.Duration // until a new active consumer gets messages; -1: none
	// ActiveConsumerFailoverConsistentHashing chooses the active consumer of a partition as for other topics: by the
	// nearest point on a ring instead of by the partition's number.
	ActiveConsumerFailoverConsistentHashing bool

	// SubscriptionKeySharedHashRanges assigns key hashes by splitting ranges in halves, instead of by
	// consistent hashing: subscriptionKeySharedUseConsistentHashing=false.
	SubscriptionKeySharedHashRanges                       bool
	SubscriptionKeySharedConsistentHashingReplicaPoints   int           // points of a consumer on the ring
	KeySharedLookAheadMsgInReplayThresholdPerConsumer     int           // entries that may wait for their keys; -1: no limit
	KeySharedLookAheadMsgInReplayThresholdPerSubscription int           // the same, for all consumers
	KeySharedUnblockingInterval                           time.Duration // from a hash's draining to its next delivery; -1: none
	KeySharedPermitAllowanceBytes                         int           // see allowance; 0: none

	DelayedDeliveryDisabled bool          // delayedDeliveryEnabled=false: messages are delivered at once
	DelayedDeliveryTickTime time.Duration // delayed messages are checked at whole ticks, unless…
	DelayedDeliveryStrict   bool          // …isDelayedDeliveryDeliverAtTimeStrict

	AppendBrokerTimestamp bool // entries are stored with the broker's time, which seeks by time then use
	AppendIndex           bool // entries are stored with the index of their last message in the topic
	// Offsets gives a persistent topic the index, as Kafka's offsets. The topic then keeps it, whatever its later owners' options.
	Offsets bool

	BrokerDeduplicationEnabled                   bool
	BrokerDeduplicationEntriesInterval           int           // entries between two snapshots
	BrokerDeduplicationSnapshotInterval          time.Duration // time between two snapshots when there were new entries
	BrokerDeduplicationMaxNumberOfProducers      int           // most producers in a snapshot
	BrokerDeduplicationProducerInactivityTimeout time.Duration // until a disconnected producer is forgotten

	ReplicationFromEarliest bool // replicationStartAt=earliest: a new replicator also sends what is stored already

	MaxProducersPerTopic        int // 0: no limit, as below
	MaxConsumersPerTopic        int // of all subscriptions together
	MaxConsumersPerSubscription int
	MaxSubscriptionsPerTopic    int

	Backlog               BacklogRules
	BacklogScanMaxEntries int // subscriptionBacklogScanMaxEntries

	CompactionThreshold int64 // bytes, see CompactionTracker.Due; 0: none
	// TombstoneRetention replaces the broker's time for which compaction keeps tombstones, unless it is 0. Negative: no limit.
	TombstoneRetention time.Duration
	// CompactedRetention is the age at which compaction removes Kafka's records although they are the latest of their keys. 0: never.
	CompactedRetention time.Duration
	// CompactionLag is the age at which a message makes a compaction due below CompactionThreshold. 0: never.
	CompactionLag time.Duration
	// CompactionDelay is the age below which compaction leaves a message alone.
	CompactionDelay time.Duration
	// CompactedBytes is the size beyond which compaction removes the oldest records although they are the latest of their keys. 0: none.
	CompactedBytes int64
	// KafkaCompaction says that the topic has cleanup.policy=compact. Kafka's consumers then read the compacted form, and a compaction
	// that nobody has asked for takes only whole segments.
	KafkaCompaction bool
	// Segment has Kafka's segment.bytes and segment.ms.
	Segment managedledger.Segment

	ReadRetryMin time.Duration // first wait after a failed read; doubles
	ReadRetryMax time.Duration
}

// EnsureDefaults fills in what is not set.
func (o *Options) EnsureDefaults() {
	setDefault(&o.DispatcherMaxReadBatchSize, 500)
	setDefault(&o.DispatcherMaxReadSizeBytes, 5<<20)
	setDefault(&o.DispatcherMaxRoundRobinBatchSize, 20)
	setDefault(&o.MaxUnackedMessagesPerConsumer, 50_000)
	setDefault(&o.MaxUnackedMessagesPerSubscription, 200_000)
	setDefault(&o.MaxUnackedMessagesPerSubscriptionOnBrokerBlocked, 0.16)
	setDefault(&o.ActiveConsumerFailoverDelay, time.Second)
	setDefault(&o.SubscriptionKeySharedConsistentHashingReplicaPoints, 100)
	setDefault(&o.KeySharedLookAheadMsgInReplayThresholdPerConsumer, 4000)
	setDefault(&o.KeySharedLookAheadMsgInReplayThresholdPerSubscription, 40_000)
	setDefault(&o.KeySharedUnblockingInterval, 10*time.Millisecond)
	setDefault(&o.DelayedDeliveryTickTime, time.Second)
	setDefault(&o.BrokerDeduplicationEntriesInterval, 1000)
	setDefault(&o.BrokerDeduplicationSnapshotInterval, 2*time.Minute)
	setDefault(&o.BrokerDeduplicationMaxNumberOfProducers, 10_000)
	setDefault(&o.BrokerDeduplicationProducerInactivityTimeout, 6*time.Hour)
	o.Backlog.ensureDefaults()
	setDefault(&o.BacklogScanMaxEntries, 10_000)
	setDefault(&o.ReadRetryMin, 50*time.Millisecond)
	setDefault(&o.ReadRetryMax, 15*time.Second)
}

func setDefault[T comparable](p *T, v T) {
	var zero T
	if *p == zero {
		*p = v
	}
}

// Validate reports all faults.
func (o *Options) Validate() error {
	var errs []error
	atLeast := func(name string, v, least int64) {
		if v < least {
			errs = append(errs, fmt.Errorf("%s is %d, must be at least %d", name, v, least))
		}
	}
	atLeast("dispatcherMaxReadBatchSize", int64(o.DispatcherMaxReadBatchSize), 1)
	atLeast("dispatcherMaxReadSizeBytes", int64(o.DispatcherMaxReadSizeBytes), 1)
	atLeast("dispatcherMaxRoundRobinBatchSize", int64(o.DispatcherMaxRoundRobinBatchSize), 1)
	for _, r := range []MaxRate{o.DispatchRatePerTopic, o.DispatchRatePerSubscription, o.DispatchRatePerReplicator} {
		atLeast("dispatchThrottlingRate", min(r.Messages, r.Bytes), 0)
	}
	atLeast("maxUnackedMessagesPerConsumer", int64(o.MaxUnackedMessagesPerConsumer), -1)
	atLeast("maxUnackedMessagesPerSubscription", int64(o.MaxUnackedMessagesPerSubscription), -1)
	atLeast("maxUnackedMessagesPerBroker", int64(o.MaxUnackedMessagesPerBroker), 0)
	if f := o.MaxUnackedMessagesPerSubscriptionOnBrokerBlocked; !(f > 0 && f <= 1) {
		errs = append(errs, fmt.Errorf("maxUnackedMessagesPerSubscriptionOnBrokerBlocked is %v, must be above 0 and at most 1", f))
	}
	atLeast("activeConsumerFailoverDelay", int64(o.ActiveConsumerFailoverDelay), -1)
	atLeast("subscriptionKeySharedConsistentHashingReplicaPoints", int64(o.SubscriptionKeySharedConsistentHashingReplicaPoints), 1)
	atLeast("keySharedLookAheadMsgInReplayThresholdPerConsumer", int64(o.KeySharedLookAheadMsgInReplayThresholdPerConsumer), -1)
	atLeast("keySharedLookAheadMsgInReplayThresholdPerSubscription", int64(o.KeySharedLookAheadMsgInReplayThresholdPerSubscription), -1)
	atLeast("keySharedPermitAllowanceBytes", int64(o.KeySharedPermitAllowanceBytes), 0)
	atLeast("keySharedUnblockingInterval", int64(o.KeySharedUnblockingInterval), -1)
	atLeast("delayedDeliveryTickTimeMillis", int64(o.DelayedDeliveryTickTime), int64(time.Millisecond))
	atLeast("brokerDeduplicationEntriesInterval", int64(o.BrokerDeduplicationEntriesInterval), 1)
	atLeast("brokerDeduplicationMaxNumberOfProducers", int64(o.BrokerDeduplicationMaxNumberOfProducers), 1)
	atLeast("brokerDeduplicationSnapshotInterval", int64(o.BrokerDeduplicationSnapshotInterval), 1)
	atLeast("brokerDeduplicationProducerInactivityTimeout", int64(o.BrokerDeduplicationProducerInactivityTimeout), 1)
	atLeast("maxProducersPerTopic", int64(o.MaxProducersPerTopic), 0)
	atLeast("maxConsumersPerTopic", int64(o.MaxConsumersPerTopic), 0)
	atLeast("maxConsumersPerSubscription", int64(o.MaxConsumersPerSubscription), 0)
	atLeast("maxSubscriptionsPerTopic", int64(o.MaxSubscriptionsPerTopic), 0)
	atLeast("readRetryMin", int64(o.ReadRetryMin), 1)
	atLeast("readRetryMax", int64(o.ReadRetryMax), int64(o.ReadRetryMin))
	return errors.Join(errs...)
}
