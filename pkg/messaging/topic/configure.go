package topic

import (
	"time"
)

// Configure applies valid options (Options.Validate) to an open topic, and soon after to its subscriptions. Only the options
// that Options.with copies can change; the others keep the values from Open.
//
// Lowering a limit disconnects no client. Raising a limit of unacknowledged messages above their number unblocks at once,
// without waiting for half of it.
func (t *Topic) Configure(o Options) {
	t.exec.AssertCurrent()
	o.EnsureDefaults()
	next := t.opts.with(&o)
	if next == *t.opts {
		return
	}
	t.opts = &next
	t.compaction.configure(t.opts)
	if t.managed != nil {
		t.managed.SetTombstoneRetention(next.TombstoneRetention)
		t.applyKafkaOptions()
	}
	if t.dedup != nil {
		t.dedup.opts = t.opts
	}
	t.backlog.rules = &next.Backlog
	t.backlog.schedule()
	shared := withRate(t.dispatchRate.Load(), next.DispatchRatePerTopic)
	t.dispatchRate.Store(shared)
	for _, s := range t.subs.slots {
		s.sub.exec.PostFunc(func() { s.sub.configure(&next, shared) })
	}
}

// with returns o with the dynamic options of n.
func (o *Options) with(n *Options) Options {
	next := *o
	next.DispatcherMaxReadBatchSize = n.DispatcherMaxReadBatchSize
	next.DispatcherMaxReadSizeBytes = n.DispatcherMaxReadSizeBytes
	next.DispatcherMaxRoundRobinBatchSize = n.DispatcherMaxRoundRobinBatchSize
	next.DispatchRatePerTopic = n.DispatchRatePerTopic
	next.DispatchRatePerSubscription = n.DispatchRatePerSubscription
	next.DispatchRatePerReplicator = n.DispatchRatePerReplicator
	next.ReplicationFromEarliest = n.ReplicationFromEarliest
	next.DispatchRateOf = n.DispatchRateOf
	next.DelayedDeliveryDisabled = n.DelayedDeliveryDisabled
	next.DelayedDeliveryTickTime = n.DelayedDeliveryTickTime
	next.BrokerDeduplicationSnapshotInterval = n.BrokerDeduplicationSnapshotInterval
	next.DispatchThrottlingOnlyOfBacklog = n.DispatchThrottlingOnlyOfBacklog
	next.MaxUnackedMessagesPerConsumer = n.MaxUnackedMessagesPerConsumer
	next.MaxUnackedMessagesPerSubscription = n.MaxUnackedMessagesPerSubscription
	next.MaxUnackedMessagesPerBroker = n.MaxUnackedMessagesPerBroker
	next.MaxUnackedMessagesPerSubscriptionOnBrokerBlocked = n.MaxUnackedMessagesPerSubscriptionOnBrokerBlocked
	next.KeySharedLookAheadMsgInReplayThresholdPerConsumer = n.KeySharedLookAheadMsgInReplayThresholdPerConsumer
	next.KeySharedLookAheadMsgInReplayThresholdPerSubscription = n.KeySharedLookAheadMsgInReplayThresholdPerSubscription
	next.KeySharedUnblockingInterval = n.KeySharedUnblockingInterval
	next.MaxProducersPerTopic = n.MaxProducersPerTopic
	next.MaxConsumersPerTopic = n.MaxConsumersPerTopic
	next.MaxConsumersPerSubscription = n.MaxConsumersPerSubscription
	next.MaxSubscriptionsPerTopic = n.MaxSubscriptionsPerTopic
	next.Backlog = n.Backlog
	next.BacklogScanMaxEntries = n.BacklogScanMaxEntries
	next.CompactionThreshold = n.CompactionThreshold
	next.TombstoneRetention = n.TombstoneRetention
	next.CompactedRetention = n.CompactedRetention
	next.CompactionLag = n.CompactionLag
	next.CompactionDelay = n.CompactionDelay
	next.CompactedBytes = n.CompactedBytes
	next.KafkaCompaction = n.KafkaCompaction
	next.Segment = n.Segment
	return next
}

// sameRates reports that the dispatch rates for a subscription are equal.
func (o *Options) sameRates(n *Options, subscription string, replicator bool) bool {
	return o.DispatchRatePerTopic == n.DispatchRatePerTopic && o.rateOf(subscription, replicator) == n.rateOf(subscription, replicator) &&
		o.DispatchThrottlingOnlyOfBacklog == n.DispatchThrottlingOnlyOfBacklog
}

func (o *Options) rateOf(subscription string, replicator bool) MaxRate {
	if replicator {
		return o.DispatchRatePerReplicator
	}
	if o.DispatchRateOf != nil {
		if r, ok := (*o.DispatchRateOf)[subscription]; ok {
			return r
		}
	}
	return o.DispatchRatePerSubscription
}

// CompactedRetention returns the option of that name.
func (t *Topic) CompactedRetention() time.Duration { return t.opts.CompactedRetention }
