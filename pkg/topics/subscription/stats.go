package subscription

import (
	"fmt"
	"time"
	"unsafe"

	"geminga/pkg/storage/ledger"
	"geminga/pkg/topics/keyshared"
	"geminga/pkg/topics/topicstats"
	"geminga/pkg/transactions/txn"
)

// replicatorStats are those of a replicator's subscription.
func (s *Subscription) replicatorStats(of *topicstats.Subscription) *topicstats.Replicator {
	st := &topicstats.Replicator{
		Outbound: true, ReplicationBacklog: of.MsgBacklog, BacklogSize: of.BacklogSize,
		ReplicationDelayInSeconds: max(0, of.BacklogAge),
		MsgRateExpired:            of.MsgRateExpired, MsgExpiredCount: of.MsgExpired,
	}
	why := of.BlockedOn
	if why != topicstats.ReasonUnacked && why != topicstats.ReasonReading && why != topicstats.ReasonNotWritable &&
		why != topicstats.ReasonNoConsumers {
		st.BlockedOn, st.WhyIdle = why, why.Text()
	}
	for _, c := range s.dispatcher.consumers {
		if sink, ok := c.Sink.(ReplicatorSink); ok {
			sink.Describe(st)
		}
	}
	return st
}

// Stats reads the age of the backlog, then calls stats.
func (s *Subscription) Stats(o topicstats.Options, done func(*topicstats.Subscription)) {
	if !o.EarliestTime || !s.persistent {
		s.backlog.refreshOldest(func() { done(s.stats(time.Now(), o)) })
		return
	}
	s.backlog.readOldest(func(oldest int64) {
		st := s.stats(time.Now(), o)
		st.EarliestMsgPublishTimeInBacklog = oldest
		if oldest == 0 {
			st.EarliestMsgPublishTimeInBacklog = -1
		}
		done(st)
	})
}

func (s *Subscription) stats(now time.Time, o topicstats.Options) *topicstats.Subscription {
	n, d := &s.counts, &s.dispatcher
	st := &topicstats.Subscription{
		Type: "None", IsDurable: s.durable, Durable: s.durable, Delivery: n.stats(now, s.metrics, d.unacked.total),
		BlockedOn: d.whyIdle(), BlockedSubscriptionOnUnackedMsgs: d.unacked.blocked,
		MsgInReplay: d.replay.len(), MsgDelayed: d.delays.len(),
		MsgDropCounter: s.dropped.Load(), MsgDropRate: n.dropped.Read(now).Rate,
		Consumers: []topicstats.Consumer{}, ConsumerCount: len(d.consumers), BacklogAge: -1,
	}
	st.DelayedMessageIndexSizeInBytes = cap(d.delays.heap) * int(unsafe.Sizeof(delayedEntry{}))
	if r := d.rates; r != nil {
		own, topic := r.throttledByOwn, r.throttledByTopic
		st.DispatchThrottledMsgEventsBySubscriptionLimit, st.DispatchThrottledBytesEventsBySubscriptionLimit = own.messages, own.bytes
		st.DispatchThrottledMsgEventsByTopicLimit, st.DispatchThrottledBytesEventsByTopicLimit = topic.messages, topic.bytes
	}
	if st.BlockedOn == topicstats.ReasonTransaction && d.txns.any() && (d.txns.paused || !d.atReadLimit()) {
		st.BlockedByTransaction = d.txns.oldest(now)
	}
	if n.hadConsumer {
		st.Type = d.kind.String()
	}
	s.share.describe(st, now, o)
	if !s.ended {
		s.cursorStats(st, now, o)
	}
	if s.replicator {
		st.Replicator = s.replicatorStats(st)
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
		st.MsgInReplay += k.waiting.Len() + len(k.replaying)
	}
	if o.Brief {
		return st
	}
	st.WhyIdle, st.SubscriptionProperties = st.BlockedOn.Text(), topicstats.CopyOf(s.properties)
	if d.keys != nil {
		d.keys.stats(st, listed)
	}
	return st
}

func (s *Subscription) cursorStats(st *topicstats.Subscription, now time.Time, o topicstats.Options) {
	st.MsgBacklog = s.cursor.Backlog()
	st.MsgBacklogNoDelayed = max(0, st.MsgBacklog-int64(st.MsgDelayed))
	st.Stalled = s.counts.stalledFor(now, st.MsgBacklog, st.Acked)
	if s.managed == nil {
		return
	}
	st.Cursor = s.managed.Activity()
	st.NonContiguousDeletedMessagesRanges, st.LastMarkDeleteAdvancedTimestamp = st.Cursor.Ranges,
		topicstats.Millis(st.Cursor.MarkDeleted)
	if !o.Brief {
		st.NonContiguousDeletedMessagesRangesSerializedSize = s.managed.RangesSize()
	}
	s.backlog.stats(st, now)
}

func (t *backlogTracker) stats(st *topicstats.Subscription, now time.Time) {
	st.BacklogSize = t.measure().Bytes
	if t.oldestMillis > 0 && st.MsgBacklog > 0 {
		st.BacklogAge = max(0, now.UnixMilli()-t.oldestMillis) / 1000
	}
	expired := t.expired.Read(now)
	st.MsgRateExpired, st.MsgExpired, st.TotalMsgExpired = expired.Rate, expired.Count, expired.Count
	st.LastExpireTimestamp = topicstats.Millis(t.lastExpired)
}

// stats adds the hash ranges and draining hashes. st.Consumers is in the order of cs.
func (k *keyDispatcher) stats(st *topicstats.Subscription, cs []*Consumer) {
	st.KeySharedMode = "AUTO_SPLIT"
	if k.policy.Sticky {
		st.KeySharedMode = "STICKY"
	}
	st.AllowOutOfOrderDelivery, st.DrainingHashesClearedTotal = k.policy.OutOfOrder, k.cleared
	draining := map[*Consumer][]topicstats.DrainingHash{}
	k.states.Each(func(h keyshared.Hash, state hashState) {
		if state.Pending == 0 || k.owners.Of(h) == state.Holder {
			return
		}
		d := topicstats.DrainingHash{Hash: int(h), UnackMsgs: int(state.Pending)}
		if state.Queue != nil {
			d.BlockedAttempts = state.Queue.waiting
		}
		draining[state.Holder] = append(draining[state.Holder], d)
		st.DrainingHashesCount++
		st.DrainingHashesUnackedMessages += d.UnackMsgs
	})
	for i, c := range cs {
		of := &st.Consumers[i]
		of.DrainingHashes = append([]topicstats.DrainingHash{}, draining[c]...)
		of.DrainingHashesCount, of.DrainingHashesClearedTotal = len(draining[c]), c.counts.drained
		for _, d := range draining[c] {
			of.DrainingHashesUnackedMessages += d.UnackMsgs
		}
		k.owners.EachRange(c, func(r keyshared.Range) {
			of.KeyHashRanges = append(of.KeyHashRanges, fmt.Sprintf("[%d, %d]", r.Start, r.End))
			of.KeyHashRangeArrays = append(of.KeyHashRangeArrays, [2]int{int(r.Start), int(r.End)})
		})
	}
}

// Stats returns the consumer's stats and the brief ones of its subscription.
func (c *Consumer) Stats() (topicstats.Consumer, *topicstats.Subscription) {
	c.sub.exec.AssertCurrent()
	now := time.Now()
	return c.stats(now), c.sub.stats(now, topicstats.Options{NoConsumers: true, Brief: true})
}

func (c *Consumer) stats(now time.Time) topicstats.Consumer {
	n := &c.counts
	perEntry := 0
	if c.perEntry.primed { // before, it is only the dispatcher's guess
		perEntry = int(c.perEntry.value + 0.5)
	}
	return topicstats.Consumer{
		ConsumerName: c.Name, ConsumerID: c.ID, Delivery: n.stats(now, c.sub.metrics, c.unacked),
		AvailablePermits: c.permits(), AvgMessagesPerEntry: perEntry, BlockedConsumerOnUnackedMsgs: c.blocked,
		FirstMessagesSentTimestamp: n.deliveries.first, FirstConsumedFlowTimestamp: n.flows.first,
		LastAckedTime: topicstats.TimeText(n.acks.last), LastConsumedTime: topicstats.TimeText(n.deliveries.last),
		Address: c.Address, ConnectedSince: c.ConnectedSince.Format(time.RFC3339Nano),
		ClientVersion: c.ClientVersion, Metadata: topicstats.CopyOf(c.Metadata),
	}
}

// PendingAcks are the acknowledgements of one transaction on one subscription.
type PendingAcks struct {
	ID txn.ID
	txn.Details
	Positions  []ledger.Position // sorted
	Cumulative *ledger.Position
}

// oldest returns the transaction whose acknowledgements have been pending longest, or that of the cumulative one.
func (a *txnAcks) oldest(now time.Time) *topicstats.BlockingTransaction {
	oldest, _ := a.state.Cumulative()
	if oldest == (txn.ID{}) {
		for i, id := range a.state.IDs() {
			if i == 0 || a.participant.Details(id).Began.Before(a.participant.Details(oldest).Began) {
				oldest = id
			}
		}
	}
	return topicstats.NewBlockingTransaction(oldest, a.participant.Details(oldest), now)
}

// PendingAcks returns the acknowledgements of open transactions.
func (s *Subscription) PendingAcks() (all []PendingAcks) {
	a := s.dispatcher.txns
	if a == nil {
		return nil
	}
	holder, cumulative := a.state.Cumulative()
	for _, id := range a.state.IDs() {
		p := PendingAcks{ID: id, Details: a.participant.Details(id)}
		for _, ack := range a.state.Of(id) {
			p.Positions = append(p.Positions, ack.At)
		}
		if id == holder {
			p.Cumulative = &cumulative.At
		}
		all = append(all, p)
	}
	return all
}
