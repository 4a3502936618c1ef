package topic

import (
	"cmp"
	"errors"
	"fmt"

	"geminga/pkg/messaging/managedledger/cursor"
	"geminga/pkg/messaging/offsetlog"
	"geminga/pkg/messaging/refusal"
	"geminga/pkg/messaging/sharepartition"
	"geminga/pkg/messaging/subscription"
	"geminga/pkg/messaging/topicstats"
	"geminga/pkg/storage/ledger"
)

// Each of Kafka's share groups has a durable subscription with its name. Every done here runs on the topic's executor.

// ErrNameTaken says that a share group cannot read a topic.
var ErrNameTaken = errors.New("one of Pulsar's subscriptions has the name of the share group")

// withShare gives done the open subscription of a share group, or refusal.ErrNoSubscription.
func (t *Topic) withShare(name string, done func(*subscription.Subscription, error)) {
	switch s, err := t.subs.slots[name], cmp.Or(t.ready(), t.checkNotReplicator(name)); {
	case err != nil:
		done(nil, err)
	case s == nil:
		done(nil, fmt.Errorf("%q: %w", name, refusal.ErrNoSubscription))
	case s.state != slotOpen:
		s.await(func() { t.withShare(name, done) }, func(err error) { done(nil, err) })
	case s.sub.Share() == nil:
		done(nil, fmt.Errorf("%s: %w: %w", t.fullName, ErrNameTaken, refusal.ErrNotAllowed))
	default:
		done(s.sub, nil)
	}
}

// HasShare gives done nil if a share group has a subscription, and else refusal.ErrNoSubscription or ErrNameTaken.
func (t *Topic) HasShare(name string, done func(error)) {
	t.withShare(name, func(_ *subscription.Subscription, err error) { done(err) })
}

// OpenShare gives done the part of a share group, or refusal.ErrNoSubscription. OpenOffsets must have succeeded.
func (t *Topic) OpenShare(name string, done func(*sharepartition.Partition, error)) {
	t.usage.count++
	t.useShares(func(err error) { done(nil, err) }, name, false, func(s *subscription.Subscription) { done(s.Share(), nil) })
}

// useShares calls then when the stored format allows the notes of share groups. With orNone, it may pass nil.
func (t *Topic) useShares(failed func(error), name string, orNone bool, then func(*subscription.Subscription)) {
	t.withShare(name, func(s *subscription.Subscription, err error) {
		if orNone && errors.Is(err, refusal.ErrNoSubscription) {
			err = nil
		}
		switch err = cmp.Or(err, t.offsetsOpen()); {
		case err != nil:
			failed(err)
		case t.managed.HasShares():
			then(s)
		default:
			answer := t.untilClosed(func(err error) {
				if err != nil {
					failed(err)
					return
				}
				t.useShares(failed, name, orNone, then)
			})
			t.managed.UseShares(func() { answer(nil) })
		}
	})
}

// ShareStart is where a share group goes on.
type ShareStart struct {
	Group     string
	Offset    int64
	OnlyIfNew bool // a group that has a subscription stays where it is
}

// StartShare moves a share group, and creates its subscription if need be. OpenOffsets must have succeeded.
func (t *Topic) StartShare(start ShareStart, done func(error)) {
	t.usage.count++
	if t.offsetsOpen() == nil && (start.Offset < 0 || start.Offset > t.offsets.tail.End) {
		done(fmt.Errorf("offset %d of %s: %w", start.Offset, t.fullName, offsetlog.ErrOutOfRange))
		return
	}
	t.firstNeeded(start.Offset, func(first ledger.Position, err error) {
		if err != nil {
			done(err)
			return
		}
		t.useShares(done, start.Group, true, func(s *subscription.Subscription) {
			switch {
			case s == nil:
				t.createShare(start, first, done)
			case start.OnlyIfNew:
				done(nil)
			default:
				t.moveShare(s, start.Offset, first, done)
			}
		})
	})
}

func (t *Topic) createShare(start ShareStart, first ledger.Position, done func(error)) {
	if err := t.subs.checkLimit(t.opts.MaxSubscriptionsPerTopic); err != nil {
		done(err)
		return
	}
	s := t.subs.open(cursor.Options{
		Name: start.Group, Durable: true, Initial: first, Properties: map[string]string{subscription.ShareProperty: "true"},
	})
	s.await(func() {
		s.sub.Share().MoveTo(start.Offset) // before those who wait behind this call can fetch
		t.subs.forEach([]*subscription.Subscription{s.sub}, (*subscription.Subscription).StoreShare, done)
	}, done)
}

func (t *Topic) moveShare(s *subscription.Subscription, offset int64, first ledger.Position, done func(error)) {
	s.Executor().PostFunc(func() {
		s.MoveShare(offset, first, func(err error) { t.exec.PostFunc(func() { done(err) }) })
	})
}

// DeleteShare deletes the subscription of a share group, if there is one, and never one of Pulsar's.
func (t *Topic) DeleteShare(name string, done func(error)) {
	t.withShare(name, func(_ *subscription.Subscription, err error) {
		switch {
		case errors.Is(err, refusal.ErrNoSubscription), errors.Is(err, refusal.ErrNotAllowed):
			done(nil)
		case err != nil:
			done(err)
		default:
			t.unsubscribe(UnsubscribeRequest{Subscription: name, Force: true}, done)
		}
	})
}

func (t *Topic) firstNeeded(offset int64, done func(ledger.Position, error)) {
	if err := t.offsetsOpen(); err != nil {
		done(ledger.Position{}, err)
		return
	}
	t.offsets.log.PositionOf(offset, func(p ledger.Position, err error) {
		t.exec.PostFunc(func() { done(t.kafka.Chunked.FirstNeeded(offset, p), err) })
	})
}

func (f forSubscriptions) FirstNeeded(offset int64, done func(ledger.Position, error)) {
	f.t.exec.PostFunc(func() { f.t.firstNeeded(offset, done) })
}

func (f forSubscriptions) FindCursor(mark ledger.Position, done func(sharepartition.Cursor, error)) {
	f.t.exec.PostFunc(func() {
		if err := f.t.offsetsOpen(); err != nil {
			done(sharepartition.Cursor{}, err)
			return
		}
		log := f.t.offsets.log
		log.OffsetAt(ledger.Earliest, func(start int64, failed error) {
			log.OffsetAt(ledger.Position{Ledger: mark.Ledger, Entry: mark.Entry + 1}, func(backlog int64, err error) {
				done(sharepartition.Cursor{LogStart: start, Backlog: backlog}, cmp.Or(failed, err))
			})
		})
	})
}

// addShareLag makes the backlog of a share group count records, as that of any group of Kafka's does.
func (t *Topic) addShareLag(st *topicstats.Subscription) {
	if st.ShareGroup == nil {
		return
	}
	st.MsgBacklog = st.ShareGroup.Lag(t.endOfMessages(), st.MsgBacklog, t.gaps())
	st.MsgBacklogNoDelayed = st.MsgBacklog
	if st.MsgBacklog == 0 {
		st.BlockedOn, st.WhyIdle, st.Stalled = "", "", 0
		return
	}
	st.ShareGroup.BytesBeyondRetention = t.bytesBeyondRetention(st.BacklogSize)
}
