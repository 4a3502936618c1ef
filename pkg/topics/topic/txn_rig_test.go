package topic

import (
	"errors"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"geminga/pkg/storage/ledger"
	"geminga/pkg/testkit/entrytest"
	"geminga/pkg/topics/subscription"
	"geminga/pkg/transactions/txn"
)

// fakeCoordinator answers from a table. While it is held, its answers are decided and do not arrive.
type fakeCoordinator struct {
	mu        sync.Mutex
	states    map[txn.ID]txn.State
	producers map[txn.Producer]txn.ID
	began     time.Time
	down      bool
	held      bool
	answers   []func()
	asked     int
}

func (c *fakeCoordinator) verify(q txn.Question, done func(txn.Answer, error)) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.asked++
	if q.Producer.Kafka {
		q.ID = c.producers[q.Producer]
	}
	a := txn.Answer{
		State: c.states[q.ID], ID: q.ID, Details: txn.Details{Role: "billing", Began: c.began, Deadline: c.began.Add(time.Hour)},
	}
	switch {
	case c.down:
		done(txn.Answer{}, errors.New("down"))
	case c.held:
		c.answers = append(c.answers, func() { done(a, nil) })
	default:
		done(a, nil)
	}
}

func (c *fakeCoordinator) change(f func()) {
	c.mu.Lock()
	defer c.mu.Unlock()
	f()
}

func (c *fakeCoordinator) hold() { c.change(func() { c.held = true }) }

// release lets the answers arrive, the newest first.
func (c *fakeCoordinator) release() {
	c.change(func() {
		for _, answer := range slices.Backward(c.answers) {
			answer()
		}
		c.held, c.answers = false, nil
	})
	synctest.Wait()
}

// txnWorld is a world with a coordinator and a producer.
type txnWorld struct {
	*world
	coordinator *fakeCoordinator
	conn        *lockedSink
	p           *Producer
	lastID      uint64
}

func inTxnWorld(t *testing.T, fn func(w *txnWorld)) {
	t.Helper()
	inWorld(t, func(w *world) {
		c := &fakeCoordinator{states: map[txn.ID]txn.State{}, producers: map[txn.Producer]txn.ID{}, began: time.Now()}
		w.verify, w.apart, w.options.Subscriptions.ActiveConsumerFailoverDelay, w.options.Subscriptions.KeySharedUnblockingInterval = c.verify,
			true, -1, -1
		fn(&txnWorld{world: w, coordinator: c})
	})
}

// start opens the topic in a new broker, and connects the producer.
func (w *txnWorld) start() {
	w.t.Helper()
	w.mustOpen()
	w.conn = w.sink()
	w.p = w.mustProducer(ProducerRequest{Name: "p", Sink: w.conn})
}

func (w *txnWorld) restart() {
	w.t.Helper()
	w.crash()
	w.start()
}

func (w *txnWorld) begin() txn.ID {
	w.lastID++
	id := txn.ID{Most: 3, Least: w.lastID}
	w.decide(id, txn.Open)
	return id
}

func (w *txnWorld) decide(id txn.ID, s txn.State) {
	w.coordinator.change(func() { w.coordinator.states[id] = s })
}

// message returns a batch of n messages, or for 0 a single one. With the zero id it is a plain one.
func (w *txnWorld) message(id txn.ID, seq uint64, n int32) Message {
	return Message{
		Producer: w.p, SequenceID: seq, Messages: max(1, n), Payload: ledger.Payload{Data: entrytest.From(w.t, "p", seq, n)},
		Txn: Claim{ID: id, InTxn: id != txn.ID{}},
	}
}

func (w *txnWorld) publish(batch ...Message) { w.on(func() { w.topic.Publish(batch, time.Now()) }) }

func (w *txnWorld) sendIn(id txn.ID, seqs ...uint64) {
	for _, seq := range seqs {
		w.publish(w.message(id, seq, 0))
	}
}

func (w *txnWorld) receipts() []Receipt {
	w.conn.mu.Lock()
	defer w.conn.mu.Unlock()
	rs := w.conn.receipts
	w.conn.receipts = nil
	return rs
}

func (w *txnWorld) expectReceipts(want ...error) {
	w.t.Helper()
	var got []error
	for _, r := range w.receipts() {
		got = append(got, r.Err)
	}
	if !slices.Equal(got, want) {
		w.t.Fatalf("receipts %v, want %v", got, want)
	}
}

// tell passes an end to the topic, or to a subscription.
func (w *txnWorld) tell(t *Topic, subscription string, e txn.End) error {
	got := make(chan error, 1)
	t.exec.PostFunc(func() {
		if subscription == "" {
			t.Transactions().End(e, func(err error) { got <- err })
		} else {
			t.Transactions().EndAcks(subscription, e, func(err error) { got <- err })
		}
	})
	defer synctest.Wait()
	return <-got
}

// end ends a transaction for the topic's messages or, with subscriptions, for the acknowledgements on those.
func (w *txnWorld) end(id txn.ID, commit bool, subscriptions ...string) {
	w.t.Helper()
	w.decide(id, map[bool]txn.State{true: txn.Committed, false: txn.Aborted}[commit])
	if len(subscriptions) == 0 {
		subscriptions = []string{""}
	}
	for _, s := range subscriptions {
		if err := w.tell(w.topic, s, txn.End{ID: id, Commit: commit}); err != nil {
			w.t.Fatal(err)
		}
	}
}

const commit, abort = true, false

// txnConsumer is a consumer of the subscription "s", or a reader.
type txnConsumer struct {
	*subscription.Consumer
	w    *txnWorld
	sink *lockedSink
	at   map[uint64]ledger.Position // by sequence id
}

func (w *txnWorld) consumer(kind subscription.Type, permits uint32) *txnConsumer {
	return w.connect(subscription.Request{Subscription: "s", Durable: true, Type: kind}, permits)
}

func (w *txnWorld) reader() *txnConsumer {
	return w.connect(subscription.Request{Subscription: w.names.Next()}, 1000)
}

func (w *txnWorld) connect(r subscription.Request, permits uint32) *txnConsumer {
	w.t.Helper()
	c := &txnConsumer{w: w, sink: w.sink(), at: map[uint64]ledger.Position{}}
	r.Start, r.Sink = ledger.Earliest, c.sink
	c.Consumer = w.mustSubscribe(r)
	w.flow(c.Consumer, permits)
	return c
}

func (c *txnConsumer) expect(want ...uint64) {
	c.w.t.Helper()
	synctest.Wait()
	var got []uint64
	for _, m := range c.sink.took() {
		got, c.at[m.sequence] = append(got, m.sequence), m.at
	}
	if !slices.Equal(got, want) {
		c.w.t.Fatalf("delivered %v, want %v", got, want)
	}
}

// ackIn acknowledges an entry, or with left all its messages but those bits.
func (c *txnConsumer) ackIn(id txn.ID, kind subscription.AckType, seq uint64, left ...int64) error {
	defer synctest.Wait()
	return c.w.ack(c.Consumer, subscription.AckRequest{
		Txn: id, Type: kind, Positions: []ledger.Position{c.at[seq]}, AckSets: [][]int64{left},
	})
}

func (w *txnWorld) expectError(err, want error) {
	w.t.Helper()
	if !errors.Is(err, want) {
		w.t.Fatalf("error %v, want %v", err, want)
	}
}

// await runs a request on the topic's executor, and expects it to succeed.
func (w *txnWorld) await(request func(done func(error))) {
	w.t.Helper()
	got := make(chan error, 1)
	w.topic.exec.PostFunc(func() { request(func(err error) { got <- err }) })
	w.expectError(<-got, nil)
	synctest.Wait()
}

func (w *txnWorld) lastMessage() (last ledger.Position) {
	w.await(func(done func(error)) {
		w.topic.finder.LastMessage(func(m subscription.LastMessage, err error) {
			last = m.Position
			done(err)
		})
	})
	return last
}

func (w *txnWorld) roll() {
	w.await(func(done func(error)) { w.topic.managed.Roll(func() { done(nil) }) })
}
