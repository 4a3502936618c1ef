package topic

import (
	"errors"
	"maps"
	"slices"
	"time"

	"geminga/pkg/storage/ledger"
)

// ErrNothingToExpire says that a subscription has no backlog, or a topic no such position.
var ErrNothingToExpire = errors.New("nothing to expire")

func (s *subscription) expireTo(p ledger.Position, done func(error)) {
	s.backlog.countExpired(s.skippable(p))
	s.skipTo(p, done)
}

func (b *BacklogMonitor) checkTTL(done func(error)) {
	b.expireOlder(b.subs.list(false), b.rules.TTL, func(_ bool, err error) {
		b.releaseGroups(func() { done(err) })
	})
}

// returnTime is how long after the opening of a topic no subscription expires: a consumer that has opened it is about to connect.
const returnTime = 5 * time.Second

func (b *BacklogMonitor) checkSubscriptions(done func(error)) {
	if time.Since(b.opened) < returnTime {
		done(nil)
		return
	}
	b.expireSubscriptions(done)
}

// expireSubscriptions deletes the durable subscriptions that have had no consumer for SubscriptionExpiration.
func (b *BacklogMonitor) expireSubscriptions(done func(error)) {
	b.subs.forEach(b.subs.list(false), func(s *subscription, done func(error)) {
		limit, idle := s.opts.Backlog.SubscriptionExpiration, time.Since(s.lastActive)
		if limit > 0 && idle >= limit && len(s.dispatcher.consumers) == 0 && !s.seeking && !s.replicator && !s.dispatcher.txns.any() {
			s.log.Info("subscription expired", "idle", idle, "backlog", s.cursor.Backlog())
			s.endAndRemove()
		}
		done(nil)
	}, done)
}

// expireOlder skips the messages that were stored at least age ago, and tells done whether there were any. Publish times do not
// count, because a producer's clock may be wrong.
func (b *BacklogMonitor) expireOlder(subs []*subscription, age time.Duration, done func(moved bool, err error)) {
	to := b.managed.StoredBy(time.Now().Add(-age))
	collect(b.subs, subs, func(s *subscription, done func(bool, error)) {
		if left := s.backlog.measure(); left.entries == 0 || s.skippable(to).Less(left.first) {
			done(false, nil)
			return
		}
		s.expireTo(to, func(err error) { done(true, err) })
	}, func(moved map[*subscription]bool, err error) {
		done(slices.Contains(slices.Collect(maps.Values(moved)), true), err)
	})
}

func preceding(p ledger.Position) ledger.Position {
	return ledger.Position{Ledger: p.Ledger, Entry: max(p.Entry-1, ledger.NoEntry)}
}
