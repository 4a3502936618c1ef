package topic

import "time"

// usage is the state of UnusedFor.
type usage struct {
	count uint64    // requests for a producer, consumer or subscription, and those of Kafka's clients
	since time.Time // of the first call that found the topic unused; zero: the last call found it in use
	seen  uint64    // count at that call

	opened     bool   // the topic has been recovered
	enforced   bool   // Enforce has succeeded…
	enforcedAt uint64 // …at this count
}

// Idle reports that the topic has no clients and no work under way. uses grows whenever a client comes.
func (t *Topic) Idle() (idle bool, uses uint64) {
	t.exec.AssertCurrent()
	t.countOffsetReads()
	return t.idle() && !t.txns.hasOpen() && !t.compaction.busy() && !t.offload.Busy(), t.usage.count
}

// UnusedFor gives done the time since the first call of an unbroken series that found the topic unused; 0 if it is in use.
// A topic is unused without producers, consumers, open transactions and subscriptions; with caughtUp, subscriptions without a
// backlog do not count. One that Kafka's clients have used is never unused. done runs on the topic's executor, so no client can
// connect before it returns.
func (t *Topic) UnusedFor(caughtUp bool, done func(time.Duration)) {
	t.exec.AssertCurrent()
	t.countOffsetReads()
	u := &t.usage
	if !t.idle() || t.txns.hasOpen() || t.compaction.retainsMessages() || t.isReadByOffset() || t.subs.ofClients() > 0 && !caughtUp {
		u.since = time.Time{}
		done(0)
		return
	}
	count, waiting, backlog := u.count, 1, int64(0)
	finish := func() {
		waiting--
		if waiting > 0 {
			return
		}
		t.countOffsetReads()
		now := time.Now()
		if backlog > 0 || u.count != count || !t.idle() || t.state != running {
			u.since = time.Time{}
			done(0)
			return
		}
		if u.since.IsZero() || u.count != u.seen {
			u.since, u.seen = now, u.count
		}
		done(now.Sub(u.since))
	}
	for _, s := range t.subs.slots {
		waiting++
		s.sub.Executor().PostFunc(func() {
			n := s.sub.BacklogEntries()
			t.exec.PostFunc(func() {
				backlog += n
				finish()
			})
		})
	}
	finish()
}
