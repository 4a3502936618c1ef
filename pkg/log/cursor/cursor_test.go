package cursor_test

import (
	"fmt"
	"math/rand/v2"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"geminga/pkg/log/cursor"
	"geminga/pkg/log/logerror"
	"geminga/pkg/log/managedledger"
	"geminga/pkg/storage/ledger"
	"geminga/pkg/sys/executor"
	"geminga/pkg/testkit/bookietest"
	"geminga/pkg/testkit/logtest"
)

// filled is a topic of several ledgers with n entries "0", "1", …
func filled(w *logtest.World, n, perLedger int) *logtest.Node {
	b := w.Node(1, managedledger.Options{MaxEntriesPerLedger: int64(perLedger), MinRolloverTime: 1})
	b.MustOpen()
	for i := range n {
		b.Add(fmt.Sprint(i))
		logtest.Pass(time.Millisecond)
	}
	synctest.Wait()
	return b
}

// TestBacklogIsWhatCountingFinds does random things to a cursor and counts.
func TestBacklogIsWhatCountingFinds(t *testing.T) {
	for seed := range uint64(25) {
		logtest.InWorld(t, func(w *logtest.World) {
			n := filled(w, 40, 7)
			rnd := rand.New(rand.NewPCG(seed, 5))
			c := n.MustCursor(cursor.Options{Name: "c", Initial: ledger.Earliest})
			deleted := map[ledger.Position]bool{}
			for range 80 {
				all := n.Results()
				p := all[rnd.IntN(len(all))].Pos
				logtest.On(n.Sub, func() {
					switch rnd.IntN(12) {
					default:
						c.Delete([]ledger.Position{p}, nil)
						deleted[p] = true
					case 1:
						c.MarkDelete(p, nil)
						mark(deleted, all, func(q ledger.Position) bool { return q.Compare(p) <= 0 || deleted[q] })
					case 2:
						c.Seek(p, nil)
						mark(deleted, all, func(q ledger.Position) bool { return q.Less(p) })
					}
				})
				if rnd.IntN(6) == 0 {
					n.Add("more")
					logtest.Pass(time.Millisecond)
					all = n.Results()
				}
				logtest.On(n.Sub, func() { compareCursor(t, c, deleted, all) })
			}
			var want []logtest.Done
			for _, d := range n.Results() {
				if !deleted[d.Pos] {
					want = append(want, d)
				}
			}
			logtest.On(n.Sub, c.Rewind)
			logtest.Expect(t, "read", logtest.Positions(n.ReadAll(c)), logtest.Positions(want))
		})
	}
}

func mark(deleted map[ledger.Position]bool, all []logtest.Done, is func(ledger.Position) bool) {
	for _, d := range all {
		deleted[d.Pos] = is(d.Pos)
	}
}

func compareCursor(t *testing.T, c *cursor.Cursor, deleted map[ledger.Position]bool, all []logtest.Done) {
	t.Helper()
	c.CheckInvariants()
	var want int64
	more := false
	for _, d := range all {
		if c.IsDeleted(d.Pos) != deleted[d.Pos] {
			t.Fatalf("%s is deleted: %t", d.Pos, c.IsDeleted(d.Pos))
		}
		if !deleted[d.Pos] {
			want++
			more = more || d.Pos.Compare(c.ReadPosition()) >= 0
		}
	}
	if c.Backlog() != want || c.HasMore() != more {
		t.Fatalf("backlog %d, has more %t; want %d, %t", c.Backlog(), c.HasMore(), want, more)
	}
}

// TestReadEndsAtTheLastConfirmedEntry proves "complete with what it has, at once, where it was asked": the read asks for
// more than there is, and is done before Read returns.
func TestReadEndsAtTheLastConfirmedEntry(t *testing.T) {
	logtest.InWorld(t, func(w *logtest.World) {
		n := w.Node(1, managedledger.Options{})
		n.MustOpen()
		c := n.MustCursor(cursor.Options{Name: "c", Initial: ledger.Earliest})
		n.Add("a", "b", "c")
		synctest.Wait()
		logtest.On(n.Sub, func() {
			got := ""
			c.Read(ledger.Limits{Entries: 100, Bytes: 1 << 20}, func(es []ledger.Entry, err error) {
				for _, e := range es {
					got += string(e.Payload.Data)
					e.Payload.Release()
				}
			})
			logtest.Expect(t, "read inline", got, "abc")
		})
		if reads := w.Cluster.Count(bookietest.Read); reads != 0 {
			t.Errorf("%d reads went to the bookies", reads)
		}
	})
}

// TestReadDoesNotCrossLedgers: with something in hand, the next ledger is left to the next read.
func TestReadDoesNotCrossLedgers(t *testing.T) {
	logtest.InWorld(t, func(w *logtest.World) {
		n := filled(w, 20, 8)
		c := n.MustCursor(cursor.Options{Name: "c", Initial: ledger.Earliest})
		for {
			got, err := n.Read(c, 100)
			if err != nil {
				t.Fatal(err)
			}
			if len(got) == 0 {
				break
			}
			if got[0].Pos.Ledger != got[len(got)-1].Pos.Ledger {
				t.Errorf("read %s", logtest.Positions(got))
			}
		}
	})
}

// TestReadsInsideDoneDoNotRecurse reads 2,000 cached entries one by one, each from inside the done before.
func TestReadsInsideDoneDoNotRecurse(t *testing.T) {
	logtest.InWorld(t, func(w *logtest.World) {
		n := w.Node(1, managedledger.Options{})
		n.MustOpen()
		c := n.MustCursor(cursor.Options{Name: "c", Initial: ledger.Earliest})
		for range 20 {
			ts := make([]string, 100)
			n.Add(ts...)
		}
		synctest.Wait()
		total, depth := 0, 0
		var again func(es []ledger.Entry, err error)
		again = func(es []ledger.Entry, err error) {
			depth++
			if depth > 1 {
				t.Fatal("done inside done")
			}
			total += len(es)
			for _, e := range es {
				e.Payload.Release()
			}
			c.Read(ledger.Limits{Entries: 1}, again)
			depth--
		}
		logtest.On(n.Sub, func() { c.Read(ledger.Limits{Entries: 1}, again) })
		synctest.Wait()
		if total != 2000 {
			t.Errorf("%d entries", total)
		}
	})
}

func TestSeekDuringARead(t *testing.T) {
	logtest.InWorld(t, func(w *logtest.World) {
		n := filled(w, 20, 50)
		n.Cache.Close() // all reads go to the bookies
		c := n.MustCursor(cursor.Options{Name: "c", Initial: ledger.Earliest})
		w.Cluster.Hold(1)
		var got []logtest.Done
		logtest.On(n.Sub, func() {
			c.Read(ledger.Limits{Entries: 3}, func(es []ledger.Entry, err error) {
				for _, e := range es {
					got = append(got, logtest.Done{Pos: e.Position, Text: string(e.Payload.Data)})
					e.Payload.Release()
				}
			})
			c.Seek(ledger.Position{Ledger: 1, Entry: 10}, nil)
			if c.CancelRead() {
				t.Error("a read under way was cancelled")
			}
		})
		w.Cluster.Release(1)
		synctest.Wait()
		logtest.Expect(t, "read", logtest.Texts(got), "10 11 12")
		got = nil
		w.Cluster.Hold(1)
		logtest.On(n.Sub, func() {
			c.Read(ledger.Limits{Entries: 3}, func(es []ledger.Entry, err error) {
				for _, e := range es {
					got = append(got, logtest.Done{Pos: e.Position, Text: string(e.Payload.Data)})
					e.Payload.Release()
				}
			})
			c.Rewind()
		})
		w.Cluster.Release(1)
		synctest.Wait()
		logtest.Expect(t, "read after going back", logtest.Texts(got), "10 11 12")
		logtest.On(n.Sub, func() {
			c.Read(ledger.Limits{Entries: 3}, func([]ledger.Entry, error) { t.Error("done after close") })
			c.Close(nil)
		})
		synctest.Wait()
	})
}

func TestReadAt(t *testing.T) {
	logtest.InWorld(t, func(w *logtest.World) {
		n := filled(w, 20, 8)
		c := n.MustCursor(cursor.Options{Name: "c", Initial: ledger.Earliest})
		all := n.Results()
		pick := func(is ...int) (ps []ledger.Position) {
			for _, i := range is {
				ps = append(ps, all[i].Pos)
			}
			return ps
		}
		readAt := func(ps []ledger.Position) string {
			var got []logtest.Done
			ch := make(chan error, 1)
			logtest.On(n.Sub, func() {
				c.ReadAt(ps, func(es []ledger.Entry, err error) {
					for _, e := range es {
						got = append(got, logtest.Done{Pos: e.Position, Text: string(e.Payload.Data)})
						e.Payload.Release()
					}
					ch <- err
				})
			})
			err := <-ch
			return fmt.Sprintf("%s %v", logtest.Texts(got), err)
		}
		logtest.Pass(5 * time.Second) // out of the cache
		got := readAt(pick(1, 2, 3, 7, 9, 18, 19))
		logtest.Expect(t, "from the bookies", got, "1 2 3 7 9 18 19 <nil>")
		logtest.On(n.Sub, func() { c.Delete(pick(2, 9), nil) })
		logtest.Expect(t, "without deleted ones", readAt(append(pick(1, 2, 3, 9), ledger.Position{Ledger: 999})), "1 3 <nil>")
		logtest.Expect(t, "nothing", readAt(nil), " <nil>")
		logtest.Pass(5 * time.Second) // what was read between them is out of the cache
		w.Cluster.FailNext(bookietest.Read, 1, ledger.ErrUnreadable)
		logtest.Expect(t, "failure", readAt(pick(1)), " "+ledger.ErrUnreadable.Error())
		logtest.Expect(t, "again", readAt(pick(1)), "1 <nil>")
	})
}

// TestReadsGoOverSmallHoles: with every second entry deleted a read of the bookies still brings many; over a large hole it
// does not go.
func TestReadsGoOverSmallHoles(t *testing.T) {
	logtest.InWorld(t, func(w *logtest.World) {
		n := filled(w, 200, 500)
		logtest.Pass(5 * time.Second) // out of the cache
		all := n.Results()
		c := n.MustCursor(cursor.Options{Name: "c", Initial: ledger.Earliest})
		var want []logtest.Done
		logtest.On(n.Sub, func() {
			for i, d := range all {
				if i%2 == 1 || i > 100 && i < 190 {
					c.Delete([]ledger.Position{d.Pos}, nil)
				} else {
					want = append(want, d)
				}
			}
		})
		var got []logtest.Done
		for {
			ds, err := n.Read(c, 50)
			logtest.MustBe(t, err, nil)
			if len(ds) == 0 {
				break
			}
			got = append(got, ds...)
		}
		logtest.Expect(t, "read", logtest.Texts(got), logtest.Texts(want))
		if reads := w.Cluster.Count(bookietest.Read); reads != 4 {
			t.Errorf("%d reads", reads)
		}
	})
}

func TestReadErrorMovesNothing(t *testing.T) {
	logtest.InWorld(t, func(w *logtest.World) {
		n := filled(w, 5, 50)
		logtest.Pass(5 * time.Second)
		c := n.MustCursor(cursor.Options{Name: "c", Initial: ledger.Earliest})
		w.Cluster.FailNext(bookietest.Read, 1, ledger.ErrUnreadable)
		_, err := n.Read(c, 2)
		logtest.MustBe(t, err, ledger.ErrUnreadable)
		got, err := n.Read(c, 2)
		logtest.MustBe(t, err, nil)
		logtest.Expect(t, "read", logtest.Texts(got), "0 1")
	})
}

func TestInitialPositions(t *testing.T) {
	logtest.InWorld(t, func(w *logtest.World) {
		n := filled(w, 20, 8)
		all := n.Results()
		for i, tc := range []struct {
			initial   ledger.Position
			inclusive bool
			backlog   int64
		}{
			{ledger.Earliest, false, 20},
			{ledger.Earliest, true, 20},
			{ledger.Position{}, false, 20 - 0},
			{ledger.Latest, false, 0},
			{ledger.Latest, true, 0},
			{all[9].Pos, true, 11},
			{all[9].Pos, false, 10},
			{ledger.Position{Ledger: all[8].Pos.Ledger, Entry: ledger.NoEntry}, false, 12},
		} {
			c := n.MustCursor(cursor.Options{Name: fmt.Sprint(i), Initial: tc.initial, Inclusive: tc.inclusive})
			logtest.On(n.Sub, func() {
				if c.Backlog() != tc.backlog {
					t.Errorf("%s, inclusive %t: backlog %d, want %d", tc.initial, tc.inclusive, c.Backlog(), tc.backlog)
				}
			})
		}
		if _, err := n.Cursor(cursor.Options{Name: "0"}); err == nil {
			t.Error("opened twice")
		}
	})
}

// TestReceiptsGather: while one record is on its way, all acknowledgements that come make one more.
func TestReceiptsGather(t *testing.T) {
	logtest.InWorld(t, func(w *logtest.World) {
		n := filled(w, 20, 50)
		c := n.MustCursor(cursor.Options{Name: "c", Durable: true, Initial: ledger.Earliest})
		logtest.On(n.Sub, c.MakeBusy)
		all := n.Results()
		answered := 0
		ack := func(i int) {
			c.Delete([]ledger.Position{all[i].Pos}, func(err error) {
				if err == nil {
					answered++
				}
			})
		}
		logtest.On(n.Sub, func() {
			ack(0)
			ack(0) // what is on its way is not durable yet
			if answered != 0 {
				t.Error("answered before it was durable")
			}
		})
		synctest.Wait()
		before := w.Cluster.Count(bookietest.Append)
		logtest.On(n.Sub, func() {
			ack(1)
			for i := 1; i < 20; i++ { // the first time, 1 again is on its way
				ack(i)
			}
			if answered != 2 {
				t.Error("answered before it was durable")
			}
		})
		synctest.Wait()
		if answered != 22 {
			t.Errorf("%d answered", answered)
		}
		if records := w.Cluster.Count(bookietest.Append) - before; records != 2 {
			t.Errorf("%d records", records)
		}
		logtest.On(n.Sub, func() { c.Delete([]ledger.Position{all[3].Pos}, func(error) { answered++ }) })
		logtest.Pass(time.Minute)
		if records := w.Cluster.Count(bookietest.Append) - before; records != 2 || answered != 23 {
			t.Errorf("%d records, %d answered, though nothing has changed", records, answered)
		}
	})
}

// TestCursorLedgerMovesInTrouble: the cursor's group stops; another one takes the state, the old ledger goes.
func TestCursorLedgerMovesInTrouble(t *testing.T) {
	logtest.InWorld(t, func(w *logtest.World) {
		n := w.Wired(1, managedledger.Options{})
		refs := map[ledger.ID]ledger.Ref{}
		var last ledger.Ref
		n.Wire.Waiter = func(ref ledger.Ref, _ ledger.Waiter) { refs[ref.ID], last = ref, ref }
		n.MustOpen()
		n.Add("a", "b", "c")
		synctest.Wait()
		c := n.MustCursor(cursor.Options{Name: "c", Durable: true, Initial: ledger.Earliest})
		logtest.On(n.Sub, c.MakeBusy)
		all := n.Results()
		var answered atomic.Int32
		ack := func(i int) {
			logtest.On(n.Sub, func() { c.Delete([]ledger.Position{all[i].Pos}, func(err error) { answered.Add(1) }) })
			synctest.Wait()
		}
		ack(0)
		old := last
		w.Cluster.LoseAcks(old.Group, true)
		ack(2)
		if answered.Load() != 1 {
			t.Errorf("%d answered", answered.Load())
		}
		logtest.Pass(1100 * time.Millisecond)
		synctest.Wait()
		if answered.Load() != 2 || last.Group == old.Group {
			t.Errorf("%d answered, records go to %s", answered.Load(), last)
		}
		w.Cluster.LoseAcks(old.Group, false)
		synctest.Wait()
		if _, ok := w.Cluster.State(old); ok {
			t.Errorf("%s is still there", old)
		}
		n.Kill()
		b := w.Node(2, managedledger.Options{})
		b.MustOpen()
		c = b.MustCursor(cursor.Options{Name: "c", Durable: true})
		logtest.Expect(t, "read", logtest.Texts(b.ReadAll(c)), "b")
	})
}

func TestDeleteCursor(t *testing.T) {
	logtest.InWorld(t, func(w *logtest.World) {
		n := filled(w, 5, 50)
		c := n.MustCursor(cursor.Options{Name: "c", Durable: true, Initial: ledger.Earliest})
		logtest.On(n.Sub, c.MakeBusy)
		logtest.On(n.Sub, func() { c.MarkDelete(n.Results()[2].Pos, func(error) {}) })
		synctest.Wait()
		ledgers := len(w.Cluster.Ledgers())
		w.Cluster.UnknownNext(bookietest.Commit, 1)
		ch := make(chan error, 1)
		logtest.On(n.Exec, func() { n.Ml.DeleteCursor("c", func(err error) { ch <- err }) })
		if err := <-ch; err != nil {
			t.Fatal(err)
		}
		synctest.Wait()
		if len(n.Names()) != 0 || len(w.Cluster.Items("/cursors")) != 0 || len(w.Cluster.Ledgers()) != ledgers-1 {
			t.Errorf("left: %v %v %v", n.Names(), w.Cluster.Items("/cursors"), w.Cluster.Ledgers())
		}
		logtest.On(n.Sub, func() { c.MarkDelete(n.Results()[3].Pos, func(err error) { ch <- err }) })
		logtest.MustBe(t, <-ch, logerror.ErrClosed)
		c = n.MustCursor(cursor.Options{Name: "c", Durable: true, Initial: ledger.Earliest})
		logtest.On(n.Sub, func() {
			if c.Backlog() != 5 {
				t.Errorf("backlog %d of a new cursor", c.Backlog())
			}
		})
	})
}

// TestCursorOfALostTopic: a newer owner has the cursor; the older one's next write fails, and its topic with it.
func TestCursorOfALostTopic(t *testing.T) {
	logtest.InWorld(t, func(w *logtest.World) {
		a := filled(w, 5, 50)
		o := cursor.Options{Name: "c", Durable: true, Initial: ledger.Earliest}
		c := a.MustCursor(o)
		all := a.Results()
		ch := make(chan error, 1)
		receipt := func(err error) { ch <- err }
		logtest.On(a.Sub, func() { c.Delete([]ledger.Position{all[0].Pos}, receipt) })
		logtest.MustBe(t, <-ch, nil)
		b := w.Node(2, managedledger.Options{})
		b.MustOpen()
		d := b.MustCursor(o)
		logtest.On(a.Sub, func() { c.Delete([]ledger.Position{all[1].Pos}, receipt) })
		logtest.MustBe(t, <-ch, logerror.ErrLost)
		synctest.Wait()
		logtest.MustBe(t, a.LostErr(), logerror.ErrLost)
		late := w.Node(1, managedledger.Options{})
		logtest.MustBe(t, late.Open(), logerror.ErrLost)
		logtest.On(b.Sub, func() {
			if d.Backlog() != 4 {
				t.Errorf("backlog %d", d.Backlog())
			}
		})
	})
}

// TestCloseKeepsWhatIsTooMuchForTheMetadata: with many ranges the state stays in the cursor's ledger.
func TestCloseKeepsWhatIsTooMuchForTheMetadata(t *testing.T) {
	logtest.InWorld(t, func(w *logtest.World) {
		n := w.Node(1, managedledger.Options{MaxUnackedRangesInMetadata: 3})
		n.MustOpen()
		n.Add("0", "1", "2", "3", "4", "5", "6", "7", "8", "9")
		synctest.Wait()
		all := n.Results()
		for _, receipt := range []bool{true, false} {
			o := cursor.Options{Name: fmt.Sprint("c", receipt), Durable: true, Initial: ledger.Earliest}
			c := n.MustCursor(o)
			ch := make(chan error, 2)
			logtest.On(n.Sub, func() {
				done := func(err error) { ch <- err }
				if !receipt {
					done = nil
				}
				c.Delete([]ledger.Position{all[1].Pos, all[3].Pos, all[5].Pos, all[7].Pos}, done)
				c.Close(func(err error) { ch <- err })
			})
			logtest.MustBe(t, <-ch, nil)
			if receipt {
				logtest.MustBe(t, <-ch, nil)
			}
			synctest.Wait()
			if refs := w.Cluster.Ledgers(); len(refs) < 2 {
				t.Errorf("ledgers %v", refs)
			}
			c = n.MustCursor(o)
			logtest.Expect(t, "read", logtest.Texts(n.ReadAll(c)), "0 2 4 6 8 9")
		}
	})
}

// TestNoLedgerTakesRecords: every record is refused for a while; the receipt comes when one is taken.
func TestNoLedgerTakesRecords(t *testing.T) {
	logtest.InWorld(t, func(w *logtest.World) {
		n := filled(w, 3, 50)
		c := n.MustCursor(cursor.Options{Name: "c", Durable: true, Initial: ledger.Earliest})
		logtest.On(n.Sub, c.MakeBusy)
		w.Cluster.FailNext(bookietest.Append, 8, ledger.ErrReadOnly)
		var answered atomic.Int32
		logtest.On(n.Sub, func() {
			c.MarkDelete(n.Results()[1].Pos, func(err error) {
				if err == nil {
					answered.Add(1)
				}
			})
		})
		logtest.Pass(5 * time.Second)
		synctest.Wait()
		if answered.Load() != 1 {
			t.Error("no receipt")
		}
		if left := len(w.Cluster.Ledgers()); left != 2 {
			t.Errorf("%d ledgers left", left)
		}
	})
}

func TestNonDurableCursorStoresNothing(t *testing.T) {
	logtest.InWorld(t, func(w *logtest.World) {
		n := filled(w, 3, 50)
		logtest.Pass(2 * time.Minute) // the list stores when the entries arrived
		c := n.MustCursor(cursor.Options{Name: "c", Initial: ledger.Earliest})
		commits, creates := w.Cluster.Count(bookietest.Commit), w.Cluster.Count(bookietest.Create)
		logtest.On(n.Sub, func() {
			answered := 0
			receipt := func(err error) {
				logtest.MustBe(t, err, nil)
				answered++
			}
			c.Delete([]ledger.Position{n.Results()[2].Pos}, receipt)
			c.MarkDelete(n.Results()[0].Pos, receipt)
			c.Seek(ledger.Earliest, receipt)
			c.Close(receipt)
			if answered != 4 {
				t.Errorf("%d answered", answered)
			}
			c.Close(func(err error) { logtest.MustBe(t, err, logerror.ErrClosed) })
		})
		logtest.Pass(time.Minute)
		synctest.Wait()
		if w.Cluster.Count(bookietest.Commit) != commits || w.Cluster.Count(bookietest.Create) != creates || len(n.Names()) != 0 {
			t.Error("something was stored")
		}
	})
}

// TestNoWakeUpIsLost: readers park and are woken while entries are confirmed; a lost wake-up would leave one parked.
func TestNoWakeUpIsLost(t *testing.T) {
	logtest.InWorld(t, func(w *logtest.World) {
		n := w.Node(1, managedledger.Options{})
		n.MustOpen()
		const entries, readers = 1000, 4
		var total atomic.Int32
		pool := executor.NewPool(executor.Options{Name: "readers", Threads: readers})
		for i := range readers {
			o := cursor.Options{Name: fmt.Sprint(i), Initial: ledger.Earliest, Executor: pool.Executors()[i]}
			logtest.On(n.Exec, func() {
				n.Ml.OpenCursor(o, func(c *cursor.Cursor, err error) {
					next := 0
					var read func(es []ledger.Entry, err error)
					read = func(es []ledger.Entry, err error) {
						for _, e := range es {
							if string(e.Payload.Data) != fmt.Sprint(next) {
								t.Errorf("read %q, not %d", e.Payload.Data, next)
							}
							next++
							e.Payload.Release()
							total.Add(1)
						}
						c.Read(ledger.Limits{Entries: 10}, read)
					}
					read(nil, err)
				})
			})
		}
		for i := range entries {
			n.Add(fmt.Sprint(i))
		}
		synctest.Wait()
		if got := total.Load(); got != entries*readers {
			t.Errorf("%d of %d were read", got, entries*readers)
		}
		pool.Close()
	})
}

// TestCursorOfANewerOwner: an owner that has not noticed yet that it is replaced does not get the cursor.
func TestCursorOfANewerOwner(t *testing.T) {
	logtest.InWorld(t, func(w *logtest.World) {
		a, b := w.Node(1, managedledger.Options{}), w.Node(2, managedledger.Options{})
		a.MustOpen()
		b.MustOpen()
		o := cursor.Options{Name: "c", Durable: true, Initial: ledger.Earliest}
		b.MustCursor(o)
		_, err := a.Cursor(o)
		logtest.MustBe(t, err, logerror.ErrLost)
	})
}

// TestParkLooksTwice: an entry is confirmed after the read has found nothing and before it has parked. Nobody wakes it.
func TestParkLooksTwice(t *testing.T) {
	logtest.InWorld(t, func(w *logtest.World) {
		n := w.Node(1, managedledger.Options{})
		n.MustOpen()
		c := n.MustCursor(cursor.Options{Name: "c", Initial: ledger.Earliest})
		n.Add("a")
		synctest.Wait()
		logtest.On(n.Sub, func() {
			if cursor.ParkNow(c) {
				t.Error("parked beside an entry")
			}
		})
	})
}

// TestFullCursorLedgerWithoutMetadata: a cursor's ledger is full while the metadata have no leader, so that no other can be made.
// Receipts come nevertheless; afterwards the next ledger follows.
func TestFullCursorLedgerWithoutMetadata(t *testing.T) {
	logtest.InWorld(t, func(w *logtest.World) {
		n := w.Wired(1, managedledger.Options{CursorMaxEntriesPerLedger: 3})
		var ref ledger.Ref
		n.Wire.Waiter = func(r ledger.Ref, _ ledger.Waiter) { ref = r }
		n.MustOpen()
		n.AddSlowly(20)
		all := n.Results()
		c := n.MustCursor(logtest.DurableAt("c", ledger.Earliest))
		var receipts atomic.Int32
		ack := func(i int) {
			logtest.On(n.Sub, func() {
				c.MarkDelete(all[i].Pos, func(err error) {
					if err == nil {
						receipts.Add(1)
					}
				})
			})
			synctest.Wait()
		}
		for i := range 3 {
			ack(i)
		}
		full := ref
		w.Cluster.Down(0)
		for i := 3; i < 9; i++ {
			ack(i)
		}
		if got := receipts.Load(); got != 9 || ref != full {
			t.Errorf("%d receipts of 9 without metadata, records go to %s", got, ref)
		}
		w.Cluster.Up(0)
		for i := 9; i < 12; i++ {
			ack(i)
		}
		if ref == full {
			t.Error("the ledger grows without end")
		}
		n.Kill()
		n = w.Node(2, managedledger.Options{})
		n.MustOpen()
		c = n.MustCursor(logtest.DurableAt("c", ledger.Earliest))
		logtest.Expect(t, "left", logtest.Positions(n.ReadAll(c)), logtest.Positions(all[12:]))
	})
}
