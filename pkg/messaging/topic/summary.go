package topic

import (
	"cmp"
	"encoding/json"
	"slices"
	"time"

	"geminga/pkg/messaging/kafkareaders"
	"geminga/pkg/messaging/naming"
	"geminga/pkg/messaging/offload"
	"geminga/pkg/messaging/subscription"
	"geminga/pkg/messaging/topicstats"
	"geminga/pkg/storage/ledger"
	"geminga/pkg/sys/executor"
)

// Summary is what a topic stores when it is closed cleanly. It lets a broker show the backlog of a closed topic, and tell when
// a policy is due, without opening it. It also carries the periods of inactivity over to the next owner. Times are in
// milliseconds since 1970, by the brokers' clocks; 0 is none.
type Summary struct {
	// Checked says that Enforce was the last thing that happened to the topic. Only then is TrimDue exact.
	Checked bool `json:"checked,omitempty"`

	Bytes       int64 `json:"bytes,omitempty"`
	Replicas    int64 `json:"replicas,omitempty"`
	Compacted   bool  `json:"compacted,omitempty"`
	Uncompacted int64 `json:"uncompacted,omitempty"` // bytes
	UnusedSince int64 `json:"unusedSince,omitempty"`
	EndOffset   int64 `json:"endOffset,omitempty"` // for the lag of Kafka's groups

	// ReadByOffset says that the topic is never deleted as inactive. Kafka is what it knew of Kafka's readers.
	ReadByOffset bool                 `json:"readByOffset,omitempty"`
	Kafka        kafkareaders.Summary `json:"kafka,omitzero"`

	// TrimDue is when the oldest ledger can be deleted, as long as Retention is in force.
	TrimDue   int64     `json:"trimDue,omitempty"`
	Retention Retention `json:"retention,omitzero"`

	// OffloadDue is when a ledger goes to a store or leaves the bookies, as long as Offload is in force.
	OffloadDue     int64         `json:"offloadDue,omitempty"`
	Offload        offload.Rules `json:"offload,omitzero"`
	CopiedBytes    int64         `json:"copiedBytes,omitempty"`
	StoreOnlyBytes int64         `json:"storeOnlyBytes,omitempty"`

	Subscriptions map[string]SubscriptionSummary `json:"subscriptions,omitempty"`
	Replicators   map[string]SubscriptionSummary `json:"replicators,omitempty"` // by cluster
}

// Retention is what keeps the messages that all subscriptions have acknowledged.
type Retention struct {
	Time       time.Duration `json:"time,omitempty"`
	Bytes      int64         `json:"bytes,omitempty"`
	Compaction bool          `json:"compaction,omitempty"` // there is a threshold
}

// SubscriptionSummary is a durable subscription in a Summary.
type SubscriptionSummary struct {
	// IdleSince is 0 if consumers were connected. Their time does not run while the cluster is down and they cannot return.
	IdleSince    int64 `json:"idleSince,omitempty"`
	Backlog      int64 `json:"backlog,omitempty"` // entries
	BacklogBytes int64 `json:"backlogBytes,omitempty"`
	OldestStored int64 `json:"oldestStored,omitempty"`
	// ShareLag is nil unless the subscription is a share group's. It counts records.
	ShareLag *int64 `json:"shareLag,omitempty"`
	// These are as in topicstats.ShareGroup.
	DeadLettersWaiting   int64 `json:"deadLettersWaiting,omitempty"`
	BytesBeyondRetention int64 `json:"bytesBeyondRetention,omitempty"`

	share      *topicstats.ShareGroup
	first      ledger.Position
	replicator bool
}

// DecodeSummary returns the summary in the value of a topic's key, or nil if it has none.
func DecodeSummary(value []byte) *Summary {
	var info struct{ Summary *Summary }
	if json.Unmarshal(value, &info) != nil {
		return nil
	}
	return info.Summary
}

// Summary returns what Close has stored, or nil.
func (t *Topic) Summary() *Summary {
	if t.state != ended || t.closing.lost != nil {
		return nil
	}
	return t.closing.summary
}

// removalPoll is how often Enforce looks whether the subscriptions that it has expired are gone.
const removalPoll = 5 * time.Millisecond

// Enforce applies TTL, subscription expiry, quotas and retention now, without waiting for their next checks. done runs on the
// topic's executor.
func (t *Topic) Enforce(done func(error)) {
	if _, err := t.managedLedger(); err != nil {
		done(err)
		return
	}
	b, uses := &t.backlog, t.usage.count
	steps := []func(func(error)){b.expireSubscriptions, b.CheckQuotas, b.expireShares, t.Trim, t.measureGroups}
	if b.rules.TTL > 0 {
		steps = slices.Insert(steps, 1, b.checkTTL)
	}
	steps = append(steps, t.managed.AwaitEstimates) // for the summary, if the last owner has crashed
	var next func(error)
	next = func(err error) {
		if err = cmp.Or(err, t.ready()); err != nil || len(steps) == 0 {
			t.usage.enforced, t.usage.enforcedAt = err == nil, uses
			done(err)
			return
		}
		step := steps[0]
		steps = steps[1:]
		if !t.subs.allOpen() { // an expired subscription keeps its ledgers until it is removed
			t.exec.After(removalPoll, executor.Func(func() {
				steps = slices.Insert(steps, 0, step)
				next(nil)
			}))
			return
		}
		step(next)
	}
	next(nil)
}

// resumePeriods continues the periods of inactivity that had begun before the topic was closed. The subscriptions have not run
// yet.
func (t *Topic) resumePeriods() {
	var before Summary
	if t.managed == nil {
		return
	}
	if json.Unmarshal(t.managed.Summary(), &before) != nil {
		t.kafka.Resume(nil)
		return
	}
	t.kafka.Resume(&before.Kafka)
	if before.UnusedSince != 0 {
		t.usage.since = time.UnixMilli(before.UnusedSince)
	}
	for _, s := range t.subs.list(false) {
		if since := before.Subscriptions[s.Name()].IdleSince; since != 0 {
			s.Executor().PostFunc(func() { s.SetIdleSince(time.UnixMilli(since)) })
		}
	}
}

// beginSummary notes what needs open cursors.
func (t *Topic) beginSummary() {
	m, u := t.managed, &t.usage
	if m == nil || !u.opened {
		return
	}
	s := &Summary{Checked: u.enforced && u.enforcedAt == u.count, Subscriptions: map[string]SubscriptionSummary{}}
	s.Retention.Time, s.Retention.Bytes = m.Retention()
	s.Retention.Compaction = t.opts.CompactionThreshold > 0
	due, ok := m.TrimDue()
	if ok {
		due, ok = t.kafka.TrimDue(due)
	}
	if ok {
		s.TrimDue = due.UnixMilli()
	}
	t.summarizeOffload(s)
	s.ReadByOffset, s.Kafka = t.mayHaveGivenOffsets(), t.kafka.Summary()
	if t.env.Groups != nil {
		s.Kafka.TopicID = t.env.Groups.TopicID()
	}
	if u.count == u.seen {
		s.UnusedSince = topicstats.Millis(u.since)
	}
	t.closing.summary = s
}

// summarize runs on the subscription's executor.
func summarize(s *subscription.Subscription) SubscriptionSummary {
	b := s.Backlog()
	var share *topicstats.ShareGroup
	if p := s.Share(); p != nil {
		share = p.Figures()
	}
	return SubscriptionSummary{
		IdleSince: topicstats.Millis(s.IdleSince()), Backlog: b.Entries, BacklogBytes: b.Bytes, first: b.First,
		replicator: s.IsReplicator(), share: share,
	}
}

// storeSummary hands the summary to the log, when the subscriptions have added theirs.
func (t *Topic) storeSummary() {
	m, s := t.managed, t.closing.summary
	if s == nil || t.closing.remove || t.closing.lost != nil {
		t.closing.summary = nil
		return
	}
	for name, sub := range s.Subscriptions {
		if sub.Backlog > 0 {
			sub.OldestStored = topicstats.Millis(m.StoredAt(sub.first))
		}
		if sub.share != nil {
			sub.ShareLag = new(sub.share.Lag(t.endOfMessages(), sub.Backlog, t.gaps()))
			sub.DeadLettersWaiting = sub.share.DeadLettersWaiting
		}
		if sub.share != nil && *sub.ShareLag > 0 {
			sub.BytesBeyondRetention = t.bytesBeyondRetention(sub.BacklogBytes)
		}
		s.Subscriptions[name] = sub
		cluster, _ := naming.ClusterOfSubscription(name)
		if sub.replicator {
			sub.IdleSince = 0
			if s.Replicators == nil {
				s.Replicators = map[string]SubscriptionSummary{}
			}
			s.Replicators[cluster] = sub
			delete(s.Subscriptions, name)
		}
	}
	stats := m.Stats()
	s.Bytes = max(stats.Bytes, stats.Entries) // a topic whose size is not known yet must not pass for empty
	s.Replicas = m.Activity(time.Now()).Replicas
	if t.offsets != nil {
		s.EndOffset = t.offsets.endOfMessages()
	}
	s.Uncompacted = s.Bytes
	if m.Compacted() != nil {
		s.Compacted, s.Uncompacted = true, m.BytesAfter(m.Compacted().Horizon)
	}
	if value, err := json.Marshal(s); err == nil && len(value) <= maxSummary {
		m.SetSummary(value)
	}
}

// maxSummary leaves room for the ledger list in the same value. It is enough for 10,000 subscriptions.
const maxSummary = 2 << 20
