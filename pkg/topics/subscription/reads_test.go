package subscription

import (
	"slices"
	"testing"
	"time"

	"geminga/pkg/storage/ledger"
	"geminga/pkg/testkit/bubble"
	"geminga/pkg/testkit/entrytest"
)

// withConsumer runs a test on a subscription whose reads complete at once.
func withConsumer(t *testing.T, o Options, kind Type, test func(r *rig, c *Consumer, in *fakeSink)) {
	bubble.Test(t, func(t *testing.T) {
		r, in := &rig{t: t}, newFakeSink(t, "c")
		r.open(o)
		defer r.end()
		r.cursor.inline = true
		var consumer *Consumer
		r.on(func() { r.sub.Connect(Request{Type: kind, Sink: in}, func(c *Consumer, _ error) { consumer = c }) })
		test(r, consumer, in)
	})
}

func TestTheSizeOfReadsChangesForTheNextRead(t *testing.T) {
	withConsumer(t, Options{}, KeyShared, func(r *rig, c *Consumer, _ *fakeSink) {
		for i := range uint64(5000) {
			r.cursor.add(entrytest.From(t, "p", i, 0))
		}
		for _, size := range []int{7, 300, 1} {
			next := *r.sub.opts
			next.DispatcherMaxReadBatchSize, next.DispatcherMaxReadSizeBytes = size, 1000*size
			r.on(func() {
				r.sub.Configure(&next, nil)
				r.cursor.largest = ledger.Limits{}
				c.Flow(1000)
			})
			r.settle()
			same(t, "the largest read", r.cursor.largest, ledger.Limits{Entries: size, Bytes: 1000 * size})
			same(t, "the options of the keys", r.sub.dispatcher.keys.opts, &next)
		}
	})
}

// A thousand messages are early, and there is one permit. The one that is due behind them is found in a few reads.
func TestDelayedMessagesAreReadManyAtATime(t *testing.T) {
	withConsumer(t, Options{}, Shared, func(r *rig, c *Consumer, in *fakeSink) {
		for i := range uint64(1000) {
			r.cursor.add(entrytest.Delayed(t, "", i, 0, time.Now().Add(time.Hour).UnixMilli()))
		}
		r.cursor.add(entrytest.From(t, "p", 1000, 0))
		r.on(func() { c.Flow(1) })
		r.settle()
		if !slices.Equal(in.events, []string{"c: 1000"}) || r.cursor.reads > 20 {
			t.Errorf("%q came, by %d reads", in.events, r.cursor.reads)
		}
	})
}

// A subscription that waits for tokens is woken once, by a timer. One that has read everything is not woken at all.
func TestDispatchRateDoesNotPoll(t *testing.T) {
	var o Options
	o.DispatchRatePerSubscription.Messages = 1
	withConsumer(t, o, Exclusive, func(r *rig, c *Consumer, in *fakeSink) {
		for i := range uint64(4) {
			r.cursor.add(entrytest.From(t, "p", 10*i, 10)) // each leaves a debt of nine seconds
		}
		r.on(func() { c.Flow(1000) })
		var came []int
		for second := range 35 {
			time.Sleep(time.Second / 2)
			r.settle()
			r.on(func() { // A timer delivers next, and only the executor orders that after this look.
				for len(came) < len(in.order) {
					came = append(came, second)
				}
			})
			time.Sleep(time.Second / 2)
		}
		r.settle()
		if !slices.Equal(came, []int{0, 10, 20, 30}) || r.cursor.reads > 5 {
			t.Errorf("they came after %v seconds, by %d reads", came, r.cursor.reads)
		}
	})
}
