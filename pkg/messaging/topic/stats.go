package topic

import (
	"cmp"
	"maps"
	"math"
	"slices"
	"time"

	"geminga/pkg/messaging/entryformat"
	"geminga/pkg/messaging/kafkareaders"
	"geminga/pkg/messaging/managedledger"
	"geminga/pkg/messaging/topicstats"
	"geminga/pkg/storage/ledger"
)

// Stats collects the stats of the topic and its subscriptions. done runs on the topic's executor.
func (t *Topic) Stats(o topicstats.Options, done func(*topicstats.Topic)) {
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
		waiting--
		if waiting == 0 {
			st.MsgOutCounter, st.BytesOutCounter = t.subEnv.Out.Messages.Load(), t.subEnv.Out.Bytes.Load()
			t.replication.addInbound(st, now)
			t.addKafkaReaders(st, o, done)
		}
	}
	add := func(name string, sub *topicstats.Subscription) {
		if sub.BlockedOn == topicstats.ReasonTransaction {
			sub.SetBlocking(cmp.Or(sub.BlockedByTransaction, t.txns.oldest(now)))
		}
		t.addShareLag(sub)
		st.AddSubscription(name, sub)
		if o.NoBacklogSize && t.name.IsPersistent() {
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
		s.Executor().PostFunc(func() {
			s.Stats(o, func(sub *topicstats.Subscription) { t.exec.PostFunc(func() { add(name, sub) }) })
		})
	}
	finish()
}

func (t *Topic) addKafkaReaders(st *topicstats.Topic, o topicstats.Options, done func(*topicstats.Topic)) {
	if t.offsets == nil {
		done(st)
		return
	}
	t.kafka.Stats(func(readers kafkareaders.Stats) {
		st.AddKafkaReaders(readers, o)
		done(st)
	})
}

func (t *Topic) ownStats(now time.Time) *topicstats.Topic {
	in, log := t.publisher.counts.in.Read(now), t.log.Stats()
	st := &topicstats.Topic{
		MsgRateIn: in.Rate, MsgThroughputIn: in.Throughput, BytesInCounter: in.Bytes, MsgInCounter: in.Count,
		AverageMsgSize: topicstats.Mean(in.Bytes, in.Count), MsgChunkPublished: t.publisher.counts.chunked,
		StorageSize: log.Bytes, TopicCreationTimeStamp: log.CreatedAt, LastPublishTimeStamp: t.publisher.counts.lastPublish,
		WaitingPublishers: len(t.producers.waiting), TopicEpoch: t.producers.topicEpoch, DeduplicationStatus: "Disabled",
		Publishers: []topicstats.Publisher{}, Subscriptions: make(map[string]*topicstats.Subscription),
		Replication: map[string]*topicstats.Replicator{},
		Ledger:      log, PublishLatency: t.publisher.counts.latency, ProducerCount: t.producers.len(),
	}
	st.EndOffset = -1
	if t.offsets != nil {
		st.EndOffset = t.gaps().Rank(t.offsets.endOfMessages())
		st.GroupsSerial = t.env.Metrics.Serial(&t.offsets.serial)
	}
	t.txns.stats(st, now)
	if t.dedup != nil {
		st.DeduplicationStatus = "Enabled"
	}
	if t.managed != nil {
		st.Offload = t.offloadStats(&log)
		st.Activity = t.managed.Activity(now)
		t.backlog.stats(st)
	}
	return st
}

func (b *BacklogMonitor) stats(st *topicstats.Topic) {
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
		if at := entryformat.PublishTime(payload); at != math.MaxInt64 {
			c.lastPublish = cmp.Or(c.lastPublish, at)
		}
	}, func(error) {
		c.readingLast = false
		done()
	})
}

func (p *Producer) stats(now time.Time) topicstats.Publisher {
	in := p.counts.in.Read(now)
	return topicstats.Publisher{
		AccessMode: p.AccessMode.String(), ProducerID: p.ID, ProducerName: p.Name,
		MsgRateIn: in.Rate, MsgThroughputIn: in.Throughput, AverageMsgSize: topicstats.Mean(in.Bytes, in.Count),
		MsgInCounter: in.Count, BytesInCounter: in.Bytes, ChunkedMessageRate: p.counts.chunks.Read(now).Rate,
		Address: p.Address, ConnectedSince: p.ConnectedSince.Format(time.RFC3339Nano),
		ClientVersion: p.ClientVersion, Metadata: topicstats.CopyOf(p.Metadata), Serial: p.topic.env.Metrics.Serial(&p.counts.serial),
	}
}
