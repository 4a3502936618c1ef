package topic

import (
	"cmp"
	"fmt"

	"geminga/pkg/messaging/managedledger/cursor"
	"geminga/pkg/messaging/naming"
	"geminga/pkg/messaging/refusal"
	"geminga/pkg/messaging/subscription"
	"geminga/pkg/storage/ledger"
)

// Subscribe connects a consumer, creating the subscription if there is none. done is called once, on the executor of the
// topic or of the subscription. Nothing is delivered before the consumer's first Flow.
func (t *Topic) Subscribe(r subscription.Request, done func(*subscription.Consumer, error)) {
	if err := t.checkSubscribe(&r); err != nil {
		done(nil, err)
		return
	}
	t.usage.count++
	r.Durable = r.Durable && t.name.IsPersistent()
	s := t.subs.slots[r.Subscription]
	if s == nil && r.Durable && r.Existing {
		done(nil, fmt.Errorf("%q: %w", r.Subscription, refusal.ErrNoSubscription))
		return
	}
	if s == nil && r.StartTime != 0 && t.name.IsPersistent() {
		t.subscribeAtTime(r, done)
		return
	}
	if s == nil {
		if err := t.subs.checkLimit(t.opts.MaxSubscriptionsPerTopic); err != nil {
			done(nil, err)
			return
		}
		s = t.subs.open(cursor.Options{Name: r.Subscription, Durable: r.Durable, Initial: r.Start, Properties: r.Properties})
	}
	if s.durable != r.Durable {
		done(nil, fmt.Errorf("%q is a subscription with durable=%t: %w", s.name, s.durable, refusal.ErrNotAllowed))
		return
	}
	if s.state != slotOpen {
		s.await(func() { t.Subscribe(r, done) }, func(err error) { done(nil, err) })
		return
	}
	s.sub.Executor().PostFunc(func() { s.sub.Connect(r, done) })
}

func (t *Topic) checkSubscribe(r *subscription.Request) error {
	switch {
	case r.Type > subscription.KeyShared:
		return fmt.Errorf("subscription type %d: %w", r.Type, refusal.ErrBadRequest)
	case r.Subscription == "":
		return fmt.Errorf("empty subscription name: %w", refusal.ErrBadRequest)
	}
	return cmp.Or(t.checkNotReplicator(r.Subscription), t.ready())
}

// CreateSubscription creates a durable subscription without a consumer, unless it exists. done runs on the topic's executor.
func (t *Topic) CreateSubscription(name string, start ledger.Position, properties map[string]string, done func(error)) {
	t.createSubscription(cursor.Options{Name: name, Durable: true, Initial: start, Properties: properties},
		t.opts.MaxSubscriptionsPerTopic, done)
}

// CreateAdmittedSubscription is CreateSubscription for a segment, whose topic has checked the limit of subscriptions.
func (t *Topic) CreateAdmittedSubscription(name string, start ledger.Position, properties map[string]string, done func(error)) {
	t.createSubscription(cursor.Options{Name: name, Durable: true, Initial: start, Properties: properties}, 0, done)
}

func (t *Topic) createSubscription(o cursor.Options, limit int, done func(error)) {
	name := o.Name
	if err := cmp.Or(t.checkNotReplicator(name), t.ready()); err != nil {
		done(err)
		return
	}
	if !t.name.IsPersistent() {
		done(nil) // a subscription without consumers has no state
		return
	}
	t.usage.count++
	s := t.subs.slots[name]
	if s == nil {
		if err := t.subs.checkLimit(limit); err != nil {
			done(err)
			return
		}
		s = t.subs.open(o)
	}
	switch {
	case !s.durable:
		done(fmt.Errorf("%q is a subscription with durable=false: %w", name, refusal.ErrNotAllowed))
	case s.state == slotOpen:
		done(nil)
	default:
		s.await(func() { t.createSubscription(o, limit, done) }, done)
	}
}

// UnsubscribeRequest asks for the removal of a subscription.
type UnsubscribeRequest struct {
	Subscription string
	Consumer     *subscription.Consumer // the requester; nil: an administrator
	Force        bool                   // even if others are connected
}

// Unsubscribe deletes a subscription and its cursor. It fails if consumers other than the requester are connected; with
// Force they are closed. done runs on the topic's executor.
func (t *Topic) Unsubscribe(r UnsubscribeRequest, done func(error)) {
	if err := t.checkNotReplicator(r.Subscription); err != nil {
		done(err)
		return
	}
	t.unsubscribe(r, done)
}

func (t *Topic) unsubscribe(r UnsubscribeRequest, done func(error)) {
	if err := t.ready(); err != nil {
		done(err)
		return
	}
	s := t.subs.slots[r.Subscription]
	switch {
	case s == nil:
		if !t.dropCompacted(r.Subscription, done) {
			done(fmt.Errorf("%q: %w", r.Subscription, refusal.ErrNoSubscription))
		}
		return
	case s.state != slotOpen:
		s.await(func() { t.unsubscribe(r, done) }, done)
		return
	}
	s.sub.Executor().PostFunc(func() {
		err := s.sub.Unsubscribe(r.Consumer, r.Force)
		t.exec.PostFunc(func() {
			if err == nil && s.state != slotOpen {
				err = refusal.ErrNotReady // the topic is closing: the subscription stays
			}
			if err != nil {
				done(err)
				return
			}
			t.subs.remove(s, done)
		})
	})
}

// dropCompacted deletes the compacted ledger if the subscription to delete stands for it, and reports whether it does.
func (t *Topic) dropCompacted(name string, done func(error)) bool {
	if name != naming.CompactionSubscription || t.managed == nil || t.managed.Compacted() == nil {
		return false
	}
	done = t.untilClosed(done)
	t.managed.DropCompacted(func() { done(nil) })
	return true
}

// subscribeAtTime finds the entry of r.StartTime, then subscribes from there.
func (t *Topic) subscribeAtTime(r subscription.Request, done func(*subscription.Consumer, error)) {
	t.finder.searchTime(r.StartTime, r.ReadCompacted, func(p ledger.Position, err error) {
		if err != nil {
			done(nil, fmt.Errorf("start of %q: %w", r.Subscription, err))
			return
		}
		r.Start, r.StartTime = p, 0
		t.Subscribe(r, done)
	})
}
