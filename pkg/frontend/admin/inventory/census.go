package inventory

import (
	"cmp"
	"maps"
	"slices"
	"sync"
	"time"

	"geminga/pkg/broker/serving"
	"geminga/pkg/broker/stats"
	"geminga/pkg/kafkalog/kafkareaders"
	"geminga/pkg/messaging/naming"
	"geminga/pkg/topics/topic"
	"geminga/pkg/topics/topicstats"
)

// Choice says which open topics are wanted. The zero value is all of them.
type Choice struct {
	Topics        []naming.TopicName // only these, and their partitions
	NonPersistent bool               // only those
	Members       bool               // with the members of Kafka's groups, which are the same for all partitions of a topic
}

func (c Choice) accepts() func(naming.TopicName) bool {
	wanted := make(map[naming.TopicName]bool, len(c.Topics))
	for _, name := range c.Topics {
		wanted[name] = true
	}
	return func(name naming.TopicName) bool {
		return (!c.NonPersistent || !name.IsPersistent()) && (len(wanted) == 0 || wanted[name.Partitioned()])
	}
}

// OpenHere returns the chosen topics that this broker has open.
func (inv *Inventory) OpenHere(only Choice) []Part {
	parts, now, named := []Part{}, time.Now(), map[string]bool{}
	inv.from.Stats.OpenTopics(only.accepts(),
		func(lt *serving.Loaded, st *topicstats.Topic) {
			p := inv.commits.openPart(lt.FullName, st, now)
			for i := range p.Subscriptions {
				if s := &p.Subscriptions[i]; only.Members && s.Type == typeKafka && !named[s.Name] {
					s.Members, named[s.Name] = st.Subscriptions[s.Name].Members.First, true
				}
			}
			parts = append(parts, p)
		})
	if len(only.Topics) == 0 && !only.NonPersistent {
		inv.commits.forgetUnseen(now)
	}
	return parts
}

func (c *commitWatch) openPart(name string, st *topicstats.Topic, now time.Time) Part {
	if st == nil {
		return Part{Name: name, Incomplete: true}
	}
	p := Part{Name: name, Figures: Figures{
		Rates:        Rates{st.MsgRateIn, st.MsgRateOut, st.MsgThroughputIn, st.MsgThroughputOut},
		BacklogBytes: st.BacklogSize, StorageBytes: st.StorageSize, Producers: st.ProducerCount, Consumers: st.ConsumerCount,
		OffloadedBytes: st.OffloadedStorageSize, StoreOnlyBytes: st.StoreOnlySize,
	}}
	p.Replicators, p.KafkaProducers = replicatorsOf(st.Replication), st.KafkaProducers
	for id, of := range st.Subscriptions {
		s := Subscription{
			Name: id, Type: of.Type, Durable: of.IsDurable, Backlog: of.MsgBacklog, BacklogBytes: max(0, of.BacklogSize),
			BacklogAgeSeconds: of.BacklogAge,
			Unacked:           of.UnackedMessages, Delayed: of.MsgDelayed, Consumers: of.ConsumerCount, MsgRateOut: of.MsgRateOut,
			AckRate: of.MessageAckRate, State: Empty, ShareGroup: of.ShareGroup != nil,
		}
		if g := of.ShareGroup; g != nil {
			s.ShareFigures = ShareFigures{g.BytesBeyondRetention, g.DeadLettersWaiting, g.DeadLetterError}
		}
		idle, moved := progressOf(of, now)
		reason := of.BlockedOn
		if of.IsGroup {
			s.Type, s.Durable, s.Consumers, reason = typeKafka, true, of.Members.Count, cmp.Or(reason, reasonNotCommitting)
			idle, moved = c.progress(groupKey{name, id}, st.EndOffset-of.MsgBacklog, of.MsgBacklog, now)
		} else if s.Type == "None" {
			s.Type = ""
		}
		if s.Backlog > 0 {
			s.State, s.Reason, s.IdleSeconds = judge(reason, idle, moved), string(reason), int64(idle.Seconds())
			s.Transaction = of.BlockedByTransaction
		}
		if of.IsGroup && s.State == Moving {
			s.Reason = ""
		}
		p.Figures.Backlog += s.Backlog
		p.Subscriptions = append(p.Subscriptions, s)
	}
	return p
}

// progressOf returns for how long a backlog is known not to have moved. Stats measure that only from the first time they are
// asked, so an old backlog with no recent delivery counts too.
func progressOf(s *topicstats.Subscription, now time.Time) (idle time.Duration, movedLately bool) {
	since := func(millis ...int64) time.Duration { return now.Sub(time.UnixMilli(slices.Max(millis))) }
	idle = min(time.Duration(max(0, s.BacklogAge))*time.Second,
		since(s.LastAckedTimestamp, s.LastConsumedTimestamp, s.LastConsumedFlowTimestamp))
	if !s.IsDurable { // a reader need not acknowledge
		return idle, since(s.LastConsumedTimestamp) < stuckAfter
	}
	return max(idle, s.Stalled), since(s.LastAckedTimestamp) < stuckAfter
}

func closedPart(name string, summary *topic.Summary, groups []kafkareaders.GroupStats, now time.Time) *Part {
	if summary == nil {
		return &Part{Name: name, Incomplete: true, Subscriptions: closedGroups(groups, nil)}
	}
	p := &Part{
		Name: name, Figures: Figures{StorageBytes: summary.Bytes, OffloadedBytes: summary.CopiedBytes, StoreOnlyBytes: summary.StoreOnlyBytes},
		Replicators: replicatorsOf(stats.ReplicationOfSummary(summary, now)),
	}
	for id, of := range summary.Subscriptions {
		s := Subscription{
			Name: id, Durable: true, Backlog: of.Backlog, BacklogBytes: of.BacklogBytes, BacklogAgeSeconds: -1, State: Empty,
		}
		if of.ShareLag != nil {
			s.ShareGroup, s.Backlog = true, *of.ShareLag
			s.BytesBeyondRetention, s.DeadLettersWaiting = of.BytesBeyondRetention, of.DeadLettersWaiting
		}
		if s.Backlog > 0 {
			s.State, s.Reason = Stuck, string(topicstats.ReasonNoConsumers)
		}
		if s.Backlog > 0 && of.OldestStored > 0 {
			s.BacklogAgeSeconds = max(0, now.UnixMilli()-of.OldestStored) / 1000
		}
		if s.Backlog > 0 && of.IdleSince > 0 {
			s.IdleSeconds = max(0, now.UnixMilli()-max(of.IdleSince, of.OldestStored)) / 1000
		}
		p.Figures.Backlog, p.Figures.BacklogBytes = p.Figures.Backlog+s.Backlog, max(p.Figures.BacklogBytes, s.BacklogBytes)
		p.Subscriptions = append(p.Subscriptions, s)
	}
	for _, s := range closedGroups(groups, summary.Subscriptions) {
		p.Figures.Backlog, p.Figures.BacklogBytes = p.Figures.Backlog+s.Backlog, max(p.Figures.BacklogBytes, s.BacklogBytes)
		p.Subscriptions = append(p.Subscriptions, s)
	}
	return p
}

// closedGroups names the groups as the stats of an open topic do. Nobody reads a closed topic, so a group with a lag is
// stuck, unless it has members, which are about to open it.
func closedGroups(groups []kafkareaders.GroupStats, subscriptions map[string]topic.SubscriptionSummary) (all []Subscription) {
	for _, g := range groups {
		s := Subscription{
			Name: g.ID, Type: typeKafka, Durable: true, Consumers: g.MemberCount, Backlog: g.Lag, BacklogAgeSeconds: -1, State: Empty,
			BacklogBytes: max(0, g.BacklogBytes),
		}
		if !g.OldestStored.IsZero() {
			s.BacklogAgeSeconds = int64(max(0, time.Since(g.OldestStored).Seconds()))
		}
		if _, taken := subscriptions[s.Name]; taken {
			s.Name += topicstats.GroupSuffix
		}
		switch {
		case g.Lag == 0:
		case g.MemberCount > 0:
			s.State, s.Reason = Waiting, string(reasonNotCommitting)
		default:
			s.State, s.Reason = Stuck, string(topicstats.ReasonNoConsumers)
		}
		all = append(all, s)
	}
	return all
}

// commitWatch tells since when Kafka's groups stand still. A topic's owner hears of their offsets, and not of their commits.
type commitWatch struct {
	mu      sync.Mutex
	byGroup map[groupKey]commit
}

type groupKey struct{ topic, group string }

type commit struct {
	offset, lag        int64
	since, moved, seen time.Time
}

func (c *commitWatch) progress(key groupKey, offset, lag int64, now time.Time) (idle time.Duration, movedLately bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	last, known := c.byGroup[key]
	if last.lag == 0 || last.offset != offset {
		last.since = now
	}
	if known && last.offset != offset {
		last.moved = last.seen // it has moved at some time after that
	}
	last.offset, last.lag, last.seen = offset, lag, now
	c.byGroup[key] = last
	return now.Sub(last.since), now.Sub(last.moved) < stuckAfter
}

func (c *commitWatch) forgetUnseen(since time.Time) {
	c.mu.Lock()
	defer c.mu.Unlock()
	maps.DeleteFunc(c.byGroup, func(_ groupKey, last commit) bool { return last.seen.Before(since) })
}
