package subscription

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/protobuf/proto"

	"geminga/pkg/messaging/entryformat"
	"geminga/pkg/sys/executor"
	"geminga/pkg/testkit/bubble"
	"geminga/pkg/testkit/entrytest"
	"geminga/pkg/topics/keyshared"
	"geminga/pkg/topics/ratelimit"
	"geminga/pkg/topics/topicstats"
	"geminga/rpc/pulsarpb"
)

// reasonRig is a subscription whose backlog does not move. All on its executor.
type reasonRig struct {
	t *testing.T
	s *Subscription
	f *fakeCursor
}

func (r *reasonRig) publish(keys ...string) {
	for _, k := range keys {
		r.f.add(entrytest.Keyed(r.t, k, uint64(len(r.f.log)), 0))
	}
	r.f.unpark()
}

func (r *reasonRig) join(kind Type, permits uint32) *Consumer {
	return r.joinBy(kind, permits, newFakeSink(r.t, "c"))
}

func (r *reasonRig) joinBy(kind Type, permits uint32, sink *fakeSink) (c *Consumer) {
	n := len(r.s.dispatcher.consumers)
	r.s.Connect(Request{Type: kind, Durable: true, ConsumerID: uint64(n), ConsumerName: fmt.Sprint("c", n), Sink: sink},
		func(got *Consumer, err error) {
			c = got
			if err != nil {
				r.t.Error(err)
			}
		})
	c.Flow(permits)
	return c
}

// keysOf are two keys of the first two consumers.
func (r *reasonRig) keysOf() (first, second string) {
	for i := 0; first == "" || second == ""; i++ {
		key := fmt.Sprint("key", i)
		switch r.s.dispatcher.keys.owners.Of(keyshared.HashOf([]byte(key))) {
		case r.s.dispatcher.consumers[0]:
			first = key
		case r.s.dispatcher.consumers[1]:
			second = key
		}
	}
	return first, second
}

// Each reason for which a backlog does not move is told, in a word and in a sentence.
func TestReasons(t *testing.T) {
	for want, x := range map[topicstats.Reason]struct {
		o  Options
		do func(r *reasonRig)
	}{
		topicstats.ReasonNoConsumers: {do: func(r *reasonRig) { r.publish("a") }},
		topicstats.ReasonNoPermits: {do: func(r *reasonRig) {
			r.join(Shared, 1)
			r.publish("a", "b")
		}},
		topicstats.ReasonUnackedConsumer: {Options{MaxUnackedMessagesPerConsumer: 2}, func(r *reasonRig) {
			r.join(Shared, 10)
			r.publish("a", "b", "c")
		}},
		topicstats.ReasonUnackedSubscription: {Options{
			MaxUnackedMessagesPerSubscription: 2, DispatcherMaxReadBatchSize: 1,
		}, func(r *reasonRig) {
			r.join(Shared, 10)
			r.publish("a", "b", "c")
		}},
		topicstats.ReasonUnackedBroker: {Options{DispatcherMaxReadBatchSize: 1}, func(r *reasonRig) {
			r.s.setBrokerLimit(NewUnackedLimit(Options{MaxUnackedMessagesPerBroker: 2}))
			r.join(Shared, 10)
			r.publish("a", "b", "c")
		}},
		topicstats.ReasonNotWritable: {do: func(r *reasonRig) {
			sink := newFakeSink(r.t, "c")
			sink.blocked = true
			r.joinBy(Exclusive, 10, sink)
			r.publish("a")
		}},
		topicstats.ReasonFailoverDelay: {do: func(r *reasonRig) {
			r.join(Failover, 10)
			r.publish("a")
		}},
		topicstats.ReasonStorage: {do: func(r *reasonRig) {
			r.f.failing = 1
			r.join(Exclusive, 10)
			r.publish("a")
		}},
		topicstats.ReasonReading: {do: func(r *reasonRig) {
			c := r.join(Shared, 10)
			r.publish("a")
			r.f.inline = false
			c.Redeliver(nil)
		}},
		topicstats.ReasonDraining: {do: func(r *reasonRig) {
			r.join(KeyShared, 100)
			r.publish("key0", "key1", "key2", "key3", "key4", "key5")
			r.join(KeyShared, 100)
			_, moved := r.keysOf()
			r.publish(moved)
		}},
		topicstats.ReasonKeys: {do: func(r *reasonRig) {
			r.join(KeyShared, 100)
			r.join(KeyShared, 0)
			_, second := r.keysOf()
			r.publish(second)
		}},
		topicstats.ReasonLookAhead: {Options{
			KeySharedLookAheadMsgInReplayThresholdPerConsumer: 1, DispatcherMaxReadBatchSize: 2,
		}, func(r *reasonRig) {
			r.join(KeyShared, 100)
			r.join(KeyShared, 0)
			_, second := r.keysOf()
			r.publish(second, second, second)
		}},
		topicstats.ReasonRate: {Options{DispatchRatePerSubscription: ratelimit.Rate{Messages: 2}}, func(r *reasonRig) {
			r.join(Shared, 10)
			r.publish("a", "b", "c")
		}},
		topicstats.ReasonDelayed: {do: func(r *reasonRig) {
			r.join(Shared, 10)
			b, err := entryformat.AppendSection(nil, &pulsarpb.MessageMetadata{
				ProducerName: proto.String("p"), SequenceId: proto.Uint64(0), PublishTime: proto.Uint64(1),
				DeliverAtTime: proto.Int64(time.Now().Add(time.Hour).UnixMilli()),
			}, nil)
			if err != nil {
				r.t.Fatal(err)
			}
			r.f.add(b)
			r.f.unpark()
		}},
		topicstats.ReasonUnacked: {do: func(r *reasonRig) {
			r.join(Shared, 10)
			r.publish("a")
		}},
		"": {do: func(r *reasonRig) { r.join(Shared, 10) }},
	} {
		t.Run(string(want), func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				pool := executor.NewPool(executor.Options{Threads: 1})
				defer pool.Close()
				f := newFakeCursor()
				f.inline = true
				x.o.SubscriptionKeySharedHashRanges = true
				r := &reasonRig{t, newTestSubscription(pool.Next(), x.o, f), f}
				r.s.exec.PostFunc(func() { x.do(r) })
				synctest.Wait()
				var st *topicstats.Subscription
				r.s.exec.PostFunc(func() { st = r.s.stats(time.Now(), topicstats.Options{}) })
				synctest.Wait()
				if st.BlockedOn != want || st.WhyIdle != want.Text() || (st.WhyIdle == "") != (want == "") {
					t.Errorf("blocked on %q: %q", st.BlockedOn, st.WhyIdle)
				}
				r.s.exec.PostFunc(func() {
					r.s.Close(func(error) {})
					f.complete()
				})
				synctest.Wait()
			})
		})
	}
}
