package load

import (
	"context"
	"fmt"
	"math"
	"sync"
	"time"

	"geminga/integration/perf/check"
	"geminga/integration/perf/scenario"
)

type subscription struct {
	check     *check.Subscription
	consumers []*consumer
}

type consumer struct {
	check.Consumer
	subscription, index int
	stop                func() // nil unless connected
}

func (r *run) makeSubscriptions() {
	rules := check.Rules{
		Keys: r.s.Producers * r.s.Keys, Ordered: r.s.Type != "Shared", Restarts: r.s.Restart.What != scenario.Nothing,
	}
	for n := range r.s.Subscriptions + len(r.s.Join) {
		sub := &subscription{check: check.NewSubscription(r.payloads, rules)}
		for i := range r.s.Consumers {
			sub.consumers = append(sub.consumers, &consumer{subscription: n, index: i})
		}
		r.subscriptions = append(r.subscriptions, sub)
	}
}

func (r *run) consumers() (all []*consumer) {
	for _, sub := range r.subscriptions {
		all = append(all, sub.consumers...)
	}
	return all
}

func (r *run) delivered() (n int64) {
	for _, sub := range r.subscriptions {
		n += sub.check.Delivered()
	}
	return n
}

func (r *run) connect(ctx context.Context, consumers []*consumer) error {
	return r.connectAll(ctx, len(consumers), func(i int) (err error) {
		c := consumers[i]
		sub, live := r.subscriptions[c.subscription].check, c.subscription < r.s.Subscriptions
		c.stop, err = r.Session.Consumer(ctx, c.subscription, c.index, func(payload []byte, id uint64) {
			if stamp, first := sub.Receive(&c.Consumer, payload, id); first && live {
				r.endToEnd.Record(c.subscription+c.index, r.now()-stamp.Due)
			}
		})
		if err != nil {
			return fmt.Errorf("consumer %d of subscription %d: %w", c.index, c.subscription, err)
		}
		return nil
	})
}

func disconnect(consumers []*consumer) {
	var wg sync.WaitGroup
	for _, c := range consumers {
		if c.stop != nil {
			wg.Go(c.stop)
			c.stop = nil
		}
	}
	wg.Wait()
}

// join connects a late subscription, and returns how long it took to come within a tenth of a second of the
// producers, or within their window if they have no rate.
func (r *run) join(ctx context.Context, sub *subscription) time.Duration {
	start, near := r.now(), r.s.Rate/10
	if r.s.Rate == 0 {
		near = r.s.Window
	}
	if err := r.connect(ctx, sub.consumers); err != nil {
		r.fail(err)
	}
	await(ctx, func() bool { return r.published.Load()-sub.check.Delivered() <= int64(near) })
	return r.now() - start
}

// restarts begins restarts while publishing lasts, and counts them.
func (r *run) restarts(ctx, publishing context.Context) (turns int) {
	if r.s.Restart.What == scenario.Nothing {
		return 0
	}
	start := r.now()
	for at := r.s.Restart.Every; at < r.s.Duration && sleep(publishing, start+at-r.now()); at += r.s.Restart.Every {
		if err := r.restart(ctx, turns); err != nil {
			r.fail(fmt.Errorf("restart: %w", err))
		}
		turns++
	}
	return turns
}

func (r *run) restart(ctx context.Context, turn int) error {
	if r.s.Restart.Daemons() {
		for _, c := range r.consumers() {
			defer c.Interrupt()()
		}
		return r.Restart(ctx, turn)
	}
	var chosen []*consumer
	n := int(math.Ceil(r.s.Restart.Share * float64(r.s.Consumers)))
	for _, sub := range r.subscriptions[:r.s.Subscriptions] {
		for i := range n {
			c := sub.consumers[(turn*n+i)%len(sub.consumers)]
			chosen = append(chosen, c)
		}
	}
	affected := chosen
	if r.s.Type == "Failover" { // the one that stood in loses its turn again
		affected = r.consumers()
	}
	for _, c := range affected {
		defer c.Interrupt()()
	}
	disconnect(chosen)
	return r.connect(ctx, chosen)
}
