package topic

import (
	"time"

	"geminga/pkg/backups/offload"
)

// Usage tells whether clients use a topic, and for how long none has. It runs on the topic's executor.
type Usage struct {
	*core
	producers  *producerSet
	publisher  *publisher
	subs       *subscriptionSet
	kafka      *KafkaLog
	txns       *Transactions
	compaction *CompactionTracker
	offload    *offload.Tracker

	since time.Time // of the first call of UnusedFor that found the topic unused; zero: the last call found it in use
	seen  uint64    // core.uses at that call
}

// InUse reports that producers or consumers of either protocol are connected, or that members of a group subscribe to the topic.
func (u *Usage) InUse() bool {
	return u.producers.len() > 0 || u.subs.hasConsumers() || u.kafka.readers != nil && u.kafka.readers.InUse()
}

// idle reports that nothing is connected and nothing is in flight.
func (u *Usage) idle() bool {
	return len(u.producers.byName) == 0 && u.publisher.idle() && !u.subs.hasConsumers()
}

// Idle reports that the topic has no clients and no work under way. uses grows whenever a client comes.
func (u *Usage) Idle() (idle bool, uses uint64) {
	u.exec.AssertCurrent()
	u.kafka.countOffsetReads()
	return u.idle() && !u.txns.hasOpen() && !u.compaction.busy() && !u.offload.Busy(), u.uses
}

// UnusedFor gives done the time since the first call of an unbroken series that found the topic unused; 0 if it is in use.
// A topic is unused without producers, consumers, open transactions and subscriptions; with caughtUp, subscriptions without a
// backlog do not count. One that Kafka's clients have used is never unused. done runs on the topic's executor, so no client can
// connect before it returns.
func (u *Usage) UnusedFor(caughtUp bool, done func(time.Duration)) {
	u.exec.AssertCurrent()
	u.kafka.countOffsetReads()
	if !u.idle() || u.txns.hasOpen() || u.compaction.retainsMessages() || u.kafka.isReadByOffset() || u.subs.ofClients() > 0 && !caughtUp {
		u.since = time.Time{}
		done(0)
		return
	}
	count, waiting, backlog := u.uses, 1, int64(0)
	finish := func() {
		waiting--
		if waiting > 0 {
			return
		}
		u.kafka.countOffsetReads()
		now := time.Now()
		if backlog > 0 || u.uses != count || !u.idle() || u.phase != running {
			u.since = time.Time{}
			done(0)
			return
		}
		if u.since.IsZero() || u.uses != u.seen {
			u.since, u.seen = now, u.uses
		}
		done(now.Sub(u.since))
	}
	for _, s := range u.subs.slots {
		waiting++
		s.sub.Executor().PostFunc(func() {
			n := s.sub.BacklogEntries()
			u.exec.PostFunc(func() {
				backlog += n
				finish()
			})
		})
	}
	finish()
}

// unusedSince returns the start of the current period without clients, or the zero time.
func (u *Usage) unusedSince() time.Time {
	if u.uses != u.seen {
		return time.Time{}
	}
	return u.since
}
