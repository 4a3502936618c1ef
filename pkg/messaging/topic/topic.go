package topic

import (
	"cmp"
	"fmt"
	"log/slog"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"geminga/pkg/messaging/dedup"
	"geminga/pkg/messaging/entryformat"
	"geminga/pkg/messaging/kafkareaders"
	"geminga/pkg/messaging/managedledger"
	"geminga/pkg/messaging/managedledger/cursor"
	"geminga/pkg/messaging/naming"
	"geminga/pkg/messaging/offload"
	"geminga/pkg/messaging/ratelimit"
	"geminga/pkg/messaging/refusal"
	"geminga/pkg/messaging/subscription"
	"geminga/pkg/messaging/topicstats"
	"geminga/pkg/messaging/txn"
	"geminga/pkg/storage/ledger"
	"geminga/pkg/storage/metadata"
	"geminga/pkg/sys/executor"
)

// Env is what a topic needs from its broker.
type Env struct {
	// Ledger is the environment of the managed ledger. Its Executor is the topic's; its Listener is set by Open.
	Ledger        managedledger.Env
	LedgerOptions managedledger.Options
	Options       Options
	Subscriptions *executor.Pool             // runs the subscriptions
	Names         *NameSource                // names clients that give none; shared by the topics of a broker
	Unacked       *subscription.UnackedLimit // shared by the topics of a broker; nil: no limit
	Scratch       *Scratch                   // shared by the topics of a broker; nil: the topic has its own
	// Verify asks the coordinators of transactions; nil: there are none.
	Verify txn.Verifier
	// Groups are those of Kafka's that read the topic; nil: there are none.
	Groups KafkaGroups
	// SendDeadLetters is needed if a share group has a dead-letter topic.
	SendDeadLetters subscription.DeadLetterSender

	// Lost is called on the topic's executor, once at most, when another owner has taken the topic or its log has failed.
	// Its producers and consumers have been closed; the broker forgets the topic.
	Lost func(*Topic, error)
	// Replicators are the clusters for which the topic keeps a backlog from its opening on. Replication.Subscribe adds others.
	Replicators []string

	Logger  *slog.Logger        // nil: discarded
	Metrics *topicstats.Metrics // nil: not measured
}

// Scratch has the decoders and buffers with which topics look into batches. The zero value is ready, and any goroutine may use it.
type Scratch struct{ splitters, unpackers sync.Pool }

// NameSource generates names that are unique in the cluster, for producers, consumers and temporary cursors. Any goroutine.
type NameSource struct {
	prefix string
	next   atomic.Uint64
}

// NewNameSource returns a source whose prefix must be unique among all broker processes that ever run in the cluster,
// for example broker id and incarnation.
func NewNameSource(prefix string) *NameSource { return &NameSource{prefix: prefix} }

// Next returns a name.
func (s *NameSource) Next() string {
	return s.prefix + "-" + strconv.FormatUint(s.next.Add(1), 10)
}

// messageLog is where a topic's messages go: a managed ledger, or a nonPersistentLog.
type messageLog interface {
	Add(ops []managedledger.Op)
	LastConfirmed() ledger.Position // any goroutine
	Exists(p ledger.Position) bool  // any goroutine
	Cursors() []string
	OpenCursor(o cursor.Options, done func(*cursor.Cursor, error))
	DeleteCursor(name string, done func(error))
	Stats() managedledger.Stats
	Terminated() bool
	Terminate(done func())
	Close(done func(error))
	Delete(done func(error))
}

type topicState uint8

const (
	opening topicState = iota
	running
	draining // no new sends; those in flight are being answered
	ending   // subscriptions and log are being closed
	ended
)

// Topic is a topic that this broker owns. It holds the life cycle, connects producers and consumers, and hands out the
// parts that serve other requests. All methods run on its executor.
//
//	opening ──▶ running ──Close──▶ draining ──all sends answered──▶ ending ──cursors, log closed──▶ ended
//	                └─────────Lost: nothing completes any more────────▲
type Topic struct {
	name     naming.TopicName
	fullName string
	env      Env
	opts     *Options // current, see Configure; never changed, only replaced
	exec     *executor.Executor
	log      messageLog
	managed  *managedledger.ManagedLedger // the same as log; nil: not persistent

	producers  producerSet
	publisher  publisher
	dedup      *dedup.Deduplicator // nil: off
	offsets    *offsetTracker      // nil: the topic has none
	kafka      *kafkareaders.Set   // nil: not persistent
	txns       txnTracker
	subs       subscriptionSet
	backlog    BacklogMonitor
	finder     MessageFinder
	admin      SubscriptionAdmin
	compaction CompactionTracker
	offload    offload.Tracker

	replication Replication

	subEnv subscription.Env

	state       topicState
	closing     closing
	termination termination
	sealed      bool // see Seal
	usage       usage
}

// Open recovers or creates a topic and its durable subscriptions; a non-persistent one starts empty. done runs on the topic's
// executor, never inline. managedledger.ErrLost in the error says that a newer owner exists.
func Open(env Env, name naming.TopicName, done func(*Topic, error)) {
	env.Options.EnsureDefaults()
	env.LedgerOptions.EnsureDefaults()
	env.LedgerOptions.AwaitCompaction = env.Options.CompactionThreshold > 0
	env.LedgerOptions.Offsets, env.LedgerOptions.TombstoneRetention = env.Options.Offsets, env.Options.TombstoneRetention
	env.Ledger.FirstOffset, env.Ledger.TimeOf = firstOffset, entryformat.PublishTime
	if env.Logger == nil {
		env.Logger = slog.New(slog.DiscardHandler)
	}
	if env.Metrics == nil {
		env.Metrics = topicstats.NoMetrics()
	}
	if env.Scratch == nil {
		env.Scratch = &Scratch{}
	}
	fullName := name.String()
	t := &Topic{
		name:      name,
		fullName:  fullName,
		env:       env,
		opts:      &env.Options,
		exec:      env.Ledger.Executor,
		producers: newProducerSet(fullName, env.Ledger.Epoch),
	}
	t.subEnv.DispatchRate.Store(ratelimit.WithRate(nil, env.Options.Subscriptions.DispatchRatePerTopic))
	t.publisher.counts = publishCounters{opened: time.Now(), broker: env.Metrics}
	t.env.Logger = env.Logger.With("topic", t.fullName)
	t.env.Ledger.Listener = listener{t}
	if !name.IsPersistent() {
		t.setLog(&nonPersistentLog{exec: t.exec, listener: listener{t}, subs: &t.subs})
		t.exec.PostFunc(func() { t.opened(nil, done) })
		return
	}
	managedledger.Open(t.env.Ledger, Key(name), env.LedgerOptions, func(m *managedledger.ManagedLedger, err error) {
		if err != nil {
			done(nil, fmt.Errorf("open %s: %w", t.fullName, err))
			return
		}
		t.managed = m
		t.setLog(m)
		t.recover(func(err error) { t.opened(err, done) })
	})
}

// setLog sets up the parts that need the log.
func (t *Topic) setLog(log messageLog) {
	t.log, t.publisher.log = log, log
	t.txns.setUp(t)
	t.setUpKafkaReaders()
	t.setUpSubscriptionEnv()
	t.replication.topic, t.publisher.replication = t, &t.replication
	t.subs = subscriptionSet{
		topicName: t.fullName, persistent: t.name.IsPersistent(), exec: t.exec, log: log, slots: map[string]*slot{},
		create: t.newSubscription, ready: t.ready, changed: t.advanceClose, removed: t.replication.forget,
	}
	t.backlog = BacklogMonitor{
		exec: t.exec, logger: t.env.Logger, managed: t.managed, subs: &t.subs, producers: &t.producers,
		running: t.isRunning, rules: &t.opts.Backlog, kafka: t.kafka,
	}
	t.finder = MessageFinder{
		topicName: t.fullName, exec: t.exec, log: log, managed: t.managed, names: t.env.Names, metrics: t.env.Metrics,
		indexed: t.opts.AppendIndex || t.hasOffsets(), lastStored: &t.publisher.last, ready: t.ready, managedLedger: t.managedLedger,
		judge: t.Judge, earlier: t.Earlier,
	}
	t.admin = SubscriptionAdmin{subs: &t.subs, finder: &t.finder, backlog: &t.backlog, managed: t.managed}
	t.compaction = CompactionTracker{managed: t.managed, managedLedger: t.managedLedger, opts: t.opts}
}

// Key is the metadata key of a topic.
func Key(n naming.TopicName) string {
	return metadata.TopicKey(n.Tenant, n.NamespaceName().Local(), n.Domain, n.Local)
}

// recover restores the deduplication state, the message index, the offsets, the transactions and the durable subscriptions, in
// that order.
func (t *Topic) recover(done func(error)) {
	steps := []func(func(error)){
		t.recoverDedup, t.endNumbering, t.recoverIndex, t.resumeOffsets, t.recoverOffsets, t.txns.recover, t.subs.recover,
		t.replication.recover,
	}
	var next func(error)
	next = func(err error) {
		if err != nil || len(steps) == 0 {
			done(err)
			return
		}
		step := steps[0]
		steps = steps[1:]
		step(next)
	}
	next(nil)
}

func (t *Topic) recoverDedup(done func(error)) {
	if !t.opts.Dedup.Enabled {
		done(nil)
		return
	}
	t.dedup = dedup.New(dedup.Env{
		Ledger: &t.env.Ledger, TopicKey: Key(t.name), Log: t.managed, Logger: t.env.Logger, Running: t.isRunning,
	}, &t.opts.Dedup)
	t.publisher.dedup = t.dedup
	t.dedup.Recover(done)
}

func (t *Topic) recoverIndex(done func(error)) {
	t.publisher.brokerEntry = brokerEntryAppender{
		timestamp: t.opts.AppendBrokerTimestamp, index: t.finder.indexed, offsets: t.hasOffsets(),
	}
	last := t.log.LastConfirmed()
	if !t.finder.indexed || t.managed == nil {
		done(nil)
		return
	}
	offsets := t.managed.Offsets()
	if last.Entry == ledger.NoEntry || offsets.Numbered && last.Ledger < offsets.FirstLedger || t.managed.Released(last.Ledger) {
		t.publisher.brokerEntry.next = t.managed.NextIndex()
		done(nil)
		return
	}
	t.finder.inspectEntry(last, t.publisher.brokerEntry.continueAfter, done)
}

// opened starts the topic after recovery. If that failed, or the log was lost meanwhile, it closes what is open.
func (t *Topic) opened(err error, done func(*Topic, error)) {
	if err = cmp.Or(err, t.closing.lost); err != nil {
		t.Close(func(error) { done(nil, fmt.Errorf("open %s: %w", t.fullName, err)) })
		return
	}
	t.state, t.usage.opened, t.backlog.opened = running, true, time.Now()
	t.resumePeriods()
	if t.managed != nil {
		t.applyKafkaOptions()
		t.managed.EstimateSizes()
		t.managed.TrimToEnd(t.keeper())
		t.offload.Configure(t.opts.Offload)
		t.openedRestored()
	}
	t.backlog.schedule()
	done(t, nil)
}

func (t *Topic) keeper() managedledger.Keeper {
	k := managedledger.Keeper{
		NextIndex: func() uint64 { return t.publisher.brokerEntry.next },
		Release:   func() { t.dedup.SnapshotNow(func() {}) },

		Replication: t.replication.checkpoint,
	}
	k.Transactions, k.Readers, k.HasGroups = t.txns.checkpoint, t.kafka.Need, t.kafka.HasGroups
	if o := t.offsets; o != nil { // entries in flight do not count: if they are never stored, their offsets would be missing
		k.NextIndex, k.Checkpoint = func() uint64 { return uint64(o.tail.End) }, o.checkpoint
	}
	return k
}

// Finder returns the part that finds and reads stored messages.
func (t *Topic) Finder() *MessageFinder { return &t.finder }

// Subscriptions returns the part that administers subscriptions by name.
func (t *Topic) Subscriptions() *SubscriptionAdmin { return &t.admin }

// Backlog returns the part that enforces TTL and backlog quotas.
func (t *Topic) Backlog() *BacklogMonitor { return &t.backlog }

// Compaction returns the part that keeps track of compactions.
func (t *Topic) Compaction() *CompactionTracker { return &t.compaction }

// idle reports that nothing is connected and nothing is in flight.
func (t *Topic) idle() bool {
	return len(t.producers.byName) == 0 && t.publisher.idle() && !t.subs.hasConsumers()
}

func (t *Topic) isRunning() bool { return t.state == running }

// accepting reports that the topic takes messages.
func (t *Topic) accepting() bool {
	return t.state == running && !t.termination.inProgress() && !t.sealed
}

// ready returns an error unless the topic accepts requests.
func (t *Topic) ready() error {
	t.exec.AssertCurrent()
	if t.state != running {
		return fmt.Errorf("%s: %w", t.fullName, refusal.ErrNotReady)
	}
	return nil
}

// listener implements managedledger.Listener, so that Topic need not export its methods.
type listener struct{ t *Topic }

func (l listener) Completed(ops []managedledger.Op, first ledger.Position) { l.t.completed(ops, first) }
func (l listener) Lost(err error)                                          { l.t.lost(err) }

// managedLedger returns the managed ledger, with an error unless the topic is persistent and running.
func (t *Topic) managedLedger() (*managedledger.ManagedLedger, error) {
	if t.managed == nil {
		return nil, fmt.Errorf("%s: %w", t.fullName, refusal.ErrNonPersistent)
	}
	return t.managed, t.ready()
}
