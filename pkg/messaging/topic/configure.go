package topic

import (
	"time"

	"geminga/pkg/messaging/ratelimit"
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
	if next.ImportsFrom == "" && t.OwesGap() {
		next.ImportsFrom = t.opts.ImportsFrom
	}
	if next == *t.opts {
		return
	}
	t.opts = &next
	if next.ImportsFrom != "" {
		t.producers.closeAllAfterReceipts()
	}
	t.compaction.configure(t.opts)
	t.offload.Configure(next.Offload)
	if t.managed != nil {
		t.managed.SetTombstoneRetention(next.TombstoneRetention)
		t.applyKafkaOptions()
	}
	if t.dedup != nil {
		t.dedup.Configure(&next.Dedup)
	}
	t.backlog.rules = &next.Backlog
	if t.kafka != nil {
		t.kafka.Fetchers.SetHold(next.Backlog.FetchHold)
	}
	t.backlog.schedule()
	shared := ratelimit.WithRate(t.subEnv.DispatchRate.Load(), next.Subscriptions.DispatchRatePerTopic)
	t.subEnv.DispatchRate.Store(shared)
	for _, s := range t.subs.slots {
		s.sub.Executor().PostFunc(func() { s.sub.Configure(&next.Subscriptions, shared) })
	}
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

// CompactedRetention returns the option of that name.
func (t *Topic) CompactedRetention() time.Duration { return t.opts.CompactedRetention }

// CompactsForKafka returns the option KafkaCompaction.
func (t *Topic) CompactsForKafka() bool { return t.opts.KafkaCompaction }
