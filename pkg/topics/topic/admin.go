package topic

import (
	"slices"
	"time"

	"geminga/pkg/storage/ledger"
	"geminga/pkg/topics/subscription"
)

// Durable returns the names of the durable subscriptions, sorted.
func (a *Subscriptions) Durable() []string {
	a.exec.AssertCurrent()
	var names []string
	for name, s := range a.subs.slots {
		if s.durable && s.state == slotOpen && !s.sub.IsReplicator() {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return names
}

// DurableOrOpening is Durable with those that are being created or deleted, in no order.
func (a *Subscriptions) DurableOrOpening() (names []string) {
	a.exec.AssertCurrent()
	for name, s := range a.subs.slots {
		if s.durable && (s.state != slotOpen || !s.sub.IsReplicator()) {
			names = append(names, name)
		}
	}
	return names
}

// NonDurable returns the names of the other subscriptions, such as those of readers.
func (a *Subscriptions) NonDurable() (names []string) {
	for _, s := range a.subs.list(true) {
		if !s.Durable() && !s.IsReplicator() {
			names = append(names, s.Name())
		}
	}
	return names
}

// Properties gives done the properties of a subscription. It must not modify them.
func (a *Subscriptions) Properties(name string, done func(map[string]string, error)) {
	collectOne(a.subs, name, func(s *subscription.Subscription, done func(map[string]string, error)) {
		done(s.Properties(), nil)
	}, done)
}

// SetProperties replaces all properties of a subscription.
func (a *Subscriptions) SetProperties(name string, properties map[string]string, done func(error)) {
	collectOne(a.subs, name, func(s *subscription.Subscription, done func(struct{}, error)) {
		if s.IsReplicator() { // its properties say that it is one
			done(struct{}{}, errReplicators(name))
			return
		}
		s.SetProperties(properties, func(err error) { done(struct{}{}, err) })
	}, func(_ struct{}, err error) { done(err) })
}

// Drained is that of a subscription. The topic must be persistent.
func (a *Subscriptions) Drained(name string, done func(bool, error)) {
	collectOne(a.subs, name, (*subscription.Subscription).Drained, done)
}

// FindInBacklog finds entry n of a subscription's backlog, counted from 1.
func (a *Subscriptions) FindInBacklog(name string, n int64, done func(ledger.Position, error)) {
	if err := a.subs.checkPersistent(); err != nil {
		done(ledger.Position{}, err)
		return
	}
	collectOne(a.subs, name, func(s *subscription.Subscription, done func(ledger.Position, error)) {
		done(s.FindInBacklog(n))
	}, done)
}

// Analyze counts a subscription's unacknowledged messages from a position on. It stops after BacklogScanMaxEntries or the
// given time.
func (a *Subscriptions) Analyze(
	name string, from ledger.Position, within time.Duration, done func(subscription.Analysis, error),
) {
	if err := a.subs.checkPersistent(); err != nil {
		done(subscription.Analysis{}, err)
		return
	}
	deadline := time.Now().Add(within)
	collectOne(a.subs, name, func(s *subscription.Subscription, done func(subscription.Analysis, error)) {
		s.Analyze(from, deadline, done)
	}, done)
}
