package topic

import (
	"errors"
	"maps"
	"slices"
	"time"

	"geminga/pkg/topics/subscription"
)

// ErrNothingToExpire says that a subscription has no backlog, or a topic no such position.
var ErrNothingToExpire = errors.New("nothing to expire")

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
	limit := b.rules.SubscriptionExpiration
	b.subs.forEach(b.subs.list(false), func(s *subscription.Subscription, done func(error)) {
		s.ExpireIfIdle(limit)
		done(nil)
	}, done)
}

// expireOlder skips the messages that were stored at least age ago, and tells done whether there were any. Publish times do not
// count, because a producer's clock may be wrong.
func (b *BacklogMonitor) expireOlder(subs []*subscription.Subscription, age time.Duration, done func(moved bool, err error)) {
	to := b.managed.StoredBy(time.Now().Add(-age))
	collect(b.subs, subs, func(s *subscription.Subscription, done func(bool, error)) {
		s.ExpireBacklog(to, done)
	}, func(moved map[*subscription.Subscription]bool, err error) {
		done(slices.Contains(slices.Collect(maps.Values(moved)), true), err)
	})
}
