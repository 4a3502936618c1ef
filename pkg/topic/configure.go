package topic

// Configure brings new options in force in an open topic, on its executor, and on its subscriptions soon after: what is
// read, delivered and allowed at the same time, and the rates of dispatch. Other options keep the values with which the
// topic was opened. The options are valid (Options.Validate).
//
// A limit that is lowered takes nothing away from those who are there. One that is raised above what is unacknowledged ends
// a block at once, and not at its half.
func (t *Topic) Configure(o Options) {
	t.exec.AssertCurrent()
	o.EnsureDefaults()
	next := t.opts.with(&o)
	if next == *t.opts {
		return
	}
	t.opts = &next
	if t.managed != nil {
		t.managed.AwaitCompaction(next.CompactionThreshold > 0)
	}
	if t.dedup != nil {
		t.dedup.opts = t.opts
	}
	t.backlog.rules = &next.Backlog
	t.backlog.schedule()
	t.dispatchRate = withRate(t.dispatchRate, next.DispatchRatePerTopic)
	shared := t.dispatchRate
	for _, s := range t.subs.slots {
		s.sub.exec.PostFunc(func() { s.sub.configure(&next, shared) })
	}
}

// with returns the options with those of n that can be changed while a topic is open.
func (o *Options) with(n *Options) Options {
	next := *o
	next.DispatcherMaxReadBatchSize = n.DispatcherMaxReadBatchSize
	next.DispatcherMaxReadSizeBytes = n.DispatcherMaxReadSizeBytes
	next.DispatcherMaxRoundRobinBatchSize = n.DispatcherMaxRoundRobinBatchSize
	next.DispatchRatePerTopic = n.DispatchRatePerTopic
	next.DispatchRatePerSubscription = n.DispatchRatePerSubscription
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
	return next
}

// sameRates reports that nothing about the rates of dispatch differs.
func (o *Options) sameRates(n *Options, subscription string) bool {
	return o.DispatchRatePerTopic == n.DispatchRatePerTopic && o.rateOf(subscription) == n.rateOf(subscription) &&
		o.DispatchThrottlingOnlyOfBacklog == n.DispatchThrottlingOnlyOfBacklog
}

func (o *Options) rateOf(subscription string) MaxRate {
	if o.DispatchRateOf != nil {
		if r, ok := (*o.DispatchRateOf)[subscription]; ok {
			return r
		}
	}
	return o.DispatchRatePerSubscription
}
