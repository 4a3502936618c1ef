package topic

import (
	"encoding/json"
	"flag"
	"fmt"
	"runtime"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"geminga/pkg/log/managedledger"
	"geminga/pkg/messaging/refusal"
	"geminga/pkg/storage/ledger"
	"geminga/pkg/testkit/entrytest"
	"geminga/pkg/topics/subscription"
	"geminga/pkg/topics/topicstats"
	"geminga/pkg/transactions/txn"
)

var plain txn.ID

func forEachType(t *testing.T, fn func(w *txnWorld, kind subscription.Type)) {
	for kind := range subscription.KeyShared + 1 {
		t.Run(kind.String(), func(t *testing.T) { inTxnWorld(t, func(w *txnWorld) { fn(w, kind) }) })
	}
}

func TestOpenTransactionHoldsBackAndAbortedIsNeverDelivered(t *testing.T) {
	forEachType(t, func(w *txnWorld, kind subscription.Type) {
		w.start()
		c, a, b := w.consumer(kind, 100), w.begin(), w.begin()
		w.sendIn(plain, 1)
		w.sendIn(a, 2)
		w.sendIn(plain, 3)
		w.sendIn(b, 4)
		w.sendIn(a, 5)
		c.expect(1)
		w.end(a, abort)
		c.expect(3)
		w.restart()
		c = w.consumer(kind, 100)
		c.expect(1, 3)
		w.end(b, commit)
		c.expect(4)

		w.exec(c.Executor(), func() { c.Redeliver(nil) })
		c.expect(1, 3, 4)
		w.exec(c.Executor(), func() { c.Seek(ledger.Earliest, func(error) {}) })
		c = w.consumer(kind, 100)
		c.expect(1, 3, 4)
		w.reader().expect(1, 3, 4)
		for _, seq := range []uint64{1, 3, 4} {
			w.expectError(c.ackIn(plain, subscription.AckIndividual, seq), nil)
		}
		if n := w.stats().Subscriptions["s"].MsgBacklog; n != 0 {
			w.t.Errorf("%d markers or aborted messages stay in the backlog", n)
		}
	})
}

func TestHiddenEntriesUseNoPermits(t *testing.T) {
	forEachType(t, func(w *txnWorld, kind subscription.Type) {
		w.start()
		for seq := range uint64(50) {
			id := w.begin()
			w.sendIn(id, seq)
			w.end(id, seq == 49)
		}
		w.consumer(kind, 1).expect(49)
	})
}

func TestReadAheadStopsAtTheLimit(t *testing.T) {
	inTxnWorld(t, func(w *txnWorld) {
		w.options.Subscriptions.DispatcherMaxReadBatchSize = 7
		w.start()
		var want []uint64
		for seq := range uint64(100) {
			w.sendIn(plain, seq)
			want = append(want, seq)
		}
		w.sendIn(w.begin(), 100, 101, 102, 103, 104, 105, 106, 107)
		w.restart()
		w.reader().expect(want...)
	})
}

func TestWriteAfterTheEndIsRefused(t *testing.T) {
	inTxnWorld(t, func(w *txnWorld) {
		w.start()
		c, ended, notAdded := w.consumer(subscription.Shared, 100), w.begin(), w.begin()
		w.sendIn(ended, 1)
		w.end(ended, commit)
		w.decide(notAdded, txn.NotAdded)
		w.publish(w.message(ended, 2, 0), w.message(notAdded, 3, 0), w.message(txn.ID{Least: 99}, 4, 0), w.message(plain, 5, 0))
		w.expectReceipts(nil, refusal.NotInTransaction, refusal.NotInTransaction, refusal.NotInTransaction, nil)
		c.expect(1, 5)
	})
}

func TestEndOvertakesTheAnswer(t *testing.T) {
	inTxnWorld(t, func(w *txnWorld) {
		w.start()
		w.sendIn(plain, 1)
		c, id := w.consumer(subscription.Shared, 100), w.begin()
		c.expect(1)
		w.coordinator.hold()
		m := w.message(id, 2, 3)
		m.Txn.MayBeStale = true // it must not become a plain message either
		w.publish(m, w.message(plain, 3, 0))
		acked := make(chan error, 1)
		w.exec(c.Executor(), func() {
			c.Ack(subscription.AckRequest{Txn: id, Positions: []ledger.Position{c.at[1]}, Done: func(err error) { acked <- err }})
		})
		w.end(id, abort, "", "s")
		w.coordinator.release()
		w.expectError(<-acked, subscription.ErrTxnNotOpen)
		w.expectReceipts(nil, refusal.NotInTransaction, nil)
		c.expect(3)
	})
}

func TestSendsKeepTheirOrderAndAreDeduplicated(t *testing.T) {
	inTxnWorld(t, func(w *txnWorld) {
		w.options.Dedup.Enabled = true
		w.start()
		c, a, b := w.consumer(subscription.Exclusive, 100), w.begin(), w.begin()
		w.coordinator.hold()
		w.publish(w.message(a, 1, 0), w.message(plain, 2, 0), w.message(b, 3, 0), w.message(a, 4, 0), w.message(a, 4, 0))
		w.send(w.mustProducer(ProducerRequest{Name: "other", Sink: w.sink()}), 9)
		c.expect(9)
		w.coordinator.release()
		if got, want := w.conn.answers(), "1→1 2→2 3→3 4→4 4:duplicate"; got != want || w.coordinator.asked != 2 {
			t.Fatalf("receipts %s after %d questions, want %s after 2", got, w.coordinator.asked, want)
		}
		w.end(a, commit)
		w.restart()
		w.sendIn(b, 3, 5)
		w.end(b, commit)
		w.consumer(subscription.Exclusive, 100).expect(9, 1, 2, 3, 4, 5)
	})
}

func TestMessagesWaitForACoordinatorThatIsDown(t *testing.T) {
	inTxnWorld(t, func(w *txnWorld) {
		w.start()
		down := func(is bool) { w.coordinator.change(func() { w.coordinator.down = is }) }
		down(true)
		w.sendIn(w.begin(), 1)
		time.Sleep(time.Minute)
		w.expectReceipts()
		down(false)
		time.Sleep(2 * time.Second)
		w.expectReceipts(nil)

		down(true)
		w.sendIn(w.begin(), 2)
		drained := make(chan struct{})
		w.on(func() { w.topic.Producers().Remove(w.p, func() { close(drained) }) })
		<-drained
		w.expectReceipts(ErrDropped)

		w.p = w.mustProducer(ProducerRequest{Name: "p", Sink: w.conn})
		w.publish(w.message(w.begin(), 3, 0), w.message(plain, 4, 0))
		w.close()
		w.expectReceipts(ErrDropped, ErrDropped)
	})
}

func TestStaleIDOfTheGoClient(t *testing.T) {
	inTxnWorld(t, func(w *txnWorld) {
		w.start()
		c := w.consumer(subscription.Shared, 100)
		batch := func(id txn.ID, seq uint64) {
			m := w.message(id, seq, 2)
			m.Txn.MayBeStale = true
			w.publish(m)
		}
		aborted, expired := w.begin(), w.begin()
		batch(aborted, 1)
		w.end(aborted, abort)
		batch(aborted, 2)
		batch(aborted, 3)
		w.decide(expired, txn.Expired)
		batch(expired, 4)
		w.expectReceipts(nil, nil, nil, refusal.NotInTransaction)
		c.expect(2, 3)
	})
}

func TestTopicsWithoutTransactionsRefuseThem(t *testing.T) {
	for want, set := range map[refusal.Reason]func(*txnWorld){
		refusal.NoTransactions: func(w *txnWorld) { w.verify = nil },
		refusal.NotPersistent:  func(w *txnWorld) { w.domain = "non-persistent://" },
	} {
		inTxnWorld(t, func(w *txnWorld) {
			set(w)
			w.start()
			w.sendIn(w.begin(), 1)
			w.expectReceipts(want)
			w.expectError(w.consumer(subscription.Shared, 1).ackIn(w.begin(), subscription.AckIndividual, 1), want)
		})
	}
}

func TestLastMessageIsOneThatReadersGet(t *testing.T) {
	inTxnWorld(t, func(w *txnWorld) {
		w.start()
		expect := func(want ledger.Position) {
			t.Helper()
			for range 2 {
				if got := w.lastMessage(); got != want && (got.Entry != ledger.NoEntry || want != ledger.Earliest) {
					t.Fatalf("the last message is %s, want %s", got, want)
				}
			}
		}
		id := w.begin()
		w.sendIn(id, 1)
		expect(ledger.Earliest)
		w.end(id, commit)
		first := w.receipts()[0].Position
		expect(first)
		for i := range 30 {
			id = w.begin()
			w.sendIn(id, 2, 3)
			w.end(id, abort)
			if i%10 == 0 {
				w.roll()
				expect(first)
			}
		}
		id = w.begin()
		w.sendIn(id, 4)
		w.receipts()
		w.sendIn(plain, 5)
		last := w.receipts()[0].Position
		expect(first)
		w.restart()
		expect(first)
		w.end(id, abort)
		expect(last)
	})
}

func TestDelayedMessageOfATransaction(t *testing.T) {
	inTxnWorld(t, func(w *txnWorld) {
		w.start()
		c := w.consumer(subscription.Shared, 100)
		for seq, outcome := range []bool{abort, commit} {
			m := w.message(w.begin(), uint64(seq), 0)
			m.Payload.Data = entrytest.Delayed(t, "", uint64(seq), 0, time.Now().Add(time.Minute).UnixMilli())
			w.publish(m)
			w.end(m.Txn.ID, outcome)
		}
		c.expect()
		time.Sleep(2 * time.Minute)
		c.expect(1)
	})
}

func TestNoPolicyTakesAPartOfAnOpenTransaction(t *testing.T) {
	for name, rules := range map[string]BacklogRules{
		"TTL": {TTL: time.Second}, "size": {SizeQuota: Quota{1, EvictBacklog}},
		"age": {AgeQuota: Quota{1, EvictBacklog}}, "truncate": {},
	} {
		t.Run(name, func(t *testing.T) {
			inTxnWorld(t, func(w *txnWorld) {
				w.options.Backlog, w.ledgers = rules, managedledger.Options{}
				w.start()
				w.closeConsumer(w.consumer(subscription.Shared, 0).Consumer)
				id := w.begin()
				w.sendIn(plain, 1)
				w.roll()
				w.sendIn(id, 2)
				w.roll()
				w.sendIn(id, 3)
				time.Sleep(10 * time.Minute)
				w.await(w.topic.Trimmer().Enforce)
				if name == "truncate" {
					w.await(w.topic.Trimmer().Truncate)
				}
				w.restart()
				w.end(id, commit)
				w.consumer(subscription.Shared, 100).expect(2, 3)
			})
		})
	}
}

func TestOpenTransactionKeepsItsTopicAndItsLedgers(t *testing.T) {
	inTxnWorld(t, func(w *txnWorld) {
		w.ledgers = managedledger.Options{}
		w.start()
		id := w.begin()
		w.sendIn(id, 1)
		w.roll()
		w.sendIn(id, 2)
		w.close()
		w.mustOpen()
		unused := func() (d time.Duration) {
			for range 2 {
				time.Sleep(5 * time.Hour)
				w.on(func() { w.topic.Usage().UnusedFor(true, func(got time.Duration) { d = got }) })
			}
			return d
		}
		if unused() != 0 || w.stats().Ledger.Entries != 2 {
			t.Fatalf("the topic counts as unused, or is trimmed: %+v", w.stats().Ledger)
		}
		w.await(func(done func(error)) {
			w.topic.Termination().Terminate(func(_ ledger.Position, err error) { done(err) })
		})
		w.end(id, abort)
		if unused() == 0 || w.stats().Ledger.Entries != 0 {
			t.Errorf("the topic counts as used, or is not trimmed: %+v", w.stats().Ledger)
		}
	})
}

func TestFormerOwnerCannotEndATransaction(t *testing.T) {
	for _, name := range []string{"", "s", "new"} {
		inTxnWorld(t, func(w *txnWorld) {
			w.start()
			w.consumer(subscription.Shared, 0)
			w.end(w.begin(), commit)
			former := w.topic
			w.start()
			if w.tell(former, name, txn.End{ID: w.begin(), Commit: true}) == nil {
				t.Errorf("it has ended one for %q", name)
			}
		})
	}
}

func TestTransactionThatItsCoordinatorHasLost(t *testing.T) {
	inTxnWorld(t, func(w *txnWorld) {
		w.start()
		c, id := w.consumer(subscription.Shared, 100), w.begin()
		w.sendIn(plain, 1)
		c.expect(1)
		w.expectError(c.ackIn(id, subscription.AckIndividual, 1), nil)
		w.sendIn(id, 2)
		w.decide(id, txn.Unknown)
		time.Sleep(59 * time.Minute)
		c.expect()
		time.Sleep(2 * time.Minute)
		c.expect(1)
		w.sendIn(plain, 3)
		c.expect(3)
	})
}

func TestStatsNameTheTransaction(t *testing.T) {
	inTxnWorld(t, func(w *txnWorld) {
		w.start()
		c, acks, writes := w.consumer(subscription.Shared, 100), w.begin(), w.begin()
		w.sendIn(plain, 1)
		c.expect(1)
		w.expectError(c.ackIn(acks, subscription.AckIndividual, 1), nil)
		w.sendIn(writes, 2)
		w.restart()
		w.consumer(subscription.Shared, 100)
		time.Sleep(90 * time.Second)
		for i, id := range []txn.ID{writes, acks} {
			st := w.stats()
			s, want := st.Subscriptions["s"], fmt.Sprintf(`messages wait for the end of transaction %s of role "billing", open for 1m30s`,
				id)
			if s.BlockedOn != topicstats.ReasonTransaction || s.WhyIdle != want || s.BlockedByTransaction.Sequence != id.Least {
				t.Errorf("blocked on %q: %s", s.BlockedOn, s.WhyIdle)
			}
			if st.OngoingTxnCount != int64(1-i) || st.AbortedTxnCount != int64(i) || st.MsgInCounter != 0 {
				t.Errorf("%d open, %d aborted, %d messages", st.OngoingTxnCount, st.AbortedTxnCount, st.MsgInCounter)
			}
			w.end(writes, abort)
		}
	})
}

func TestOlderBuildsRefuseOnlyATopicThatHasHadTransactions(t *testing.T) {
	inTxnWorld(t, func(w *txnWorld) {
		format := func() string {
			var list struct{ EPOCH json.RawMessage }
			value := string(w.cluster.Items(Key(w.topic.name))[0].Value)
			if err := json.Unmarshal([]byte(strings.Replace(value, `"epoch"`, `"e"`, 1)), &list); err != nil {
				t.Fatal(err)
			}
			return string(list.EPOCH)
		}
		w.options.Offsets = true
		w.start()
		w.sendIn(txn.ID{Least: 99}, 1)
		if format() != "" {
			t.Errorf("format %s after a refused message", format())
		}
		k := kafkaWorld{world: w.world}
		k.connect()
		w.sendIn(w.begin(), 1)
		w.restart()
		w.mustProducer(ProducerRequest{Sink: w.sink(), Kafka: true})
		if format() != `"3"` {
			t.Errorf("format %s", format())
		}
	})
}

var manyAborted = flag.Int("aborted", 2000, "transactions of TestManyAbortedTransactions")

// It prints figures that decision 040 quotes. The bookies are in memory, so opening costs only processor time.
func TestManyAbortedTransactions(t *testing.T) {
	inTxnWorld(t, func(w *txnWorld) {
		const atOnce = 1000
		w.ledgers.MinRolloverTime = 1
		w.start()
		for range *manyAborted / atOnce {
			var batch []Message
			for range atOnce {
				batch = append(batch, w.message(w.begin(), 1, 0))
			}
			w.publish(batch...)
			w.on(func() {
				for _, m := range batch {
					w.topic.Transactions().End(txn.End{ID: m.Txn.ID}, func(error) {})
				}
			})
			w.receipts()
			w.coordinator.change(func() { clear(w.coordinator.states) })
			time.Sleep(time.Millisecond)
		}
		w.sendIn(plain, 2)
		for _, stop := range []func(){w.crash, w.close} {
			stop()
			heap, cpu := liveHeap(), processorTime()
			w.mustOpen()
			opened, heapOpen := processorTime(), liveHeap()
			t.Logf("%d aborted: opened with %v of CPU, %d KiB of heap; the ledger list has %d bytes",
				*manyAborted, opened-cpu, (heapOpen-heap)>>10, len(w.cluster.Items(Key(w.topic.name))[0].Value))
		}
		if n := w.topic.txns.aborted.Load().Len(); n != int64(*manyAborted) {
			t.Errorf("%d are known", n)
		}
		w.reader().expect(2)
	})
}

func processorTime() time.Duration {
	var usage syscall.Rusage
	_ = syscall.Getrusage(syscall.RUSAGE_SELF, &usage)
	return time.Duration(usage.Utime.Nano() + usage.Stime.Nano())
}

func liveHeap() int64 {
	synctest.Wait()
	var m runtime.MemStats
	runtime.GC()
	runtime.GC() // empties the pools
	runtime.ReadMemStats(&m)
	return int64(m.HeapAlloc)
}
