package topic

import (
	"cmp"
	"errors"
	"fmt"

	"geminga/pkg/kafkalog/offsetlog"
	"geminga/pkg/log/cursor"
	"geminga/pkg/messaging/refusal"
	"geminga/pkg/storage/ledger"
	"geminga/pkg/topics/sharepartition"
	"geminga/pkg/topics/subscription"
	"geminga/pkg/topics/topicstats"
)

// ShareGroups serves Kafka's share groups, each of which has a durable subscription with its name. Its methods and every done run
// on the topic's executor.
type ShareGroups struct {
	*core
	subs  *subscriptionSet
	kafka *KafkaLog
}

// ErrNameTaken says that a share group cannot read a topic.
var ErrNameTaken = errors.New("one of Pulsar's subscriptions has the name of the share group")

// withShare gives done the open subscription of a share group, or refusal.ErrNoSubscription.
func (g *ShareGroups) withShare(name string, done func(*subscription.Subscription, error)) {
	switch s, err := g.subs.slots[name], cmp.Or(g.ready(), g.subs.checkNotReplicator(name)); {
	case err != nil:
		done(nil, err)
	case s == nil:
		done(nil, fmt.Errorf("%q: %w", name, refusal.ErrNoSubscription))
	case s.state != slotOpen:
		s.await(func() { g.withShare(name, done) }, func(err error) { done(nil, err) })
	case s.sub.Share() == nil:
		done(nil, fmt.Errorf("%s: %w: %w", g.fullName, ErrNameTaken, refusal.ErrNotAllowed))
	default:
		done(s.sub, nil)
	}
}

// Has gives done nil if a share group has a subscription, and else refusal.ErrNoSubscription or ErrNameTaken.
func (g *ShareGroups) Has(name string, done func(error)) {
	g.withShare(name, func(_ *subscription.Subscription, err error) { done(err) })
}

// Open gives done the part of a share group, or refusal.ErrNoSubscription. OpenOffsets must have succeeded.
func (g *ShareGroups) Open(name string, done func(*sharepartition.Partition, error)) {
	g.uses++
	g.useShares(func(err error) { done(nil, err) }, name, false, func(s *subscription.Subscription) { done(s.Share(), nil) })
}

// useShares calls then when the stored format allows the notes of share groups. With orNone, it may pass nil.
func (g *ShareGroups) useShares(failed func(error), name string, orNone bool, then func(*subscription.Subscription)) {
	g.withShare(name, func(s *subscription.Subscription, err error) {
		if orNone && errors.Is(err, refusal.ErrNoSubscription) {
			err = nil
		}
		switch err = cmp.Or(err, g.kafka.offsetsOpen()); {
		case err != nil:
			failed(err)
		case g.managed.HasShares():
			then(s)
		default:
			answer := g.untilClosed(func(err error) {
				if err != nil {
					failed(err)
					return
				}
				g.useShares(failed, name, orNone, then)
			})
			g.managed.UseShares(func() { answer(nil) })
		}
	})
}

// ShareStart is where a share group goes on.
type ShareStart struct {
	Group     string
	Offset    int64
	OnlyIfNew bool // a group that has a subscription stays where it is
}

// Start moves a share group, and creates its subscription if need be. OpenOffsets must have succeeded.
func (g *ShareGroups) Start(start ShareStart, done func(error)) {
	g.uses++
	if g.kafka.offsetsOpen() == nil && (start.Offset < 0 || start.Offset > g.kafka.offsets.tail.End) {
		done(fmt.Errorf("offset %d of %s: %w", start.Offset, g.fullName, offsetlog.ErrOutOfRange))
		return
	}
	g.kafka.firstNeeded(start.Offset, func(first ledger.Position, err error) {
		if err != nil {
			done(err)
			return
		}
		g.useShares(done, start.Group, true, func(s *subscription.Subscription) {
			switch {
			case s == nil:
				g.create(start, first, done)
			case start.OnlyIfNew:
				done(nil)
			default:
				g.move(s, start.Offset, first, done)
			}
		})
	})
}

func (g *ShareGroups) create(start ShareStart, first ledger.Position, done func(error)) {
	if err := g.subs.checkLimit(g.opts.MaxSubscriptionsPerTopic); err != nil {
		done(err)
		return
	}
	s := g.subs.open(cursor.Options{
		Name: start.Group, Durable: true, Initial: first, Properties: map[string]string{subscription.ShareProperty: "true"},
	})
	s.await(func() {
		s.sub.Share().MoveTo(start.Offset) // before those who wait behind this call can fetch
		g.subs.forEach([]*subscription.Subscription{s.sub}, (*subscription.Subscription).StoreShare, done)
	}, done)
}

func (g *ShareGroups) move(s *subscription.Subscription, offset int64, first ledger.Position, done func(error)) {
	s.Executor().PostFunc(func() {
		s.MoveShare(offset, first, func(err error) { g.exec.PostFunc(func() { done(err) }) })
	})
}

// Delete deletes the subscription of a share group, if there is one, and never one of Pulsar's.
func (g *ShareGroups) Delete(name string, done func(error)) {
	g.withShare(name, func(_ *subscription.Subscription, err error) {
		switch {
		case errors.Is(err, refusal.ErrNoSubscription), errors.Is(err, refusal.ErrNotAllowed):
			done(nil)
		case err != nil:
			done(err)
		default:
			g.subs.unsubscribe(UnsubscribeRequest{Subscription: name, Force: true}, done)
		}
	})
}

// addLag makes the backlog of a share group count records, as that of any group of Kafka's does.
func (g *ShareGroups) addLag(st *topicstats.Subscription) {
	if st.ShareGroup == nil {
		return
	}
	st.MsgBacklog = st.ShareGroup.Lag(g.kafka.endOfMessages(), st.MsgBacklog, g.gaps())
	st.MsgBacklogNoDelayed = st.MsgBacklog
	if st.MsgBacklog == 0 {
		st.BlockedOn, st.WhyIdle, st.Stalled = "", "", 0
		return
	}
	st.ShareGroup.BytesBeyondRetention = g.bytesBeyondRetention(st.BacklogSize)
}
