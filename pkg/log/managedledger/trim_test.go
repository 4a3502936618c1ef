package managedledger_test

import (
	"encoding/json"
	"fmt"
	"slices"
	"strconv"
	"testing"
	"testing/synctest"
	"time"

	"geminga/pkg/log/cursor"
	"geminga/pkg/log/ledgerlist"
	"geminga/pkg/log/managedledger"
	"geminga/pkg/storage/ledger"
	"geminga/pkg/storage/metadata"
	"geminga/pkg/testkit/bookietest"
	"geminga/pkg/testkit/logtest"
)

// trimmer keeps nothing that cursors do not need.
func trimmer() managedledger.Options {
	return managedledger.Options{MaxEntriesPerLedger: 10, MinRolloverTime: 1, RetentionTime: 1}
}

// TestTrim: a ledger goes when the last of all durable cursors has stored that it is behind it, whatever others do.
func TestTrim(t *testing.T) {
	logtest.InWorld(t, func(w *logtest.World) {
		n := w.Node(1, trimmer())
		n.MustOpen()
		a := n.MustCursor(logtest.DurableAt("a", ledger.Earliest))
		b := n.MustCursor(logtest.DurableAt("b", ledger.Earliest))
		reader := n.MustCursor(cursor.Options{Name: "reader", Initial: ledger.Earliest})
		n.AddSlowly(55)
		all := n.Results()
		first := func(want int) {
			t.Helper()
			if got := n.Ml.First(); got != all[want].Pos {
				t.Errorf("first is %s, want %s", got, all[want].Pos)
			}
		}
		n.Receive("hole", func(done func(error)) { reader.Delete([]ledger.Position{all[8].Pos, all[33].Pos}, done) })
		n.Receive("a", func(done func(error)) { a.MarkDelete(all[34].Pos, done) })
		first(0)
		n.Receive("b", func(done func(error)) { b.MarkDelete(all[18].Pos, done) })
		ledgers := 0
		for ledgers = range all {
			if all[ledgers].Pos.Ledger == all[18].Pos.Ledger {
				break
			}
		}
		first(ledgers)
		n.Receive("b, the last entry of a ledger", func(done func(error)) { b.MarkDelete(last(all, 18), done) })
		start := after(all, last(all, 18))
		first(start)
		if info := w.Listed(); info.Ledgers[0].ID != all[start].Pos.Ledger {
			t.Errorf("list %v", info)
		}
		for _, ref := range w.Cluster.Ledgers() {
			if slices.ContainsFunc(all[:start], func(d logtest.Done) bool { return d.Pos.Ledger == ref.ID }) {
				t.Errorf("ledger %s is still there", ref)
			}
		}
		logtest.On(n.Sub, func() {
			for _, c := range []*cursor.Cursor{a, b, reader} {
				c.CheckInvariants()
			}
			if a.Backlog() != 20 || b.Backlog() != int64(55-start) || reader.Backlog() != int64(55-start-1) {
				t.Errorf("backlogs %d, %d, %d", a.Backlog(), b.Backlog(), reader.Backlog())
			}
		})
		logtest.Expect(t, "reader", logtest.Positions(n.ReadAll(reader)),
			logtest.Positions(append(append([]logtest.Done{}, all[start:33]...), all[34:]...)))
		n.Receive("seek", func(done func(error)) { a.Seek(all[3].Pos, done) })
		logtest.Expect(t, "after a seek to what is gone", logtest.Positions(n.ReadAll(a)), logtest.Positions(all[start:]))
		logtest.Expect(t, "everything", logtest.Positions(n.Everything()), logtest.Positions(all[start:]))
		n.Kill()
		n = w.Node(2, trimmer())
		n.MustOpen()
		logtest.Expect(t, "the next owner", logtest.Positions(n.Everything()), logtest.Positions(all[start:]))
		b = n.MustCursor(logtest.DurableAt("b", ledger.Earliest))
		logtest.On(n.Sub, func() {
			if b.Backlog() != int64(55-start) {
				t.Errorf("backlog %d", b.Backlog())
			}
		})
	})
}

// last returns the last entry of the ledger of entry i; after the index of the entry behind p.
func last(all []logtest.Done, i int) ledger.Position {
	for i+1 < len(all) && all[i+1].Pos.Ledger == all[i].Pos.Ledger {
		i++
	}
	return all[i].Pos
}

func after(all []logtest.Done, p ledger.Position) int {
	for i := range all {
		if p.Less(all[i].Pos) {
			return i
		}
	}
	return len(all)
}

// TestTrimWithoutCursors: without durable cursors every full ledger goes at once, and the metadata stays small however
// many there were; a Hold keeps what is behind it.
func TestTrimWithoutCursors(t *testing.T) {
	logtest.InWorld(t, func(w *logtest.World) {
		n := w.Node(1, trimmer())
		n.MustOpen()
		n.AddSlowly(25)
		all := n.Results()
		logtest.On(n.Exec, func() { n.Ml.Hold(all[len(all)-1].Pos) })
		held := all[len(all)-1].Pos.Ledger
		n.AddSlowly(40)
		if got := n.Ml.First().Ledger; got != held {
			t.Errorf("first is in %d, %d is held", got, held)
		}
		for range 40 {
			n.AddSlowly(25)
			logtest.On(n.Exec, func() { n.Ml.Hold(n.Ml.LastConfirmed()) })
		}
		synctest.Wait()
		if info := w.Listed(); len(info.Ledgers) > 5 || len(info.Deleting) > 5 {
			t.Errorf("list %v", info)
		}
		if got := len(w.Cluster.Ledgers()); got > 5 {
			t.Errorf("%d ledgers", got)
		}
	})
}

// TestRetention: what is young enough, and not too much, is kept although nobody needs it.
func TestRetention(t *testing.T) {
	for _, tc := range []struct {
		time  time.Duration
		bytes int64
		kept  bool // at once; after an hour
		later bool
	}{
		{time: time.Minute, bytes: -1, kept: true},
		{time: -1, bytes: 1 << 20, kept: true, later: true},
		{time: -1, bytes: 10},
		{time: time.Minute, bytes: 10},
	} {
		logtest.InWorld(t, func(w *logtest.World) {
			o := trimmer()
			o.RetentionTime, o.RetentionBytes = tc.time, tc.bytes
			n := w.Node(1, o)
			n.MustOpen()
			n.AddSlowly(35)
			if kept := n.Ml.First() == n.Results()[0].Pos; kept != tc.kept {
				t.Errorf("%v: kept at once: %t", tc, kept)
			}
			logtest.Pass(time.Hour)
			if kept := n.Ml.First() == n.Results()[0].Pos; kept != tc.later {
				t.Errorf("%v: kept for an hour: %t", tc, kept)
			}
		})
	}
}

// TestFailedDeletionsAreMadeUpFor: the bookies refuse deletions, then the owner dies; the next one deletes, and the list
// forgets.
func TestFailedDeletionsAreMadeUpFor(t *testing.T) {
	logtest.InWorld(t, func(w *logtest.World) {
		n := w.Node(1, trimmer())
		n.MustOpen()
		n.Client.FailNext(bookietest.Delete, 100, ledger.ErrReadOnly)
		n.AddSlowly(35)
		if info := w.Listed(); len(info.Deleting) < 2 {
			t.Fatalf("list %v", info)
		}
		n.Kill()
		n = w.Node(2, trimmer())
		n.MustOpen()
		logtest.Pass(5 * time.Minute)
		synctest.Wait()
		info := w.Listed()
		if len(info.Deleting) != 0 || len(w.Cluster.Ledgers()) != len(info.Ledgers) {
			t.Errorf("list %v, ledgers %v", info, w.Cluster.Ledgers())
		}
	})
}

// TestTrimCrashAtEveryRequest: an owner that trims dies at the n-th request, for every n. The list names no ledger that is
// gone; all that is not acknowledged is read; ledgers that were once in the list and are no more are gone in the end.
func TestTrimCrashAtEveryRequest(t *testing.T) {
	steps := 0
	for n := 0; n <= steps; n++ {
		for _, carriedOut := range []bool{false, true} {
			logtest.InWorld(t, func(w *logtest.World) {
				wire := &logtest.Tripwire{Client: w.Cluster.Client()}
				what := fmt.Sprintf("crash at request %d, carried out %t", n, carriedOut)
				acked := trimmingLife(w, wire, n, carriedOut)
				if n == 0 {
					steps = wire.Calls
				}
				checkTrimmed(w, what, acked)
			})
		}
	}
	if steps < 30 {
		t.Errorf("%d requests", steps)
	}
}

// trimmingLife adds and acknowledges in order until the wire trips; it returns how many had been asked to be deleted.
func trimmingLife(w *logtest.World, wire *logtest.Tripwire, trip int, after bool) (asked int) {
	n := w.Node(1, trimmer())
	n.Opts.MaxEntriesPerLedger, n.Opts.CursorMaxEntriesPerLedger = 4, 5
	n.Client.Kill() // the wire's is used
	n.Wire = wire
	n.MustOpen()
	c := n.MustCursor(logtest.DurableAt("s", ledger.Earliest))
	wire.Calls, wire.Left, wire.After = 0, trip, after
	for i := range 20 {
		n.Add(strconv.Itoa(i))
		logtest.Pass(time.Millisecond)
		synctest.Wait()
		if all := n.Results(); i%3 == 2 && len(all) > i-1 {
			logtest.On(n.Sub, func() { c.MarkDelete(all[i-1].Pos, func(error) {}) })
			asked = i
			synctest.Wait()
		}
	}
	n.Kill()
	return asked
}

func checkTrimmed(w *logtest.World, what string, asked int) {
	w.T.Helper()
	before := w.Listed()
	for _, l := range before.Ledgers {
		if _, ok := w.Cluster.State(ledger.Ref{ID: l.ID, Group: l.Group}); !ok {
			w.T.Errorf("%s: ledger %d is in the list, and gone", what, l.ID)
		}
	}
	n := w.Node(2, trimmer())
	n.MustOpen()
	all := n.Everything()
	for i, d := range all {
		if v, _ := strconv.Atoi(d.Text); i == 0 && v > asked || i > 0 && d.Text != strconv.Itoa(atoi(all[i-1].Text)+1) {
			w.T.Errorf("%s: read %s, %d may be gone", what, logtest.Texts(all), asked)
			break
		}
	}
	n.MustCursor(logtest.DurableAt("s", ledger.Earliest))
	logtest.Pass(5 * time.Minute)
	synctest.Wait()
	now := w.Listed()
	if len(now.Deleting) > 0 {
		w.T.Errorf("%s: still to be deleted: %v", what, now.Deleting)
	}
	for _, d := range before.Deleting {
		if _, ok := w.Cluster.State(ledger.Ref{ID: d.ID, Group: d.Group}); ok {
			w.T.Errorf("%s: ledger %d is left over", what, d.ID)
		}
	}
}

func atoi(s string) int {
	v, _ := strconv.Atoi(s)
	return v
}

// TestDeletedTopicLeavesNoTrimmedLedger: a topic is deleted while its bookies still have what was trimmed.
func TestDeletedTopicLeavesNoTrimmedLedger(t *testing.T) {
	logtest.InWorld(t, func(w *logtest.World) {
		n := w.Node(1, trimmer())
		n.MustOpen()
		w.Cluster.FailNext(bookietest.Delete, 2, ledger.ErrReadOnly)
		n.AddSlowly(35)
		ch := make(chan error, 1)
		logtest.On(n.Exec, func() { n.Ml.Delete(func(err error) { ch <- err }) })
		logtest.MustBe(t, <-ch, nil)
		synctest.Wait()
		if left := w.Cluster.Ledgers(); len(left) != 0 || len(w.Cluster.Items(metadata.CursorPrefix(logtest.TopicKey))) != 0 {
			t.Errorf("left: %v", left)
		}
	})
}

// TestSeekBackDuringAWrite: an acknowledgement is on its way to the bookies while the cursor goes back. That it is stored says
// nothing about what the cursor needs now.
func TestSeekBackDuringAWrite(t *testing.T) {
	logtest.InWorld(t, func(w *logtest.World) {
		n := w.Wired(1, trimmer())
		var ref ledger.Ref
		n.Wire.Waiter = func(r ledger.Ref, _ ledger.Waiter) { ref = r }
		n.MustOpen()
		c := n.MustCursor(logtest.DurableAt("c", ledger.Earliest))
		n.MakeBusy(c)
		n.AddSlowly(35)
		all := n.Results()
		n.Receive("the first", func(done func(error)) { c.MarkDelete(all[0].Pos, done) })
		group := ref.Group // of the cursor's ledger
		w.Cluster.LoseAcks(group, true)
		answers := make(chan error, 2)
		receipt := func(err error) { answers <- err }
		logtest.On(n.Sub, func() { c.MarkDelete(all[30].Pos, receipt) })
		synctest.Wait()
		logtest.On(n.Sub, func() { c.Seek(all[5].Pos, receipt) })
		w.Cluster.LoseAcks(group, false)
		for range 2 {
			if err := <-answers; err != nil {
				t.Error(err)
			}
		}
		synctest.Wait()
		logtest.Expect(t, "after the seek", logtest.Positions(n.ReadAll(c)), logtest.Positions(all[5:]))
	})
}

// markedCursor has a topic with five messages and a cursor that has acknowledged up to one of them. The reference follows the
// ledger that was written to last, which is the cursor's.
func markedCursor(w *logtest.World, i int) (n *logtest.Node, c *cursor.Cursor, last *ledger.Ref) {
	w.T.Helper()
	n, last = w.Wired(1, managedledger.Options{}), &ledger.Ref{}
	n.Wire.Waiter = func(r ledger.Ref, _ ledger.Waiter) { *last = r }
	n.MustOpen()
	n.AddSlowly(5)
	c = n.MustCursor(logtest.DurableAt("c", ledger.Earliest))
	n.MakeBusy(c)
	n.Receive("acknowledgement", func(done func(error)) { c.MarkDelete(n.Results()[i].Pos, done) })
	return n, c, last
}

// TestCursorLedgersGoInTheEnd: a cursor leaves a group that has no quorum, then another is deleted whose ledger is in such a
// group. What they had there goes when the group is back, however long that takes.
func TestCursorLedgersGoInTheEnd(t *testing.T) {
	logtest.InWorld(t, func(w *logtest.World) {
		n, c, ref := markedCursor(w, 0)
		all := n.Results()
		old := *ref
		w.Cluster.Down(old.Group)
		n.Receive("in trouble", func(done func(error)) { c.MarkDelete(all[1].Pos, done) })
		young := *ref
		if young.Group == old.Group {
			t.Fatalf("still in %s", young)
		}
		w.Cluster.Down(young.Group)
		ch := make(chan error, 1)
		logtest.On(n.Exec, func() { n.Ml.DeleteCursor("c", func(err error) { ch <- err }) })
		if err := <-ch; err != nil {
			t.Fatal(err)
		}
		logtest.Pass(10 * time.Minute)
		w.Cluster.Up(old.Group)
		w.Cluster.Up(young.Group)
		logtest.Pass(10 * time.Minute)
		synctest.Wait()
		if left := w.Cluster.Ledgers(); len(left) != 1 || left[0] != n.Current() {
			t.Errorf("ledgers %v, of which the topic has %s", left, n.Current())
		}
		if info := w.Listed(); len(info.Deleting) != 0 {
			t.Errorf("list %v", info)
		}
	})
}

// TestCursorClosedWithoutItsGroup: a broker ends in order before the group that a cursor's ledger is in has deleted that. The
// next owner finds the state, and what is left of the ledger.
func TestCursorClosedWithoutItsGroup(t *testing.T) {
	logtest.InWorld(t, func(w *logtest.World) {
		n, c, ref := markedCursor(w, 2)
		all := n.Results()
		old := *ref
		w.Cluster.Hold(old.Group)
		n.Receive("close", c.Close)
		logtest.MustBe(t, n.Close(), nil)
		n.Client.Shutdown()
		w.Cluster.Release(old.Group)
		n = w.Node(2, managedledger.Options{})
		n.MustOpen()
		c = n.MustCursor(logtest.DurableAt("c", ledger.Earliest))
		synctest.Wait()
		if _, there := w.Cluster.State(old); there {
			t.Errorf("%s is still there", old)
		}
		logtest.Expect(t, "left", logtest.Positions(n.ReadAll(c)), logtest.Positions(all[3:]))
	})
}

// TestCursorClosedTwiceWithoutItsGroup: the next owner ends in order as well before the group is back, with another state.
func TestCursorClosedTwiceWithoutItsGroup(t *testing.T) {
	logtest.InWorld(t, func(w *logtest.World) {
		n, c, ref := markedCursor(w, 1)
		all, old := n.Results(), *ref
		w.Cluster.Hold(old.Group)
		for epoch := ledger.Epoch(2); epoch < 4; epoch++ {
			n.Receive("close", c.Close)
			logtest.MustBe(t, n.Close(), nil)
			n.Client.Shutdown()
			n = w.Node(epoch, managedledger.Options{})
			n.MustOpen()
			c = n.MustCursor(logtest.DurableAt("c", ledger.Earliest))
			logtest.On(n.Sub, func() { c.MarkDelete(all[epoch].Pos, nil) })
		}
		w.Cluster.Release(old.Group)
		logtest.Pass(10 * time.Minute)
		synctest.Wait()
		if _, there := w.Cluster.State(old); there {
			t.Errorf("%s is still there", old)
		}
	})
}

// deleteTopic deletes the topic and waits for as long as it may take; nil if there is no answer.
func deleteTopic(n *logtest.Node) (err error) {
	ch := make(chan error, 1)
	logtest.On(n.Exec, func() { n.Ml.Delete(func(err error) { ch <- err }) })
	logtest.Pass(time.Minute)
	synctest.Wait()
	select {
	case err = <-ch:
	default:
	}
	return err
}

// deleteAgain has the next owner delete the topic, of which nothing may be left then.
func deleteAgain(w *logtest.World, what string) {
	w.T.Helper()
	n := w.Node(2, managedledger.Options{})
	n.MustOpen()
	if err := deleteTopic(n); err != nil {
		w.T.Errorf("%s: %v", what, err)
	}
	if err := deleteLeftovers(w); err != nil {
		w.T.Errorf("%s: %v", what, err)
	}
	if refs := w.Cluster.Ledgers(); len(refs) != 0 || len(w.Cluster.Items("/topics")) != 0 || len(w.Cluster.Items("/cursors")) != 0 {
		w.T.Errorf("%s: left: %v, %v, %v", what, refs, w.Cluster.Items("/topics"), w.Cluster.Items("/cursors"))
	}
}

// topicToDelete has a topic with some ledgers and a cursor that has one.
func topicToDelete(w *logtest.World) *logtest.Node {
	n := w.Wired(1, managedledger.Options{MaxEntriesPerLedger: 2, MinRolloverTime: 1})
	n.MustOpen()
	n.AddSlowly(7)
	c := n.MustCursor(logtest.DurableAt("c", ledger.Earliest))
	n.MakeBusy(c)
	n.Receive("acknowledgement", func(done func(error)) { c.MarkDelete(n.Results()[0].Pos, done) })
	return n
}

// TestDeletionCutShort: the owner dies at the n-th request of a deletion, for every n. What the topic had on the disks is
// found again and goes.
func TestDeletionCutShort(t *testing.T) {
	steps := 0
	for i := 0; i <= steps; i++ {
		for _, carriedOut := range []bool{false, true} {
			logtest.InWorld(t, func(w *logtest.World) {
				n := topicToDelete(w)
				n.Wire.Mu.Lock()
				n.Wire.Calls, n.Wire.Left, n.Wire.After = 0, i, carriedOut
				n.Wire.Mu.Unlock()
				_ = deleteTopic(n)
				if i == 0 {
					steps = n.Wire.Calls
				}
				n.Kill()
				deleteAgain(w, fmt.Sprintf("crash at request %d, carried out %t", i, carriedOut))
			})
		}
	}
}

// deleteLeftovers has the bookies delete what deleted topics have left.
func deleteLeftovers(w *logtest.World) error {
	client, ch := w.Cluster.Client(), make(chan error, 1)
	managedledger.DeleteLeftovers(managedledger.Env{Bookies: client, Store: client}, func(err error) { ch <- err })
	return <-ch
}

// checkLeft fails unless the ledgers that are left, all of one group, are those that a record of leftovers names.
func checkLeft(w *logtest.World, group ledger.GroupID) {
	w.T.Helper()
	if left := len(w.Cluster.Items("/topics")) + len(w.Cluster.Items("/cursors")); left != 0 {
		w.T.Errorf("%d records are left", left)
	}
	var named []ledgerlist.DeletingLedger
	for _, item := range w.Cluster.Items(metadata.LeftoversPrefix) {
		if err := json.Unmarshal(item.Value, &named); err != nil {
			w.T.Error(err)
		}
	}
	refs := w.Cluster.Ledgers()
	for _, ref := range refs {
		if ref.Group != group || !slices.Contains(named, ledgerlist.DeletingLedger{ID: ref.ID, Group: ref.Group}) {
			w.T.Errorf("%s is left", ref)
		}
	}
	if len(refs) != len(named) || len(refs) == 0 {
		w.T.Errorf("left: %v, named: %v", refs, named)
	}
}

// TestDeletionWithoutAGroup: one group has no quorum while a topic is deleted that has ledgers there. The topic goes at once, and
// those ledgers when the group is back, whether the topic could be opened or not.
func TestDeletionWithoutAGroup(t *testing.T) {
	for _, open := range []bool{true, false} {
		logtest.InWorld(t, func(w *logtest.World) {
			n := topicToDelete(w)
			ledgers := w.Listed().Ledgers
			group := ledgers[len(ledgers)-1].Group
			w.Cluster.Down(group)
			if open {
				logtest.MustBe(t, deleteTopic(n), nil)
			} else {
				n.Kill()
				n = w.Node(2, managedledger.Options{})
				logtest.MustBe(t, n.Open(), ledger.ErrUnknown)
				ch := make(chan error, 1)
				managedledger.Remove(n.Env(), logtest.TopicKey, func(err error) { ch <- err })
				logtest.MustBe(t, <-ch, nil)
				synctest.Wait()
			}
			checkLeft(w, group)
			logtest.MustBe(t, deleteLeftovers(w), ledger.ErrUnknown)
			checkLeft(w, group)
			w.Cluster.Up(group)
			logtest.MustBe(t, deleteLeftovers(w), nil)
			if refs, items := w.Cluster.Ledgers(), w.Cluster.Items("/leftovers"); len(refs)+len(items) != 0 {
				t.Errorf("left: %v, %v", refs, items)
			}
		})
	}
}
