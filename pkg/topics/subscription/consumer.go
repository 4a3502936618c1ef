package subscription

import (
	"time"

	"geminga/pkg/storage/ledger"
	"geminga/pkg/sys/executor"
	"geminga/pkg/sys/ring"
)

// Consumer is a connected consumer. Its methods run on its subscription's executor (Executor), unless they say otherwise.
// The exported fields never change.
type Consumer struct {
	ID             uint64
	Name           string
	Type           Type
	PriorityLevel  int32
	Metadata       map[string]string
	Address        string
	ClientVersion  string
	ConnectedSince time.Time
	Sink           Sink

	sub           *Subscription
	dispatcher    *dispatcher // of sub
	closed        bool
	confirmed     bool // its SUBSCRIBE was answered
	notifiedEnd   bool // it was sent REACHED_END_OF_TOPIC
	readCompacted bool
	wholeAcksOnly bool // see Request.WholeAcksOnly
	repeatsAcks   bool
	lastIsStart   bool
	start         ledger.Position // the mark-delete position when it connected
	epoch         *uint64         // never changed, only replaced
	filter        *keyFilter      // nil: it takes every entry

	// INVARIANT: permits = granted − delivered; both only grow.
	granted, delivered int64
	allowance          *allowance // nil: it gets no more than its permits
	perEntry           messagesPerEntry
	sinkFull           bool // its Sink had no room when last asked
	waits              bool // its SharedSink owes it a Resume

	pending   pendingSet            // Shared and Key_Shared: delivered and unacknowledged
	unacked   int64                 // messages in pending
	blocked   bool                  // by maxUnackedMessagesPerConsumer
	lastTurn  int64                 // Shared: see roundRobin
	keyQueues ring.Queue[*keyQueue] // Key_Shared: queues whose entries it could be given
	splitFrom ledger.Position       // Key_Shared: no mixed batch before this one has a waiting message in those queues

	notified     activeNotice // Failover
	ringDistance int32        // Failover

	out       []Delivery // the next batch
	outMsgs   int
	outChunks int64
	outExcess float64 // by how much len(out) exceeds the stored entries that it stands for

	counts consumerCounters
}

func newConsumer(s *Subscription, r *Request) *Consumer {
	c := &Consumer{
		ID: r.ConsumerID, Name: r.ConsumerName, Type: r.Type, PriorityLevel: r.PriorityLevel, Metadata: r.Metadata,
		Address: r.Address, ClientVersion: r.ClientVersion, ConnectedSince: time.Now(), Sink: r.Sink,
		sub: s, dispatcher: &s.dispatcher, perEntry: newMessagesPerEntry(), epoch: r.Epoch, filter: newKeyFilter(r),
		readCompacted: r.ReadCompacted, wholeAcksOnly: r.WholeAcksOnly, repeatsAcks: r.RepeatsAcks, lastIsStart: r.LastIsStart,
	}
	if c.lastIsStart {
		c.start = s.cursor.MarkDeleted()
	}
	if c.Name == "" {
		c.Name = s.env.NewName()
	}
	if bytes := c.dispatcher.opts.allowanceOf(c.Type); bytes > 0 && c.dispatcher.persistent {
		c.allowance = &allowance{maxBytes: int64(bytes)}
	}
	if c.Type == Failover {
		c.ringDistance = ringDistance(s.env.TopicName, c.Name)
	}
	return c
}

// Executor is where the consumer's methods run. Any goroutine.
func (c *Consumer) Executor() *executor.Executor { return c.sub.exec }

// Subscription returns the name. Any goroutine.
func (c *Consumer) Subscription() string { return c.sub.name }

// Epoch is the consumer epoch that deliveries carry now, or nil. The client of an Exclusive or Failover consumer raises it
// when it asks for redelivery, and drops messages of older epochs, which would be out of order.
func (c *Consumer) Epoch() *uint64 {
	if !c.dispatcher.singleActive() {
		return nil
	}
	return c.epoch
}

// RaiseEpoch must be called before the Redeliver that the epoch came with.
func (c *Consumer) RaiseEpoch(epoch uint64) {
	if c.epoch == nil || epoch > *c.epoch {
		c.epoch = &epoch
	}
}

// Flow grants permits for n more messages.
func (c *Consumer) Flow(n uint32) {
	c.sub.exec.AssertCurrent()
	if c.closed {
		return
	}
	c.granted += int64(n)
	now := time.Now()
	if c.allowance != nil {
		c.allowance.flow(int64(n), c.granted, now)
	}
	c.counts.flows.record(now)
	c.sub.counts.flows.record(now)
	c.dispatcher.readMoreEntries()
}

// Resume says that the consumer's Sink has become writable again.
func (c *Consumer) Resume() {
	c.sub.exec.AssertCurrent()
	c.sinkFull, c.waits = false, false
	if !c.closed {
		c.dispatcher.readMoreEntries()
	}
}

// Close removes a consumer whose client has closed it or whose connection is gone. Its unacknowledged messages are
// redelivered. done may be nil; it is called before Close returns.
func (c *Consumer) Close(done func(error)) {
	c.sub.exec.AssertCurrent()
	c.sub.remove(c)
	if done != nil {
		done(nil)
	}
}

// Disconnect is Close that tells the client to subscribe again.
func (c *Consumer) Disconnect() {
	if !c.closed {
		c.Close(nil)
		c.Sink.CloseConsumer(c.ID)
	}
}

// Unsubscribe deletes the consumer's subscription. Any executor; done runs on the topic's.
func (c *Consumer) Unsubscribe(force bool, done func(error)) {
	c.sub.env.Topic.Unsubscribe(c, force, done)
}

func (c *Consumer) permits() int64 { return c.granted - c.delivered }

// credit is the permits and the allowance.
func (c *Consumer) credit() int64 {
	if c.allowance == nil {
		return c.permits()
	}
	return c.allowance.extend(c.permits(), c.perEntry.value)
}

// budget is how many more messages may be delivered.
func (c *Consumer) budget() int64 {
	if c.dispatcher.stopped {
		return 0
	}
	n := c.credit()
	if limit := int64(c.dispatcher.unacked.perConsumer); limit > 0 && !c.dispatcher.singleActive() {
		if c.blocked {
			return 0
		}
		n = min(n, limit-c.unacked)
	}
	return n
}

// ready reports that the consumer can take an entry.
func (c *Consumer) ready() bool { return c.budget() > 0 && c.room() > 0 }

// room asks the Sink how many bytes it can take. After an answer of 0 the broker calls Resume.
func (c *Consumer) room() int {
	n := c.Sink.Room()
	c.sinkFull = n == 0
	if c.sinkFull && !c.waits {
		if s, ok := c.Sink.(SharedSink); ok {
			c.waits = true
			s.Wait(c)
		}
	}
	return n
}
