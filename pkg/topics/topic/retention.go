package topic

import (
	"cmp"
	"slices"
	"time"

	"geminga/pkg/kafkalog/kafkareaders"
	"geminga/pkg/sys/executor"
	"geminga/pkg/topics/dedup"
	"geminga/pkg/topics/subscription"
)

// Trimmer deletes a topic's old ledgers, by retention or on request. It runs on the topic's executor.
type Trimmer struct {
	*core
	subs    *subscriptionSet
	backlog *BacklogMonitor
	readers *kafkareaders.Set   // nil: not persistent
	dedup   *dedup.Deduplicator // nil: off

	enforced   bool   // Enforce has succeeded…
	enforcedAt uint64 // …at this count of uses
}

// SetRetention sets how long, and up to what size, messages that no subscription needs are kept. Negative: no limit.
func (t *Trimmer) SetRetention(age time.Duration, bytes int64) {
	if m, err := t.managedLedger(); err == nil {
		m.SetRetention(age, bytes)
	}
}

// Trim deletes the ledgers that neither a subscription nor retention keeps. done runs on the topic's executor.
func (t *Trimmer) Trim(done func(error)) {
	done = t.untilClosed(done)
	t.subs.forNamed("", (*subscription.Subscription).StoreCursor, func(err error) {
		if err != nil {
			done(err)
			return
		}
		t.dedup.SnapshotNow(func() { t.managed.Trim(func() { done(nil) }) })
	})
}

// Truncate clears all backlogs and deletes the messages, regardless of retention. done runs on the topic's executor.
func (t *Trimmer) Truncate(done func(error)) {
	m, err := t.managedLedger()
	if err != nil {
		done(err)
		return
	}
	done = t.untilClosed(done)
	m.Roll(func() {
		last, keep := m.LastConfirmed(), m.Stats().Current.ID
		t.subs.forEach(t.subs.list(true),
			func(s *subscription.Subscription, done func(error)) { s.SkipTo(last, done) }, func(err error) {
				if err != nil {
					done(err)
					return
				}
				m.DropCompacted(func() { t.dedup.SnapshotNow(func() { m.Truncate(keep, func() { done(nil) }) }) })
			})
	})
}

// KeepsNewMessages reports that a retention, a durable subscription or one of Kafka's groups would keep a new message.
func (t *Trimmer) KeepsNewMessages() bool {
	return t.managed != nil && (t.managed.Retains() || len(t.subs.list(false)) > 0 || t.readers.HasGroups())
}

// removalPoll is how often Enforce looks whether the subscriptions that it has expired are gone.
const removalPoll = 5 * time.Millisecond

// Enforce applies TTL, subscription expiry, quotas and retention now, without waiting for their next checks. done runs on the
// topic's executor.
func (t *Trimmer) Enforce(done func(error)) {
	if _, err := t.managedLedger(); err != nil {
		done(err)
		return
	}
	b, uses := t.backlog, t.uses
	steps := []func(func(error)){b.expireSubscriptions, b.CheckQuotas, b.expireShares, t.Trim, t.measureGroups}
	if b.rules.TTL > 0 {
		steps = slices.Insert(steps, 1, b.checkTTL)
	}
	steps = append(steps, t.managed.AwaitEstimates) // for the summary, if the last owner has crashed
	var next func(error)
	next = func(err error) {
		if err = cmp.Or(err, t.ready()); err != nil || len(steps) == 0 {
			t.enforced, t.enforcedAt = err == nil, uses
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

// enforcedLast reports that no client has come since Enforce last succeeded.
func (t *Trimmer) enforcedLast() bool { return t.enforced && t.enforcedAt == t.uses }

// measureGroups finds the sizes of the groups' backlogs, for the summary.
func (t *Trimmer) measureGroups(done func(error)) { t.readers.Measure(func() { done(nil) }) }
