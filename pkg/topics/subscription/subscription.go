package subscription

import (
	"fmt"
	"log/slog"
	"sync/atomic"
	"time"

	"geminga/pkg/log/cursor"
	"geminga/pkg/messaging/refusal"
	"geminga/pkg/storage/ledger"
	"geminga/pkg/sys/executor"
	"geminga/pkg/topics/ratelimit"
	"geminga/pkg/topics/topicstats"
)

// logCursor is what a subscription needs from a managedledger.Cursor.
type logCursor interface {
	Read(limits ledger.Limits, done func([]ledger.Entry, error))
	CancelRead() bool
	WillReadAt(positions []ledger.Position)
	ReadAt(positions []ledger.Position, done func([]ledger.Entry, error))
	MarkDelete(p ledger.Position, done func(error))
	Delete(ps []ledger.Position, done func(error))
	BatchAckSet(p ledger.Position) []int64
	DeleteBatchIndexes(p ledger.Position, unacked []int64) (left []int64, err error)
	MarkDeleted() ledger.Position
	ReadPosition() ledger.Position
	IsDeleted(p ledger.Position) bool
	Rewind()
	Seek(p ledger.Position, done func(error))
	Backlog() int64
	Close(done func(error))
}

// Subscription is a cursor with a dispatcher. It connects consumers, applies acknowledgements (ack.go) and moves the cursor
// (seek.go, skip.go). It runs on its own executor, so dispatch never delays publishing.
type Subscription struct {
	env           *Env
	name          string
	durable       bool
	replicator    bool // it holds the backlog for another cluster
	persistent    bool // of the topic
	exec          *executor.Executor
	opts          *Options
	metrics       *topicstats.Metrics
	log           *slog.Logger
	lastConfirmed func() ledger.Position

	cursor     logCursor
	managed    *cursor.Cursor // the same as cursor; nil: not persistent
	properties map[string]string
	dispatcher dispatcher
	share      *shareCursor // nil unless it is the subscription of one of Kafka's share groups
	backlog    backlogTracker
	stall      stallWatch
	counts     subCounters
	deletes    []ledger.Position // scratch
	joiner     ackJoiner

	ended      bool
	lastActive time.Time // of its first opening, the last seek, or the last consumer's leaving
	seeks      int
	seeking    bool     // the new position is being stored
	afterSeek  []func() // connects and seeks that wait for that

	// The topic's executor uses these too.
	connected atomic.Int32 // consumers
	offered   atomic.Int32 // non-persistent: entries posted and not yet dispatched
	dropped   atomic.Int64 // non-persistent: messages that no consumer could take
}

// Identity is what is known of a subscription before it has its cursor.
type Identity struct {
	Name       string
	Durable    bool
	Replicator bool // it holds the backlog for another cluster
	Terminated bool // the topic takes no more messages
}

// New returns a subscription that will run on exec. Open or OpenNonPersistent must follow. The options must never change.
func New(env *Env, exec *executor.Executor, o *Options, id Identity) *Subscription {
	s := &Subscription{
		env:           env,
		name:          id.Name,
		durable:       id.Durable,
		replicator:    id.Replicator,
		persistent:    env.Log != nil,
		exec:          exec,
		opts:          o,
		metrics:       env.Metrics,
		log:           env.Logger.With("subscription", id.Name),
		lastConfirmed: env.LastConfirmed,
	}
	s.setUpDispatcher()
	s.dispatcher.terminated = id.Terminated
	return s
}

func (s *Subscription) setUpDispatcher() {
	env := s.env
	s.dispatcher = dispatcher{
		name: s.name, persistent: s.persistent, exec: s.exec, opts: s.opts, lastReadable: s.lastConfirmed, topic: env.Topic,
		counts: &s.counts.deliveryCounters, topicOut: &env.Out, brokerOut: &s.metrics.Out, unpackers: env.Unpackers,
	}
	d := &s.dispatcher
	if s.replicator { // what it reads is not all sent, so it counts for itself
		unseen := new(topicstats.Traffic)
		d.replicator = true
		d.topicOut, d.brokerOut = unseen, unseen
	}
	d.setUp(s.log, env.Partition, env.Unacked)
	if s.persistent {
		d.lastReadable = env.Log.LastReadable
		d.setRates(env.DispatchRate.Load())
	}
}

// Name returns the name. Any goroutine.
func (s *Subscription) Name() string { return s.name }

// Durable reports that the cursor is stored. Any goroutine.
func (s *Subscription) Durable() bool { return s.durable }

// IsReplicator reports that the subscription holds the backlog for another cluster. Any goroutine.
func (s *Subscription) IsReplicator() bool { return s.replicator }

// Executor returns where the other methods run. Any goroutine.
func (s *Subscription) Executor() *executor.Executor { return s.exec }

// HasConsumers reports that any is connected. Any goroutine.
func (s *Subscription) HasConsumers() bool { return s.connected.Load() > 0 || s.hasShareMembers() }

// Ended reports that the subscription delivers nothing any more, and takes no consumer.
func (s *Subscription) Ended() bool { return s.ended }

func (s *Subscription) setCursor(c logCursor) { s.cursor, s.dispatcher.cursor = c, c }

// Open gives a subscription of a persistent topic its cursor. After an error the cursor is closed.
func (s *Subscription) Open(c *cursor.Cursor) error {
	s.setCursor(c)
	s.managed, s.dispatcher.managed = c, c
	s.backlog = backlogTracker{exec: s.exec, log: s.env.Log, cursor: c, readQueues: &s.metrics.OldestReads}
	s.properties = c.Properties()
	s.lastActive = time.Now()
	readNotes := s.recoverTxnAcks
	if s.durable && s.properties[ShareProperty] != "" {
		readNotes = s.openShare
	}
	if err := readNotes(); err != nil {
		c.Close(nil)
		return err
	}
	s.endRestored()
	return nil
}

// OpenNonPersistent is Open for a topic that stores nothing. It may run on the goroutine that has called New.
func (s *Subscription) OpenNonPersistent(properties map[string]string) {
	s.setCursor(&emptyCursor{last: s.lastConfirmed})
	s.properties = properties
}

// Configure applies new options. topicRate is the dispatch rate that all subscriptions of the topic share.
func (s *Subscription) Configure(o *Options, topicRate *ratelimit.Limit) {
	s.exec.AssertCurrent()
	if !s.ended {
		s.opts = o
		s.dispatcher.configure(o, topicRate)
	}
}

// Connect adds a consumer.
func (s *Subscription) Connect(r Request, done func(*Consumer, error)) {
	s.exec.AssertCurrent()
	if s.ended {
		s.env.Topic.Subscribe(r, done)
		return
	}
	if s.seeking {
		s.afterSeek = append(s.afterSeek, func() { s.Connect(r, done) })
		return
	}
	d := &s.dispatcher
	c, err := s.admit(&r)
	done(c, err)
	if err == nil {
		c.confirmed = true
		d.active.notify()
	}
	if d.kind != Shared { // a Shared consumer without permits changes nothing for the others
		d.readMoreEntries()
	}
}

// admit adds a consumer within the limits. The subscriptions of a topic do this concurrently, so it reserves a place in the
// topic's count first.
func (s *Subscription) admit(r *Request) (*Consumer, error) {
	if s.replicator {
		return s.add(r)
	}
	if s.share != nil {
		return nil, s.errShare()
	}
	if limit := s.opts.MaxConsumersPerSubscription; limit > 0 && len(s.dispatcher.consumers) >= limit {
		return nil, fmt.Errorf("%q has %d consumers: %w", s.name, limit, refusal.ErrTooManyConsumers)
	}
	limit, n := s.opts.MaxConsumersPerTopic, s.env.consumers.Add(1)
	if limit > 0 && int(n) > limit {
		s.env.consumers.Add(-1)
		return nil, fmt.Errorf("%s has %d consumers: %w", s.env.TopicName, limit, refusal.ErrTooManyConsumers)
	}
	c, err := s.add(r)
	if err != nil {
		s.env.consumers.Add(-1)
	}
	return c, err
}

func (s *Subscription) add(r *Request) (*Consumer, error) {
	if err := s.dispatcher.acceptType(r.Type, r.Keys); err != nil {
		return nil, err
	}
	s.counts.hadConsumer = true
	c := newConsumer(s, r)
	if err := s.dispatcher.addConsumer(c, r.KeyRanges); err != nil {
		return nil, err
	}
	s.connected.Add(1)
	return c, nil
}

// remove disconnects a consumer. A non-durable subscription ends with its last one.
func (s *Subscription) remove(c *Consumer) {
	if c.closed {
		return
	}
	s.uncount(1)
	s.connected.Add(-1)
	s.lastActive = time.Now()
	readMore := s.dispatcher.removeConsumer(c)
	if !s.durable && len(s.dispatcher.consumers) == 0 {
		s.endAndRemove()
	} else if readMore {
		s.dispatcher.readMoreEntries()
	}
}

// closeConsumers disconnects all consumers. It tells their clients, except that of requester, which may be nil.
func (s *Subscription) closeConsumers(requester *Consumer) {
	n := len(s.dispatcher.consumers)
	s.dispatcher.closeConsumers(requester)
	s.uncount(n)
	s.connected.Store(0)
}

// uncount gives back places that admit has reserved.
func (s *Subscription) uncount(n int) {
	if !s.replicator {
		s.env.consumers.Add(-int32(n))
	}
}

// Unsubscribe ends the subscription at the request of a consumer, or of an administrator (nil).
func (s *Subscription) Unsubscribe(requester *Consumer, force bool) error {
	s.exec.AssertCurrent()
	if s.ended {
		return fmt.Errorf("%q: %w", s.name, refusal.ErrNoSubscription)
	}
	if s.hasShareMembers() && !force {
		return fmt.Errorf("%q has members of a share group: %w", s.name, refusal.ErrConsumerBusy)
	}
	for _, c := range s.dispatcher.consumers {
		if c != requester && !force {
			return fmt.Errorf("%q has other consumers: %w", s.name, refusal.ErrConsumerBusy)
		}
	}
	s.closeConsumers(requester)
	s.end()
	return nil
}

// endAndRemove ends a subscription that has no consumers, and asks the topic to remove it.
func (s *Subscription) endAndRemove() {
	s.end()
	s.env.Topic.Ended(s)
}

// Close closes the consumers and the cursor because the topic closes. done runs on the subscription's executor.
func (s *Subscription) Close(done func(error)) {
	s.closeConsumers(nil)
	s.end()
	s.cursor.Close(done)
}

// CloseCursor frees the cursor of a subscription that has ended and is not durable.
func (s *Subscription) CloseCursor(done func(error)) { s.cursor.Close(done) }

// end stops dispatch for good. No consumer is connected.
func (s *Subscription) end() {
	s.ended, s.backlog.ended = true, true
	s.dispatcher.close()
	s.share.close()
}
