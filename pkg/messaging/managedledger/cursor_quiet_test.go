package managedledger_test

import (
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"geminga/pkg/messaging/managedledger"
	"geminga/pkg/storage/ledger"
	"geminga/pkg/testkit/bookietest"
)

// acknowledge deletes entries by their number, counted from 1, and waits for the receipt.
func (n *node) acknowledge(c *managedledger.Cursor, entries ...int64) error {
	var ps []ledger.Position
	for _, i := range entries {
		ps = append(ps, n.ml.Nth(i))
	}
	receipt := make(chan error, 1)
	on(n.sub, func() { c.Delete(ps, func(err error) { receipt <- err }) })
	defer synctest.Wait()
	return <-receipt
}

// takeOver opens the topic and its cursor "c" under a new epoch.
func (w *world) takeOver(epoch ledger.Epoch) (*node, *managedledger.Cursor) {
	n := w.node(epoch, managedledger.Options{})
	n.mustOpen()
	defer synctest.Wait()
	return n, n.mustCursor(durableAt("c", ledger.Earliest))
}

func TestOnlyABusyCursorHasALedger(t *testing.T) {
	const quiet = managedledger.CursorQuietAfter
	inWorld(t, func(w *world) {
		n := w.filled(10, 50)
		c := n.mustCursor(durableAt("c", ledger.Earliest))
		for i, step := range []struct {
			pause   time.Duration
			entry   int64 // to acknowledge after it; 0: none
			ledgers int
		}{{0, 2, 0}, {quiet, 3, 0}, {time.Second, 4, 1}, {quiet - time.Second, 5, 1}, {quiet - time.Second, 0, 1}, {2 * time.Second, 0, 0}, {0, 7, 0}, {0, 8, 1}} {
			pass(step.pause)
			if synctest.Wait(); step.entry > 0 {
				mustBe(t, n.acknowledge(c, step.entry), nil)
			}
			if got := len(w.cluster.Ledgers()) - 1; got != step.ledgers {
				t.Errorf("step %d: the cursor has %d ledgers, want %d", i, got, step.ledgers)
			}
		}
		for epoch, want := range []int{1, 0} { // the first new owner takes the state out of the ledger
			n.kill()
			reads := w.cluster.Count(bookietest.Read)
			n, c = w.takeOver(ledger.Epoch(2 + epoch))
			if reads = w.cluster.Count(bookietest.Read) - reads; reads != want || len(w.cluster.Ledgers()) != 2 {
				t.Errorf("%d reads, want %d; ledgers %v", reads, want, w.cluster.Ledgers())
			}
			expect(t, "backlog", texts(n.readAll(c)), "0 5 8 9")
		}
	})
}

func TestALargeStateStaysInItsLedger(t *testing.T) {
	inWorld(t, func(w *world) {
		n := w.filled(1800, 5000)
		c := n.mustCursor(durableAt("c", ledger.Earliest))
		var even []int64
		for i := range int64(900) {
			even = append(even, 2*i+2)
		}
		mustBe(t, n.acknowledge(c, even...), nil)
		pass(2 * managedledger.CursorQuietAfter)
		n.kill()
		n, c = w.takeOver(2)
		if stored := w.cluster.Items("/cursors")[0].Value; len(stored) > 200 {
			t.Errorf("the key has %d bytes", len(stored))
		}
		if got := len(n.readAll(c)); got != 900 {
			t.Errorf("backlog of %d", got)
		}
	})
}

// TestADeposedCursorGivesNoReceipt, wherever its state is and wherever it would write next.
func TestADeposedCursorGivesNoReceipt(t *testing.T) {
	for writes := range int64(3) {
		for _, pause := range []time.Duration{0, 2 * managedledger.CursorQuietAfter} {
			t.Run(fmt.Sprint(writes, " writes, ", pause), func(t *testing.T) {
				inWorld(t, func(w *world) {
					old := w.filled(4, 50)
					c := old.mustCursor(durableAt("c", ledger.Earliest))
					for i := range writes {
						mustBe(t, old.acknowledge(c, i+1), nil)
					}
					n, _ := w.takeOver(2)
					pass(pause)
					mustBe(t, old.acknowledge(c, 4), managedledger.ErrLost)
					n.kill()
					n, c = w.takeOver(3)
					expect(t, "backlog", texts(n.readAll(c)), "0 1 2 3"[2*writes:])
				})
			})
		}
	}
}

// TestAcknowledgementWhileTheLedgerIsGivenUp: the put that moves the state does not hold it, so its receipt needs another.
func TestAcknowledgementWhileTheLedgerIsGivenUp(t *testing.T) {
	inWorld(t, func(w *world) {
		n := w.filled(4, 50)
		c := n.mustCursor(durableAt("c", ledger.Earliest))
		mustBe(t, n.acknowledge(c, 1), nil)
		mustBe(t, n.acknowledge(c, 2), nil)
		before := w.cluster.Ledgers()
		pass(managedledger.CursorQuietAfter - time.Second)
		w.cluster.Down(ledger.MetadataGroup)
		pass(2 * time.Second)
		receipt := make(chan error, 1)
		on(n.sub, func() { c.Delete([]ledger.Position{n.ml.Nth(4)}, func(err error) { receipt <- err }) })
		pass(time.Second)
		if len(receipt) > 0 || !slices.Equal(w.cluster.Ledgers(), before) {
			t.Errorf("%d receipts and ledgers %v before the put", len(receipt), w.cluster.Ledgers())
		}
		w.cluster.Up(ledger.MetadataGroup)
		mustBe(t, <-receipt, nil)
		n.kill()
		n, c = w.takeOver(2)
		expect(t, "backlog", texts(n.readAll(c)), "2")
	})
}
