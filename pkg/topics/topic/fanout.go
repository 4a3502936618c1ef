package topic

import (
	"cmp"
	"fmt"

	"geminga/pkg/messaging/refusal"
	"geminga/pkg/topics/subscription"
)

// These functions run a request on the executors of subscriptions, and bring the results back to the topic's.

// collect calls do for each subscription, then done with the results and the first error. A subscription that has ended
// meanwhile has no result.
func collect[T any](
	ss *subscriptionSet, subs []*subscription.Subscription, do func(*subscription.Subscription, func(T, error)),
	done func(map[*subscription.Subscription]T, error),
) {
	results, waiting := make(map[*subscription.Subscription]T, len(subs)), len(subs)+1
	var failed error
	finish := func() {
		waiting--
		if waiting == 0 {
			done(results, cmp.Or(ss.ready(), failed))
		}
	}
	for _, s := range subs {
		s.Executor().PostFunc(func() {
			if s.Ended() {
				ss.exec.PostFunc(finish)
				return
			}
			do(s, func(v T, err error) {
				ended := s.Ended()
				ss.exec.PostFunc(func() {
					if !ended {
						results[s], failed = v, cmp.Or(failed, err)
					}
					finish()
				})
			})
		})
	}
	finish()
}

// collectOne is collect for the subscription with a name.
func collectOne[T any](
	ss *subscriptionSet, name string, do func(*subscription.Subscription, func(T, error)), done func(T, error),
) {
	var none T
	missing := fmt.Errorf("%q of %s: %w", name, ss.fullName, refusal.ErrNoSubscription)
	subs, err := ss.named(name)
	if err != nil || name == "" {
		done(none, cmp.Or(err, missing))
		return
	}
	collect(ss, subs, do, func(results map[*subscription.Subscription]T, err error) {
		if len(results) == 0 {
			err = cmp.Or(err, missing)
		}
		done(results[subs[0]], err)
	})
}

// forEach is collect without results.
func (ss *subscriptionSet) forEach(
	subs []*subscription.Subscription, do func(*subscription.Subscription, func(error)), done func(error),
) {
	collect(ss, subs, func(s *subscription.Subscription, done func(struct{}, error)) {
		do(s, func(err error) { done(struct{}{}, err) })
	}, func(_ map[*subscription.Subscription]struct{}, err error) { done(err) })
}

// forNamed is forEach for the subscriptions that namedPersistent returns.
func (ss *subscriptionSet) forNamed(name string, do func(*subscription.Subscription, func(error)), done func(error)) {
	subs, err := ss.namedPersistent(name)
	if err != nil {
		done(err)
		return
	}
	ss.forEach(subs, do, done)
}
