package managedledger_test

import (
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"geminga/pkg/log/cursor"
	"geminga/pkg/log/ledgerlist"
	"geminga/pkg/log/logerror"
	"geminga/pkg/log/managedledger"
	"geminga/pkg/storage/ledger"
	"geminga/pkg/testkit/bookietest"
	"geminga/pkg/testkit/logtest"
)

// TestLateAcknowledgementIsIgnored: the decision to close the ledger at S is taken but not put yet, and the old group
// acknowledges what lies behind S. Completing it would complete it twice.
func TestLateAcknowledgementIsIgnored(t *testing.T) {
	logtest.InWorld(t, func(w *logtest.World) {
		n := w.Wired(1, managedledger.Options{})
		var ref ledger.Ref
		var late ledger.Waiter
		n.Wire.Waiter = func(r ledger.Ref, w ledger.Waiter) { ref, late = r, w }
		n.MustOpen()
		n.Add("a")
		synctest.Wait()
		w.Cluster.LoseAcks(ref.Group, true)
		n.Add("b", "c")
		logtest.Pass(249 * time.Millisecond)
		old, oldWaiter := ref, late
		synctest.Wait()
		w.Cluster.FailNext(bookietest.Commit, 3, ledger.ErrUnknown) // decided, but not put for a while
		logtest.Pass(6 * time.Millisecond)
		synctest.Wait()
		logtest.On(n.Exec, func() {})
		oldWaiter.Appended(old, 2, nil)
		synctest.Wait()
		logtest.Expect(t, "completed while the decision stands", logtest.Texts(n.Results()), "a")
		logtest.Pass(time.Second)
		logtest.Expect(t, "completed", logtest.Texts(n.Results()), "a b c")
		if last := n.Results()[2].Pos; last.Ledger == old.ID {
			t.Errorf("completed in the old ledger: %s", last)
		}
		oldWaiter.Appended(old, 2, nil)
		oldWaiter.Appended(old, 2, ledger.ErrFenced)
		synctest.Wait()
		if err := n.LostErr(); err != nil {
			t.Errorf("lost by the old ledger's word: %v", err)
		}
		w.Cluster.LoseAcks(old.Group, false)
		logtest.Expect(t, "read", logtest.Texts(n.Everything()), "a b c")
	})
}

func TestAbandonedAppendsHoldNothing(t *testing.T) {
	logtest.InWorld(t, func(w *logtest.World) {
		n := w.Node(1, managedledger.Options{})
		n.MustOpen()
		w.Cluster.LoseAcks(n.Current().Group, true)
		n.Add("a", "b")
		logtest.Pass(300 * time.Millisecond)
		synctest.Wait()
		logtest.Expect(t, "completed", logtest.Texts(n.Results()), "a b")
		if held := w.Cluster.Retained(); held != 0 {
			t.Errorf("%d payloads are held by the old ledger's appends", held)
		}
	})
}

// TestStallsBackOff: on a machine where every group is slow, ledgers are not replaced over and over.
func TestStallsBackOff(t *testing.T) {
	logtest.InWorld(t, func(w *logtest.World) {
		n := w.Node(1, managedledger.Options{})
		n.MustOpen()
		for g := range ledger.GroupID(3) {
			w.Cluster.Delay(g+1, 3*time.Second)
		}
		for i := range 20 {
			n.Add(fmt.Sprint(i))
			logtest.Pass(3 * time.Second)
		}
		synctest.Wait()
		if done := len(n.Results()); done < 18 {
			t.Errorf("%d of 20 have completed", done)
		}
		logtest.On(n.Exec, func() {
			if r := n.Ml.Stats().Failovers; r > 5 {
				t.Errorf("%d ledgers replaced", r)
			}
		})
		for g := range ledger.GroupID(3) {
			w.Cluster.Delay(g+1, 0)
		}
	})
}

// TestPreparedLedgerIsUsedInTrouble: the next ledger is there already, in another group, so that only the list has to be put.
func TestPreparedLedgerIsUsedInTrouble(t *testing.T) {
	logtest.InWorld(t, func(w *logtest.World) {
		n := w.Node(1, managedledger.Options{MaxEntriesPerLedger: 8, MinRolloverTime: 1})
		n.MustOpen()
		logtest.Pass(time.Millisecond)
		n.Add("1", "2", "3", "4", "5", "6", "7")
		synctest.Wait()
		created := w.Cluster.Count(bookietest.Create)
		w.Cluster.LoseAcks(n.Current().Group, true)
		n.Add("8")
		logtest.Pass(251 * time.Millisecond)
		synctest.Wait()
		logtest.Expect(t, "completed", logtest.Texts(n.Results()), "1 2 3 4 5 6 7 8")
		if got := w.Cluster.Count(bookietest.Create); got != created {
			t.Errorf("%d more ledgers were created", got-created)
		}
		w.Cluster.LoseAcks(1, false)
		logtest.Expect(t, "read", logtest.Texts(n.Everything()), "1 2 3 4 5 6 7 8")
	})
}

// TestPreparedLedgerInTheSameGroupIsDropped: there is one group only, so the prepared ledger is no way out.
func TestPreparedLedgerInTheSameGroupIsDropped(t *testing.T) {
	logtest.InWorld(t, func(w *logtest.World) {
		w.Cluster.Down(2)
		w.Cluster.Down(3)
		n := w.Node(1, managedledger.Options{MaxEntriesPerLedger: 8, MinRolloverTime: 1})
		n.MustOpen()
		logtest.Pass(time.Millisecond)
		n.Add("1", "2", "3", "4", "5", "6", "7")
		synctest.Wait()
		w.Cluster.Up(2)
		w.Cluster.FailNext(bookietest.Append, 1, ledger.ErrOverloaded)
		n.Add("8")
		synctest.Wait()
		logtest.Expect(t, "completed", logtest.Texts(n.Results()), "1 2 3 4 5 6 7 8")
		info, err := ledgerlist.Decode(w.Cluster.Item(logtest.TopicKey).Value)
		if err != nil || len(info.Ledgers) != 2 || len(w.Cluster.Ledgers()) != 2 {
			t.Errorf("list %+v, ledgers %v, %v", info, w.Cluster.Ledgers(), err)
		}
	})
}

// TestAddInsideCompleted: the listener adds while it is told, at the moment at which the ledger is rolled.
func TestAddInsideCompleted(t *testing.T) {
	logtest.InWorld(t, func(w *logtest.World) {
		n := w.Node(1, managedledger.Options{MaxEntriesPerLedger: 5, MinRolloverTime: 1})
		n.MustOpen()
		logtest.Pass(time.Millisecond)
		for g := range ledger.GroupID(3) {
			w.Cluster.Delay(g+1, time.Millisecond)
		}
		added := 1
		n.OnDone = func(ops []managedledger.Op) {
			for range ops {
				for range 2 {
					if added < 60 {
						p := w.Roots.Payload(fmt.Sprint(added))
						n.Ml.Add([]managedledger.Op{{Payload: p}})
						p.Release()
						added++
					}
				}
			}
		}
		n.Add("0")
		logtest.Pass(time.Second)
		synctest.Wait()
		all := n.Results()
		if len(all) != 60 {
			t.Fatalf("%d have completed", len(all))
		}
		for i, d := range all {
			if d.Text != fmt.Sprint(i) {
				t.Fatalf("completed %s", logtest.Texts(all))
			}
		}
		logtest.Expect(t, "read", logtest.Texts(n.Everything()), logtest.Texts(all))
		if n.Current().ID < 3 {
			t.Errorf("not rolled: %s", n.Current())
		}
	})
}

func TestRolloverByAge(t *testing.T) {
	logtest.InWorld(t, func(w *logtest.World) {
		n := w.Node(1, managedledger.Options{})
		n.MustOpen()
		first := n.Current()
		logtest.Pass(9 * time.Hour)
		if n.Current() != first {
			t.Error("an empty ledger was rolled")
		}
		n.Add("a")
		logtest.Pass(5 * time.Hour)
		synctest.Wait()
		if n.Current() == first {
			t.Error("an old ledger was not rolled")
		}
		n.Add("b")
		synctest.Wait()
		logtest.Expect(t, "read", logtest.Texts(n.Everything()), "a b")
	})
}

// TestFullLedgerIsNotRolledBeforeItsTime: managedLedgerMinLedgerRolloverTimeMinutes.
func TestFullLedgerIsNotRolledBeforeItsTime(t *testing.T) {
	logtest.InWorld(t, func(w *logtest.World) {
		n := w.Node(1, managedledger.Options{MaxBytesPerLedger: 100})
		n.MustOpen()
		first := n.Current()
		for range 9 {
			n.Add("12345678901234567890")
			logtest.Pass(time.Minute)
		}
		if n.Current() != first {
			t.Error("rolled before 10 minutes")
		}
		logtest.Pass(2 * time.Minute)
		n.Add("x")
		synctest.Wait()
		n.Add("y")
		synctest.Wait()
		if n.Current() == first {
			t.Error("not rolled after 10 minutes")
		}
	})
}

func TestCloseWaitsForPendingOps(t *testing.T) {
	logtest.InWorld(t, func(w *logtest.World) {
		n := w.Node(1, managedledger.Options{})
		n.MustOpen()
		w.Cluster.Delay(1, 100*time.Millisecond)
		n.Add("a", "b")
		if err := n.Close(); err != nil {
			t.Error(err)
		}
		logtest.Expect(t, "completed", logtest.Texts(n.Results()), "a b")
		info, err := ledgerlist.Decode(w.Cluster.Item(logtest.TopicKey).Value)
		if err != nil || len(info.Ledgers) != 1 || !info.Ledgers[0].Closed || info.Ledgers[0].Entries != 2 {
			t.Errorf("list %+v, %v", info, err)
		}
		n.Add("too late")
		logtest.MustBe(t, n.Close(), logerror.ErrClosed)
	})
}

func TestCloseGivesUp(t *testing.T) {
	logtest.InWorld(t, func(w *logtest.World) {
		n := w.Node(1, managedledger.Options{})
		n.MustOpen()
		for g := range ledger.GroupID(4) {
			w.Cluster.Hold(g)
		}
		n.Add("a")
		start := time.Now()
		logtest.MustBe(t, n.Close(), ledger.ErrUnknown)
		if took := time.Since(start); took != 5*time.Second {
			t.Errorf("took %s", took)
		}
		for g := range ledger.GroupID(4) {
			w.Cluster.Release(g)
		}
	})
}

func TestOpenGivesUp(t *testing.T) {
	logtest.InWorld(t, func(w *logtest.World) {
		w.Cluster.Down(0)
		n := w.Node(1, managedledger.Options{})
		start := time.Now()
		logtest.MustBe(t, n.Open(), ledger.ErrUnknown)
		if took := time.Since(start); took != 30*time.Second {
			t.Errorf("took %s", took)
		}
		w.Cluster.Up(0)
		n.MustOpen()
	})
}

// TestOpenSaysWhatIsGone: the bookies prove that a ledger of the topic, or of a cursor, does not exist. That is no want of an
// answer, and whoever looks for the fault has to be told.
func TestOpenSaysWhatIsGone(t *testing.T) {
	logtest.InWorld(t, func(w *logtest.World) {
		n := w.Node(1, managedledger.Options{OpenTimeout: time.Second})
		n.MustOpen()
		n.Add("a", "b")
		synctest.Wait()
		c := n.MustCursor(cursor.Options{Name: "c", Durable: true, Initial: ledger.Earliest})
		n.MakeBusy(c)
		topics := w.Cluster.Ledgers()
		logtest.On(n.Sub, func() { c.Delete([]ledger.Position{n.Results()[0].Pos}, func(error) {}) })
		logtest.Pass(2 * time.Second)
		synctest.Wait()
		n.Kill()
		for _, ref := range w.Cluster.Ledgers() {
			if !slices.Contains(topics, ref) {
				w.Cluster.Apply(ref.Group, ledger.Command{Op: ledger.OpDelete, Ledger: ref.ID})
			}
		}
		n = w.Node(2, managedledger.Options{OpenTimeout: time.Second})
		n.MustOpen()
		_, err := n.Cursor(cursor.Options{Name: "c", Durable: true})
		logtest.MustBe(t, err, ledger.ErrNoLedger)
		current := n.Current()
		n.Kill()
		w.Cluster.Apply(current.Group, ledger.Command{Op: ledger.OpDelete, Ledger: current.ID})
		err = w.Node(3, managedledger.Options{OpenTimeout: time.Second}).Open()
		logtest.MustBe(t, err, ledger.ErrNoLedger)
		logtest.MustBe(t, err, ledger.ErrUnknown)
	})
}

// TestNoLedgerTakesAnything: every group refuses every append for a while. Ledgers are not made by the thousand.
func TestNoLedgerTakesAnything(t *testing.T) {
	logtest.InWorld(t, func(w *logtest.World) {
		n := w.Node(1, managedledger.Options{})
		n.MustOpen()
		w.Cluster.FailNext(bookietest.Append, 1<<30, ledger.ErrReadOnly)
		n.Add("a")
		logtest.Pass(10 * time.Second)
		synctest.Wait()
		if made := w.Cluster.Count(bookietest.Create); made > 25 {
			t.Errorf("%d ledgers in 10 s", made)
		}
		if left := len(w.Cluster.Ledgers()); left > 2 {
			t.Errorf("%d ledgers left", left)
		}
	})
}

// TestEntryThatNoLedgerTakes: going on would try for ever.
func TestEntryThatNoLedgerTakes(t *testing.T) {
	logtest.InWorld(t, func(w *logtest.World) {
		n := w.Node(1, managedledger.Options{})
		n.MustOpen()
		w.Cluster.FailNext(bookietest.Append, 1, ledger.ErrBadCommand)
		n.Add("a")
		synctest.Wait()
		logtest.MustBe(t, n.LostErr(), ledger.ErrBadCommand)
	})
}

// TestBrokenStreamAfterAStall: the stalled group comes back with an acknowledgement, but then its stream breaks, before
// the other ledger is there: there is no way back.
func TestBrokenStreamAfterAStall(t *testing.T) {
	logtest.InWorld(t, func(w *logtest.World) {
		n := w.Wired(1, managedledger.Options{})
		var late ledger.Waiter
		n.Wire.Waiter = func(_ ledger.Ref, w ledger.Waiter) { late = w }
		n.MustOpen()
		old := n.Current()
		w.Cluster.LoseAcks(old.Group, true)
		n.Add("a")
		synctest.Wait()
		w.Cluster.Hold(0)
		logtest.Pass(300 * time.Millisecond)
		w.Cluster.LoseAcks(old.Group, false)
		synctest.Wait()
		logtest.Expect(t, "completed", logtest.Texts(n.Results()), "a")
		late.Appended(old, 0, ledger.ErrUnknown)
		w.Cluster.Release(0)
		synctest.Wait()
		if n.Current() == old {
			t.Error("stays with a broken stream")
		}
		n.Add("b")
		synctest.Wait()
		logtest.Expect(t, "read", logtest.Texts(n.Everything()), "a b")
	})
}

// TestGroupComesBackBeforeTheMetadata: the group stands still for a moment while the metadata have no leader, so that there is no
// other ledger to go on in. The topic goes on as soon as its group does.
func TestGroupComesBackBeforeTheMetadata(t *testing.T) {
	logtest.InWorld(t, func(w *logtest.World) {
		n := w.Node(1, managedledger.Options{})
		n.MustOpen()
		old := n.Current()
		w.Cluster.LoseAcks(old.Group, true)
		w.Cluster.Hold(0)
		n.Add("a")
		logtest.Pass(300 * time.Millisecond)
		n.Add("b")
		w.Cluster.LoseAcks(old.Group, false)
		synctest.Wait()
		n.Add("c")
		synctest.Wait()
		logtest.Expect(t, "completed without metadata", logtest.Texts(n.Results()), "a b c")
		w.Cluster.Release(0)
		synctest.Wait()
		if left := w.Cluster.Ledgers(); n.Current() != old || len(left) != 1 {
			t.Errorf("in %s, not %s; there are %v", n.Current(), old, left)
		}
		logtest.Expect(t, "read", logtest.Texts(n.Everything()), "a b c")
	})
}
