package topic

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"geminga/pkg/storage/ledger"
	"geminga/pkg/testkit/entrytest"
	"geminga/pkg/testkit/seeds"
	"geminga/pkg/topics/subscription"
	"geminga/pkg/transactions/txn"
	"geminga/rpc/pulsarpb"
)

// mixedTxnRun has Key_Shared consumers acknowledge single messages of mixed batches in transactions, as Java's client does.
type mixedTxnRun struct {
	*txnWorld
	rnd       *rand.Rand
	consumers []*txnConsumer
	sent      int
	held      map[string]messageInHand // by value
	claimed   map[string]txn.ID
	committed map[string]bool
	open      []txn.ID
}

type messageInHand struct {
	by          *txnConsumer
	at          ledger.Position
	index, size int32
}

// No message is delivered while a transaction has it or after its commit, and every other one is, also across crashes.
func TestRandomTransactionsOnMixedBatches(t *testing.T) {
	for seed := range seeds.Each(10) {
		inTxnWorld(t, func(w *txnWorld) {
			w.options.Subscriptions.WholeBatchesOnly = seed%5 == 4
			w.start()
			r := &mixedTxnRun{txnWorld: w, rnd: rand.New(rand.NewPCG(uint64(seed), 1))}
			r.held, r.claimed, r.committed = map[string]messageInHand{}, map[string]txn.ID{}, map[string]bool{}
			for range 120 {
				r.step()
				r.receive()
			}
			r.finish()
		})
		if t.Failed() {
			t.Fatalf("seed %d", seed)
		}
	}
}

func (r *mixedTxnRun) step() {
	switch n := r.rnd.IntN(100); {
	case len(r.consumers) == 0 || n < 8 && len(r.consumers) < 3:
		r.consumers = append(r.consumers, r.consumer(subscription.KeyShared, 3))
	case n < 14:
		r.drop(r.consumers[0])
		r.closeConsumer(r.consumers[0].Consumer)
		r.consumers = r.consumers[1:]
	case n < 26:
		r.publishMixed()
	case n < 42:
		r.flow(r.consumers[r.rnd.IntN(len(r.consumers))].Consumer, 5)
	case n < 80:
		r.ackOne()
	case n < 97 && len(r.open) > 0:
		r.endOne(r.rnd.IntN(2) == 0)
	case n >= 97:
		r.restart()
		r.consumers = nil
		clear(r.held)
	}
}

func (r *mixedTxnRun) drop(c *txnConsumer) {
	maps.DeleteFunc(r.held, func(_ string, m messageInHand) bool { return m.by == c })
}

func (r *mixedTxnRun) publishMixed() {
	messages := make([]entrytest.Message, 2+r.rnd.IntN(4))
	for i := range messages {
		r.sent++
		messages[i] = entrytest.Message{Key: fmt.Sprint("key", r.sent%7), Value: fmt.Sprint(r.sent)}
	}
	m := r.message(plain, uint64(r.sent), int32(len(messages)))
	m.Payload.Data = entrytest.Batch(r.t, uint64(r.sent), pulsarpb.CompressionType_NONE, messages...)
	r.publish(m)
}

func (r *mixedTxnRun) ackOne() {
	if len(r.held) == 0 {
		return
	}
	if len(r.open) == 0 || r.rnd.IntN(3) == 0 {
		r.open = append(r.open, r.begin())
	}
	value := slices.Sorted(maps.Keys(r.held))[r.rnd.IntN(len(r.held))]
	m, id := r.held[value], r.open[r.rnd.IntN(len(r.open))]
	request := subscription.AckRequest{Txn: id, Positions: []ledger.Position{m.at}, BatchSizes: []int32{m.size}}
	if m.size > 1 {
		request.AckSets = [][]int64{{(1<<m.size - 1) &^ (1 << m.index)}}
	}
	r.expectError(r.ack(m.by.Consumer, request), nil)
	delete(r.held, value)
	r.claimed[value] = id
}

func (r *mixedTxnRun) endOne(commit bool) {
	id := r.open[0]
	r.open = r.open[1:]
	for value, holder := range r.claimed {
		if holder == id {
			delete(r.claimed, value)
			r.committed[value] = commit
		}
	}
	r.end(id, commit, "s")
}

func (r *mixedTxnRun) receive() {
	synctest.Wait()
	for _, c := range r.consumers {
		for _, d := range c.sink.order {
			messages := entrytest.Read(r.t, d.Entry.Payload.Data)
			for i, m := range messages {
				if d.AckSet != nil && d.AckSet[0]&(1<<i) == 0 {
					continue
				}
				if _, claimed := r.claimed[m.Value]; claimed || r.committed[m.Value] {
					r.t.Fatalf("message %s was delivered; it is in an open transaction: %t", m.Value, claimed)
				}
				r.held[m.Value] = messageInHand{c, d.Entry.Position, int32(i), int32(len(messages))}
			}
		}
		c.sink.order = nil
	}
}

func (r *mixedTxnRun) finish() {
	r.consumers = append(r.consumers, r.consumer(subscription.KeyShared, 1))
	for _, c := range r.consumers {
		r.flow(c.Consumer, 10_000)
	}
	for r.receive(); len(r.held)+len(r.open) > 0; r.receive() {
		r.ackOne()
		if len(r.held) == 0 {
			r.endOne(commit)
		}
	}
	for i := 1; i <= r.sent; i++ {
		if !r.committed[fmt.Sprint(i)] {
			r.t.Errorf("message %d was never committed", i)
		}
	}
	if st := r.stats().Subscriptions["s"]; st.MsgBacklog != 0 || st.UnackedMessages != 0 {
		r.t.Errorf("a backlog of %d with %d unacknowledged messages is left: %s", st.MsgBacklog, st.UnackedMessages, st.WhyIdle)
	}
}

func TestTransientTopicRoutesEachMessageOfABatch(t *testing.T) {
	inTransientWorld(t, func(w *world) {
		sinks := []*lockedSink{w.sink(), w.sink(), w.sink()}
		for i, sink := range sinks {
			request := durable("s", sink)
			request.Type, request.ConsumerName = subscription.KeyShared, fmt.Sprint(i)
			w.flow(w.mustSubscribe(request), 1000)
		}
		p, sent := w.mustProducer(ProducerRequest{Name: "p", Sink: w.sink()}), 0
		for range 10 {
			messages := make([]entrytest.Message, 9)
			for i := range messages {
				messages[i].Key, sent = fmt.Sprint("key", sent%20), sent+1
			}
			entry := entrytest.Batch(t, uint64(sent), pulsarpb.CompressionType_NONE, messages...)
			m := Message{Producer: p, SequenceID: uint64(sent), Messages: 9, Payload: ledger.Payload{Data: entry}}
			w.on(func() { w.topic.Publish([]Message{m}, time.Now()) })
		}
		synctest.Wait()
		owners, ids := map[string]int{}, map[ledger.Position]bool{}
		for i, sink := range sinks {
			for _, d := range sink.order {
				key := entrytest.Read(t, d.Entry.Payload.Data)[0].Key
				if other, seen := owners[key]; seen && other != i {
					t.Errorf("%s has reached the consumers %d and %d", key, other, i)
				}
				owners[key], ids[d.Entry.Position] = i, true
			}
		}
		if len(ids) != sent {
			t.Errorf("%d of %d messages have arrived with an id of their own", len(ids), sent)
		}
	})
}
