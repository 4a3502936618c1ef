package subscription

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"geminga/pkg/kafkalog/kafkabatch"
	"geminga/pkg/storage/ledger"
	"geminga/pkg/sys/executor"
	"geminga/pkg/testkit/entrytest"
	"geminga/pkg/testkit/kafkatest"
	"geminga/pkg/testkit/seeds"
	"geminga/pkg/topics/keyshared"
	"geminga/rpc/pulsarpb"
)

// batchKind is the protocol and the compression of a batch.
type batchKind struct {
	name  string
	kafka bool
	codec int16 // with the protocol's number
}

var batchKinds = []batchKind{
	{"pulsar", false, 0}, {"pulsar-lz4", false, 1}, {"kafka", true, 0}, {"kafka-snappy", true, 2},
	{"pulsar-zstd", false, 3}, {"kafka-zstd", true, 4},
}

const quickBatchKinds = 4 // the others are slow to set up

func (k batchKind) String() string { return k.name }

func (k batchKind) encode(t testing.TB, offset int, messages []entrytest.Message) []byte {
	if !k.kafka {
		return entrytest.Batch(t, uint64(offset), pulsarpb.CompressionType(k.codec), messages...)
	}
	records := make([]kafkatest.Record, len(messages))
	for i, m := range messages {
		records[i].Value = []byte(m.Value)
		if m.Key != "" {
			records[i].Key = []byte(m.Key)
		}
	}
	batch := kafkatest.Batch(records, func(b *kmsg.RecordBatch) { b.Attributes = k.codec })
	return kafkabatch.AppendEntry(nil, batch, kafkabatch.Stamp{BaseOffset: int64(offset)})
}

// TestRandomMixedBatches is TestRandomDispatch for batches with several keys on Key_Shared. Its oracle knows only messages, and
// its consumers acknowledge as the clients for Java and Go do, also with ids from an earlier connection or an earlier broker.
func TestRandomMixedBatches(t *testing.T) {
	for seed := range seeds.Each(30) {
		onExecutor(t, func(exec *executor.Executor) { newMixedRun(t, exec, uint64(seed)).run() })
		if t.Failed() {
			t.Fatalf("seed %d", seed)
		}
	}
}

type mixedRun struct {
	randomRun // for the cursor, the timers and the history
	options   Options
	keyCount  int
	messages  []*sentMessage // a message's value is its index here
	clients   []*mixedClient
	ids       map[receivedID]int // the message that each id has named
	old       []received         // what clients have given back or left behind
	serial    uint64
}

type sentMessage struct {
	key   string
	entry int
	acked bool
	at    *mixedClient // has it, and has not acknowledged it
}

type mixedClient struct {
	c       *Consumer
	sink    *fakeSink
	java    bool
	seen    int
	permits int
	has     map[int]received
}

type receivedID struct {
	at    ledger.Position
	index int32
}

// received is a message as a client has it. The messages of one delivery share left.
type received struct {
	receivedID
	number int
	left   ackSet
	all    []int // the messages of the delivery
	java   bool
}

func newMixedRun(t *testing.T, exec *executor.Executor, seed uint64) *mixedRun {
	rnd := rand.New(rand.NewPCG(seed, 63))
	r := &mixedRun{keyCount: 2 + rnd.IntN(12), ids: map[receivedID]int{}, options: someOptions(rnd)}
	r.t, r.rnd, r.f = t, rnd, newFakeCursor()
	r.f.inline, r.f.restart = rnd.IntN(3) == 0, true
	r.options.KeySharedPermitAllowanceBytes, r.options.WholeBatchesOnly = 0, rnd.IntN(6) == 0
	r.policy = keyshared.Policy{Sticky: rnd.IntN(6) == 0, OutOfOrder: rnd.IntN(8) == 0}
	r.open(exec)
	return r
}

func (r *mixedRun) open(exec *executor.Executor) {
	r.s = newTestSubscription(exec, r.options, r.f)
	r.d = &r.s.dispatcher
}

func (r *mixedRun) run() {
	for range 200 {
		r.step()
		r.fire(func() bool { return r.rnd.IntN(2) == 0 })
		r.observe()
		if r.t.Failed() {
			r.t.Log(strings.Join(r.history[max(0, len(r.history)-60):], "\n"))
			return
		}
	}
	r.finish()
}

func (r *mixedRun) step() {
	n := r.rnd.IntN(100)
	if len(r.clients) == 0 || n < 5 && len(r.clients) < 4 {
		r.join(r.ranges())
		return
	}
	switch c := r.clients[r.rnd.IntN(len(r.clients))]; {
	case n < 11:
		r.leave(c)
	case n < 26:
		r.publish()
	case n < 46:
		r.flow(c, 1+r.rnd.IntN(30))
	case n < 68:
		r.ack(c, slices.DeleteFunc(c.received(), func(received) bool { return r.rnd.IntN(2) == 0 }))
	case n < 72 && len(r.old) > 0 && !r.options.WholeBatchesOnly: // which may ignore it
		r.ack(c, []received{r.old[r.rnd.IntN(len(r.old))]})
	case n < 77:
		r.nack(c)
	case n < 80:
		c.sink.blocked = !c.sink.blocked
		c.c.Resume()
	case n < 81:
		r.skip()
	case n < 82 && !r.options.WholeBatchesOnly:
		r.moveTopic()
	case n < 84:
		r.f.failing, r.f.partial = r.rnd.IntN(2), r.rnd.IntN(3)
	default:
		r.f.complete()
	}
}

func (r *mixedRun) publish() {
	for range 1 + r.rnd.IntN(3) {
		var batch []entrytest.Message
		first, keys := r.rnd.IntN(r.keyCount), []int{1, 2, r.keyCount, r.keyCount}[r.rnd.IntN(4)]
		for range []int{1, 2, 5, 9, 70}[r.rnd.IntN(5)] {
			key := fmt.Sprint("key", (first+r.rnd.IntN(keys))%r.keyCount)
			if r.rnd.IntN(10) == 0 {
				key = ""
			}
			batch = append(batch, entrytest.Message{Key: key, Value: strconv.Itoa(len(r.messages))})
			r.messages = append(r.messages, &sentMessage{key: key, entry: len(r.f.log)})
		}
		r.note("publish %d: %v", len(r.f.log), batch)
		r.f.add(batchKinds[r.rnd.IntN(quickBatchKinds)].encode(r.t, len(r.messages)-len(batch), batch))
	}
	r.f.unpark()
}

func (r *mixedRun) join(ranges []keyshared.Range) {
	r.serial++
	c := &mixedClient{sink: newFakeSink(r.t, "c"), java: r.rnd.IntN(2) == 0, has: map[int]received{}}
	r.s.Connect(Request{
		Type: KeyShared, ConsumerID: r.serial, ConsumerName: fmt.Sprint(r.serial), Sink: c.sink, Durable: true, Keys: r.policy,
		KeyRanges: ranges, WholeAcksOnly: !c.java,
	}, func(got *Consumer, _ error) { c.c = got })
	if c.c != nil {
		c.sink.terse = true
		r.note("join %d; Java: %t", r.serial, c.java)
		r.clients = append(r.clients, c)
	}
}

func (c *mixedClient) received() []received {
	return slices.SortedFunc(maps.Values(c.has), func(a, b received) int { return a.number - b.number })
}

func (r *mixedRun) giveBack(c *mixedClient, all []received) {
	for _, m := range all {
		r.messages[m.number].at, r.old = nil, append(r.old, m)
		delete(c.has, m.number)
	}
}

func (r *mixedRun) leave(c *mixedClient) {
	r.note("leave %d", c.c.ID)
	r.clients = slices.DeleteFunc(r.clients, func(other *mixedClient) bool { return other == c })
	r.giveBack(c, c.received())
	c.c.Close(nil)
}

// moveTopic keeps only what the cursor has stored.
func (r *mixedRun) moveTopic() {
	r.note("move the topic")
	for _, c := range r.clients {
		r.giveBack(c, c.received())
	}
	r.clients = nil
	r.s.Close(nil)
	r.f.restart = false
	for r.f.complete() {
	}
	r.f.restart = true
	r.f.Rewind()
	r.open(r.s.exec)
}

func (r *mixedRun) flow(c *mixedClient, n int) {
	r.note("flow %d %d", c.c.ID, n)
	c.permits += n
	c.c.Flow(uint32(n))
}

// ack sends one request. Go's client sends nothing until its application has acknowledged all of a delivery.
func (r *mixedRun) ack(c *mixedClient, messages []received) {
	var request AckRequest
	for _, m := range messages {
		m.left.remove(m.index)
		numbers, set := []int{m.number}, slices.Clone(m.left)
		switch {
		case m.left.empty():
			numbers, set = m.all, nil
		case !m.java || r.options.WholeBatchesOnly:
			continue
		}
		request.Positions, request.AckSets = append(request.Positions, m.at), append(request.AckSets, set)
		r.note("ack %d: %v", c.c.ID, numbers)
		r.markAcked(numbers...)
	}
	c.c.Ack(request)
}

func (r *mixedRun) markAcked(numbers ...int) {
	for _, number := range numbers {
		m := r.messages[number]
		if m.at != nil {
			delete(m.at.has, number)
		}
		m.acked, m.at = true, nil
	}
}

func (r *mixedRun) nack(c *mixedClient) {
	all := c.received()
	if len(all) == 0 {
		return
	}
	at := all[r.rnd.IntN(len(all))].at
	r.note("nack %d: %v", c.c.ID, at)
	r.giveBack(c, slices.DeleteFunc(all, func(m received) bool { return m.at != at }))
	c.c.Redeliver([]ledger.Position{at})
}

func (r *mixedRun) skip() {
	to := min(r.f.mark+r.rnd.IntN(4), len(r.f.log)-1)
	r.note("skip to %d", to)
	for number, m := range r.messages {
		if m.entry <= to {
			r.markAcked(number)
		}
	}
	r.s.SkipTo(r.f.at(to), nil)
}

func (r *mixedRun) observe() {
	for _, c := range r.clients {
		for ; c.seen < len(c.sink.order); c.seen++ {
			r.receive(c, &c.sink.order[c.seen])
		}
		if c.c.permits() != int64(c.permits) {
			r.t.Errorf("consumer %d has %d permits, and the broker counts %d", c.c.ID, c.permits, c.c.permits())
		}
	}
	for number, m := range r.messages {
		if !m.acked && r.f.gone(m.entry) {
			r.t.Errorf("message %d is lost", number)
		}
	}
	r.checkNoStall()
}

func (r *mixedRun) receive(c *mixedClient, d *Delivery) {
	messages := entrytest.Read(r.t, d.Entry.Payload.Data)
	left, all := ackSet(appendFullAckSet(nil, int32(len(messages)))), []int{}
	if c.permits <= 0 {
		r.t.Errorf("consumer %d got %v without a permit", c.c.ID, d.Entry.Position)
	}
	for i, m := range messages {
		number, _ := strconv.Atoi(m.Value)
		switch {
		case d.AckSet == nil || ackSet(d.AckSet).has(int32(i)):
			all = append(all, number)
		case c.java:
			left.remove(int32(i))
		case len(r.keysOf(messages)) > 1:
			r.t.Errorf("consumer %d got an ack set for %v, and will never acknowledge", c.c.ID, d.Entry.Position)
		default: // after Java's client has acknowledged a part of a batch with one key, as in Pulsar
			left.remove(int32(i))
		}
	}
	r.note("  %d got %v as %v", c.c.ID, all, d.Entry.Position)
	for i, m := range messages {
		if number, _ := strconv.Atoi(m.Value); slices.Contains(all, number) {
			r.checkMessage(c, m.Key, received{receivedID{d.Entry.Position, int32(i)}, number, left, all, c.java})
		}
	}
}

func (r *mixedRun) keysOf(messages []entrytest.Message) map[string]bool {
	keys := map[string]bool{}
	for _, m := range messages {
		keys[m.Key] = true
	}
	delete(keys, "")
	return keys
}

func (r *mixedRun) checkMessage(c *mixedClient, key string, got received) {
	m := r.messages[got.number]
	if other, known := r.ids[got.receivedID]; known && other != got.number {
		r.t.Errorf("the messages %d and %d have the same id", other, got.number)
	}
	if m.acked || m.at != nil || m.key != key {
		r.t.Errorf("message %d with the key %q was delivered with %q; it is %+v", got.number, m.key, key, *m)
	}
	for number, other := range r.messages {
		switch {
		case key == "" || other.key != key || other.acked || r.policy.OutOfOrder:
		case other.at == nil && number < got.number:
			r.t.Errorf("message %d overtakes %d", got.number, number)
		case other.at != nil && other.at != c:
			r.t.Errorf("message %d goes to consumer %d while %d of its key is at %d", got.number, c.c.ID, number, other.at.c.ID)
		}
	}
	r.ids[got.receivedID], m.at, c.has[got.number] = got.number, c, got
	c.permits--
}

// checkNoStall looks for a message that was read and could be delivered, while nothing is being done about it. Messages without
// a key may hold any hash, so it gives up while a consumer has one.
func (r *mixedRun) checkNoStall() {
	k := r.d.keys
	if k == nil || len(r.f.queue) > 0 || r.d.reader.retry.Running() || r.d.loop.yielded || k.drainTimer.Running() || r.d.rates.waiting() {
		return
	}
	holders := map[string]*Consumer{}
	for _, m := range r.messages {
		if m.at != nil && m.key == "" {
			return
		}
		if m.at != nil {
			holders[m.key] = m.at.c
		}
	}
	for number, m := range r.messages {
		owner, hash := k.owners.Of(keyshared.HashOf([]byte(m.key))), keyshared.HashOf([]byte(m.key))
		held := holders[m.key] != nil && holders[m.key] != owner || k.states.Get(hash).Pending > 0 && k.states.Get(hash).Holder != owner
		if m.key != "" && !m.acked && m.at == nil && m.entry < r.f.next && !held && owner != nil && owner.ready() {
			r.t.Errorf("message %d could be delivered, and nothing is being read", number)
		}
	}
}

// finish lets one consumer take and acknowledge everything.
func (r *mixedRun) finish() {
	for len(r.clients) > 0 {
		r.leave(r.clients[0])
	}
	r.f.failing = 0
	r.join([]keyshared.Range{{Start: 0, End: keyshared.Hashes - 1}})
	c := r.clients[0]
	for round := 0; r.f.Backlog() > 0 && !r.t.Failed(); round++ {
		if round > 10_000 {
			r.t.Errorf("%d entries are left: %s", r.f.Backlog(), r.d.blockedReason())
		}
		r.flow(c, 50)
		for r.f.complete() {
		}
		r.fire(func() bool { return true })
		r.observe()
		r.ack(c, c.received())
	}
	c.c.Close(nil)
	for r.f.complete() {
	}
	held, queues := countStates(r.d.keys)
	left := []int{int(r.f.owner.refs.Load()), len(r.d.redeliveries.counts), len(r.f.parts), r.d.keys.mixed.len(), held, queues}
	if slices.Max(left) > 0 {
		r.t.Errorf("references, redelivery counts, ack sets, batches, holders and queues after all was acknowledged: %v", left)
	}
}

// mixedRig is a Key_Shared subscription whose reads complete at once.
type mixedRig struct {
	*Subscription
	t *testing.T
	f *fakeCursor
}

func withMixedRig(t *testing.T, o Options, run func(r mixedRig)) {
	onExecutor(t, func(exec *executor.Executor) {
		f := newFakeCursor()
		f.inline, o.KeySharedUnblockingInterval = true, -time.Nanosecond
		run(mixedRig{newTestSubscription(exec, o, f), t, f})
	})
}

func (r mixedRig) join(request Request, permits uint32) (c *Consumer, sink *fakeSink) {
	sink = newFakeSink(r.t, request.ConsumerName)
	request.Sink, request.Durable = sink, true
	r.Connect(request, func(got *Consumer, _ error) { c = got })
	c.Flow(permits)
	return c, sink
}

// publish adds a batch of Kafka's whose messages take turns among so many keys.
func (r mixedRig) publish(messages, keys int) {
	batch := make([]entrytest.Message, messages)
	for i := range batch {
		batch[i] = entrytest.Message{Key: fmt.Sprint("key", i%keys), Value: strconv.Itoa(i)}
	}
	r.f.add(batchKind{kafka: true}.encode(r.t, 0, batch))
	r.f.unpark()
}

func ackAll(c *Consumer, sink *fakeSink) (entries int) {
	var request AckRequest
	for _, d := range sink.order {
		request.Positions = append(request.Positions, d.Entry.Position)
	}
	sink.order = nil
	c.Ack(request)
	return len(request.Positions)
}

// The only consumer gets the ids that the producer was told, also of batches that had to wait or come again.
func TestTheOnlyConsumerGetsBatchesWhole(t *testing.T) {
	withMixedRig(t, Options{}, func(r mixedRig) {
		c, sink := r.join(Request{Type: KeyShared, ConsumerName: "a", WholeAcksOnly: true}, 0)
		for _, keys := range []int{1, 5, 1, 5, 5} {
			r.publish(10, keys)
		}
		for range 5 {
			c.Flow(10)
		}
		c.Redeliver([]ledger.Position{r.f.at(3)})
		c.Flow(1)
		same(t, "deliveries", strings.Join(sink.events, " "), "a: 0x10 a: 1x10 a: 2x10 a: 3x10 a: 4x10 a: 3x10r1")
	})
}

// A slow consumer's messages are replayed batch by batch, however many keys they have.
func TestAMixedBatchIsReadOncePerFlow(t *testing.T) {
	withMixedRig(t, Options{}, func(r mixedRig) {
		fast, toFast := r.join(Request{Type: KeyShared, ConsumerName: "fast"}, 1<<20)
		slow, toSlow := r.join(Request{Type: KeyShared, ConsumerName: "slow"}, 0)
		for range 10 {
			r.publish(400, 400)
		}
		ackAll(fast, toFast)
		for r.f.Backlog() > 0 && !t.Failed() {
			slow.Flow(100)
			if n := len(toSlow.order); n == 0 || keyshared.EntryOf(toSlow.order[n-1].Entry.Position).Entry >
				keyshared.EntryOf(toSlow.order[0].Entry.Position).Entry+1 {
				t.Errorf("100 permits have brought %d messages, or needed more than two batches", n)
			}
			ackAll(slow, toSlow)
		}
	})
}

// The cursor refuses the ack sets of such a batch, and its split ids do not tell its size.
func TestAHugeMixedBatchIsAcknowledged(t *testing.T) {
	withMixedRig(t, Options{}, func(r mixedRig) {
		a, toA := r.join(Request{Type: KeyShared, ConsumerName: "a"}, 1<<20)
		b, toB := r.join(Request{Type: KeyShared, ConsumerName: "b"}, 1<<20)
		toA.terse, toB.terse = true, true
		r.publish(70_000, 100)
		same(t, "messages", ackAll(a, toA)+ackAll(b, toB), 70_000)
		same(t, "backlog", r.f.Backlog(), 0)
	})
}

func TestOtherTypesUnderstandSplitIDs(t *testing.T) {
	withMixedRig(t, Options{}, func(r mixedRig) {
		r.publish(3, 3)
		c, _ := r.join(Request{Type: Exclusive}, 0)
		id := []ledger.Position{keyshared.SplitID(r.f.at(0), 1, 3)}
		c.Ack(AckRequest{Positions: id})
		same(t, "ack set", bitsOf(r.f.parts[0]), "101")
		c.Ack(AckRequest{Type: AckCumulative, Positions: id, Done: func(err error) {
			same(t, "a cumulative acknowledgement has failed", err != nil, true)
		}})
		same(t, "backlog", r.f.Backlog(), 1)
	})
}

// Flink's readers divide the keys among themselves in this way.
func TestReadersOfKeyRangesShareAMixedBatch(t *testing.T) {
	for _, keys := range []keyshared.Range{{Start: 0, End: 32_767}, {Start: 32_768, End: 65_535}} {
		withMixedRig(t, Options{}, func(r mixedRig) {
			r.publish(12, 12)
			_, sink := r.join(Request{Keys: keyshared.Policy{Sticky: true}, KeyRanges: []keyshared.Range{keys}}, 100)
			var want []byte
			for i := range 12 {
				hash := int32(keyshared.HashOf(fmt.Append(nil, "key", i)))
				want = append(want, map[bool]byte{false: '0', true: '1'}[keys.Start <= hash && hash <= keys.End])
			}
			same(t, "deliveries", strings.Join(sink.events, " "),
				fmt.Sprintf(": 0x%d[%s]", strings.Count(string(want), "1"), strings.TrimRight(string(want), "0")))
		})
	}
}
