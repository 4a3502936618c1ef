package sweep

import (
	"slices"
	"time"

	"geminga/pkg/broker/serving"
	"geminga/pkg/kafkalog/kafkareaders"
	"geminga/pkg/topics/topic"
)

// due reports whether a policy has something to do in a closed topic. It only decides whether the topic is opened: what is
// deleted, the open topic decides.
//
// Messages may come of age one by one, so such work waits until a hundredth of its period has passed since the last visit.
func due(r *serving.SweepRules, s *topic.Summary, sinceVisit time.Duration, now time.Time) bool {
	if s == nil || !s.Checked || s.Bytes > 0 && s.Retention != r.Retention {
		return true
	}
	v := visit{now, sinceVisit}
	trim := s.TrimDue != 0 && now.UnixMilli() >= s.TrimDue && sinceVisit >= r.Retention.Time/100
	if trim || v.offloadDue(r, s) {
		return true
	}
	return groupsDue(r, s) || v.compactionDue(r, s) || v.backlogDue(r, s) || v.deletionDue(r, s) || replicationDue(r, s)
}

// groupsDue reports that Kafka's groups ask for something else than when the topic was closed.
func groupsDue(r *serving.SweepRules, s *topic.Summary) bool {
	return s.Bytes > 0 && kafkareaders.ClaimOf(r.Groups, s.Kafka.End, r.Backlog.ForKafka()) != s.Kafka.Claim
}

// replicationDue reports that the topic has messages to send, or a replicator too many.
func replicationDue(r *serving.SweepRules, s *topic.Summary) bool {
	for cluster, replicator := range s.Replicators {
		if replicator.Backlog > 0 || !slices.Contains(r.Replicators, cluster) {
			return true
		}
	}
	return r.ReplicateFromEarliest && s.Bytes > 0 && len(s.Replicators) < len(r.Replicators)
}

// visit is the moment of a decision, and the time since the topic was last opened.
type visit struct {
	now       time.Time
	sinceLast time.Duration
}

func (v visit) over(millis int64, period time.Duration) bool {
	return millis != 0 && period > 0 && v.now.Sub(time.UnixMilli(millis)) >= period
}

func (v visit) agesOut(millis int64, period time.Duration) bool {
	return v.over(millis, period) && v.sinceLast >= period/100
}

// compactionDue looks ten times in each period, since a summary does not say how old the messages are.
func (v visit) compactionDue(r *serving.SweepRules, s *topic.Summary) bool {
	if keep := r.CompactedRetention; s.Compacted && keep > 0 && v.sinceLast >= min(keep, 24*time.Hour) {
		return true
	}
	lags := r.CompactionLag > 0 && s.Uncompacted > 0 && v.sinceLast >= r.CompactionLag/10
	return r.Threshold > 0 && (lags || s.Uncompacted > r.Threshold) && v.sinceLast >= r.CompactionDelay/10
}

func (v visit) backlogDue(r *serving.SweepRules, s *topic.Summary) bool {
	b := &r.Backlog
	for _, sub := range s.Subscriptions {
		switch {
		case v.over(sub.IdleSince, b.SubscriptionExpiration), v.agesOut(sub.OldestStored, b.TTL),
			b.AgeQuota.Action == topic.EvictBacklog && v.agesOut(sub.OldestStored, time.Duration(b.AgeQuota.Limit)*time.Second),
			b.SizeQuota.Action == topic.EvictBacklog && b.SizeQuota.Limit > 0 && sub.BacklogBytes > b.SizeQuota.Limit,
			sub.ShareLag != nil && v.shareDue(r, &sub):
			return true
		}
	}
	return false
}

// shareDue reports that a share group has dead letters to write, or is to lose its backlog to retention. It is also true when the
// backlog may have outlived the retention, so that the summary says so.
func (v visit) shareDue(r *serving.SweepRules, sub *topic.SubscriptionSummary) bool {
	if sub.DeadLettersWaiting > 0 {
		return true
	}
	if sub.BytesBeyondRetention > 0 {
		return r.Backlog.RetentionOverShares
	}
	return *sub.ShareLag > 0 && v.agesOut(sub.OldestStored, r.Retention.Time)
}

func (v visit) deletionDue(r *serving.SweepRules, s *topic.Summary) bool {
	i, backlog := &r.Inactivity, int64(0)
	for _, sub := range s.Subscriptions {
		backlog += sub.Backlog
	}
	unused := backlog == 0 && (len(s.Subscriptions) == 0 || i.CaughtUp) && !s.Compacted && (r.Threshold <= 0 || s.Bytes == 0)
	unused = unused && !s.ReadByOffset && len(r.Groups) == 0
	return i.DeleteInactive && unused && (s.UnusedSince == 0 || v.over(s.UnusedSince, i.InactiveAfter))
}

func (v visit) offloadDue(r *serving.SweepRules, s *topic.Summary) bool {
	return s.Bytes > s.StoreOnlyBytes && s.Offload != r.Offload || s.OffloadDue != 0 && v.now.UnixMilli() >= s.OffloadDue
}
