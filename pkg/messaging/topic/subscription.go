package topic

import (
	"fmt"
	"log/slog"
	"strings"
	"sync/atomic"
	"time"

	"geminga/pkg/messaging/managedledger"
	"geminga/pkg/messaging/naming"
	"geminga/pkg/storage/ledger"
	"geminga/pkg/sys/executor"
)

// cursor is what a subscription needs from a managedledger.Cursor.
type cursor interface {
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

// subscription is a cursor with a dispatcher. It connects consumers, applies acknowledgements (ack.go) and moves the cursor
// (seek.go, skip.go). It runs on its own executor, so dispatch never delays publishing.
type subscription struct {
	topic         *Topic
	name          string
	durable       bool
	replicator    bool // it holds the backlog for another cluster
	persistent    bool // of the topic
	exec          *executor.Executor
	opts          *Options
	metrics       *Metrics
	log           *slog.Logger
	lastConfirmed func() ledger.Position

	cursor     cursor
	managed    *managedledger.Cursor // the same as cursor; nil: not persistent
	properties map[string]string
	dispatcher dispatcher
	backlog    backlogTracker
	counts     subCounters
	deletes    []ledger.Position // scratch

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

// newSubscription runs on the topic's executor. The subscription has no cursor until setCursor.
func newSubscription(t *Topic, name string, durable bool) *subscription {
	s := &subscription{
		topic:         t,
		name:          name,
		durable:       durable,
		persistent:    t.name.IsPersistent(),
		exec:          t.executorOf(name),
		opts:          t.opts,
		metrics:       t.env.Metrics,
		log:           t.env.Logger.With("subscription", name),
		lastConfirmed: t.log.LastConfirmed,
	}
	if _, reserved := naming.ClusterOfSubscription(name); reserved {
		s.replicator = t.managed == nil || !t.managed.HasConsumersCursor(name)
	}
	s.setUpDispatcher()
	s.dispatcher.terminated = t.log.Terminated()
	return s
}

func (t *Topic) executorOf(subscription string) *executor.Executor {
	return t.env.Subscriptions.For(t.fullName + "/" + strings.TrimRight(subscription, naming.NameTaken))
}

func (s *subscription) setUpDispatcher() {
	t := s.topic
	s.dispatcher = dispatcher{
		name: s.name, persistent: s.persistent, exec: s.exec, opts: s.opts, lastReadable: s.lastConfirmed, judge: t.Judge,
		counts: &s.counts.deliveryCounters, topicOut: &t.out, brokerOut: &s.metrics.Out,
	}
	if t.managed != nil {
		s.dispatcher.lastReadable = t.managed.LastReadable
	}
	if s.replicator { // what it reads is not all sent, so it counts for itself
		unseen := new(Traffic)
		s.dispatcher.replicator, s.dispatcher.topicOut, s.dispatcher.brokerOut = true, unseen, unseen
	}
	s.dispatcher.setUp(s.log, t.name.Partition, t.env.Unacked)
	if s.persistent {
		s.dispatcher.setRates(t.dispatchRate.Load())
	}
}

func (s *subscription) setCursor(c cursor) { s.cursor, s.dispatcher.cursor = c, c }

// setManagedCursor is setCursor for a persistent topic.
func (s *subscription) setManagedCursor(c *managedledger.Cursor) {
	s.setCursor(c)
	s.managed, s.dispatcher.managed = c, c
	s.backlog = backlogTracker{exec: s.exec, log: s.topic.managed, cursor: c, readQueues: &s.metrics.oldestReads}
	s.properties, s.lastActive = c.Properties(), time.Now()
}

// configure applies new options. topicRate is the dispatch rate that all subscriptions of the topic share.
func (s *subscription) configure(o *Options, topicRate *RateLimit) {
	s.exec.AssertCurrent()
	if !s.ended {
		s.opts = o
		s.dispatcher.configure(o, topicRate)
	}
}

// connect adds a consumer.
func (s *subscription) connect(r SubscribeRequest, done func(*Consumer, error)) {
	s.exec.AssertCurrent()
	if s.ended {
		s.topic.exec.PostFunc(func() { s.topic.Subscribe(r, done) })
		return
	}
	if s.seeking {
		s.afterSeek = append(s.afterSeek, func() { s.connect(r, done) })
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
func (s *subscription) admit(r *SubscribeRequest) (*Consumer, error) {
	if s.replicator {
		return s.add(r)
	}
	if limit := s.opts.MaxConsumersPerSubscription; limit > 0 && len(s.dispatcher.consumers) >= limit {
		return nil, fmt.Errorf("%q has %d consumers: %w", s.name, limit, ErrTooManyConsumers)
	}
	limit, n := s.opts.MaxConsumersPerTopic, s.topic.consumers.Add(1)
	if limit > 0 && int(n) > limit {
		s.topic.consumers.Add(-1)
		return nil, fmt.Errorf("%s has %d consumers: %w", s.topic.fullName, limit, ErrTooManyConsumers)
	}
	c, err := s.add(r)
	if err != nil {
		s.topic.consumers.Add(-1)
	}
	return c, err
}

func (s *subscription) add(r *SubscribeRequest) (*Consumer, error) {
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
func (s *subscription) remove(c *Consumer) {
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
func (s *subscription) closeConsumers(requester *Consumer) {
	n := len(s.dispatcher.consumers)
	s.dispatcher.closeConsumers(requester)
	s.uncount(n)
	s.connected.Store(0)
}

// uncount gives back places that admit has reserved.
func (s *subscription) uncount(n int) {
	if !s.replicator {
		s.topic.consumers.Add(-int32(n))
	}
}

// unsubscribe ends the subscription at the request of a consumer, or of an administrator (nil).
func (s *subscription) unsubscribe(requester *Consumer, force bool) error {
	s.exec.AssertCurrent()
	if s.ended {
		return fmt.Errorf("%q: %w", s.name, ErrNoSubscription)
	}
	for _, c := range s.dispatcher.consumers {
		if c != requester && !force {
			return fmt.Errorf("%q has other consumers: %w", s.name, ErrConsumerBusy)
		}
	}
	s.closeConsumers(requester)
	s.end()
	return nil
}

// endAndRemove ends a subscription that has no consumers, and asks the topic to remove it.
func (s *subscription) endAndRemove() {
	s.end()
	s.topic.exec.PostFunc(func() { s.topic.subs.removeEnded(s) })
}

// shutDown closes the consumers and the cursor because the topic closes. done runs on the subscription's executor.
func (s *subscription) shutDown(done func(error)) {
	s.closeConsumers(nil)
	s.end()
	s.cursor.Close(done)
}

// end stops dispatch for good. No consumer is connected.
func (s *subscription) end() {
	s.ended, s.backlog.ended = true, true
	s.dispatcher.close()
}
