package topic

import (
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"geminga/pkg/storage/ledger"
	"geminga/pkg/testkit/seeds"
	"geminga/pkg/topics/subscription"
	"geminga/pkg/transactions/txn"
)

func TestPendingAcksAreNotRedelivered(t *testing.T) {
	forEachType(t, func(w *txnWorld, kind subscription.Type) {
		w.start()
		c, a, b := w.consumer(kind, 100), w.begin(), w.begin()
		w.sendIn(plain, 1, 2, 3)
		c.expect(1, 2, 3)
		w.expectError(c.ackIn(a, subscription.AckIndividual, 1), nil)
		w.expectError(c.ackIn(a, subscription.AckIndividual, 1), nil)
		w.expectError(c.ackIn(b, subscription.AckIndividual, 1), subscription.ErrTxnConflict)
		w.expectError(c.ackIn(b, subscription.AckIndividual, 2), nil)
		if n := w.stats().Subscriptions["s"].UnackedMessages; n > 1 {
			w.t.Errorf("%d are unacknowledged", n)
		}
		w.exec(c.Executor(), func() { c.Redeliver(nil) })
		c.expect(3)
		w.close()
		w.start()
		at := c.at
		c = w.consumer(kind, 100)
		c.at = at
		c.expect(3)
		w.end(a, commit, "s")
		w.end(b, abort, "s")
		c.expect(2)
		w.expectError(c.ackIn(w.begin(), subscription.AckIndividual, 1), subscription.ErrTxnConflict)
		w.expectError(c.ackIn(b, subscription.AckIndividual, 2), subscription.ErrTxnNotOpen)
		w.restart()
		w.end(a, commit, "s", "gone")
		w.consumer(kind, 100).expect(2, 3)
	})
}

func (c *txnConsumer) expectLeft(want int64) {
	c.w.t.Helper()
	synctest.Wait()
	if got := c.sink.order; len(got) != 1 || !slices.Equal(got[0].AckSet, []int64{want}) {
		c.w.t.Fatalf("delivered %+v, want the messages %b", got, want)
	}
	c.sink.took()
}

func TestTwoTransactionsInOneBatch(t *testing.T) {
	forEachType(t, func(w *txnWorld, kind subscription.Type) {
		w.options.Subscriptions.WholeBatchesOnly = kind == subscription.Failover // transactions count messages in any case
		w.start()
		c, a, b, last := w.consumer(kind, 100), w.begin(), w.begin(), w.begin()
		w.publish(w.message(plain, 1, 3))
		c.expect(1)
		w.expectError(c.ackIn(a, subscription.AckIndividual, 1, 0b110), nil)
		w.expectError(c.ackIn(b, subscription.AckIndividual, 1, 0b100), subscription.ErrTxnConflict)
		w.expectError(c.ackIn(b, subscription.AckIndividual, 1), subscription.ErrTxnConflict)
		w.expectError(c.ackIn(b, subscription.AckIndividual, 1, 0b101), nil)
		w.expectError(c.ackIn(last, subscription.AckIndividual, 1, 0b011), nil)
		w.end(b, abort, "s")
		c.expectLeft(0b010)
		w.end(a, commit, "s")
		w.expectError(c.ackIn(w.begin(), subscription.AckIndividual, 1, 0b100), subscription.ErrTxnConflict)
		w.end(last, abort, "s")
		c.expectLeft(0b110)
		repeats := subscription.AckRequest{
			Txn: w.begin(), Positions: []ledger.Position{c.at[1]}, AckSets: [][]int64{{0b100}}, RepeatsEarlier: true,
		}
		w.expectError(w.ack(c.Consumer, repeats), nil)
		w.restart()
		w.consumer(kind, 100).expectLeft(0b100)
	})
}

func TestCumulativeAckInATransaction(t *testing.T) {
	inTxnWorld(t, func(w *txnWorld) {
		w.start()
		c, a, b := w.consumer(subscription.Exclusive, 100), w.begin(), w.begin()
		w.sendIn(plain, 1, 2)
		w.publish(w.message(plain, 3, 3))
		c.expect(1, 2, 3)
		w.expectError(c.ackIn(a, subscription.AckCumulative, 1), nil)
		w.expectError(c.ackIn(b, subscription.AckCumulative, 2), subscription.ErrTxnConflict)
		w.expectError(c.ackIn(b, subscription.AckIndividual, 1), subscription.ErrTxnConflict)
		w.end(a, abort, "s")
		c.expect() // the application asks for that

		w.expectError(c.ackIn(b, subscription.AckCumulative, 2), nil)
		w.expectError(c.ackIn(b, subscription.AckCumulative, 3, 0b110), nil)
		w.restart()
		next := w.consumer(subscription.Exclusive, 100)
		next.expect() // until it is known where to go on
		if st := w.stats().Subscriptions["s"]; st.BlockedByTransaction == nil || st.BlockedByTransaction.Sequence != b.Least {
			t.Errorf("blocked on %s: %s", st.BlockedOn, st.WhyIdle)
		}
		w.end(b, commit, "s")
		next.expectLeft(0b110)
		next.at = c.at
		w.expectError(next.ackIn(w.begin(), subscription.AckCumulative, 2), subscription.ErrTxnConflict)
		w.expectError(next.ackIn(w.begin(), subscription.AckCumulative, 3, 0b110), subscription.ErrTxnConflict)
	})
}

func TestAckInATransactionIsDurableBeforeItsAnswer(t *testing.T) {
	inTxnWorld(t, func(w *txnWorld) {
		w.options.Backlog.SubscriptionExpiration = time.Minute
		w.start()
		c, id := w.consumer(subscription.Shared, 100), w.begin()
		w.sendIn(plain, 1, 2)
		c.expect(1, 2)
		w.expectError(c.ackIn(id, subscription.AckIndividual, 1), nil)
		w.client.Cut()
		answered := make(chan error, 1)
		w.exec(c.Executor(), func() {
			c.Ack(subscription.AckRequest{Txn: id, Positions: []ledger.Position{c.at[2]}, Done: func(err error) { answered <- err }})
		})
		if len(answered) > 0 {
			t.Fatalf("answered without the bookies: %v", <-answered)
		}
		w.client.Heal()
		w.expectError(<-answered, nil)
		w.restart()
		time.Sleep(30 * time.Minute) // the subscription does not expire meanwhile
		w.consumer(subscription.Shared, 100).expect()
	})
}

// modelMessage is one message of an entry.
type modelMessage struct {
	at    ledger.Position
	index int
}

// txnModel knows what a subscription must have delivered.
type txnModel struct {
	w    *txnWorld
	r    *rand.Rand
	kind subscription.Type
	c    *txnConsumer

	open    []txn.ID
	aborted map[txn.ID]bool
	log     []modelMessage
	writer  map[ledger.Position]txn.ID
	sizes   map[ledger.Position]int
	acks    map[modelMessage]txn.ID // pending, unless the transaction has committed
	held    map[modelMessage]bool   // by the consumer
}

func (m *txnModel) deliverable() map[modelMessage]bool {
	want := map[modelMessage]bool{}
	for _, msg := range m.log {
		if slices.Contains(m.open, m.writer[msg.at]) {
			break
		}
		if _, acked := m.acks[msg]; !acked && !m.aborted[m.writer[msg.at]] {
			want[msg] = true
		}
	}
	return want
}

func (m *txnModel) check(step string) {
	synctest.Wait()
	for _, d := range m.c.sink.order {
		for i := range m.sizes[d.Entry.Position] {
			if d.AckSet == nil || d.AckSet[0]>>i&1 != 0 {
				m.held[modelMessage{d.Entry.Position, i}] = true
			}
		}
		if m.sizes[d.Entry.Position] == 0 {
			m.w.t.Fatalf("%s: the marker %s was delivered", step, d.Entry.Position)
		}
	}
	m.c.sink.took()
	if want := m.deliverable(); !maps.Equal(m.held, want) {
		m.w.t.Fatalf("%s: the consumer has %v, want %v", step, m.held, want)
	}
}

func (m *txnModel) connect() { m.c, m.held = m.w.consumer(m.kind, 1<<20), map[modelMessage]bool{} }

func (m *txnModel) send(id txn.ID) {
	n := m.r.IntN(4)
	m.w.publish(m.w.message(id, 1, int32(n)))
	at := m.w.receipts()[0].Position
	m.writer[at], m.sizes[at] = id, max(1, n)
	for i := range max(1, n) {
		m.log = append(m.log, modelMessage{at, i})
	}
}

// ack acknowledges a message that is readable, also one that is acknowledged already.
func (m *txnModel) ack(id txn.ID) {
	if len(m.log) == 0 {
		return
	}
	msg := m.log[len(m.log)-1-m.r.IntN(min(len(m.log), 12))]
	other, acked := m.acks[msg]
	if !acked && !m.held[msg] {
		return
	}
	size := m.sizes[msg.at]
	err := m.w.ack(m.c.Consumer, subscription.AckRequest{
		Txn: id, Positions: []ledger.Position{msg.at}, AckSets: [][]int64{{(1<<size - 1) &^ (1 << msg.index)}},
		BatchSizes: []int32{int32(size)},
	})
	if conflict := acked && other != id; conflict != errors.Is(err, subscription.ErrTxnConflict) || !conflict && err != nil {
		m.w.t.Fatalf("acknowledge %v in %s: %v, want a conflict: %t", msg, id, err, conflict)
	}
	if err == nil {
		m.acks[msg] = id
		delete(m.held, msg)
	}
}

func (m *txnModel) end(id txn.ID, commit bool) {
	m.w.end(id, commit, "", "s")
	m.open, m.aborted[id] = slices.DeleteFunc(m.open, func(o txn.ID) bool { return o == id }), !commit
	maps.DeleteFunc(m.acks, func(_ modelMessage, o txn.ID) bool { return o == id && !commit })
}

func (m *txnModel) step() {
	if len(m.open) < 1+m.r.IntN(3) {
		m.open = append(m.open, m.w.begin())
	}
	switch id, op := m.open[m.r.IntN(len(m.open))], m.r.IntN(20); {
	case op < 3:
		m.send(plain)
	case op < 6:
		m.send(id)
	case op < 13:
		m.ack(id)
	case op < 17:
		m.end(id, m.r.IntN(2) == 0)
	case op < 18:
		m.w.closeConsumer(m.c.Consumer)
		m.connect()
	case op < 19:
		m.w.roll()
		m.w.await(m.w.topic.Trimmer().Trim)
	default:
		m.w.close()
		m.w.start()
		m.connect()
	}
}

// Of each subscription type, every other run crashes after each step.
func TestRandomTransactions(t *testing.T) {
	for seed := range seeds.Each(24) {
		inTxnWorld(t, func(w *txnWorld) {
			m := &txnModel{
				w: w, r: rand.New(rand.NewPCG(uint64(seed), 0)), kind: subscription.Type(seed % 4), aborted: map[txn.ID]bool{},
				writer: map[ledger.Position]txn.ID{}, sizes: map[ledger.Position]int{}, acks: map[modelMessage]txn.ID{},
			}
			w.ledgers.RetentionTime, w.options.Offsets = 0, seed%3 == 0
			w.start()
			m.connect()
			for i := range 60 {
				step := fmt.Sprintf("seed %d, step %d", seed, i)
				m.step()
				m.check(step)
				if seed/4%2 == 0 {
					w.restart()
					m.connect()
					m.check(step + ", after a crash")
				}
			}
		})
	}
}
