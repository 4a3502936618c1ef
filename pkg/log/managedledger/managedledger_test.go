package managedledger_test

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"geminga/pkg/log/cursor"
	"geminga/pkg/log/logerror"
	"geminga/pkg/log/managedledger"
	"geminga/pkg/storage/ledger"
	"geminga/pkg/testkit/bookietest"
	"geminga/pkg/testkit/logtest"
)

func TestAddCompletesInOrderAndIsRead(t *testing.T) {
	logtest.InWorld(t, func(w *logtest.World) {
		n := w.Node(1, managedledger.Options{})
		n.MustOpen()
		if last := n.Ml.LastConfirmed(); last.Entry != ledger.NoEntry {
			t.Errorf("empty topic: last confirmed %s", last)
		}
		n.Add("a", "b")
		n.Add("|", "c", "|")
		synctest.Wait()
		logtest.Expect(t, "completed", logtest.Texts(n.Results()), "a b c")
		logtest.Expect(t, "read", logtest.Texts(n.Everything()), "a b c")
		if len(n.Barriers) != 2 {
			t.Errorf("%d barriers completed", len(n.Barriers))
		}
	})
}

func TestCrowdedLedgerRollsOverOnce(t *testing.T) {
	logtest.InWorld(t, func(w *logtest.World) {
		n := w.Node(1, managedledger.Options{})
		n.MustOpen()
		n.Add("a")
		synctest.Wait()
		logtest.On(n.Exec, func() { managedledger.Waiter(n.Ml).(ledger.Mover).Move() })
		for _, text := range []string{"b", "c", "d"} {
			n.Add(text)
			logtest.Pass(time.Second)
		}
		logtest.Expect(t, "read", logtest.Texts(n.Everything()), "a b c d")
		if ledgers := w.Listed().Ledgers; len(ledgers) != 2 {
			t.Errorf("ledgers %+v, want two", ledgers)
		}
	})
}

func TestRollover(t *testing.T) {
	logtest.InWorld(t, func(w *logtest.World) {
		n := w.Node(1, managedledger.Options{MaxEntriesPerLedger: 10, MinRolloverTime: 1})
		n.MustOpen()
		want := ""
		for i := range 95 {
			n.Add(fmt.Sprint(i))
			want += fmt.Sprint(i) + " "
			logtest.Pass(time.Millisecond)
			synctest.Wait()
		}
		logtest.Expect(t, "completed", logtest.Texts(n.Results())+" ", want)
		logtest.Expect(t, "read", logtest.Texts(n.Everything())+" ", want)
		logtest.On(n.Exec, func() {
			if st := n.Ml.Stats(); st.Ledgers != 10 || st.Entries != 95 {
				t.Errorf("stats %+v", st)
			}
		})
		if err := n.Close(); err != nil {
			t.Error(err)
		}
	})
}

func TestFencedByANewerOwner(t *testing.T) {
	logtest.InWorld(t, func(w *logtest.World) {
		a := w.Node(1, managedledger.Options{})
		a.MustOpen()
		a.Add("a", "b")
		synctest.Wait()
		b := w.Node(2, managedledger.Options{})
		b.MustOpen()
		a.Add("lost")
		synctest.Wait()
		logtest.MustBe(t, a.LostErr(), logerror.ErrLost)
		b.Add("c")
		synctest.Wait()
		logtest.Expect(t, "read", logtest.Texts(b.Everything()), "a b c")
		old := w.Node(1, managedledger.Options{})
		logtest.MustBe(t, old.Open(), logerror.ErrLost)
	})
}

func TestStallMovesToAnotherGroup(t *testing.T) {
	logtest.InWorld(t, func(w *logtest.World) {
		n := w.Node(1, managedledger.Options{})
		n.MustOpen()
		n.Add("a", "b")
		synctest.Wait()
		group := n.Current().Group
		w.Cluster.LoseAcks(group, true)
		n.Add("c", "d")
		start := time.Now()
		logtest.Pass(300 * time.Millisecond)
		n.Add("e")
		synctest.Wait()
		logtest.Expect(t, "completed", logtest.Texts(n.Results()), "a b c d e")
		if n.Current().Group == group {
			t.Errorf("still in group %d after %s", group, time.Since(start))
		}
		w.Cluster.LoseAcks(group, false)
		synctest.Wait()
		logtest.Expect(t, "completed", logtest.Texts(n.Results()), "a b c d e")
		logtest.Expect(t, "read", logtest.Texts(n.Everything()), "a b c d e")
		b := w.Node(2, managedledger.Options{})
		b.MustOpen()
		logtest.Expect(t, "read by the next owner", logtest.Texts(b.Everything()), "a b c d e")
	})
}

func TestWaitingReadIsWoken(t *testing.T) {
	logtest.InWorld(t, func(w *logtest.World) {
		n := w.Node(1, managedledger.Options{})
		n.MustOpen()
		c := n.MustCursor(cursor.Options{Name: "r", Initial: ledger.Latest})
		var got []string
		var again func(es []ledger.Entry, err error)
		again = func(es []ledger.Entry, err error) {
			for _, e := range es {
				got = append(got, string(e.Payload.Data))
				e.Payload.Release()
			}
			c.Read(ledger.Limits{Entries: 2}, again)
		}
		logtest.On(n.Sub, func() { c.Read(ledger.Limits{Entries: 2}, again) })
		for i := range 20 {
			n.Add(fmt.Sprint(i))
		}
		synctest.Wait()
		if len(got) != 20 {
			t.Errorf("read %v", got)
		}
		if reads := w.Cluster.Count(bookietest.Read); reads != 0 {
			t.Errorf("%d reads went to the bookies", reads)
		}
	})
}

func TestDurableCursorSurvives(t *testing.T) {
	for _, how := range []string{"crash", "close"} {
		t.Run(how, func(t *testing.T) {
			logtest.InWorld(t, func(w *logtest.World) {
				n := w.Node(1, managedledger.Options{})
				n.MustOpen()
				n.Add("a", "b", "c", "d", "e", "f")
				synctest.Wait()
				c := n.MustCursor(cursor.Options{Name: "s", Durable: true, Initial: ledger.Earliest})
				all := n.ReadAll(c)
				ch := make(chan error, 1)
				logtest.On(n.Sub, func() {
					c.Delete([]ledger.Position{all[0].Pos, all[2].Pos, all[4].Pos}, func(err error) { ch <- err })
				})
				if err := <-ch; err != nil {
					t.Fatal(err)
				}
				if how == "close" {
					logtest.On(n.Sub, func() { c.Close(func(err error) { ch <- err }) })
					if err := <-ch; err != nil {
						t.Fatal(err)
					}
					if err := n.Close(); err != nil {
						t.Fatal(err)
					}
				} else {
					n.Kill()
				}
				b := w.Node(2, managedledger.Options{})
				b.MustOpen()
				logtest.Expect(t, "cursors", fmt.Sprint(b.Names()), "[s]")
				c = b.MustCursor(cursor.Options{Name: "s", Durable: true})
				logtest.On(b.Sub, func() {
					if c.Backlog() != 3 || c.MarkDeleted() != all[0].Pos {
						t.Errorf("backlog %d, mark-delete position %s", c.Backlog(), c.MarkDeleted())
					}
				})
				logtest.Expect(t, "read", logtest.Texts(b.ReadAll(c)), "b d f")
			})
		})
	}
}

func TestDeleteRemovesEverything(t *testing.T) {
	logtest.InWorld(t, func(w *logtest.World) {
		n := w.Node(1, managedledger.Options{MaxEntriesPerLedger: 2, MinRolloverTime: 1})
		n.MustOpen()
		for range 7 {
			n.Add("x")
			logtest.Pass(time.Millisecond)
		}
		c := n.MustCursor(cursor.Options{Name: "s", Durable: true, Initial: ledger.Earliest})
		logtest.On(n.Sub, func() { c.MarkDelete(n.Ml.LastConfirmed(), nil) })
		logtest.Pass(2 * time.Second)
		ch := make(chan error, 1)
		logtest.On(n.Exec, func() { n.Ml.Delete(func(err error) { ch <- err }) })
		if err := <-ch; err != nil {
			t.Fatal(err)
		}
		synctest.Wait()
		if items := w.Cluster.Items("/topics"); len(items) != 0 {
			t.Errorf("topic left: %v", items)
		}
		if items := w.Cluster.Items("/cursors"); len(items) != 0 {
			t.Errorf("cursors left: %v", items)
		}
		if refs := w.Cluster.Ledgers(); len(refs) != 0 {
			t.Errorf("ledgers left: %v", refs)
		}
	})
}
