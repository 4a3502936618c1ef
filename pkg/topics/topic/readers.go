package topic

import (
	"strconv"
	"time"

	"geminga/pkg/kafkalog/kafkareaders"
	"geminga/pkg/storage/ledger"
	"geminga/pkg/topics/subscription"
)

// A topic has two kinds of readers: its subscriptions, and Kafka's groups and fetchers. Whoever must know who reads asks the
// functions in this file, which answer for both. Trimming has the cursors of the first kind, and asks Keeper.Readers for the
// second.

// KafkaGroups are the groups that read a topic by Kafka's protocol.
type KafkaGroups interface {
	kafkareaders.Groups
	// TopicID returns Kafka's id of the whole topic, or nil if that is not known.
	TopicID() []byte
}

func (k *KafkaLog) setUpReaders() {
	if k.managed == nil {
		return
	}
	k.readers = kafkareaders.New(kafkareaders.Env{
		Exec: k.exec, Managed: k.managed, Groups: k.groups, EndOfMessages: k.endOfMessages,
		End:   func() int64 { return k.offsets.tail.End },
		Rules: func() kafkareaders.Rules { return k.opts.Backlog.ForKafka() },
	})
	k.readers.Fetchers.SetHold(k.opts.Backlog.FetchHold)
}

// ForKafka returns what the rules let Kafka's readers keep.
func (r *BacklogRules) ForKafka() kafkareaders.Rules {
	rules := kafkareaders.Rules{Ignored: r.KafkaRetention, MaxAge: max(0, r.TTL)}
	if age := time.Duration(r.AgeQuota.Limit) * time.Second; r.AgeQuota.evicts() && (rules.MaxAge == 0 || age < rules.MaxAge) {
		rules.MaxAge = age
	}
	if r.SizeQuota.evicts() {
		rules.MaxBytes = r.SizeQuota.Limit
	}
	return rules
}

// Fetchers returns the connections that read a persistent topic by Kafka's protocol, or nil. Any goroutine.
func (k *KafkaLog) Fetchers() *kafkareaders.Fetchers {
	if k.readers == nil {
		return nil
	}
	return &k.readers.Fetchers
}

// isReadByOffset reports that somebody may have an offset in the topic. Kafka's clients can store one anywhere, as Flink and
// Spark do. If the topic were deleted and made again, that offset would name another message.
func (k *KafkaLog) isReadByOffset() bool {
	return k.readers != nil && (k.mayHaveGivenOffsets() || k.readers.HasGroups())
}

// mayHaveGivenOffsets is true of a restored topic too, to which Kafka's clients may have come after the backup. A cluster that
// serves none of them deletes such a topic like any other.
func (k *KafkaLog) mayHaveGivenOffsets() bool {
	r := k.managed.Restored()
	restored := k.managed.AfterGaps() > 0 || r != nil && r.OffsetGap != nil // which may be 0
	return k.managed.OffsetsInUse() || restored && (k.opts.Offsets || k.hasOffsets())
}

// longestBacklog finds the durable subscription or the group whose backlog begins first. That backlog is both the largest and the
// oldest.
func (b *BacklogMonitor) longestBacklog(done func(reader string, first ledger.Position, found bool)) {
	b.longestOfSubscriptions(func(name string, longest subscription.Backlog) {
		if b.kafka == nil {
			done("", ledger.Position{}, false)
			return
		}
		b.kafka.LongestBacklog(func(group kafkareaders.Backlog, found bool) {
			if found && (longest.Entries == 0 || group.First.Less(longest.First)) {
				done("Kafka group "+strconv.Quote(group.Group), group.First, true)
				return
			}
			done("subscription "+strconv.Quote(name), longest.First, longest.Entries > 0)
		})
	})
}

// releaseGroups applies the TTL and the quotas that evict to Kafka's groups.
func (b *BacklogMonitor) releaseGroups(done func()) {
	if b.kafka == nil {
		done()
		return
	}
	b.kafka.Release(done)
}
