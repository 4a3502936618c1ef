package subscription

import (
	"time"

	"geminga/pkg/observe/series"
	"geminga/pkg/topics/topicstats"
)

// deliveryCounters are those that consumers and subscriptions both have.
type deliveryCounters struct {
	serial                          uint64
	out, redelivered, acked, chunks series.Meter
	flows, deliveries, acks         firstAndLast
}

// firstAndLast are the first and the latest time of something, in ms.
type firstAndLast struct{ first, last int64 }

func (m *firstAndLast) record(now time.Time) {
	m.last = now.UnixMilli()
	if m.first == 0 {
		m.first = m.last
	}
}

type consumerCounters struct {
	deliveryCounters
	drained int64 // hashes
}

type subCounters struct {
	deliveryCounters
	dropped      series.Meter
	hadConsumer  bool
	stalledAt    int64 // the count of acknowledged messages at stalledSince
	stalledSince time.Time
}

// stalledFor returns how long stats have seen a backlog without any acknowledgement. Expiry does not count as progress,
// because it would hide a stuck consumer.
func (c *subCounters) stalledFor(now time.Time, backlog, acked int64) time.Duration {
	if backlog == 0 {
		c.stalledSince = time.Time{}
		return 0
	}
	if c.stalledSince.IsZero() || acked != c.stalledAt {
		c.stalledAt, c.stalledSince = acked, now
	}
	return max(0, now.Sub(c.stalledSince))
}

func (c *deliveryCounters) delivered(now time.Time, messages, bytes, again, chunks int64) {
	c.out.Add(now, messages, bytes)
	c.deliveries.record(now)
	if again > 0 {
		c.redelivered.Add(now, again, 0)
	}
	if chunks > 0 {
		c.chunks.Add(now, chunks, 0)
	}
}

func (c *deliveryCounters) acknowledged(now time.Time, messages int64) {
	c.acked.Add(now, messages, 0)
	c.acks.record(now)
}

// countDropped counts n more dropped messages, and brings the meter up to that count, to which the topic's executor adds too.
func (s *Subscription) countDropped(n int64) {
	if total := s.dropped.Add(n); total > 0 {
		now := time.Now()
		s.counts.dropped.Add(now, total-s.counts.dropped.Read(now).Count, 0)
	}
}

func (c *deliveryCounters) stats(now time.Time, m *topicstats.Metrics, unacked int64) topicstats.Delivery {
	out, again, acked := c.out.Read(now), c.redelivered.Read(now), c.acked.Read(now)
	return topicstats.Delivery{
		MsgRateOut: out.Rate, MsgThroughputOut: out.Throughput, MsgOutCounter: out.Count, BytesOutCounter: out.Bytes,
		MsgRateRedeliver: again.Rate, Redelivered: again.Count, MessageAckRate: acked.Rate, Acked: acked.Count,
		ChunkedMessageRate: c.chunks.Read(now).Rate, UnackedMessages: unacked, Serial: m.Serial(&c.serial),
		LastConsumedFlowTimestamp: c.flows.last, LastConsumedTimestamp: c.deliveries.last, LastAckedTimestamp: c.acks.last,
	}
}
