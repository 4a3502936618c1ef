package topic

import (
	"cmp"
	"maps"
	"math"
	"net"
	"slices"
	"time"

	"geminga/pkg/kafkalog/kafkareaders"
	"geminga/pkg/log/managedledger"
	"geminga/pkg/messaging/entryformat"
	"geminga/pkg/storage/ledger"
	"geminga/pkg/topics/subscription"
	"geminga/pkg/topics/topicstats"
)

// StatsCollector puts a topic's stats together from those of its parts. It runs on the topic's executor.
type StatsCollector struct {
	*core
	producers   *producerSet
	counts      *publishCounters
	subs        *subscriptionSet
	finder      *MessageFinder
	kafka       *KafkaLog
	shares      *ShareGroups
	txns        *Transactions
	backlog     *BacklogMonitor
	compaction  *CompactionTracker
	offload     *Offloader
	replication *Replication

	readingLast bool // LoadLastPublishTime is under way
}

// Collect gathers the stats of the topic and its subscriptions. done runs on the topic's executor.
func (sc *StatsCollector) Collect(o topicstats.Options, done func(*topicstats.Topic)) {
	sc.exec.AssertCurrent()
	now := time.Now()
	st := sc.ownStats(now)
	st.Compaction = sc.compaction.stats
	if !o.NoPublishers {
		for _, name := range slices.Sorted(maps.Keys(sc.producers.byName)) {
			if p := sc.producers.byName[name]; p.inbound == nil {
				st.Publishers = append(st.Publishers, p.stats(now))
			}
		}
	}
	if o.KafkaProducers {
		st.KafkaProducers = sc.producers.kafkaClients()
	}
	waiting := 1
	finish := func() {
		waiting--
		if waiting == 0 {
			st.MsgOutCounter, st.BytesOutCounter = sc.subs.env.Out.Messages.Load(), sc.subs.env.Out.Bytes.Load()
			sc.replication.addInbound(st, now)
			sc.addKafkaReaders(st, o, done)
		}
	}
	add := func(name string, sub *topicstats.Subscription) {
		if sub.BlockedOn == topicstats.ReasonTransaction {
			sub.SetBlocking(cmp.Or(sub.BlockedByTransaction, sc.txns.oldest(now)))
		}
		sc.shares.addLag(sub)
		st.AddSubscription(name, sub)
		if o.NoBacklogSize && sc.name.IsPersistent() {
			sub.BacklogSize = -1
		}
		finish()
	}
	for name, slot := range sc.subs.slots {
		if slot.state != slotOpen {
			continue
		}
		waiting++
		s := slot.sub
		s.Executor().PostFunc(func() {
			s.Stats(o, func(sub *topicstats.Subscription) { sc.exec.PostFunc(func() { add(name, sub) }) })
		})
	}
	finish()
}

func (sc *StatsCollector) addKafkaReaders(st *topicstats.Topic, o topicstats.Options, done func(*topicstats.Topic)) {
	if sc.kafka.offsets == nil {
		done(st)
		return
	}
	sc.kafka.readers.Stats(func(readers kafkareaders.Stats) {
		st.AddKafkaReaders(readers, o)
		done(st)
	})
}

func (sc *StatsCollector) ownStats(now time.Time) *topicstats.Topic {
	in, log := sc.counts.in.Read(now), sc.log.Stats()
	st := &topicstats.Topic{
		MsgRateIn: in.Rate, MsgThroughputIn: in.Throughput, BytesInCounter: in.Bytes, MsgInCounter: in.Count,
		AverageMsgSize: topicstats.Mean(in.Bytes, in.Count), MsgChunkPublished: sc.counts.chunked,
		StorageSize: log.Bytes, TopicCreationTimeStamp: log.CreatedAt, LastPublishTimeStamp: sc.counts.lastPublish,
		WaitingPublishers: len(sc.producers.waiting), TopicEpoch: sc.producers.topicEpoch, DeduplicationStatus: "Disabled",
		Publishers: []topicstats.Publisher{}, Subscriptions: make(map[string]*topicstats.Subscription),
		Replication: map[string]*topicstats.Replicator{},
		Ledger:      log, PublishLatency: sc.counts.latency, ProducerCount: sc.producers.len(),
	}
	st.EndOffset = -1
	if sc.kafka.offsets != nil {
		st.EndOffset = sc.gaps().Rank(sc.kafka.offsets.endOfMessages())
		st.GroupsSerial = sc.metrics.Serial(&sc.kafka.offsets.serial)
	}
	sc.txns.addStats(st, now)
	if sc.opts.Dedup.Enabled && sc.managed != nil {
		st.DeduplicationStatus = "Enabled"
	}
	if sc.managed != nil {
		st.Offload = sc.offload.stats(&log)
		st.Activity = sc.managed.Activity(now)
		sc.backlog.stats(st)
	}
	return st
}

func (b *BacklogMonitor) stats(st *topicstats.Topic) {
	st.BacklogQuotaLimitSize, st.BacklogQuotaLimitTime = b.rules.SizeQuota.limitForStats(), b.rules.AgeQuota.limitForStats()
	st.EvictionsBySize, st.EvictionsByTime = b.evictions.bySize, b.evictions.byAge
	st.OldestBacklogMessageAgeSeconds = -1
}

// LoadLastPublishTime reads the last entry for Stats.LastPublishTimeStamp, unless that is known or being read. done runs on
// the topic's executor.
func (sc *StatsCollector) LoadLastPublishTime(done func()) {
	last := sc.log.LastConfirmed()
	if sc.counts.lastPublish != 0 || sc.readingLast || last.Entry == ledger.NoEntry || sc.ready() != nil {
		done()
		return
	}
	sc.readingLast = true
	sc.finder.inspectEntry(last, func(payload []byte) {
		if at := entryformat.PublishTime(payload); at != math.MaxInt64 {
			sc.counts.lastPublish = cmp.Or(sc.counts.lastPublish, at)
		}
	}, func(error) {
		sc.readingLast = false
		done()
	})
}

// kafkaClients names Kafka's producers in the same way on all brokers, to each of which a client has another connection.
func (s *producerSet) kafkaClients() (names []string) {
	for _, p := range s.byName {
		if p.kafka {
			host, _, _ := net.SplitHostPort(p.Address)
			names = append(names, host+" "+p.Metadata["client.id"])
		}
	}
	return names
}

func (p *Producer) stats(now time.Time) topicstats.Publisher {
	in := p.counts.in.Read(now)
	return topicstats.Publisher{
		AccessMode: p.AccessMode.String(), ProducerID: p.ID, ProducerName: p.Name,
		MsgRateIn: in.Rate, MsgThroughputIn: in.Throughput, AverageMsgSize: topicstats.Mean(in.Bytes, in.Count),
		MsgInCounter: in.Count, BytesInCounter: in.Bytes, ChunkedMessageRate: p.counts.chunks.Read(now).Rate,
		Address: p.Address, ConnectedSince: p.ConnectedSince.Format(time.RFC3339Nano),
		ClientVersion: p.ClientVersion, Metadata: topicstats.CopyOf(p.Metadata), Serial: p.topic.metrics.Serial(&p.counts.serial),
	}
}

// Internals are the ledgers and cursors of a topic.
type Internals struct {
	managedledger.Details
	Stats      managedledger.Stats
	Terminated bool
	Cursors    map[string]subscription.CursorInternals
}

// Internals collects the internal stats. done runs on the topic's executor.
func (sc *StatsCollector) Internals(done func(Internals, error)) {
	collect(sc.subs, sc.subs.list(true), func(s *subscription.Subscription, done func(subscription.CursorInternals, error)) {
		done(s.Internals(), nil)
	}, func(cursors map[*subscription.Subscription]subscription.CursorInternals, err error) {
		in := Internals{Stats: sc.log.Stats(), Terminated: sc.log.Terminated(), Cursors: map[string]subscription.CursorInternals{}}
		if sc.managed != nil {
			in.Details = sc.managed.Details()
		} else {
			in.Added = int64(in.Stats.LastConfirmed.Entry) + 1
		}
		for s, c := range cursors {
			in.Cursors[s.Name()] = c
		}
		done(in, err)
	})
}
