package sharepartition

import (
	"maps"
	"slices"
	"time"

	"geminga/pkg/observe/series"
	"geminga/pkg/topics/sharestate"
	"geminga/pkg/topics/topicstats"
)

// meters are those that members and partitions both have.
type meters struct {
	serial             uint64
	out, again, acked  series.Meter
	lastOut, lastAcked time.Time
}

type counters struct {
	meters
	rejected, dropped int64
	deadLetters       int64
	reported          time.Time // when a dropped record was last logged
}

func (m *meters) countOut(now time.Time, records, again, bytes int64) {
	m.out.Add(now, records, bytes)
	m.again.Add(now, again, 0)
	m.lastOut = now
}

func (m *meters) countAcked(now time.Time, records int64) {
	m.acked.Add(now, records, 0)
	m.lastAcked = now
}

// delivered counts for a member too, unless that is nil.
func (c *counters) delivered(now time.Time, records, again, bytes int64, to *member) {
	c.countOut(now, records, again, bytes)
	if to != nil {
		to.countOut(now, records, again, bytes)
	}
}

// settled reports whether a dropped record is to be logged, which one is in each second.
func (c *counters) settled(now time.Time, o sharestate.Outcome, by *member) (report bool) {
	c.rejected += o.Rejected
	c.dropped += o.Dropped
	c.deadLetters += o.DeadLettersWritten
	if n := o.Accepted + o.Rejected; n > 0 {
		c.countAcked(now, n)
		if by != nil {
			by.countAcked(now, n)
		}
	}
	report = o.Dropped > 0 && now.Sub(c.reported) >= time.Second
	if report {
		c.reported = now
	}
	return report
}

func (m *meters) stats(now time.Time, metrics *topicstats.Metrics, held int64) topicstats.Delivery {
	out, again, acked := m.out.Read(now), m.again.Read(now), m.acked.Read(now)
	return topicstats.Delivery{
		MsgRateOut: out.Rate, MsgThroughputOut: out.Throughput, MsgOutCounter: out.Count, BytesOutCounter: out.Bytes,
		MsgRateRedeliver: again.Rate, Redelivered: again.Count, MessageAckRate: acked.Rate, Acked: acked.Count,
		UnackedMessages: held, Serial: metrics.Serial(&m.serial),
		LastConsumedTimestamp: topicstats.Millis(m.lastOut), LastAckedTimestamp: topicstats.Millis(m.lastAcked),
	}
}

// Describe shows the group as a Shared subscription, and its members as consumers.
func (p *Partition) Describe(st *topicstats.Subscription, now time.Time, o topicstats.Options) {
	p.mu.Lock()
	defer p.mu.Unlock()
	held := p.state.Held()
	var allHeld int64
	for _, h := range slices.Sorted(maps.Keys(p.members)) {
		allHeld += held[h]
		if o.NoConsumers {
			continue
		}
		m := p.members[h]
		out := m.stats(now, p.env.Metrics, held[h])
		st.Consumers = append(st.Consumers, topicstats.Consumer{
			ConsumerName: m.ClientID, ConsumerID: uint64(h), Delivery: out, Address: m.Address, ClientVersion: m.Software,
			ConnectedSince: m.ConnectedSince.Format(time.RFC3339Nano), LastAckedTime: topicstats.TimeText(out.LastAckedTimestamp),
			LastConsumedTime: topicstats.TimeText(out.LastConsumedTimestamp),
			Metadata:         map[string]string{"client.id": m.ClientID, "member.id": m.ID},
		})
	}
	st.Type, st.ConsumerCount, st.Delivery = "Shared", len(p.members), p.counts.stats(now, p.env.Metrics, allHeld)
	st.ShareGroup = p.figuresLocked()
	st.MsgInReplay = int(p.state.Unfinished() - allHeld - st.ShareGroup.DeadLettersWaiting)
	switch {
	case st.ShareGroup.DeadLetterError != "":
		st.BlockedOn = topicstats.ReasonDeadLetterTopic
	case len(p.members) == 0:
		st.BlockedOn = topicstats.ReasonNoConsumers
	default:
		st.BlockedOn = topicstats.ReasonShareMembers
	}
}

// Figures returns those that only a share group has.
func (p *Partition) Figures() *topicstats.ShareGroup {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.figuresLocked()
}

func (p *Partition) figuresLocked() *topicstats.ShareGroup {
	g := &topicstats.ShareGroup{
		Rejected: p.counts.rejected, Dropped: p.counts.dropped, Next: -1,
		DeadLetters: p.counts.deadLetters, DeadLettersWaiting: p.state.CountDeadLetters(),
	}
	if g.DeadLettersWaiting > 0 {
		g.DeadLetterError = p.sendError
	}
	if p.source == fromState {
		g.Unfinished, g.Next = p.state.Unfinished(), p.state.End()
	}
	return g
}
