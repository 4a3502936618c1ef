package topic

import (
	"fmt"
	"testing"
	"time"

	"geminga/pkg/log/managedledger"
	"geminga/pkg/messaging/naming"
	"geminga/pkg/storage/ledger"
	"geminga/pkg/storage/metadata"
	"geminga/pkg/sys/executor"
	"geminga/pkg/testkit/entrytest"
	"geminga/pkg/topics/dedup"
)

// instant is bookies and metadata that answer everything at once, from a goroutine of their own, and keep nothing.
type instant struct {
	calls *executor.Executor
	last  ledger.ID
	acks  acks
}

// acks is the task that acknowledges; one serves all appends.
type acks struct {
	ref  ledger.Ref
	last ledger.EntryID
	w    ledger.Waiter
}

func (a *acks) Run() { a.w.Appended(a.ref, a.last, nil) }

func (i *instant) Create(_ ledger.Epoch, _ ledger.GroupID, done func(ledger.Ref, error)) {
	i.calls.PostFunc(func() {
		i.last++
		done(ledger.Ref{ID: i.last, Group: 1}, nil)
	})
}

func (i *instant) Append(ref ledger.Ref, _ ledger.Epoch, first ledger.EntryID, es []ledger.Payload, w ledger.Waiter) {
	i.acks = acks{ref, first + ledger.EntryID(len(es)) - 1, w}
	i.calls.Post(&i.acks)
}

func (i *instant) Abandon(ledger.Ref) {}

func (i *instant) Fence(_ ledger.Ref, _ ledger.Epoch, done func(ledger.Extent, error)) {
	i.calls.PostFunc(func() { done(ledger.Extent{Last: ledger.NoEntry}, nil) })
}

func (i *instant) Close(_ ledger.Ref, _ ledger.EntryID, done func(error)) {
	i.calls.PostFunc(func() { done(nil) })
}

func (i *instant) Delete(_ ledger.Ref, done func(error)) { i.calls.PostFunc(func() { done(nil) }) }

func (i *instant) Read(_ ledger.Ref, _, _ ledger.EntryID, _ ledger.Limits, done func([]ledger.Entry, error)) {
	i.calls.PostFunc(func() { done(nil, ledger.ErrUnreadable) })
}

func (i *instant) Get(key string, done func(metadata.Item, error)) {
	i.calls.PostFunc(func() { done(metadata.Item{Key: key}, nil) })
}

func (i *instant) List(_ string, done func([]metadata.Item, error)) {
	i.calls.PostFunc(func() { done(nil, nil) })
}

func (i *instant) Commit(txn metadata.Txn, done func(metadata.Outcome, error)) {
	i.calls.PostFunc(func() { done(metadata.Outcome{Versions: make([]int64, len(txn.Ops))}, nil) })
}

// nullSink counts receipts and tells when it has got enough.
type nullSink struct {
	lockedSink
	left *int
	done chan struct{}
}

func (s *nullSink) Receipts(rs []Receipt) {
	*s.left -= len(rs)
	if *s.left == 0 {
		s.done <- struct{}{}
	}
}

// BenchmarkPublish is the path from a batch of sends to their receipts, without storage: per operation a batch.
func BenchmarkPublish(b *testing.B) {
	for _, dedup := range []bool{false, true} {
		for _, producers := range []int{1, 100} {
			b.Run(fmt.Sprintf("dedup=%t/producers=%d/batch=100", dedup, producers), func(b *testing.B) {
				benchmarkPublish(b, dedup, producers)
			})
		}
	}
}

func benchmarkPublish(b *testing.B, deduplicate bool, producers int) {
	const size = 100
	pool := executor.NewPool(executor.Options{Threads: 2})
	defer pool.Close()
	calls := executor.New("bookies")
	defer calls.Close()
	store := &instant{calls: calls}
	name, err := naming.ParseTopicName("bench")
	if err != nil {
		b.Fatal(err)
	}
	env := Env{
		Ledger:  managedledger.Env{Bookies: store, Store: store, Executor: pool.Next(), Epoch: 1},
		Options: Options{Dedup: dedup.Options{Enabled: deduplicate}}, Subscriptions: pool, Names: NewNameSource("b"),
	}
	env.LedgerOptions.MaxEntriesPerLedger = 1 << 40
	exec := env.Ledger.Executor
	opened := make(chan *Topic)
	exec.PostFunc(func() { Open(env, name, func(t *Topic, err error) { opened <- t }) })
	topic := <-opened
	left := 0
	done := make(chan struct{}, 1)
	batch := make([]Message, size)
	payload := ledger.Payload{Data: entrytest.From(b, "p", 1, 0)}
	post := executor.Func(func() {
		left = size
		for i := range batch {
			batch[i].SequenceID += uint64(size / producers)
		}
		topic.Publish(batch, time.Now())
	})
	exec.PostFunc(func() {
		ps := make([]*Producer, producers)
		for i := range ps {
			topic.Producers().Add(ProducerRequest{ID: uint64(i), Sink: &nullSink{left: &left, done: done}},
				func(p *Producer, _ int64, _ error) { ps[i] = p })
		}
		for i := range batch {
			batch[i] = Message{Producer: ps[i%producers], SequenceID: uint64(i / producers), Messages: 1, Payload: payload}
		}
	})
	run := func() {
		exec.Post(post)
		<-done
	}
	for range 100 {
		run()
	}
	b.ReportAllocs()
	for b.Loop() {
		run()
	}
	b.ReportMetric(float64(b.Elapsed().Nanoseconds())/float64(b.N)/size, "ns/msg")
	closed := make(chan struct{})
	exec.PostFunc(func() { topic.Close(func(error) { close(closed) }) })
	<-closed
}
