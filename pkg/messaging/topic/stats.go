package topic

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"slices"
	"time"
	"unsafe"

	"geminga/pkg/messaging/kafkareaders"
	"geminga/pkg/messaging/managedledger"
	"geminga/pkg/messaging/naming"
	"geminga/pkg/storage/ledger"
)

// StatsOptions choose the parts of Stats.
type StatsOptions struct {
	NoPublishers, NoConsumers bool
	NoBacklogSize             bool // of subscriptions: -1
	EarliestTime              bool // of backlogs; waits for the storage, however long it takes
	// Brief leaves out the costly parts that no metric needs: texts, properties, key hashes, sizes of ranges.
	Brief bool
}

// Stats collects the stats of the topic and its subscriptions. done runs on the topic's executor.
func (t *Topic) Stats(o StatsOptions, done func(*Stats)) {
	t.exec.AssertCurrent()
	now := time.Now()
	st := t.ownStats(now)
	st.Compaction = t.compaction.stats
	if !o.NoPublishers {
		for _, name := range slices.Sorted(maps.Keys(t.producers.byName)) {
			if p := t.producers.byName[name]; p.inbound == nil {
				st.Publishers = append(st.Publishers, p.stats(now))
			}
		}
	}
	waiting := 1
	finish := func() {
		if waiting--; waiting == 0 {
			st.MsgOutCounter, st.BytesOutCounter = t.out.Messages.Load(), t.out.Bytes.Load()
			t.replication.addInbound(st, now)
			t.addKafkaReaders(st, o, done)
		}
	}
	add := func(name string, sub *SubscriptionStats) {
		if sub.BlockedOn == ReasonTransaction {
			sub.setBlocking(cmp.Or(sub.BlockedByTransaction, t.txns.oldest(now)))
		}
		if st.add(name, sub); o.NoBacklogSize && t.name.IsPersistent() {
			sub.BacklogSize = -1
		}
		finish()
	}
	for name, slot := range t.subs.slots {
		if slot.state != slotOpen {
			continue
		}
		waiting++
		s := slot.sub
		s.exec.PostFunc(func() {
			s.collectStats(o, func(sub *SubscriptionStats) { t.exec.PostFunc(func() { add(name, sub) }) })
		})
	}
	finish()
}

func (t *Topic) addKafkaReaders(st *Stats, o StatsOptions, done func(*Stats)) {
	if t.offsets == nil {
		done(st)
		return
	}
	t.kafka.Stats(func(readers kafkareaders.Stats) {
		st.AddKafkaReaders(readers, o)
		done(st)
	})
}

func (t *Topic) ownStats(now time.Time) *Stats {
	in, log := t.publisher.counts.in.Read(now), t.log.Stats()
	st := &Stats{
		MsgRateIn: in.Rate, MsgThroughputIn: in.Throughput, BytesInCounter: in.Bytes, MsgInCounter: in.Count,
		AverageMsgSize: mean(in.Bytes, in.Count), MsgChunkPublished: t.publisher.counts.chunked,
		StorageSize: log.Bytes, TopicCreationTimeStamp: log.CreatedAt, LastPublishTimeStamp: t.publisher.counts.lastPublish,
		WaitingPublishers: len(t.producers.waiting), TopicEpoch: t.producers.topicEpoch, DeduplicationStatus: "Disabled",
		Publishers: []PublisherStats{}, Subscriptions: make(map[string]*SubscriptionStats), Replication: map[string]*ReplicatorStats{},
		Ledger: log, PublishLatency: t.publisher.counts.latency, ProducerCount: t.producers.len(),
	}
	if st.EndOffset = -1; t.offsets != nil {
		st.EndOffset = t.offsets.endOfMessages()
		st.groupsSerial = t.env.Metrics.serial(&t.offsets.serial)
	}
	t.txns.stats(st, now)
	if t.dedup != nil {
		st.DeduplicationStatus = "Enabled"
	}
	if t.managed != nil {
		st.Activity = t.managed.Activity(now)
		t.backlog.stats(st)
	}
	return st
}

func (b *BacklogMonitor) stats(st *Stats) {
	st.BacklogQuotaLimitSize, st.BacklogQuotaLimitTime = b.rules.SizeQuota.limitForStats(), b.rules.AgeQuota.limitForStats()
	st.EvictionsBySize, st.EvictionsByTime = b.evictions.bySize, b.evictions.byAge
	st.OldestBacklogMessageAgeSeconds = -1
}

// LedgerStats returns only Stats.Ledger, without waiting for the subscriptions.
func (t *Topic) LedgerStats() managedledger.Stats { return t.log.Stats() }

// LoadLastPublishTime reads the last entry for Stats.LastPublishTimeStamp, unless that is known or being read. done runs on
// the topic's executor.
func (t *Topic) LoadLastPublishTime(done func()) {
	c, last := &t.publisher.counts, t.log.LastConfirmed()
	if c.lastPublish != 0 || c.readingLast || last.Entry == ledger.NoEntry || t.ready() != nil {
		done()
		return
	}
	c.readingLast = true
	t.finder.inspectEntry(last, func(payload []byte) {
		if at := publishTime(payload); at != math.MaxInt64 {
			c.lastPublish = cmp.Or(c.lastPublish, at)
		}
	}, func(error) {
		c.readingLast = false
		done()
	})
}

func (st *Stats) add(name string, s *SubscriptionStats) {
	if cluster, _ := naming.ClusterOfSubscription(name); s.replicator != nil {
		st.Replication[cluster] = s.replicator
	} else {
		st.Subscriptions[name] = s
		st.MsgRateOut += s.MsgRateOut
		st.MsgThroughputOut += s.MsgThroughputOut
		st.MsgBacklog += s.MsgBacklog
		st.MsgDelayed += s.MsgDelayed
		st.ConsumerCount += s.ConsumerCount
		st.IndexStats.merge(&s.IndexStats)
	}
	if !s.IsDurable { // a reader retains no messages
		return
	}
	st.BacklogSize = max(st.BacklogSize, s.BacklogSize)
	st.EarliestMsgPublishTimeInBacklogs = earlier(st.EarliestMsgPublishTimeInBacklogs, s.EarliestMsgPublishTimeInBacklog)
	if s.BacklogAge > st.OldestBacklogMessageAgeSeconds {
		st.OldestBacklogMessageAgeSeconds, st.OldestBacklogMessageSubscriptionName = s.BacklogAge, name
	}
}

func (p *Producer) stats(now time.Time) PublisherStats {
	in := p.counts.in.Read(now)
	return PublisherStats{
		AccessMode: p.AccessMode.String(), ProducerID: p.ID, ProducerName: p.Name,
		MsgRateIn: in.Rate, MsgThroughputIn: in.Throughput, AverageMsgSize: mean(in.Bytes, in.Count),
		MsgInCounter: in.Count, BytesInCounter: in.Bytes, ChunkedMessageRate: p.counts.chunks.Read(now).Rate,
		Address: p.Address, ConnectedSince: p.ConnectedSince.Format(time.RFC3339Nano),
		ClientVersion: p.ClientVersion, Metadata: copyOf(p.Metadata), Serial: p.topic.env.Metrics.serial(&p.counts.serial),
	}
}

func (c *deliveryCounters) stats(now time.Time, m *Metrics, unacked int64) DeliveryStats {
	out, again, acked := c.out.Read(now), c.redelivered.Read(now), c.acked.Read(now)
	return DeliveryStats{
		MsgRateOut: out.Rate, MsgThroughputOut: out.Throughput, MsgOutCounter: out.Count, BytesOutCounter: out.Bytes,
		MsgRateRedeliver: again.Rate, Redelivered: again.Count, MessageAckRate: acked.Rate, Acked: acked.Count,
		ChunkedMessageRate: c.chunks.Read(now).Rate, UnackedMessages: unacked, Serial: m.serial(&c.serial),
		LastConsumedFlowTimestamp: c.flows.last, LastConsumedTimestamp: c.deliveries.last, LastAckedTimestamp: c.acks.last,
	}
}

// collectStats reads the age of the backlog, then calls stats.
func (s *subscription) collectStats(o StatsOptions, done func(*SubscriptionStats)) {
	if !o.EarliestTime || !s.persistent {
		s.backlog.refreshOldest(func() { done(s.stats(time.Now(), o)) })
		return
	}
	s.backlog.readOldest(func(oldest int64) {
		st := s.stats(time.Now(), o)
		if st.EarliestMsgPublishTimeInBacklog = oldest; oldest == 0 {
			st.EarliestMsgPublishTimeInBacklog = -1
		}
		done(st)
	})
}

func (s *subscription) stats(now time.Time, o StatsOptions) *SubscriptionStats {
	n, d := &s.counts, &s.dispatcher
	st := &SubscriptionStats{
		Type: "None", IsDurable: s.durable, Durable: s.durable, DeliveryStats: n.stats(now, s.metrics, d.unacked.total),
		BlockedOn: d.whyIdle(), BlockedSubscriptionOnUnackedMsgs: d.unacked.blocked,
		MsgInReplay: d.replay.len(), MsgDelayed: d.delays.len(),
		MsgDropCounter: s.dropped.Load(), MsgDropRate: n.dropped.Read(now).Rate,
		Consumers: []ConsumerStats{}, ConsumerCount: len(d.consumers), BacklogAge: -1,
	}
	st.DelayedMessageIndexSizeInBytes = cap(d.delays.heap) * int(unsafe.Sizeof(delayedEntry{}))
	if r := d.rates; r != nil {
		own, topic := r.throttledByOwn, r.throttledByTopic
		st.DispatchThrottledMsgEventsBySubscriptionLimit, st.DispatchThrottledBytesEventsBySubscriptionLimit = own.messages, own.bytes
		st.DispatchThrottledMsgEventsByTopicLimit, st.DispatchThrottledBytesEventsByTopicLimit = topic.messages, topic.bytes
	}
	if st.BlockedOn == ReasonTransaction && d.txns.any() && (d.txns.paused || !d.atReadLimit()) {
		st.BlockedByTransaction = d.txns.oldest(now)
	}
	if n.hadConsumer {
		st.Type = d.kind.String()
	}
	if !s.ended {
		s.cursorStats(st, now, o)
	}
	if s.replicator {
		st.replicator = s.replicatorStats(st)
	}
	if d.active.elected != nil {
		st.ActiveConsumerName = d.active.elected.Name
	}
	listed := d.consumers
	if o.NoConsumers {
		listed = nil
	}
	for _, c := range listed {
		st.Consumers = append(st.Consumers, c.stats(now))
	}
	if k := d.keys; k != nil {
		st.MsgInReplay += k.waiting.len() + len(k.replaying)
	}
	if o.Brief {
		return st
	}
	st.WhyIdle, st.SubscriptionProperties = st.BlockedOn.Text(), copyOf(s.properties)
	if d.keys != nil {
		d.keys.stats(st, listed)
	}
	return st
}

func (s *subscription) cursorStats(st *SubscriptionStats, now time.Time, o StatsOptions) {
	st.MsgBacklog = s.cursor.Backlog()
	st.MsgBacklogNoDelayed = max(0, st.MsgBacklog-int64(st.MsgDelayed))
	st.Stalled = s.counts.stalledFor(now, st.MsgBacklog, st.Acked)
	if s.managed == nil {
		return
	}
	st.Cursor = s.managed.Activity()
	st.NonContiguousDeletedMessagesRanges, st.LastMarkDeleteAdvancedTimestamp = st.Cursor.Ranges, millis(st.Cursor.MarkDeleted)
	if !o.Brief {
		st.NonContiguousDeletedMessagesRangesSerializedSize = s.managed.RangesSize()
	}
	s.backlog.stats(st, now)
}

func (t *backlogTracker) stats(st *SubscriptionStats, now time.Time) {
	st.BacklogSize = t.measure().bytes
	if t.oldestMillis > 0 && st.MsgBacklog > 0 {
		st.BacklogAge = max(0, now.UnixMilli()-t.oldestMillis) / 1000
	}
	expired := t.expired.Read(now)
	st.MsgRateExpired, st.MsgExpired, st.TotalMsgExpired = expired.Rate, expired.Count, expired.Count
	st.LastExpireTimestamp = millis(t.lastExpired)
}

// stats adds the hash ranges and draining hashes. st.Consumers is in the order of cs.
func (k *keyDispatcher) stats(st *SubscriptionStats, cs []*Consumer) {
	st.KeySharedMode = "AUTO_SPLIT"
	if k.policy.Sticky {
		st.KeySharedMode = "STICKY"
	}
	st.AllowOutOfOrderDelivery, st.DrainingHashesClearedTotal = k.policy.OutOfOrder, k.cleared
	draining := map[*Consumer][]DrainingHash{}
	k.states.each(func(h keyHash, state keyState) {
		if state.pending == 0 || k.spans.owner(h) == state.holder {
			return
		}
		d := DrainingHash{Hash: int(h), UnackMsgs: int(state.pending)}
		if state.queue != nil {
			d.BlockedAttempts = state.queue.waiting
		}
		draining[state.holder] = append(draining[state.holder], d)
		st.DrainingHashesCount++
		st.DrainingHashesUnackedMessages += d.UnackMsgs
	})
	for i, c := range cs {
		of := &st.Consumers[i]
		of.DrainingHashes = append([]DrainingHash{}, draining[c]...)
		of.DrainingHashesCount, of.DrainingHashesClearedTotal = len(draining[c]), c.counts.drained
		for _, d := range draining[c] {
			of.DrainingHashesUnackedMessages += d.UnackMsgs
		}
		k.spans.each(c, func(r KeyRange) {
			of.KeyHashRanges = append(of.KeyHashRanges, fmt.Sprintf("[%d, %d]", r.Start, r.End))
			of.KeyHashRangeArrays = append(of.KeyHashRangeArrays, [2]int{int(r.Start), int(r.End)})
		})
	}
}

// Stats returns the consumer's stats and the brief ones of its subscription.
func (c *Consumer) Stats() (ConsumerStats, *SubscriptionStats) {
	c.sub.exec.AssertCurrent()
	now := time.Now()
	return c.stats(now), c.sub.stats(now, StatsOptions{NoConsumers: true, Brief: true})
}

func (c *Consumer) stats(now time.Time) ConsumerStats {
	n := &c.counts
	perEntry := 0
	if c.perEntry.primed { // before, it is only the dispatcher's guess
		perEntry = int(c.perEntry.value + 0.5)
	}
	return ConsumerStats{
		ConsumerName: c.Name, ConsumerID: c.ID, DeliveryStats: n.stats(now, c.sub.metrics, c.unacked),
		AvailablePermits: c.permits(), AvgMessagesPerEntry: perEntry, BlockedConsumerOnUnackedMsgs: c.blocked,
		FirstMessagesSentTimestamp: n.deliveries.first, FirstConsumedFlowTimestamp: n.flows.first,
		LastAckedTime: timeText(n.acks.last), LastConsumedTime: timeText(n.deliveries.last),
		Address: c.Address, ConnectedSince: c.ConnectedSince.Format(time.RFC3339Nano),
		ClientVersion: c.ClientVersion, Metadata: copyOf(c.Metadata),
	}
}

// copyOf never returns nil, which would be null in JSON.
func copyOf(m map[string]string) map[string]string { return maps.Collect(maps.All(m)) }

func timeText(millis int64) string { return time.UnixMilli(millis).UTC().Format(time.RFC3339Nano) }

func millis(t time.Time) int64 {
	if t.IsZero() {
		return 0
	}
	return t.UnixMilli()
}

func mean(sum, n int64) float64 {
	if n == 0 {
		return 0
	}
	return float64(sum) / float64(n)
}
