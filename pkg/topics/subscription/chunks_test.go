package subscription

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"geminga/pkg/messaging/entryformat"
	"geminga/pkg/storage/ledger"
	"geminga/pkg/sys/executor"
	"geminga/pkg/testkit/seeds"
	"geminga/rpc/pulsarpb"
)

// Three producers publish chunked messages side by side, while Shared consumers come, go, stall and give back what they
// have. No consumer gets a chunk out of turn or without a permit, and each message is put together once.
func TestRandomChunks(t *testing.T) {
	for seed := range seeds.Each(100) {
		exec, done := executor.New("test"), make(chan struct{})
		exec.PostFunc(func() {
			defer close(done)
			r := &chunkRun{t: t, rnd: rand.New(rand.NewPCG(uint64(seed), 3)), f: newFakeCursor()}
			r.f.inline = seed%3 == 0
			r.s = newTestSubscription(exec, Options{
				DispatcherMaxRoundRobinBatchSize: 1 + seed%2, MaxUnackedMessagesPerConsumer: seed % 5,
			}, r.f)
			r.run()
		})
		<-done
		exec.Close()
		if t.Failed() {
			t.Fatalf("seed %d", seed)
		}
	}
}

type chunkRun struct {
	t   *testing.T
	rnd *rand.Rand
	f   *fakeCursor
	s   *Subscription

	writing          [3]part // the next chunk of each producer
	parts            []part  // by entry
	clients          []*assembler
	begun, assembled int
}

type part struct{ message, index, of int }

type assembler struct {
	c    *Consumer
	sink *fakeSink
	has  map[int][]ledger.Position // by message
}

func (r *chunkRun) run() {
	for range 3 {
		r.clients = append(r.clients, r.join())
	}
	for range 400 {
		i := r.rnd.IntN(3)
		switch a, n := r.clients[i], r.rnd.IntN(40); {
		case n < 14:
			r.publish(&r.writing[i])
		case n < 22:
			a.c.Flow(1 + r.rnd.Uint32N(3))
		case n < 24:
			a.sink.blocked = !a.sink.blocked
			a.c.Resume()
		case n < 25:
			a.c.Close(nil)
			r.clients[i] = r.join()
		case n < 26:
			clear(a.has)
			a.c.Redeliver(nil)
		default:
			r.f.complete()
		}
		r.receive()
	}
	for i, a := range r.clients {
		for w := &r.writing[i]; w.index < w.of; {
			r.publish(w)
		}
		a.sink.blocked = i == 0
		if a.sink.blocked { // it stalls for good, and gives back what it has
			r.receive()
			a.c.Redeliver(nil)
			clear(a.has)
			continue
		}
		a.c.Flow(10_000)
	}
	for r.receive(); r.f.complete() || r.s.dispatcher.loop.yielded; r.receive() {
		if r.s.dispatcher.loop.yielded {
			r.s.dispatcher.loop.resume()
		}
	}
	if r.assembled != r.begun || r.f.owner.refs.Load() != 0 ||
		len(r.s.dispatcher.chunks.open)+len(r.s.dispatcher.chunks.parked) != 0 {
		r.t.Errorf("%d of %d messages, %d payloads retained, left: %+v", r.assembled, r.begun, r.f.owner.refs.Load(),
			r.s.dispatcher.chunks)
	}
}

func (r *chunkRun) join() *assembler {
	a := &assembler{sink: newFakeSink(r.t, "c"), has: map[int][]ledger.Position{}}
	r.s.Connect(Request{Type: Shared, Sink: a.sink}, func(c *Consumer, _ error) { a.c = c })
	return a
}

func (r *chunkRun) publish(w *part) {
	if w.index == w.of {
		r.begun++
		*w = part{message: r.begun, of: 1 + r.rnd.IntN(8)}
	}
	payload, _ := entryformat.AppendSection(nil, &pulsarpb.MessageMetadata{
		ProducerName: new("p"), SequenceId: new(uint64(w.message)), PublishTime: new(uint64(1)),
		Uuid: new(fmt.Sprint(w.message)), ChunkId: new(int32(w.index)), NumChunksFromMsg: new(int32(w.of)),
	}, nil)
	r.parts = append(r.parts, *w)
	w.index++
	r.f.add(payload)
	r.f.unpark()
}

func (r *chunkRun) receive() {
	for {
		i := slices.IndexFunc(r.clients, func(a *assembler) bool { return len(a.sink.order) > 0 })
		if i < 0 {
			return
		}
		a := r.clients[i]
		at := a.sink.order[0].Entry.Position
		a.sink.order = a.sink.order[1:]
		p := r.parts[at.Entry]
		if len(a.has[p.message]) != p.index || a.c.permits() < 0 {
			r.t.Errorf("%+v came after %d chunks, and left %d permits", p, len(a.has[p.message]), a.c.permits())
		}
		a.has[p.message] = append(a.has[p.message], at)
		if p.index == p.of-1 {
			r.assembled++
			a.c.Ack(AckRequest{Positions: a.has[p.message]})
		}
	}
}

// Messages whose producers died are forgotten; one of which the consumer still has chunks is not.
func TestAbandonedChunks(t *testing.T) {
	var k chunkTracker
	c, kept := &Consumer{}, ledger.Position{Ledger: 1}
	c.pending.set(kept, pendingEntry{messages: 1})
	for i := range 10_000 {
		k.delivered(c, ledger.Position{Ledger: 1, Entry: ledger.EntryID(i)}, chunk{message: uint64(1 + i), first: true})
	}
	if len(k.open) > 2000 || k.open[1].consumer != c {
		t.Errorf("%d messages are open; the first: %+v", len(k.open), k.open[1])
	}
}
