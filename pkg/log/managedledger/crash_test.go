package managedledger_test

import (
	"fmt"
	"strconv"
	"testing"
	"testing/synctest"
	"time"

	"geminga/pkg/log/cursor"
	"geminga/pkg/log/managedledger"
	"geminga/pkg/storage/ledger"
	"geminga/pkg/testkit/logtest"
)

// TestCrashAtEveryStep runs one history, in which everything happens that writes, and has its owner die at the n-th
// request, for every n, before and after the request is carried out. The next owner must find what had completed and
// what had a receipt.
func TestCrashAtEveryStep(t *testing.T) {
	steps := 0
	for n := 0; n <= steps; n++ {
		for _, after := range []bool{false, true} {
			logtest.InWorld(t, func(w *logtest.World) {
				h := &history{World: w, wire: &logtest.Tripwire{Client: w.Cluster.Client(), Left: n, After: after}}
				h.run()
				h.check(fmt.Sprintf("crash at request %d, carried out %t", n, after))
				if n == 0 {
					steps = h.wire.Calls
				}
			})
		}
	}
	if steps < 40 {
		t.Errorf("the history has %d requests only", steps)
	}
}

// history is one owner's life.
type history struct {
	*logtest.World
	wire  *logtest.Tripwire
	owner *logtest.Node
	acked []ledger.Position
	asked map[ledger.Position]bool
}

func (h *history) run() {
	h.owner = h.Node(1, managedledger.Options{MaxEntriesPerLedger: 5, MinRolloverTime: 1, CursorMaxEntriesPerLedger: 2})
	h.owner.Client.Kill() // the wire's is used
	h.owner.Wire = h.wire
	h.asked = map[ledger.Position]bool{}
	failed := make(chan error, 1)
	managedledger.Open(h.owner.Env(), logtest.TopicKey, h.owner.Opts, func(m *managedledger.ManagedLedger, err error) {
		h.owner.Ml = m
		failed <- err
	})
	logtest.Pass(time.Millisecond)
	synctest.Wait()
	if h.owner.Ml == nil {
		return
	}
	next := 0
	add := func(n int) {
		for range n {
			next++
			h.owner.Add(strconv.Itoa(next))
		}
		logtest.Pass(time.Millisecond)
	}
	add(3)
	c := h.cursor()
	add(1)
	h.ack(c, 0)
	add(5)
	h.ack(c, 2, 3)
	g := h.owner.Current().Group
	h.Cluster.LoseAcks(g, true)
	add(2)
	logtest.Pass(300 * time.Millisecond)
	h.Cluster.LoseAcks(g, false)
	add(6)
	h.ack(c, 1, 6)
	h.ack(c, 9)
	h.Cluster.Down(h.owner.Current().Group)
	add(1)
	for g := range ledger.GroupID(4) {
		h.Cluster.Up(g)
	}
	add(2)
	if c != nil {
		logtest.On(h.owner.Sub, func() { c.Close(nil) })
		logtest.Pass(time.Millisecond)
	}
	logtest.On(h.owner.Exec, func() { h.owner.Ml.Close(func(error) {}) })
	logtest.Pass(10 * time.Second)
}

func (h *history) cursor() (c *cursor.Cursor) {
	logtest.On(h.owner.Exec, func() {
		o := cursor.Options{Name: "s", Durable: true, Initial: ledger.Earliest, Executor: h.owner.Sub}
		h.owner.Ml.OpenCursor(o, func(got *cursor.Cursor, _ error) { c = got })
	})
	logtest.Pass(time.Millisecond)
	synctest.Wait()
	return c
}

// ack acknowledges the completed entries of these numbers.
func (h *history) ack(c *cursor.Cursor, numbers ...int) {
	all := h.owner.Results()
	if c == nil || numbers[len(numbers)-1] >= len(all) {
		return
	}
	var ps []ledger.Position
	for _, i := range numbers {
		ps = append(ps, all[i].Pos)
		h.asked[all[i].Pos] = true
	}
	logtest.On(h.owner.Sub, func() {
		c.Delete(ps, func(err error) {
			if err == nil {
				h.acked = append(h.acked, ps...)
			}
		})
	})
	logtest.Pass(time.Millisecond)
}

func (h *history) check(what string) {
	h.T.Helper()
	h.owner.Kill()
	h.wire.Kill()
	n := h.Node(2, managedledger.Options{})
	n.MustOpen()
	all := n.Everything()
	at := map[ledger.Position]string{}
	for i, d := range all {
		if v, _ := strconv.Atoi(d.Text); v != i+1 {
			h.T.Fatalf("%s: read %s", what, logtest.Positions(all))
		}
		at[d.Pos] = d.Text
	}
	for _, d := range h.owner.Results() {
		if at[d.Pos] != d.Text {
			h.T.Fatalf("%s: %q had completed at %s, now there is %q", what, d.Text, d.Pos, at[d.Pos])
		}
	}
	c := n.MustCursor(cursor.Options{Name: "s", Durable: true, Initial: ledger.Earliest})
	logtest.On(n.Sub, func() {
		for _, p := range h.acked {
			if !c.IsDeleted(p) {
				h.T.Errorf("%s: the receipt for %s is forgotten", what, p)
			}
		}
		for _, d := range all {
			if c.IsDeleted(d.Pos) && !h.asked[d.Pos] {
				h.T.Errorf("%s: %s is deleted, nobody has asked", what, d.Pos)
			}
		}
	})
}
