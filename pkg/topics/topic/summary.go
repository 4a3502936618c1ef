package topic

import (
	"encoding/json"
	"time"

	"geminga/pkg/backups/offload"
	"geminga/pkg/kafkalog/kafkareaders"
	"geminga/pkg/messaging/naming"
	"geminga/pkg/storage/ledger"
	"geminga/pkg/topics/subscription"
	"geminga/pkg/topics/topicstats"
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

// summarizer writes the Summary when the topic closes, and reads the previous owner's when it opens.
type summarizer struct {
	*core
	subs    *subscriptionSet
	kafka   *KafkaLog
	usage   *Usage
	trimmer *Trimmer
	offload *Offloader

	resumed bool     // the topic has been recovered; else it has nothing to summarize
	summary *Summary // from begin on; nil: none is stored
}

// resumePeriods continues the periods of inactivity that had begun before the topic was closed. The subscriptions have not run
// yet.
func (sm *summarizer) resumePeriods() {
	var before Summary
	sm.resumed = true
	if sm.managed == nil {
		return
	}
	if json.Unmarshal(sm.managed.Summary(), &before) != nil {
		sm.kafka.readers.Resume(nil)
		return
	}
	sm.kafka.readers.Resume(&before.Kafka)
	if before.UnusedSince != 0 {
		sm.usage.since = time.UnixMilli(before.UnusedSince)
	}
	for _, s := range sm.subs.list(false) {
		if since := before.Subscriptions[s.Name()].IdleSince; since != 0 {
			s.Executor().PostFunc(func() { s.SetIdleSince(time.UnixMilli(since)) })
		}
	}
}

// begin notes what needs open cursors.
func (sm *summarizer) begin() {
	m := sm.managed
	if m == nil || !sm.resumed {
		return
	}
	s := &Summary{Checked: sm.trimmer.enforcedLast(), Subscriptions: map[string]SubscriptionSummary{}}
	s.Retention.Time, s.Retention.Bytes = m.Retention()
	s.Retention.Compaction = sm.opts.CompactionThreshold > 0
	due, ok := m.TrimDue()
	if ok {
		due, ok = sm.kafka.readers.TrimDue(due)
	}
	if ok {
		s.TrimDue = due.UnixMilli()
	}
	sm.offload.summarize(s)
	s.ReadByOffset, s.Kafka = sm.kafka.mayHaveGivenOffsets(), sm.kafka.readers.Summary()
	if sm.kafka.groups != nil {
		s.Kafka.TopicID = sm.kafka.groups.TopicID()
	}
	s.UnusedSince = topicstats.Millis(sm.usage.unusedSince())
	sm.summary = s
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

// add takes the summary of a subscription that has been closed.
func (sm *summarizer) add(s *subscription.Subscription, summary SubscriptionSummary) {
	if sm.summary != nil && s.Durable() {
		sm.summary.Subscriptions[s.Name()] = summary
	}
}

func (sm *summarizer) discard() { sm.summary = nil }

// store hands the summary to the log, when the subscriptions have added theirs.
func (sm *summarizer) store() {
	m, s := sm.managed, sm.summary
	if s == nil {
		return
	}
	for name, sub := range s.Subscriptions {
		if sub.Backlog > 0 {
			sub.OldestStored = topicstats.Millis(m.StoredAt(sub.first))
		}
		if sub.share != nil {
			sub.ShareLag = new(sub.share.Lag(sm.kafka.endOfMessages(), sub.Backlog, sm.gaps()))
			sub.DeadLettersWaiting = sub.share.DeadLettersWaiting
		}
		if sub.share != nil && *sub.ShareLag > 0 {
			sub.BytesBeyondRetention = sm.bytesBeyondRetention(sub.BacklogBytes)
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
	if sm.kafka.offsets != nil {
		s.EndOffset = sm.kafka.offsets.endOfMessages()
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
