package topic

import (
	"fmt"
	"sync"
	"testing"

	"geminga/pkg/messaging/refusal"
	"geminga/pkg/storage/ledger"
	"geminga/pkg/topics/subscription"
)

// Too many consumers of a topic or of a subscription, and too many subscriptions, are refused; who leaves makes room.
func TestLimits(t *testing.T) {
	inWorld(t, func(w *world) {
		w.options.Subscriptions.MaxConsumersPerTopic, w.options.Subscriptions.MaxConsumersPerSubscription, w.options.MaxSubscriptionsPerTopic = 3,
			2, 2
		w.mustOpen()
		join := func(sub string, id uint64) (*subscription.Consumer, error) {
			r := shared(subscription.Shared, id, w.sink())
			r.Subscription = sub
			return w.subscribe(r)
		}
		refused := func(what string, sub string, want error) {
			t.Helper()
			_, err := join(sub, 99)
			fails(t, what, err, want)
		}
		var cs []*subscription.Consumer
		for i, sub := range []string{"a", "a", "b"} {
			c, err := join(sub, uint64(i))
			if err != nil {
				t.Fatal(err)
			}
			cs = append(cs, c)
		}
		refused("third of the subscription", "a", refusal.ErrTooManyConsumers)
		refused("fourth of the topic", "b", refusal.ErrTooManyConsumers)
		refused("third subscription", "c", refusal.ErrNotAllowed)
		w.on(func() {
			w.topic.Subscriptions().Create("c", ledger.Latest, nil, func(err error) { fails(t, "created", err, refusal.ErrNotAllowed) })
			w.topic.Subscriptions().Create("a", ledger.Latest, nil, func(err error) { fails(t, "exists", err, nil) })
		})
		w.closeConsumer(cs[2])
		refused("still too many of the subscription", "a", refusal.ErrTooManyConsumers)
		fails(t, "wrong type", func() error {
			_, err := w.subscribe(durable("a", w.sink()))
			return err
		}(), refusal.ErrTooManyConsumers)
		w.closeConsumer(cs[1])
		fails(t, "wrong type", func() error {
			_, err := w.subscribe(durable("a", w.sink()))
			return err
		}(), refusal.ErrTypeMismatch)
		w.seek(cs[0], ledger.Earliest) // all are closed
		fails(t, "unsubscribe", w.unsubscribe(UnsubscribeRequest{Subscription: "b"}), nil)
		for i, sub := range []string{"a", "a", "c"} {
			if _, err := join(sub, uint64(i)); err != nil {
				t.Errorf("%d: %v", i, err)
			}
		}
		refused("too many again", "c", refusal.ErrTooManyConsumers)
		fails(t, "forced", w.unsubscribe(UnsubscribeRequest{Subscription: "a", Force: true}), nil)
		for i := range uint64(2) { // one of the three places is still taken
			if _, err := join("d", 10+i); err != nil {
				t.Errorf("after the forced unsubscribe: %v", err)
			}
		}
		refused("too many in the end", "c", refusal.ErrTooManyConsumers)
	})
}

// Of consumers that come to different subscriptions at the same time no more get in than may.
func TestConsumersComeAtOnce(t *testing.T) {
	for range 20 {
		inWorld(t, func(w *world) {
			w.options.Subscriptions.MaxConsumersPerTopic = 5
			w.mustOpen()
			var mu sync.Mutex
			in := 0
			w.on(func() {
				for i := range 12 {
					w.topic.Subscriptions().Subscribe(durable(fmt.Sprint("s", i), w.sink()), func(c *subscription.Consumer, err error) {
						mu.Lock()
						defer mu.Unlock()
						if err == nil {
							in++
						}
					})
				}
			})
			mu.Lock()
			defer mu.Unlock()
			same(t, "consumers", in, 5)
		})
	}
}

// askedSink has no room, and counts who asks.
type askedSink struct {
	*lockedSink
	asked *int // on the subscription's executor
}

func (s askedSink) Room() int {
	*s.asked++
	return 0
}

// One more consumer of a Shared subscription is no reason to look at all that are there: 100,000 would be looked at
// 100,000 times.
func TestJoiningLooksAtNobody(t *testing.T) {
	inWorld(t, func(w *world) {
		w.mustOpen()
		asked := 0
		for i := range uint64(10) {
			c, err := w.subscribe(shared(subscription.Shared, i, askedSink{w.sink(), &asked}))
			if err != nil {
				t.Fatal(err)
			}
			w.exec(c.Executor(), func() { c.Flow(1) })
		}
		if asked == 0 {
			t.Fatal("nobody was looked at for permits")
		}
		asked = 0
		c, err := w.subscribe(shared(subscription.Shared, 99, w.sink()))
		if err != nil {
			t.Fatal(err)
		}
		w.exec(c.Executor(), func() {
			if asked != 0 {
				t.Errorf("%d were looked at", asked)
			}
		})
	})
}
