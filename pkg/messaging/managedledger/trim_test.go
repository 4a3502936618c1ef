package managedledger_test

import (
	"encoding/json"
	"fmt"
	"slices"
	"strconv"
	"testing"
	"testing/synctest"
	"time"

	"geminga/pkg/messaging/managedledger"
	"geminga/pkg/storage/ledger"
	"geminga/pkg/storage/metadata"
	"geminga/pkg/testkit/bookietest"
)

// trimmer keeps nothing that cursors do not need.
func trimmer() managedledger.Options {
	return managedledger.Options{MaxEntriesPerLedger: 10, MinRolloverTime: 1, RetentionTime: 1}
}

// addSlowly adds n entries, so that ledgers are rolled as soon as they are full.
func (n *node) addSlowly(count int) {
	for range count {
		n.add(fmt.Sprint(len(n.results())))
		pass(time.Millisecond)
	}
	synctest.Wait()
}

func (n *node) receive(what string, f func(done func(error))) {
	n.w.t.Helper()
	ch := make(chan error, 1)
	on(n.sub, func() { f(func(err error) { ch <- err }) })
	if err := <-ch; err != nil {
		n.w.t.Errorf("%s: %v", what, err)
	}
	synctest.Wait()
}

// listed returns the topic's list in the metadata.
func (w *world) listed() managedledger.Info {
	w.t.Helper()
	info, err := managedledger.DecodeInfo(w.cluster.Items(topicKey)[0].Value)
	if err != nil {
		w.t.Fatal(err)
	}
	return info
}

func durableAt(name string, p ledger.Position) managedledger.CursorOptions {
	return managedledger.CursorOptions{Name: name, Durable: true, Initial: p, Inclusive: true}
}

// TestTrim: a ledger goes when the last of all durable cursors has stored that it is behind it, whatever others do.
func TestTrim(t *testing.T) {
	inWorld(t, func(w *world) {
		n := w.node(1, trimmer())
		n.mustOpen()
		a := n.mustCursor(durableAt("a", ledger.Earliest))
		b := n.mustCursor(durableAt("b", ledger.Earliest))
		reader := n.mustCursor(managedledger.CursorOptions{Name: "reader", Initial: ledger.Earliest})
		n.addSlowly(55)
		all := n.results()
		first := func(want int) {
			t.Helper()
			if got := n.ml.First(); got != all[want].pos {
				t.Errorf("first is %s, want %s", got, all[want].pos)
			}
		}
		n.receive("hole", func(done func(error)) { reader.Delete([]ledger.Position{all[8].pos, all[33].pos}, done) })
		n.receive("a", func(done func(error)) { a.MarkDelete(all[34].pos, done) })
		first(0)
		n.receive("b", func(done func(error)) { b.MarkDelete(all[18].pos, done) })
		ledgers := 0
		for ledgers = range all {
			if all[ledgers].pos.Ledger == all[18].pos.Ledger {
				break
			}
		}
		first(ledgers)
		n.receive("b, the last entry of a ledger", func(done func(error)) { b.MarkDelete(last(all, 18), done) })
		start := after(all, last(all, 18))
		first(start)
		if info := w.listed(); info.Ledgers[0].ID != all[start].pos.Ledger {
			t.Errorf("list %v", info)
		}
		for _, ref := range w.cluster.Ledgers() {
			if slices.ContainsFunc(all[:start], func(d done) bool { return d.pos.Ledger == ref.ID }) {
				t.Errorf("ledger %s is still there", ref)
			}
		}
		on(n.sub, func() {
			for _, c := range []*managedledger.Cursor{a, b, reader} {
				c.CheckInvariants()
			}
			if a.Backlog() != 20 || b.Backlog() != int64(55-start) || reader.Backlog() != int64(55-start-1) {
				t.Errorf("backlogs %d, %d, %d", a.Backlog(), b.Backlog(), reader.Backlog())
			}
		})
		expect(t, "reader", positions(n.readAll(reader)), positions(append(append([]done{}, all[start:33]...), all[34:]...)))
		n.receive("seek", func(done func(error)) { a.Seek(all[3].pos, done) })
		expect(t, "after a seek to what is gone", positions(n.readAll(a)), positions(all[start:]))
		expect(t, "everything", positions(n.everything()), positions(all[start:]))
		n.kill()
		n = w.node(2, trimmer())
		n.mustOpen()
		expect(t, "the next owner", positions(n.everything()), positions(all[start:]))
		b = n.mustCursor(durableAt("b", ledger.Earliest))
		on(n.sub, func() {
			if b.Backlog() != int64(55-start) {
				t.Errorf("backlog %d", b.Backlog())
			}
		})
	})
}

// last returns the last entry of the ledger of entry i; after the index of the entry behind p.
func last(all []done, i int) ledger.Position {
	for i+1 < len(all) && all[i+1].pos.Ledger == all[i].pos.Ledger {
		i++
	}
	return all[i].pos
}

func after(all []done, p ledger.Position) int {
	for i := range all {
		if p.Less(all[i].pos) {
			return i
		}
	}
	return len(all)
}

// TestTrimWithoutCursors: without durable cursors every full ledger goes at once, and the metadata stays small however
// many there were; a Hold keeps what is behind it.
func TestTrimWithoutCursors(t *testing.T) {
	inWorld(t, func(w *world) {
		n := w.node(1, trimmer())
		n.mustOpen()
		n.addSlowly(25)
		all := n.results()
		on(n.exec, func() { n.ml.Hold(all[len(all)-1].pos) })
		held := all[len(all)-1].pos.Ledger
		n.addSlowly(40)
		if got := n.ml.First().Ledger; got != held {
			t.Errorf("first is in %d, %d is held", got, held)
		}
		for range 40 {
			n.addSlowly(25)
			on(n.exec, func() { n.ml.Hold(n.ml.LastConfirmed()) })
		}
		synctest.Wait()
		if info := w.listed(); len(info.Ledgers) > 5 || len(info.Deleting) > 5 {
			t.Errorf("list %v", info)
		}
		if got := len(w.cluster.Ledgers()); got > 5 {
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
		inWorld(t, func(w *world) {
			o := trimmer()
			o.RetentionTime, o.RetentionBytes = tc.time, tc.bytes
			n := w.node(1, o)
			n.mustOpen()
			n.addSlowly(35)
			if kept := n.ml.First() == n.results()[0].pos; kept != tc.kept {
				t.Errorf("%v: kept at once: %t", tc, kept)
			}
			pass(time.Hour)
			if kept := n.ml.First() == n.results()[0].pos; kept != tc.later {
				t.Errorf("%v: kept for an hour: %t", tc, kept)
			}
		})
	}
}

// TestFailedDeletionsAreMadeUpFor: the bookies refuse deletions, then the owner dies; the next one deletes, and the list
// forgets.
func TestFailedDeletionsAreMadeUpFor(t *testing.T) {
	inWorld(t, func(w *world) {
		n := w.node(1, trimmer())
		n.mustOpen()
		n.client.FailNext(bookietest.Delete, 100, ledger.ErrReadOnly)
		n.addSlowly(35)
		if info := w.listed(); len(info.Deleting) < 2 {
			t.Fatalf("list %v", info)
		}
		n.kill()
		n = w.node(2, trimmer())
		n.mustOpen()
		pass(5 * time.Minute)
		synctest.Wait()
		info := w.listed()
		if len(info.Deleting) != 0 || len(w.cluster.Ledgers()) != len(info.Ledgers) {
			t.Errorf("list %v, ledgers %v", info, w.cluster.Ledgers())
		}
	})
}

// TestTrimCrashAtEveryRequest: an owner that trims dies at the n-th request, for every n. The list names no ledger that is
// gone; all that is not acknowledged is read; ledgers that were once in the list and are no more are gone in the end.
func TestTrimCrashAtEveryRequest(t *testing.T) {
	steps := 0
	for n := 0; n <= steps; n++ {
		for _, carriedOut := range []bool{false, true} {
			inWorld(t, func(w *world) {
				wire := &tripwire{Client: w.cluster.Client()}
				what := fmt.Sprintf("crash at request %d, carried out %t", n, carriedOut)
				acked := w.trimmingLife(wire, n, carriedOut)
				if n == 0 {
					steps = wire.calls
				}
				w.checkTrimmed(what, acked)
			})
		}
	}
	if steps < 30 {
		t.Errorf("%d requests", steps)
	}
}

// trimmingLife adds and acknowledges in order until the wire trips; it returns how many had been asked to be deleted.
func (w *world) trimmingLife(wire *tripwire, trip int, after bool) (asked int) {
	n := w.node(1, trimmer())
	n.opts.MaxEntriesPerLedger, n.opts.CursorMaxEntriesPerLedger = 4, 5
	n.client.Kill() // the wire's is used
	n.wire = wire
	n.mustOpen()
	c := n.mustCursor(durableAt("s", ledger.Earliest))
	wire.calls, wire.left, wire.after = 0, trip, after
	for i := range 20 {
		n.add(strconv.Itoa(i))
		pass(time.Millisecond)
		synctest.Wait()
		if all := n.results(); i%3 == 2 && len(all) > i-1 {
			on(n.sub, func() { c.MarkDelete(all[i-1].pos, func(error) {}) })
			asked = i
			synctest.Wait()
		}
	}
	n.kill()
	return asked
}

func (w *world) checkTrimmed(what string, asked int) {
	w.t.Helper()
	before := w.listed()
	for _, l := range before.Ledgers {
		if _, ok := w.cluster.State(ledger.Ref{ID: l.ID, Group: l.Group}); !ok {
			w.t.Errorf("%s: ledger %d is in the list, and gone", what, l.ID)
		}
	}
	n := w.node(2, trimmer())
	n.mustOpen()
	all := n.everything()
	for i, d := range all {
		if v, _ := strconv.Atoi(d.text); i == 0 && v > asked || i > 0 && d.text != strconv.Itoa(atoi(all[i-1].text)+1) {
			w.t.Errorf("%s: read %s, %d may be gone", what, texts(all), asked)
			break
		}
	}
	n.mustCursor(durableAt("s", ledger.Earliest))
	pass(5 * time.Minute)
	synctest.Wait()
	now := w.listed()
	if len(now.Deleting) > 0 {
		w.t.Errorf("%s: still to be deleted: %v", what, now.Deleting)
	}
	for _, d := range before.Deleting {
		if _, ok := w.cluster.State(ledger.Ref{ID: d.ID, Group: d.Group}); ok {
			w.t.Errorf("%s: ledger %d is left over", what, d.ID)
		}
	}
}

func atoi(s string) int {
	v, _ := strconv.Atoi(s)
	return v
}

// TestDeletedTopicLeavesNoTrimmedLedger: a topic is deleted while its bookies still have what was trimmed.
func TestDeletedTopicLeavesNoTrimmedLedger(t *testing.T) {
	inWorld(t, func(w *world) {
		n := w.node(1, trimmer())
		n.mustOpen()
		w.cluster.FailNext(bookietest.Delete, 2, ledger.ErrReadOnly)
		n.addSlowly(35)
		ch := make(chan error, 1)
		on(n.exec, func() { n.ml.Delete(func(err error) { ch <- err }) })
		mustBe(t, <-ch, nil)
		synctest.Wait()
		if left := w.cluster.Ledgers(); len(left) != 0 || len(w.cluster.Items(metadata.CursorPrefix(topicKey))) != 0 {
			t.Errorf("left: %v", left)
		}
	})
}

// TestSeekBackDuringAWrite: an acknowledgement is on its way to the bookies while the cursor goes back. That it is stored says
// nothing about what the cursor needs now.
func TestSeekBackDuringAWrite(t *testing.T) {
	inWorld(t, func(w *world) {
		n := w.wired(1, trimmer())
		var ref ledger.Ref
		n.wire.waiter = func(r ledger.Ref, _ ledger.Waiter) { ref = r }
		n.mustOpen()
		c := n.mustCursor(durableAt("c", ledger.Earliest))
		on(n.sub, c.MakeBusy)
		n.addSlowly(35)
		all := n.results()
		n.receive("the first", func(done func(error)) { c.MarkDelete(all[0].pos, done) })
		group := ref.Group // of the cursor's ledger
		w.cluster.LoseAcks(group, true)
		answers := make(chan error, 2)
		receipt := func(err error) { answers <- err }
		on(n.sub, func() { c.MarkDelete(all[30].pos, receipt) })
		synctest.Wait()
		on(n.sub, func() { c.Seek(all[5].pos, receipt) })
		w.cluster.LoseAcks(group, false)
		for range 2 {
			if err := <-answers; err != nil {
				t.Error(err)
			}
		}
		synctest.Wait()
		expect(t, "after the seek", positions(n.readAll(c)), positions(all[5:]))
	})
}

// marked has a topic with five messages and a cursor that has acknowledged up to one of them. The reference follows the ledger that was
// written to last, which is the cursor's.
func (w *world) marked(i int) (n *node, c *managedledger.Cursor, last *ledger.Ref) {
	w.t.Helper()
	n, last = w.wired(1, managedledger.Options{}), &ledger.Ref{}
	n.wire.waiter = func(r ledger.Ref, _ ledger.Waiter) { *last = r }
	n.mustOpen()
	n.addSlowly(5)
	c = n.mustCursor(durableAt("c", ledger.Earliest))
	on(n.sub, c.MakeBusy)
	n.receive("acknowledgement", func(done func(error)) { c.MarkDelete(n.results()[i].pos, done) })
	return n, c, last
}

// TestCursorLedgersGoInTheEnd: a cursor leaves a group that has no quorum, then another is deleted whose ledger is in such a group.
// What they had there goes when the group is back, however long that takes.
func TestCursorLedgersGoInTheEnd(t *testing.T) {
	inWorld(t, func(w *world) {
		n, c, ref := w.marked(0)
		all := n.results()
		old := *ref
		w.cluster.Down(old.Group)
		n.receive("in trouble", func(done func(error)) { c.MarkDelete(all[1].pos, done) })
		young := *ref
		if young.Group == old.Group {
			t.Fatalf("still in %s", young)
		}
		w.cluster.Down(young.Group)
		ch := make(chan error, 1)
		on(n.exec, func() { n.ml.DeleteCursor("c", func(err error) { ch <- err }) })
		if err := <-ch; err != nil {
			t.Fatal(err)
		}
		pass(10 * time.Minute)
		w.cluster.Up(old.Group)
		w.cluster.Up(young.Group)
		pass(10 * time.Minute)
		synctest.Wait()
		if left := w.cluster.Ledgers(); len(left) != 1 || left[0] != n.current() {
			t.Errorf("ledgers %v, of which the topic has %s", left, n.current())
		}
		if info := w.listed(); len(info.Deleting) != 0 {
			t.Errorf("list %v", info)
		}
	})
}

// TestCursorClosedWithoutItsGroup: a broker ends in order before the group that a cursor's ledger is in has deleted that. The next owner
// finds the state, and what is left of the ledger.
func TestCursorClosedWithoutItsGroup(t *testing.T) {
	inWorld(t, func(w *world) {
		n, c, ref := w.marked(2)
		all := n.results()
		old := *ref
		w.cluster.Hold(old.Group)
		n.receive("close", c.Close)
		mustBe(t, n.close(), nil)
		n.client.Shutdown()
		w.cluster.Release(old.Group)
		n = w.node(2, managedledger.Options{})
		n.mustOpen()
		c = n.mustCursor(durableAt("c", ledger.Earliest))
		synctest.Wait()
		if _, there := w.cluster.State(old); there {
			t.Errorf("%s is still there", old)
		}
		expect(t, "left", positions(n.readAll(c)), positions(all[3:]))
	})
}

// TestCursorClosedTwiceWithoutItsGroup: the next owner ends in order as well before the group is back, with another state.
func TestCursorClosedTwiceWithoutItsGroup(t *testing.T) {
	inWorld(t, func(w *world) {
		n, c, ref := w.marked(1)
		all, old := n.results(), *ref
		w.cluster.Hold(old.Group)
		for epoch := ledger.Epoch(2); epoch < 4; epoch++ {
			n.receive("close", c.Close)
			mustBe(t, n.close(), nil)
			n.client.Shutdown()
			n = w.node(epoch, managedledger.Options{})
			n.mustOpen()
			c = n.mustCursor(durableAt("c", ledger.Earliest))
			on(n.sub, func() { c.MarkDelete(all[epoch].pos, nil) })
		}
		w.cluster.Release(old.Group)
		pass(10 * time.Minute)
		synctest.Wait()
		if _, there := w.cluster.State(old); there {
			t.Errorf("%s is still there", old)
		}
	})
}

// deletion deletes the topic and waits for as long as it may take; nil if there is no answer.
func (n *node) deletion() (err error) {
	ch := make(chan error, 1)
	on(n.exec, func() { n.ml.Delete(func(err error) { ch <- err }) })
	pass(time.Minute)
	synctest.Wait()
	select {
	case err = <-ch:
	default:
	}
	return err
}

// deletedAgain has the next owner delete the topic, of which nothing may be left then.
func (w *world) deletedAgain(what string) {
	w.t.Helper()
	n := w.node(2, managedledger.Options{})
	n.mustOpen()
	if err := n.deletion(); err != nil {
		w.t.Errorf("%s: %v", what, err)
	}
	if err := w.leftovers(); err != nil {
		w.t.Errorf("%s: %v", what, err)
	}
	if refs := w.cluster.Ledgers(); len(refs) != 0 || len(w.cluster.Items("/topics")) != 0 || len(w.cluster.Items("/cursors")) != 0 {
		w.t.Errorf("%s: left: %v, %v, %v", what, refs, w.cluster.Items("/topics"), w.cluster.Items("/cursors"))
	}
}

// doomed has a topic with some ledgers and a cursor that has one.
func (w *world) doomed() *node {
	n := w.wired(1, managedledger.Options{MaxEntriesPerLedger: 2, MinRolloverTime: 1})
	n.mustOpen()
	n.addSlowly(7)
	c := n.mustCursor(durableAt("c", ledger.Earliest))
	on(n.sub, c.MakeBusy)
	n.receive("acknowledgement", func(done func(error)) { c.MarkDelete(n.results()[0].pos, done) })
	return n
}

// TestDeletionCutShort: the owner dies at the n-th request of a deletion, for every n. What the topic had on the disks is
// found again and goes.
func TestDeletionCutShort(t *testing.T) {
	steps := 0
	for i := 0; i <= steps; i++ {
		for _, carriedOut := range []bool{false, true} {
			inWorld(t, func(w *world) {
				n := w.doomed()
				n.wire.mu.Lock()
				n.wire.calls, n.wire.left, n.wire.after = 0, i, carriedOut
				n.wire.mu.Unlock()
				_ = n.deletion()
				if i == 0 {
					steps = n.wire.calls
				}
				n.kill()
				w.deletedAgain(fmt.Sprintf("crash at request %d, carried out %t", i, carriedOut))
			})
		}
	}
}

// leftovers has the bookies delete what deleted topics have left.
func (w *world) leftovers() error {
	client, ch := w.cluster.Client(), make(chan error, 1)
	managedledger.DeleteLeftovers(managedledger.Env{Bookies: client, Store: client}, func(err error) { ch <- err })
	return <-ch
}

// checkLeft fails unless the ledgers that are left, all of one group, are those that a record of leftovers names.
func (w *world) checkLeft(group ledger.GroupID) {
	w.t.Helper()
	if left := len(w.cluster.Items("/topics")) + len(w.cluster.Items("/cursors")); left != 0 {
		w.t.Errorf("%d records are left", left)
	}
	var named []managedledger.DeletingLedger
	for _, item := range w.cluster.Items(metadata.LeftoversPrefix) {
		if err := json.Unmarshal(item.Value, &named); err != nil {
			w.t.Error(err)
		}
	}
	refs := w.cluster.Ledgers()
	for _, ref := range refs {
		if ref.Group != group || !slices.Contains(named, managedledger.DeletingLedger{ID: ref.ID, Group: ref.Group}) {
			w.t.Errorf("%s is left", ref)
		}
	}
	if len(refs) != len(named) || len(refs) == 0 {
		w.t.Errorf("left: %v, named: %v", refs, named)
	}
}

// TestDeletionWithoutAGroup: one group has no quorum while a topic is deleted that has ledgers there. The topic goes at once, and
// those ledgers when the group is back, whether the topic could be opened or not.
func TestDeletionWithoutAGroup(t *testing.T) {
	for _, open := range []bool{true, false} {
		inWorld(t, func(w *world) {
			n := w.doomed()
			ledgers := w.listed().Ledgers
			group := ledgers[len(ledgers)-1].Group
			w.cluster.Down(group)
			if open {
				mustBe(t, n.deletion(), nil)
			} else {
				n.kill()
				n = w.node(2, managedledger.Options{})
				mustBe(t, n.open(), ledger.ErrUnknown)
				ch := make(chan error, 1)
				managedledger.Remove(n.env(), topicKey, func(err error) { ch <- err })
				mustBe(t, <-ch, nil)
				synctest.Wait()
			}
			w.checkLeft(group)
			mustBe(t, w.leftovers(), ledger.ErrUnknown)
			w.checkLeft(group)
			w.cluster.Up(group)
			mustBe(t, w.leftovers(), nil)
			if refs, items := w.cluster.Ledgers(), w.cluster.Items("/leftovers"); len(refs)+len(items) != 0 {
				t.Errorf("left: %v, %v", refs, items)
			}
		})
	}
}
