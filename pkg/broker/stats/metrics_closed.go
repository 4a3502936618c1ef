package stats

import (
	"cmp"
	"slices"
	"time"

	"geminga/pkg/broker/serving"
	"geminga/pkg/kafkalog/kafkareaders"
	"geminga/pkg/log/managedledger"
	"geminga/pkg/observe/series"
	"geminga/pkg/topics/topic"
	"geminga/pkg/topics/topicstats"
)

// closedRows shows the backlogs and the storage of closed topics, from their summaries. Only the most series with the largest
// backlogs name their topic; the others count in their namespace, so that open topics still find series of their own.
func closedRows(from *Sources, open []*serving.Loaded, most int) (rows []topicRow) {
	now := time.Now()
	for _, t := range from.Sweeper.Closed() {
		_, reopened := slices.BinarySearchFunc(open, t.FullName, func(lt *serving.Loaded, name string) int {
			return cmp.Compare(lt.FullName, name)
		})
		if t.Summary != nil && t.Summary.Bytes > 0 && !reopened {
			of := &meteredTopic{name: t.Name, fullName: t.FullName, bundle: t.Bundle, serial: t.Serial}
			st := statsOfSummary(t.Summary, now)
			st.AddKafkaReaders(kafkareaders.Stats{Groups: from.Topics.GroupStatsOfClosed(t.Name, t.Summary)}, topicstats.Options{})
			rows = append(rows, topicRow{st, of})
		}
	}
	slices.SortFunc(rows, func(a, b topicRow) int {
		return cmp.Or(cmp.Compare(b.BacklogSize, a.BacklogSize), cmp.Compare(a.loaded.fullName, b.loaded.fullName))
	})
	for _, r := range rows {
		most -= max(1, len(r.Subscriptions))
		r.loaded.unnamed = most < 0
	}
	return rows
}

func statsOfSummary(s *topic.Summary, now time.Time) *topicstats.Topic {
	st := &topicstats.Topic{
		StorageSize: s.Bytes, Activity: &managedledger.Activity{Replicas: s.Replicas}, OldestBacklogMessageAgeSeconds: -1,
		Offload:               topicstats.Offload{OffloadedStorageSize: s.CopiedBytes, StoreOnlySize: s.StoreOnlyBytes},
		BacklogQuotaLimitSize: -1, BacklogQuotaLimitTime: -1, Subscriptions: make(map[string]*topicstats.Subscription,
			len(s.Subscriptions)),
	}
	for name, stored := range s.Subscriptions {
		sub := &topicstats.Subscription{
			IsDurable: true, MsgBacklog: stored.Backlog, MsgBacklogNoDelayed: stored.Backlog,
			BacklogSize: stored.BacklogBytes, BacklogAge: -1,
		}
		if stored.Backlog > 0 {
			sub.BlockedOn, sub.BacklogAge = topicstats.ReasonNoConsumers, max(0, now.UnixMilli()-stored.OldestStored)/1000
			sub.Stalled = now.Sub(time.UnixMilli(max(stored.IdleSince, stored.OldestStored)))
		}
		if stored.ShareLag != nil {
			sub.MsgBacklog, sub.MsgBacklogNoDelayed = *stored.ShareLag, *stored.ShareLag
			sub.ShareGroup = &topicstats.ShareGroup{
				DeadLettersWaiting: stored.DeadLettersWaiting, BytesBeyondRetention: stored.BytesBeyondRetention,
			}
		}
		st.Subscriptions[name] = sub
		st.MsgBacklog, st.BacklogSize = st.MsgBacklog+sub.MsgBacklog, max(st.BacklogSize, sub.BacklogSize)
		st.OldestBacklogMessageAgeSeconds = max(st.OldestBacklogMessageAgeSeconds, sub.BacklogAge)
	}
	st.Replication = ReplicationOfSummary(s, now)
	for _, r := range st.Replication {
		st.BacklogSize = max(st.BacklogSize, r.BacklogSize)
	}
	return st
}

// id identifies a row of the topic. Those of a closed topic have no serial of their own.
func (t *meteredTopic) id(serial uint64, detail string) series.ID {
	switch {
	case t.unnamed:
		return series.ID{Serial: t.serial, Detail: "unnamed " + detail}
	case t.open == nil:
		return series.ID{Serial: t.serial, Detail: "closed " + detail}
	}
	return series.ID{Serial: serial, Detail: detail}
}

func sweepColumns() []series.Column[snapshot] {
	return []series.Column[snapshot]{
		series.UpDown("geminga.broker.topic.closed.count", "{topic}", "Topics of this broker's bundles that nobody has open.",
			func(r *snapshot) int { return len(r.Sweeper.Closed()) }),
		series.Counter("geminga.broker.sweep.visit.count", "{visit}", "Times a closed topic was opened to apply its policies.",
			func(r *snapshot) int64 { return r.Sweeper.Visits.Load() }),
		series.Counter("geminga.broker.sweep.failure.count", "{visit}", "Those of the visits that failed.",
			func(r *snapshot) int64 { return r.Sweeper.Failed.Load() }),
	}
}
