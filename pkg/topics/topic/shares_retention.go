package topic

import (
	"slices"

	"geminga/pkg/topics/subscription"
)

// Like any subscription, a share group keeps what it has not finished. Kafka's users expect that retention deletes it all the same,
// so the stats say how much a group keeps beyond the retention, and BacklogRules.RetentionOverShares lets retention win.

// expireShares moves the share groups past the entries that retention no longer keeps.
func (b *BacklogMonitor) expireShares(done func(error)) {
	shares := slices.DeleteFunc(b.subs.list(false), func(s *subscription.Subscription) bool { return s.Share() == nil })
	if !b.rules.RetentionOverShares || len(shares) == 0 {
		done(nil)
		return
	}
	last, found := b.managed.BeyondRetention()
	if !found {
		done(nil)
		return
	}
	b.subs.forEach(shares, func(s *subscription.Subscription, done func(error)) {
		s.ExpireBacklog(last, func(_ bool, err error) { done(err) })
	}, done)
}
