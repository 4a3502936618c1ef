package topic

import (
	"cmp"
	"fmt"

	"geminga/pkg/messaging/managedledger"
	"geminga/pkg/messaging/naming"
	"geminga/pkg/storage/ledger"
)

// SubType is a subscription type, numbered as in the protocol.
type SubType uint8

// The subscription types.
const (
	Exclusive SubType = iota
	Shared
	Failover
	KeyShared
)

// String returns the name that stats show.
func (t SubType) String() string {
	switch t {
	case Exclusive:
		return "Exclusive"
	case Shared:
		return "Shared"
	case Failover:
		return "Failover"
	case KeyShared:
		return "Key_Shared"
	}
	return fmt.Sprintf("SubType(%d)", uint8(t))
}

// SubscribeRequest asks for a consumer.
type SubscribeRequest struct {
	Subscription  string
	Type          SubType
	Durable       bool
	ReadCompacted bool              // Exclusive and Failover only
	Existing      bool              // do not create a durable subscription: fail with ErrNoSubscription
	Start         ledger.Position   // of a new subscription: ledger.Earliest, ledger.Latest, or the first entry to deliver
	StartTime     int64             // if not 0, replaces Start by the first entry published at or after it (ms since 1970)
	Properties    map[string]string // of a new subscription
	Epoch         *uint64           // see Consumer.Epoch
	ConsumerID    uint64
	ConsumerName  string // "": the broker generates one
	PriorityLevel int32  // 0 is served first; not for Key_Shared
	Keys          KeyPolicy
	KeyRanges     []KeyRange // with Keys.Sticky: the consumer's own. An Exclusive consumer gets these keys only
	Metadata      map[string]string
	Address       string // of the client, for stats
	ClientVersion string
	Sink          Sink
}

// Subscribe connects a consumer, creating the subscription if there is none. done is called once, on the executor of the
// topic or of the subscription. Nothing is delivered before the consumer's first Flow.
func (t *Topic) Subscribe(r SubscribeRequest, done func(*Consumer, error)) {
	if err := t.checkSubscribe(&r); err != nil {
		done(nil, err)
		return
	}
	t.usage.count++
	r.Durable = r.Durable && t.name.IsPersistent()
	s := t.subs.slots[r.Subscription]
	if s == nil && r.Durable && r.Existing {
		done(nil, fmt.Errorf("%q: %w", r.Subscription, ErrNoSubscription))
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
		s = t.subs.open(managedledger.CursorOptions{Name: r.Subscription, Durable: r.Durable, Initial: r.Start, Properties: r.Properties})
	}
	if s.durable != r.Durable {
		done(nil, fmt.Errorf("%q is a subscription with durable=%t: %w", s.name, s.durable, ErrNotAllowed))
		return
	}
	if s.state != slotOpen {
		s.await(func() { t.Subscribe(r, done) }, func(err error) { done(nil, err) })
		return
	}
	s.sub.exec.PostFunc(func() { s.sub.connect(r, done) })
}

func (t *Topic) checkSubscribe(r *SubscribeRequest) error {
	switch {
	case r.Type > KeyShared:
		return fmt.Errorf("subscription type %d: %w", r.Type, ErrBadRequest)
	case r.Subscription == "":
		return fmt.Errorf("empty subscription name: %w", ErrBadRequest)
	}
	return cmp.Or(t.checkNotReplicator(r.Subscription), t.ready())
}

// CreateSubscription creates a durable subscription without a consumer, unless it exists. done runs on the topic's executor.
func (t *Topic) CreateSubscription(name string, start ledger.Position, properties map[string]string, done func(error)) {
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
		if err := t.subs.checkLimit(t.opts.MaxSubscriptionsPerTopic); err != nil {
			done(err)
			return
		}
		s = t.subs.open(managedledger.CursorOptions{Name: name, Durable: true, Initial: start, Properties: properties})
	}
	switch {
	case !s.durable:
		done(fmt.Errorf("%q is a subscription with durable=false: %w", name, ErrNotAllowed))
	case s.state == slotOpen:
		done(nil)
	default:
		s.await(func() { t.CreateSubscription(name, start, properties, done) }, done)
	}
}

// UnsubscribeRequest asks for the removal of a subscription.
type UnsubscribeRequest struct {
	Subscription string
	Consumer     *Consumer // the requester; nil: an administrator
	Force        bool      // even if others are connected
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
			done(fmt.Errorf("%q: %w", r.Subscription, ErrNoSubscription))
		}
		return
	case s.state != slotOpen:
		s.await(func() { t.unsubscribe(r, done) }, done)
		return
	}
	s.sub.exec.PostFunc(func() {
		err := s.sub.unsubscribe(r.Consumer, r.Force)
		t.exec.PostFunc(func() {
			if err == nil && s.state != slotOpen {
				err = ErrNotReady // the topic is closing: the subscription stays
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
func (t *Topic) dropCompacted(subscription string, done func(error)) bool {
	if subscription != naming.CompactionSubscription || t.managed == nil || t.managed.Compacted() == nil {
		return false
	}
	done = t.untilClosed(done)
	t.managed.DropCompacted(func() { done(nil) })
	return true
}
