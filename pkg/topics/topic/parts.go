package topic

import (
	"time"

	"geminga/pkg/topics/dedup"
	"geminga/pkg/topics/ratelimit"
	"geminga/pkg/topics/subscription"
)

// parts are what a Topic is made of. They are values, so that a topic is one allocation.
type parts struct {
	publisher  publisher
	dedup      *dedup.Deduplicator // nil: off
	subs       subscriptionSet
	summarizer summarizer

	producers     Producers
	subscriptions Subscriptions
	kafka         KafkaLog
	shares        ShareGroups
	importer      Importer
	txns          Transactions
	replication   Replication
	finder        MessageFinder
	backlog       BacklogMonitor
	trimmer       Trimmer
	compaction    CompactionTracker
	offload       Offloader
	termination   Termination
	usage         Usage
	stats         StatsCollector
}

// assemble connects the parts, once the log is open. This is the only place that says which part may use which.
func (t *Topic) assemble(log messageLog) {
	c, env, producers := &t.core, &t.env, &t.producers.set
	c.log = log
	if t.managed != nil && t.opts.Dedup.Enabled {
		t.dedup = dedup.New(dedup.Env{
			Ledger: &env.Ledger, TopicKey: Key(t.name), Log: t.managed, Logger: t.logger, Running: t.isRunning,
		}, &t.opts.Dedup)
	}

	// Writing.
	t.producers = Producers{
		core: c, names: env.Names, dedup: t.dedup, kafka: &t.kafka, termination: &t.termination, replication: &t.replication,
		set: newProducerSet(t.fullName, env.Ledger.Epoch),
	}
	t.publisher = publisher{
		log: log, dedup: t.dedup, replication: &t.replication, counts: publishCounters{opened: time.Now(), broker: t.metrics},
	}
	t.termination = Termination{core: c, publisher: &t.publisher, producers: producers, subs: &t.subs}
	t.txns = Transactions{
		core: c, publisher: &t.publisher, subs: &t.subs, termination: &t.termination, verifier: env.Verify,
		recovered: t.kafka.transactionsRecovered,
	}
	t.txns.setUp()
	t.replication = Replication{core: c, subs: &t.subs, producers: producers}

	// Kafka.
	t.kafka = KafkaLog{
		core: c, publisher: &t.publisher, finder: &t.finder, pool: env.Subscriptions, scratch: env.Scratch, groups: env.Groups,
	}
	t.kafka.setUpReaders()
	t.shares = ShareGroups{core: c, subs: &t.subs, kafka: &t.kafka}
	t.importer = Importer{core: c, kafka: &t.kafka, publisher: &t.publisher, termination: &t.termination}

	// Reading.
	t.finder = MessageFinder{
		core: c, names: env.Names, indexed: t.opts.AppendIndex || t.hasOffsets(), lastStored: &t.publisher.last,
		judge: t.txns.Judge, earlier: t.kafka.Earlier,
	}
	t.subs = subscriptionSet{
		core: c, pool: env.Subscriptions, changed: t.advanceClose, removed: t.replication.forget, slots: map[string]*slot{},
	}
	t.setUpSubscriptionEnv(&t.subs.env)
	t.subscriptions = Subscriptions{core: c, subs: &t.subs, finder: &t.finder, backlog: &t.backlog}

	// Upkeep.
	t.backlog = BacklogMonitor{core: c, subs: &t.subs, producers: producers, kafka: t.kafka.readers, rules: &t.opts.Backlog}
	t.trimmer = Trimmer{core: c, subs: &t.subs, backlog: &t.backlog, readers: t.kafka.readers, dedup: t.dedup}
	t.compaction = CompactionTracker{core: c}
	t.offload = Offloader{core: c, dedup: t.dedup, txns: &t.txns}

	// Reporting.
	t.usage = Usage{
		core: c, producers: producers, publisher: &t.publisher, subs: &t.subs, kafka: &t.kafka, txns: &t.txns,
		compaction: &t.compaction, offload: &t.offload.Tracker,
	}
	t.summarizer = summarizer{core: c, subs: &t.subs, kafka: &t.kafka, usage: &t.usage, trimmer: &t.trimmer, offload: &t.offload}
	t.stats = StatsCollector{
		core: c, producers: producers, counts: &t.publisher.counts, subs: &t.subs, finder: &t.finder, kafka: &t.kafka,
		shares: &t.shares, txns: &t.txns, backlog: &t.backlog, compaction: &t.compaction, offload: &t.offload,
		replication: &t.replication,
	}
}

func (t *Topic) setUpSubscriptionEnv(env *subscription.Env) {
	view := &forSubscriptions{
		exec: t.exec, requests: &t.subscriptions, subs: &t.subs, finder: &t.finder, kafka: &t.kafka, txns: &t.txns,
		replication: &t.replication,
	}
	env.Topic = view
	env.Offsets = view
	env.TopicName = t.fullName
	env.Partition = t.name.Partition
	env.LastConfirmed = t.log.LastConfirmed
	env.NewName = t.env.Names.Next
	env.Unacked = t.env.Unacked
	env.Unpackers = &t.env.Scratch.unpackers
	env.Verify = t.env.Verify
	env.SendDeadLetters = t.env.SendDeadLetters
	env.Metrics = t.metrics
	env.Logger = t.logger
	env.DispatchRate.Store(ratelimit.WithRate(nil, t.opts.Subscriptions.DispatchRatePerTopic))
	if t.managed != nil {
		env.Log = t.managed
	}
}

// Any goroutine may call the following methods. Each part says where its own methods run.

// Producers returns the part that connects producers.
func (p *parts) Producers() *Producers { return &p.producers }

// Subscriptions returns the part that connects consumers and administers subscriptions.
func (p *parts) Subscriptions() *Subscriptions { return &p.subscriptions }

// Kafka returns the part that serves Kafka's clients.
func (p *parts) Kafka() *KafkaLog { return &p.kafka }

// ShareGroups returns the part that serves Kafka's share groups.
func (p *parts) ShareGroups() *ShareGroups { return &p.shares }

// Importer returns the part that stores what is copied from a Kafka.
func (p *parts) Importer() *Importer { return &p.importer }

// Transactions returns the part that ends transactions and knows their outcomes.
func (p *parts) Transactions() *Transactions { return &p.txns }

// Replication returns the part that serves other clusters.
func (p *parts) Replication() *Replication { return &p.replication }

// Finder returns the part that finds and reads stored messages.
func (p *parts) Finder() *MessageFinder { return &p.finder }

// Backlog returns the part that enforces TTL and backlog quotas.
func (p *parts) Backlog() *BacklogMonitor { return &p.backlog }

// Trimmer returns the part that deletes old ledgers.
func (p *parts) Trimmer() *Trimmer { return &p.trimmer }

// Compaction returns the part that keeps track of compactions.
func (p *parts) Compaction() *CompactionTracker { return &p.compaction }

// Offload returns the part that keeps track of offloading.
func (p *parts) Offload() *Offloader { return &p.offload }

// Termination returns the part that terminates or seals the topic.
func (p *parts) Termination() *Termination { return &p.termination }

// Usage returns the part that knows whether clients use the topic.
func (p *parts) Usage() *Usage { return &p.usage }

// Stats returns the part that collects the stats.
func (p *parts) Stats() *StatsCollector { return &p.stats }
