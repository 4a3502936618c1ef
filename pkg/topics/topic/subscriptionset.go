package topic

import (
	"cmp"
	"fmt"
	"strings"

	"geminga/pkg/log/cursor"
	"geminga/pkg/messaging/naming"
	"geminga/pkg/messaging/refusal"
	"geminga/pkg/storage/ledger"
	"geminga/pkg/sys/executor"
	"geminga/pkg/topics/ratelimit"
	"geminga/pkg/topics/subscription"
)

// subscriptionSet opens, finds and removes the subscriptions of a topic. It runs on the topic's executor.
type subscriptionSet struct {
	*core
	pool *executor.Pool // runs the subscriptions

	changed func() // called when a slot has finished opening or is gone
	removed func(name string)

	env   subscription.Env // shared by the subscriptions
	slots map[string]*slot
}

type slotState uint8

const (
	slotOpening slotState = iota
	slotOpen
	slotDeleting // the subscription has ended; its cursor is being closed or deleted
)

// slot is the topic's record of a subscription. The slot belongs to the topic's executor, the subscription to its own. A
// subscription ends on its own executor first, so the topic may still post a request to it. The subscription posts that
// request back, and it then finds the slot deleting or gone:
//
//	subscription's executor            topic's executor
//	ends, posts "ended"
//	                                   Subscribe: slot open, posts "add consumer"
//	add consumer: ended, posts it back
//	                                   "ended": slot deleting
//	                                   Subscribe again: waits, then opens a new one
type slot struct {
	name    string
	durable bool
	state   slotState
	sub     *subscription.Subscription
	waiting []func(error) // called at the next change of state
}

// await calls next when the slot has opened or is gone; failed, if it did not open or the topic closes.
func (s *slot) await(next func(), failed func(error)) {
	s.waiting = append(s.waiting, func(err error) {
		if err != nil {
			failed(err)
			return
		}
		next()
	})
}

func (s *slot) wake(err error) {
	waiting := s.waiting
	s.waiting = nil
	for _, f := range waiting {
		f(err)
	}
}

// recover opens all durable subscriptions. done gets the first error.
func (ss *subscriptionSet) recover(done func(error)) {
	names := ss.log.Cursors()
	missing := len(names)
	if missing == 0 {
		done(nil)
		return
	}
	var failed error
	for _, name := range names {
		s := ss.open(cursor.Options{Name: name, Durable: true, Initial: ledger.Latest})
		s.waiting = append(s.waiting, func(err error) {
			failed = cmp.Or(failed, err)
			missing--
			if missing == 0 {
				done(failed)
			}
		})
	}
}

// ofClients counts the subscriptions, without those of replicators.
func (ss *subscriptionSet) ofClients() (n int) {
	for _, s := range ss.slots {
		if !s.sub.IsReplicator() {
			n++
		}
	}
	return n
}

// checkLimit returns an error if another subscription would exceed maxSubscriptionsPerTopic.
func (ss *subscriptionSet) checkLimit(limit int) error {
	if limit > 0 && ss.ofClients() >= limit {
		return fmt.Errorf("%s has %d subscriptions: %w", ss.fullName, limit, refusal.ErrNotAllowed)
	}
	return nil
}

// open adds a subscription and starts opening its cursor. The slot is still opening when open returns.
func (ss *subscriptionSet) open(o cursor.Options) *slot {
	s := &slot{name: o.Name, durable: o.Durable, sub: ss.newSubscription(o.Name, o.Durable)}
	ss.slots[o.Name] = s
	if !ss.name.IsPersistent() {
		s.sub.OpenNonPersistent(o.Properties)
		ss.exec.PostFunc(func() { ss.opened(s, nil) })
		return s
	}
	o.Inclusive, o.Executor = true, s.sub.Executor()
	ss.log.OpenCursor(o, func(c *cursor.Cursor, err error) {
		if err == nil {
			err = s.sub.Open(c)
		}
		ss.exec.PostFunc(func() { ss.opened(s, err) })
	})
	return s
}

func (ss *subscriptionSet) opened(s *slot, err error) {
	if err != nil {
		delete(ss.slots, s.name)
		s.wake(fmt.Errorf("subscription %q: %w", s.name, err))
	} else {
		s.state = slotOpen
		s.wake(nil)
	}
	ss.changed()
}

// remove deletes a subscription that has ended on its own executor, and its cursor.
func (ss *subscriptionSet) remove(s *slot, done func(error)) {
	ss.exec.AssertCurrent()
	s.state = slotDeleting
	finish := func(err error) {
		delete(ss.slots, s.name)
		ss.removed(s.name)
		s.wake(nil)
		done(err)
		ss.changed()
	}
	if s.durable {
		ss.log.DeleteCursor(s.name, finish)
		return
	}
	s.sub.Executor().PostFunc(func() {
		s.sub.CloseCursor(func(error) { ss.exec.PostFunc(func() { finish(nil) }) })
	})
}

// removeEnded removes a subscription that has ended by itself, unless the topic is already closing it.
func (ss *subscriptionSet) removeEnded(sub *subscription.Subscription) {
	if s := ss.slots[sub.Name()]; s != nil && s.sub == sub && s.state == slotOpen {
		ss.remove(s, func(error) {})
	}
}

// closeAll closes the consumers and cursors of all subscriptions, and calls closed for each before its slot is removed.
func (ss *subscriptionSet) closeAll(closed func(*subscription.Subscription, SubscriptionSummary, error)) {
	for name, s := range ss.slots {
		s.state = slotDeleting
		s.sub.Executor().PostFunc(func() {
			summary := summarize(s.sub)
			s.sub.Close(func(err error) {
				ss.exec.PostFunc(func() {
					closed(s.sub, summary, err)
					delete(ss.slots, name)
					s.wake(refusal.ErrNotReady)
					ss.changed()
				})
			})
		})
	}
}

// allOpen reports that no subscription is being opened or removed.
func (ss *subscriptionSet) allOpen() bool {
	for _, s := range ss.slots {
		if s.state != slotOpen {
			return false
		}
	}
	return true
}

// hasConsumers may lag behind the subscriptions' executors. A slot that is opening or deleting counts as having one.
// Replicators are no consumers.
func (ss *subscriptionSet) hasConsumers() bool {
	for _, s := range ss.slots {
		if !s.sub.IsReplicator() && (s.state != slotOpen || s.sub.HasConsumers()) {
			return true
		}
	}
	return false
}

// list returns the open subscriptions: the durable ones, and with readers also the others.
func (ss *subscriptionSet) list(readers bool) (subs []*subscription.Subscription) {
	for _, s := range ss.slots {
		if s.state == slotOpen && (s.durable || readers) {
			subs = append(subs, s.sub)
		}
	}
	return subs
}

// named returns the subscription with a name, or all durable ones for "".
func (ss *subscriptionSet) named(name string) ([]*subscription.Subscription, error) {
	switch s, err := ss.slots[name], ss.ready(); {
	case err != nil:
		return nil, err
	case name == "":
		return ss.list(false), nil
	case s == nil || s.state != slotOpen:
		return nil, fmt.Errorf("%q of %s: %w", name, ss.fullName, refusal.ErrNoSubscription)
	default:
		return []*subscription.Subscription{s.sub}, nil
	}
}

// namedPersistent is named for requests that need stored messages.
func (ss *subscriptionSet) namedPersistent(name string) ([]*subscription.Subscription, error) {
	if err := ss.checkPersistent(); err != nil {
		return nil, err
	}
	return ss.named(name)
}

func (ss *subscriptionSet) checkPersistent() error {
	if !ss.name.IsPersistent() {
		return fmt.Errorf("%s: %w", ss.fullName, refusal.ErrNonPersistent)
	}
	return nil
}

func (ss *subscriptionSet) newSubscription(name string, durable bool) *subscription.Subscription {
	_, reserved := naming.ClusterOfSubscription(name)
	return subscription.New(&ss.env, ss.executorOf(name), &ss.opts.Subscriptions, subscription.Identity{
		Name:       name,
		Durable:    durable,
		Replicator: reserved && (ss.managed == nil || !ss.managed.HasConsumersCursor(name)),
		Terminated: ss.log.Terminated(),
	})
}

func (ss *subscriptionSet) executorOf(name string) *executor.Executor {
	return ss.pool.For(ss.fullName + "/" + strings.TrimRight(name, naming.NameTaken))
}

// checkNotReplicator refuses a client the name of a replicator's subscription, unless an older build has given it to consumers.
func (ss *subscriptionSet) checkNotReplicator(name string) error {
	if s := ss.slots[name]; s != nil && !s.sub.IsReplicator() {
		return nil
	}
	if _, reserved := naming.ClusterOfSubscription(name); reserved {
		return errReplicators(name)
	}
	return nil
}

func errReplicators(name string) error {
	return fmt.Errorf("the subscription %q is a replicator's, which comes and goes with the replication clusters: %w", name,
		refusal.ErrNotAllowed)
}

func (ss *subscriptionSet) createDurable(o cursor.Options, limit int, done func(error)) {
	name := o.Name
	if err := cmp.Or(ss.checkNotReplicator(name), ss.ready()); err != nil {
		done(err)
		return
	}
	if !ss.name.IsPersistent() {
		done(nil) // a subscription without consumers has no state
		return
	}
	ss.uses++
	s := ss.slots[name]
	if s == nil {
		if err := ss.checkLimit(limit); err != nil {
			done(err)
			return
		}
		s = ss.open(o)
	}
	switch {
	case !s.durable:
		done(fmt.Errorf("%q is a subscription with durable=false: %w", name, refusal.ErrNotAllowed))
	case s.state == slotOpen:
		done(nil)
	default:
		s.await(func() { ss.createDurable(o, limit, done) }, done)
	}
}

func (ss *subscriptionSet) unsubscribe(r UnsubscribeRequest, done func(error)) {
	if err := ss.ready(); err != nil {
		done(err)
		return
	}
	s := ss.slots[r.Subscription]
	switch {
	case s == nil:
		if !ss.dropCompacted(r.Subscription, done) {
			done(fmt.Errorf("%q: %w", r.Subscription, refusal.ErrNoSubscription))
		}
		return
	case s.state != slotOpen:
		s.await(func() { ss.unsubscribe(r, done) }, done)
		return
	}
	s.sub.Executor().PostFunc(func() {
		err := s.sub.Unsubscribe(r.Consumer, r.Force)
		ss.exec.PostFunc(func() {
			if err == nil && s.state != slotOpen {
				err = refusal.ErrNotReady // the topic is closing: the subscription stays
			}
			if err != nil {
				done(err)
				return
			}
			ss.remove(s, done)
		})
	})
}

// dropCompacted deletes the compacted ledger if the subscription to delete stands for it, and reports whether it does.
func (ss *subscriptionSet) dropCompacted(name string, done func(error)) bool {
	if name != naming.CompactionSubscription || ss.managed == nil || ss.managed.Compacted() == nil {
		return false
	}
	done = ss.untilClosed(done)
	ss.managed.DropCompacted(func() { done(nil) })
	return true
}

// configure passes new options on to the subscriptions.
func (ss *subscriptionSet) configure(o *subscription.Options) {
	shared := ratelimit.WithRate(ss.env.DispatchRate.Load(), o.DispatchRatePerTopic)
	ss.env.DispatchRate.Store(shared)
	for _, s := range ss.slots {
		s.sub.Executor().PostFunc(func() { s.sub.Configure(o, shared) })
	}
}
