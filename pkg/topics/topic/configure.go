package topic

// Configure applies valid options (Options.Validate) to an open topic, and soon after to its subscriptions. Only the options
// that Options.with copies can change; the others keep the values from Open.
//
// Lowering a limit disconnects no client. Raising a limit of unacknowledged messages above their number unblocks at once,
// without waiting for half of it.
func (t *Topic) Configure(o Options) {
	t.exec.AssertCurrent()
	o.EnsureDefaults()
	next := t.opts.with(&o)
	if next.ImportsFrom == "" && t.kafka.OwesGap() {
		next.ImportsFrom = t.opts.ImportsFrom
	}
	if next == *t.opts {
		return
	}
	t.opts = &next
	if next.ImportsFrom != "" {
		t.producers.set.closeAllAfterReceipts()
	}
	t.compaction.applyOptions()
	t.offload.Configure(next.Offload)
	if t.managed != nil {
		t.managed.SetTombstoneRetention(next.TombstoneRetention)
		t.kafka.applyOptions()
	}
	if t.dedup != nil {
		t.dedup.Configure(&next.Dedup)
	}
	t.backlog.rules = &next.Backlog
	t.backlog.schedule()
	t.subs.configure(&next.Subscriptions)
}

// with returns o with the dynamic options of n.
func (o *Options) with(n *Options) Options {
	next := *o
	next.Subscriptions = o.Subscriptions.With(&n.Subscriptions)
	next.Dedup.SnapshotInterval = n.Dedup.SnapshotInterval
	next.ReplicationFromEarliest = n.ReplicationFromEarliest
	next.MaxProducersPerTopic = n.MaxProducersPerTopic
	next.MaxSubscriptionsPerTopic = n.MaxSubscriptionsPerTopic
	next.Backlog = n.Backlog
	next.CompactionThreshold = n.CompactionThreshold
	next.TombstoneRetention = n.TombstoneRetention
	next.CompactedRetention = n.CompactedRetention
	next.CompactionLag = n.CompactionLag
	next.CompactionDelay = n.CompactionDelay
	next.CompactedBytes = n.CompactedBytes
	next.KafkaCompaction = n.KafkaCompaction
	next.KafkaOnlyDeletes = n.KafkaOnlyDeletes
	next.Segment = n.Segment
	next.ImportsFrom = n.ImportsFrom
	next.Offload = n.Offload
	return next
}
