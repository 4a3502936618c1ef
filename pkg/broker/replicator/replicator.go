package replicator

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync/atomic"
	"time"

	"geminga/pkg/kafkalog/kafkabatch"
	"geminga/pkg/messaging/entryformat"
	"geminga/pkg/observe/series"
	"geminga/pkg/remote/client"
	"geminga/pkg/storage/ledger"
	"geminga/pkg/sys/executor"
	"geminga/pkg/topics/replication"
	"geminga/pkg/topics/subscription"
	"geminga/pkg/topics/topicstats"
)

const (
	minBackoff, maxBackoff = 50 * time.Millisecond, 5 * time.Second
	// slowAfter is how long the oldest entry may wait for its receipt before stats call the other cluster slow.
	slowAfter = 5 * time.Second
	// permits are granted once and then replaced as they are used: only Room limits a replicator.
	permits = 1 << 30
	// peekRoom is how much is read at a time without a connection.
	peekRoom  = 64 << 10
	noVersion = -1
)

// replicator sends the entries of one topic to one cluster. It is the Sink of a consumer, and runs on that consumer's executor.
//
// When it cannot send an entry, for want of a connection or of a schema, it pauses: it drops that entry and all that follow. When
// the cause is gone and nothing is in flight, it rewinds the subscription. Every event only notes what has happened and calls
// advance, which takes the next step.
type replicator struct {
	manager *Manager
	topic   *topicReplicators
	peer    *peer
	exec    *executor.Executor
	woken   atomic.Bool // advance is posted
	failing atomic.Bool // failure is set; for the topic's executor

	consumer *subscription.Consumer // nil: the topic has closed it
	session  *session               // nil: not connected
	stopped  bool
	eager    bool // try to connect also without anything to send
	fresh    bool // and create the topic for that
	expected bool // a non-persistent topic has producers, whose messages cannot wait for a session
	accepted bool // see topic.Replication.Accepted
	rename   bool // see errEarlierLog
	kafka    bool // the other cluster takes Kafka's batches, and one has come up
	busy     bool // a goroutine is connecting, or registering a schema
	paused   bool
	schema   int64 // the version that it has paused for, or noVersion

	skipped   ledger.Position // up to which entries need no sending, with none in flight before them
	delivered int64           // messages whose permits are not yet replaced
	markers   markerQueue
	retry     *executor.Timer
	backoff   time.Duration
	failure   error
	atConnect bool // the failure is over with the next connection, and not only with the next receipt
	out       series.Meter
	lastUsed  time.Time
	idle      idleWatch
}

// wake posts advance. Any goroutine.
func (r *replicator) wake() {
	if !r.woken.Swap(true) {
		r.exec.Post(r)
	}
}

// Run implements executor.Task.
func (r *replicator) Run() {
	r.woken.Store(false)
	r.advance()
}

func (r *replicator) attach(c *subscription.Consumer) {
	if r.stopped {
		c.Close(nil)
		return
	}
	r.consumer, r.paused, r.schema, r.skipped, r.delivered = c, false, noVersion, ledger.Earliest, permits
	r.wake()
}

func (r *replicator) stop() {
	r.stopped = true
	r.disconnect()
	r.markers.expire(time.Now())
	if r.retry != nil {
		r.retry.Stop()
	}
	r.idle.stop()
	if c := r.consumer; c != nil {
		r.consumer = nil
		c.Close(nil)
	}
}

func (r *replicator) advance() {
	if r.consumer == nil {
		return
	}
	r.acknowledge()
	switch s := r.session; {
	case r.busy || r.retry != nil:
	case s == nil:
		if r.eager || r.needsSession() {
			r.connect()
		}
	case r.markers.awaitLog(s):
		r.identify(s)
	case r.paused && s.inFlight() == 0:
		r.endPause(s)
	}
	r.sendMarkers()
	if n := r.delivered; n >= permits/2 {
		r.delivered = 0
		r.consumer.Flow(uint32(n))
	}
	r.consumer.Resume()
}

// endPause removes the next cause of the pause, and rewinds when there is none.
func (r *replicator) endPause(s *session) {
	switch {
	case r.kafka && !s.announcedKafka:
		r.disconnect()
		r.connect()
	case r.schema != noVersion:
		r.translate(s, r.schema)
	case len(s.registry.uncompared) > 0:
		r.compareIDs(s)
	case len(s.registry.untranslated) > 0:
		r.translateEntries(s)
	default:
		r.paused = false
		r.consumer.Redeliver(nil)
	}
}

func (r *replicator) needsSession() bool { return r.paused || r.expected || r.markers.len() > 0 }

// acknowledge moves the subscription over the entries that have their receipts or need none.
func (r *replicator) acknowledge() {
	to, s := r.skipped, r.session
	if s != nil {
		c, err := s.takeReceipts()
		if c.messages > 0 {
			s.progress, to, r.backoff = time.Now(), c.through, 0
			r.lastUsed = s.progress
			r.out.Add(s.progress, c.messages, c.bytes)
			r.setFailure(nil)
		}
		if err != nil {
			r.rename = r.rename || errors.Is(err, errEarlierLog)
			r.disconnect()
			r.fail(err, false)
		}
	}
	if to.Less(r.skipped) {
		to = r.skipped
	}
	r.skipped = ledger.Earliest
	if to != ledger.Earliest && r.topic.name.IsPersistent() {
		r.consumer.Ack(subscription.AckRequest{Type: subscription.AckCumulative, Positions: []ledger.Position{to}})
	}
}

// Deliver implements topic.Sink.
func (r *replicator) Deliver(_ *subscription.Consumer, ds []subscription.Delivery) {
	for i := range ds {
		r.delivered += int64(ds[i].Messages)
		if r.paused {
			r.addToTranslation(ds[i].Entry.Position, ds[i].Entry.Payload.Data)
		} else {
			r.paused = !r.send(ds[i].Entry.Position, ds[i].Entry.Payload.Data)
		}
		ds[i].Entry.Payload.Release()
	}
	if r.session != nil {
		r.session.flush()
	}
	if r.paused || r.skipped != ledger.Earliest || r.delivered >= permits/2 {
		r.wake()
	}
}

// send reports whether it is done with an entry.
func (r *replicator) send(at ledger.Position, entry []byte) bool {
	var section entryformat.Section
	var meta entryformat.Metadata
	s := r.session
	if section.Parse(entry) != nil || meta.Parse(section.Metadata) != nil ||
		!replication.IsFor(r.peer.name, &meta, section.Metadata) {
		r.skip(at)
		return true
	}
	if s == nil {
		return false
	}
	c := replication.Copy{From: r.manager.cluster, Position: at, Kafka: entryformat.IsKafkaEntry(entry)}
	if c.Kafka {
		r.kafka = s.pipe.Broker().Features.GetSupportsKafkaBatches()
		if !r.kafka {
			converted, ready := r.asPulsarEntry(s, at, entry)
			return ready && r.send(at, kafkabatch.Shrink(converted, s.pipe.MaxMessageSize()))
		}
		if !s.announcedKafka || !r.idsCompared(s) {
			return false
		}
	}
	if version, has := schemaOf(&meta); has {
		c.SchemaVersion, has = s.schemas[version]
		if !has {
			r.schema = version
			return false
		}
	}
	err := s.add(&c, &section, &meta)
	if err != nil && r.retry == nil {
		r.fail(err, false)
	}
	return err == nil
}

// skip lets an entry that needs no sending be acknowledged with those before it.
func (r *replicator) skip(at ledger.Position) {
	if s := r.session; s != nil && s.inFlight() > 0 {
		s.sent[len(s.sent)-1].through = at
	} else {
		r.skipped = at
	}
}

// Room implements topic.Sink.
func (r *replicator) Room() int {
	switch s := r.session; {
	case r.paused:
		return 0
	case s == nil:
		return peekRoom
	default:
		return min(max(0, r.manager.opts.Window-s.bytes), s.pipe.Room())
	}
}

// background runs work that waits for the other cluster, and then done on the executor.
func (r *replicator) background(work func(context.Context) error, done func(error)) {
	r.busy = true
	r.peer.requests.Run(func() {
		ctx, cancel := context.WithTimeout(r.manager.life, 2*operationTimeout)
		defer cancel()
		err := work(ctx)
		r.exec.PostFunc(func() {
			r.busy = false
			done(err)
			r.advance()
		})
	})
}

func (r *replicator) connect() {
	s := &session{replicator: r, schemas: map[int64][]byte{}}
	a := attempt{create: r.fresh || r.paused || !r.topic.name.IsPersistent(), needed: r.needsSession(), kafka: r.kafka,
		rename: r.rename}
	r.kafka = false // the next try learns again whether the other cluster takes them
	r.background(func(ctx context.Context) error {
		return r.peer.use(ctx, func(to *remote) error { return s.connect(ctx, to, a) })
	}, func(err error) {
		switch {
		case errors.Is(err, errNoTopic):
			r.eager = false
			r.markers.expire(time.Now())
			r.setFailure(nil)
		case errors.Is(err, errNotNeeded):
			r.eager, r.fresh = false, false
			r.setFailure(nil)
		case err != nil:
			r.fail(err, true)
		case r.stopped:
			s.close()
		default:
			r.begin(s)
		}
	})
}

func (r *replicator) begin(s *session) {
	s.since = time.Now()
	r.session, r.lastUsed = s, s.since
	r.kafka, r.eager, r.fresh = s.announcedKafka, !s.toPulsar, false
	if r.atConnect {
		r.setFailure(nil)
	}
	if s.toPulsar {
		r.leaveSoon(s)
	}
	if s.ended != nil {
		r.ended(s, s.ended)
	}
}

// identify finds out which log a session writes to, before any marker is sent there.
func (r *replicator) identify(s *session) {
	var log string
	r.background(func(ctx context.Context) error {
		log = s.identify(ctx)
		return nil
	}, func(error) {
		if r.session == s {
			s.log = log
			r.topic.exec.PostFunc(func() { r.topic.positions.setLog(r.peer.name, log) })
		}
	})
}

// firstStored takes the position that the first entry of a session has got there.
func (r *replicator) firstStored(s *session, at ledger.Position) {
	t, news := r.topic, s.toPulsar && !s.renamed && !r.accepted
	r.accepted = r.accepted || news
	t.exec.PostFunc(func() {
		if news && t.part.Running() {
			t.part.SetAccepted(r.peer.name)
		}
		t.positions.stored(r.peer.name, at)
	})
}

func (r *replicator) translate(s *session, version int64) {
	var theirs []byte
	r.schema = noVersion // after a refusal the entry asks again, unless somebody has skipped it
	r.background(func(ctx context.Context) (err error) {
		theirs, err = s.translate(ctx, version)
		return err
	}, func(err error) {
		if err == nil {
			s.schemas[version] = theirs
		} else if r.session == s {
			r.fail(err, false)
		}
	})
}

// ended is called when the other cluster or the network has ended a session.
func (r *replicator) ended(s *session, err error) {
	s.ended = err
	if r.session != s {
		return
	}
	if r.consumer != nil {
		r.acknowledge()
	}
	r.disconnect()
	if _, refused := errors.AsType[*client.ServerError](err); refused || time.Since(s.since) < maxBackoff {
		r.fail(err, !refused)
	}
	r.advance()
}

// disconnect ends the session. What is in flight will be sent again.
func (r *replicator) disconnect() {
	if s := r.session; s != nil {
		r.session, r.paused = nil, r.paused || s.inFlight() > 0
		s.close()
	}
}

// fail notes why nothing is sent, and lets some time pass before the next step.
func (r *replicator) fail(err error, atConnect bool) {
	if r.stopped {
		return
	}
	r.setFailure(err)
	r.atConnect = atConnect
	if r.backoff >= 8*minBackoff { // a topic that moves is no news
		r.peer.warn(r.topic.name.String(), err)
	}
	if r.retry == nil {
		r.backoff = min(max(minBackoff, 2*r.backoff), maxBackoff)
		r.retry = r.exec.After(r.backoff/2+rand.N(r.backoff/2), executor.Func(func() {
			r.retry = nil
			r.advance()
		}))
	}
}

func (r *replicator) setFailure(err error) {
	r.failure = err
	r.failing.Store(err != nil && r.session == nil)
}

// Describe implements topic.ReplicatorSink.
func (r *replicator) Describe(st *topicstats.Replicator) {
	now, s := time.Now(), r.session
	out := r.out.Read(now)
	st.MsgRateOut, st.MsgThroughputOut, st.MsgOutCount, st.BytesOutCount = out.Rate, out.Throughput, out.Count, out.Bytes
	st.Connected = s != nil
	if s != nil {
		st.OutboundConnection, st.OutboundConnectedSince = s.pipe.Address(), s.since.Format(time.RFC3339Nano)
	}
	switch {
	case r.failure != nil && (s == nil || st.ReplicationBacklog > 0):
		st.BlockedOn, st.WhyIdle = reasonOf(r.failure), fmt.Sprintf("cluster %s: %v", r.peer.name, r.failure)
	case s != nil && s.inFlight() > 0 && now.Sub(s.progress) > slowAfter:
		st.BlockedOn = topicstats.ReasonPeerSlow
		st.WhyIdle = fmt.Sprintf("cluster %s: no receipt has come for %v", r.peer.name, now.Sub(s.progress).Round(time.Second))
	}
}

// CloseConsumer implements topic.Sink. The topic is closing, or an administrator has moved the subscription.
func (r *replicator) CloseConsumer(uint64) {
	r.consumer = nil
	r.disconnect()
	r.topic.exec.PostFunc(func() { r.topic.subscribe(r) })
}

// ActiveChanged and ReachedEnd concern only clients.
func (*replicator) ActiveChanged(*subscription.Consumer, bool) {}
func (*replicator) ReachedEnd(*subscription.Consumer)          {}
