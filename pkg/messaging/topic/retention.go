package topic

import (
	"time"

	"geminga/pkg/messaging/subscription"
)

// SetRetention sets how long, and up to what size, messages that no subscription needs are kept. Negative: no limit.
func (t *Topic) SetRetention(age time.Duration, bytes int64) {
	if m, err := t.managedLedger(); err == nil {
		m.SetRetention(age, bytes)
	}
}

// Trim deletes the ledgers that neither a subscription nor retention keeps. done runs on the topic's executor.
func (t *Topic) Trim(done func(error)) {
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
func (t *Topic) Truncate(done func(error)) {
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
