package topic

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"geminga/pkg/ledger"
	"geminga/pkg/series"
)

// ErrNothingToExpire says that a subscription has no backlog, or a topic no such position.
var ErrNothingToExpire = errors.New("nothing to expire")

// expiry counts the entries that a subscription has lost for their age.
type expiry struct {
	expired series.Meter
	last    time.Time
}

func (s *subscription) expireTo(p ledger.Position, done func(error)) {
	if n := s.managed.BacklogTo(p); n > 0 {
		m, now := s.topic.managed, time.Now()
		s.expiry.expired.Add(now, n, max(0, s.backlog().bytes-m.BytesAfter(p)))
		s.expiry.last = now
	}
	s.skipTo(p, done)
}

// Expire skips the messages of a subscription that are older than age; of all durable ones for "". done on the topic's
// executor.
func (t *Topic) Expire(name string, age time.Duration, done func(error)) {
	(&expiryRun{t: t, wanted: func() bool { return true }, done: done}).begin(name, age)
}

// expiryRun skips old messages. Publish times need not ascend, so halving could pass over a young message. Instead, ledgers
// that were closed long enough ago go unread, and the rest is read up to the first young entry: once for all subscriptions
// that stand before that one.
type expiryRun struct {
	t      *Topic
	wanted func() bool // the policy is still the same
	done   func(error)

	before   time.Time
	backlogs map[*subscription]backlog
	left     []*subscription // by their first entries
	moved    bool
}

func (x *expiryRun) begin(name string, age time.Duration) {
	subs, err := x.t.subs.namedPersistent(name)
	if err != nil {
		x.done(err)
		return
	}
	x.before = time.Now().Add(-age)
	collect(&x.t.subs, subs, func(s *subscription, done func(backlog, error)) { done(s.backlog(), nil) }, func(all map[*subscription]backlog, err error) {
		maps.DeleteFunc(all, func(_ *subscription, b backlog) bool { return b.entries == 0 })
		if err == nil && name != "" && len(all) == 0 {
			err = fmt.Errorf("%w: %q has no backlog", ErrNothingToExpire, name)
		}
		x.backlogs = all
		x.left = slices.SortedFunc(maps.Keys(all), func(a, b *subscription) int { return all[a].first.Compare(all[b].first) })
		x.next(err)
	})
}

// next reads on from the slowest subscription that is left.
func (x *expiryRun) next(err error) {
	if err != nil || len(x.left) == 0 {
		x.done(err)
		return
	}
	t, from := x.t, x.backlogs[x.left[0]].first
	to := preceding(from)
	if old := t.managed.StoredBefore(x.before); to.Less(old) {
		to = old
	}
	t.managed.Scan(t.exec, t.managed.Next(to), func(e ledger.Entry) bool {
		old := publishTime(e.Payload.Data) < x.before.UnixMilli()
		if old {
			to = e.Position
		}
		return old && t.state == running && x.wanted()
	}, func(err error) { x.skip(from, to, err) })
}

// skip moves the subscriptions that stand among the entries from and to, which are old.
func (x *expiryRun) skip(from, to ledger.Position, unread error) {
	if err := x.t.ready(); err != nil || !x.wanted() {
		x.done(err)
		return
	}
	n, young := 1, x.t.managed.Next(to)
	for n < len(x.left) && !young.Less(x.backlogs[x.left[n]].first) {
		n++
	}
	subs := x.left[:n]
	x.left, x.moved = x.left[n:], x.moved || !to.Less(from)
	x.t.subs.forEach(subs, func(s *subscription, done func(error)) {
		if first := s.backlog().first; first.Less(from) || to.Less(first) { // a seek may have gone back to unseen entries
			done(nil)
			return
		}
		s.expireTo(to, done)
	}, func(err error) { x.next(cmp.Or(unread, err)) })
}

func preceding(p ledger.Position) ledger.Position {
	return ledger.Position{Ledger: p.Ledger, Entry: max(p.Entry-1, ledger.NoEntry)}
}

func (t *Topic) checkTTL(done func(error)) {
	ttl := t.opts.Backlog.TTL
	(&expiryRun{t: t, wanted: func() bool { return t.opts.Backlog.TTL == ttl }, done: done}).begin("", ttl)
}

// checkSubscriptions deletes the durable subscriptions that have had no consumer for SubscriptionExpiration.
func (t *Topic) checkSubscriptions(done func(error)) {
	t.subs.forEach(t.subs.list(false), func(s *subscription, done func(error)) {
		limit, idle := s.opts.Backlog.SubscriptionExpiration, time.Since(s.lastActive)
		if limit > 0 && idle >= limit && len(s.consumers) == 0 && !s.seeking {
			s.log.Info("subscription expired", "idle", idle, "backlog", s.cursor.Backlog())
			s.endAndRemove()
		}
		done(nil)
	}, done)
}
