package topic

import (
	"fmt"
	"time"

	"geminga/pkg/storage/ledger"
	"geminga/pkg/topics/subscription"
)

// These methods move cursors. Every done runs when the change is stored.

// MessagePosition is an entry, or a message of a batch, at which a request starts or ends.
type MessagePosition struct {
	Position   ledger.Position
	BatchIndex int32 // negative: the whole entry
	Excluded   bool
}

// Reset is Consumer.Seek for an administrator. Delivery continues at the position, or after it if it is excluded.
func (a *Subscriptions) Reset(name string, at MessagePosition, done func(error)) {
	a.finder.findBoundary(at, at.Excluded, func(p ledger.Position, passed, of int32) {
		a.subs.forNamed(name, func(s *subscription.Subscription, done func(error)) { s.Reset(p, passed, of, done) }, done)
	}, done)
}

// ResetToTime is Consumer.SeekTime for an administrator.
func (a *Subscriptions) ResetToTime(name string, millis int64, done func(error)) {
	a.finder.FindTime(millis, func(p ledger.Position, err error) {
		if err != nil {
			done(err)
			return
		}
		a.Reset(name, MessagePosition{Position: p, BatchIndex: -1}, done)
	})
}

// ExpireTo skips the messages up to a position, including it unless it is excluded. It skips only whole batches.
func (a *Subscriptions) ExpireTo(name string, at MessagePosition, done func(error)) {
	a.finder.findBoundary(at, !at.Excluded, func(p ledger.Position, _, _ int32) {
		a.subs.forNamed(name, func(s *subscription.Subscription, done func(error)) {
			if last := a.managed.LastConfirmed(); last.Less(at.Position) && at.Position != ledger.Latest {
				done(fmt.Errorf("%w: %s is behind the last message, %s", ErrNothingToExpire, at.Position, last))
				return
			}
			to := p.Preceding()
			if floor := a.managed.Floor(to); floor.Less(to) { // else it is trimmed, and compacted messages may follow it
				to = floor
			}
			s.ExpireTo(to, done)
		}, done)
	}, done)
}

// Skip acknowledges the first n entries of a subscription's backlog, or of all durable ones for "". Consumers stay connected
// and keep what they have received.
func (a *Subscriptions) Skip(name string, n int64, done func(error)) {
	a.subs.forNamed(name, func(s *subscription.Subscription, done func(error)) { s.Skip(n, done) }, done)
}

// Expire skips the messages older than age in a subscription, or in all durable ones for "".
func (a *Subscriptions) Expire(name string, age time.Duration, done func(error)) {
	subs, err := a.subs.namedPersistent(name)
	if err != nil {
		done(err)
		return
	}
	a.subs.forEach(subs, func(s *subscription.Subscription, done func(error)) {
		if name != "" && s.Backlog().Entries == 0 {
			done(fmt.Errorf("%w: %q has no backlog", ErrNothingToExpire, name))
			return
		}
		done(nil)
	}, func(err error) {
		if err != nil {
			done(err)
			return
		}
		a.backlog.expireOlder(subs, age, func(_ bool, err error) { done(err) })
	})
}
