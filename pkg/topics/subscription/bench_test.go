package subscription

import (
	"fmt"
	"syscall"
	"testing"
	"time"

	"geminga/pkg/storage/ledger"
	"geminga/pkg/sys/executor"
	"geminga/pkg/sys/invariant"
	"geminga/pkg/testkit/entrytest"
)

// BenchmarkDispatch is the path from entries to a Sink and the acknowledgements back, without storage: per operation a
// batch of 100 entries.
func BenchmarkDispatch(b *testing.B) {
	for _, kind := range []Type{Exclusive, Failover, Shared, KeyShared} {
		for _, n := range []int{1, 20} {
			if kind == Exclusive && n > 1 {
				continue
			}
			b.Run(fmt.Sprintf("type=%s/consumers=%d/batch=100", kind, n), func(b *testing.B) {
				benchmarkDispatch(b, kind, n, singleMessages(b, fewKeys), 1)
			})
		}
	}
	b.Run("type=Key_Shared/consumers=20/batch=100/keys=10000", func(b *testing.B) {
		benchmarkDispatch(b, KeyShared, 20, singleMessages(b, 10_000), 1)
	})
}

// BenchmarkKeySharedBatches is BenchmarkDispatch for entries of batchSize messages.
func BenchmarkKeySharedBatches(b *testing.B) {
	for _, kind := range batchKinds {
		for _, keys := range []int{1, 20} {
			b.Run(fmt.Sprintf("batch=%s/keys=%d", kind, keys), func(b *testing.B) {
				benchmarkDispatch(b, KeyShared, 3, batches(b, kind, keys), batchSize)
			})
		}
	}
}

const batchSize = 100

func singleMessages(t testing.TB, keys int) (entries [][]byte) {
	for i := range keys {
		entries = append(entries, entrytest.Keyed(t, fmt.Sprint("key", i), 1, 0))
	}
	return entries
}

// batches returns entries that have so many keys each.
func batches(t testing.TB, kind batchKind, keys int) (entries [][]byte) {
	for i := range 20 {
		var messages []entrytest.Message
		for j := range batchSize {
			messages = append(messages, entrytest.Message{Key: fmt.Sprint("key", i+j%keys), Value: fmt.Sprintf("%0128d", i*j*7919)})
		}
		entries = append(entries, kind.encode(t, 0, messages))
	}
	return entries
}

// ackingSink acknowledges what it is given, later.
type ackingSink struct {
	fakeSink
	c  *Consumer
	ps []ledger.Position
}

func (s *ackingSink) Deliver(c *Consumer, ds []Delivery) {
	s.c = c
	for i := range ds {
		s.ps = append(s.ps, ds[i].Entry.Position)
		ds[i].Entry.Payload.Release()
	}
}

func benchmarkDispatch(b *testing.B, kind Type, consumers int, entries [][]byte, messagesEach int) {
	exec := executor.New("bench")
	defer exec.Close()
	done := make(chan struct{})
	exec.PostFunc(func() {
		defer close(done)
		run := dispatchRound(exec, kind, consumers, entries, messagesEach)
		for range 100 {
			run()
		}
		b.ReportAllocs()
		before := cpuTime()
		for b.Loop() {
			run()
		}
		b.ReportMetric(float64(cpuTime()-before)/float64(b.N*roundSize*messagesEach), "cpu-ns/msg")
	})
	<-done
}

// cpuTime is that of the process. Other processes disturb it less than the clock.
func cpuTime() time.Duration {
	var usage syscall.Rusage
	_ = syscall.Getrusage(syscall.RUSAGE_SELF, &usage) // it cannot fail for the process itself
	return time.Duration(usage.Utime.Nano() + usage.Stime.Nano())
}

// dispatchRound returns a function that lets a subscription deliver a round of entries and acknowledges them.
func dispatchRound(exec *executor.Executor, kind Type, consumers int, entries [][]byte, messagesEach int) func() {
	const size = roundSize
	f := &endlessCursor{entries: make([]ledger.Entry, size), payloads: entries}
	s := newTestSubscription(exec, Options{ActiveConsumerFailoverDelay: -1}, newFakeCursor())
	s.setCursor(f)
	s.lastConfirmed = func() ledger.Position { return ledger.Position{Ledger: 1, Entry: ledger.EntryID(f.end)} }
	sinks := make([]*ackingSink, consumers)
	cs := make([]*Consumer, consumers)
	for i := range sinks {
		sinks[i] = &ackingSink{}
		s.Connect(Request{Type: kind, ConsumerName: fmt.Sprint(i), Sink: sinks[i]},
			func(c *Consumer, _ error) { cs[i] = c })
	}
	return func() {
		for _, c := range cs {
			c.Flow(uint32(size * messagesEach))
		}
		f.end += size
		f.wake()
		for _, sink := range sinks {
			if len(sink.ps) > 0 {
				sink.c.Ack(AckRequest{Positions: sink.ps})
				sink.ps = sink.ps[:0]
			}
		}
	}
}

// A warm dispatcher allocates nothing per message.
func TestDispatchAllocatesNothing(t *testing.T) {
	if invariant.Enabled {
		t.Skip("checks of invariants allocate")
	}
	for _, kind := range []Type{Exclusive, Failover, Shared, KeyShared} {
		exec := executor.New("test")
		got := make(chan float64, 1)
		exec.PostFunc(func() {
			consumers := 2
			if kind == Exclusive {
				consumers = 1
			}
			run := dispatchRound(exec, kind, consumers, singleMessages(t, fewKeys), 1)
			for range 100 {
				run()
			}
			got <- testing.AllocsPerRun(100, run)
		})
		if n := <-got; n > 1 {
			t.Errorf("%s: %.1f allocations per %d messages", kind, n, roundSize)
		}
		exec.Close()
	}
}

// Looking into a batch allocates nothing, and neither does splitting it. Only converting a whole batch of Kafka's does.
func TestKeySharedAllocatesNothingForBatches(t *testing.T) {
	if invariant.Enabled {
		t.Skip("checks of invariants allocate")
	}
	for _, kind := range batchKinds {
		for _, keys := range []int{1, 20} {
			if keys == 1 && kind.kafka {
				continue
			}
			onExecutor(t, func(exec *executor.Executor) {
				run := dispatchRound(exec, KeyShared, 3, batches(t, kind, keys), batchSize)
				for range 5 {
					run()
				}
				if n := testing.AllocsPerRun(10, run); n > roundSize/4 { // a garbage collection empties the pools
					t.Errorf("%s with %d keys: %.1f allocations per %d batches", kind, keys, n, roundSize)
				}
			})
		}
	}
}

// endlessCursor has end entries with keys that differ and forgets acknowledgements.
type endlessCursor struct {
	fakeCursor
	payloads  [][]byte
	entries   []ledger.Entry
	next, end int
	done      func([]ledger.Entry, error)
	limit     int
}

func (f *endlessCursor) Read(limits ledger.Limits, done func([]ledger.Entry, error)) {
	f.done, f.limit = done, limits.Entries
	f.wake()
}

func (f *endlessCursor) CancelRead() bool {
	was := f.done != nil
	f.done = nil
	return was
}

func (f *endlessCursor) wake() {
	n := min(f.end-f.next, f.limit, len(f.entries))
	if f.done == nil || n == 0 {
		return
	}
	for i := range n {
		f.entries[i] = ledger.Entry{
			Position: ledger.Position{Ledger: 1, Entry: ledger.EntryID(f.next + i)},
			Payload:  ledger.Payload{Data: f.payloads[(f.next+i)%len(f.payloads)]},
		}
	}
	f.next += n
	done := f.done
	f.done = nil
	done(f.entries[:n], nil)
}

func (f *endlessCursor) Delete(_ []ledger.Position, done func(error)) { finish(done) }

func (f *endlessCursor) DeleteBatchIndexes(_ ledger.Position, unacked []int64) ([]int64, error) {
	return unacked, nil
}

func (f *endlessCursor) IsDeleted(ledger.Position) bool { return false }

func (f *endlessCursor) Rewind() {}

// fewKeys is a number of keys whose state fits in the CPU's caches.
const fewKeys = 1009

// roundSize is the number of entries in a round.
const roundSize = 100
