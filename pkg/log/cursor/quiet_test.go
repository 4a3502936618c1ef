package cursor_test

import (
	"fmt"
	"slices"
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

// acknowledge deletes entries by their number, counted from 1, and waits for the receipt.
func acknowledge(n *logtest.Node, c *cursor.Cursor, entries ...int64) error {
	var ps []ledger.Position
	for _, i := range entries {
		ps = append(ps, n.Ml.Nth(i))
	}
	receipt := make(chan error, 1)
	logtest.On(n.Sub, func() { c.Delete(ps, func(err error) { receipt <- err }) })
	defer synctest.Wait()
	return <-receipt
}

// takeOver opens the topic and its cursor "c" under a new epoch.
func takeOver(w *logtest.World, epoch ledger.Epoch) (*logtest.Node, *cursor.Cursor) {
	n := w.Node(epoch, managedledger.Options{})
	n.MustOpen()
	defer synctest.Wait()
	return n, n.MustCursor(logtest.DurableAt("c", ledger.Earliest))
}

func TestOnlyABusyCursorHasALedger(t *testing.T) {
	const quiet = cursor.QuietAfter
	logtest.InWorld(t, func(w *logtest.World) {
		n := filled(w, 10, 50)
		c := n.MustCursor(logtest.DurableAt("c", ledger.Earliest))
		for i, step := range []struct {
			pause   time.Duration
			entry   int64 // to acknowledge after it; 0: none
			ledgers int
		}{
			{0, 2, 0}, {quiet, 3, 0}, {time.Second, 4, 1}, {quiet - time.Second, 5, 1}, {quiet - time.Second, 0, 1},
			{2 * time.Second, 0, 0}, {0, 7, 0}, {0, 8, 1},
		} {
			logtest.Pass(step.pause)
			synctest.Wait()
			if step.entry > 0 {
				logtest.MustBe(t, acknowledge(n, c, step.entry), nil)
			}
			if got := len(w.Cluster.Ledgers()) - 1; got != step.ledgers {
				t.Errorf("step %d: the cursor has %d ledgers, want %d", i, got, step.ledgers)
			}
		}
		for epoch, want := range []int{1, 0} { // the first new owner takes the state out of the ledger
			n.Kill()
			reads := w.Cluster.Count(bookietest.Read)
			n, c = takeOver(w, ledger.Epoch(2+epoch))
			if reads = w.Cluster.Count(bookietest.Read) - reads; reads != want || len(w.Cluster.Ledgers()) != 2 {
				t.Errorf("%d reads, want %d; ledgers %v", reads, want, w.Cluster.Ledgers())
			}
			logtest.Expect(t, "backlog", logtest.Texts(n.ReadAll(c)), "0 5 8 9")
		}
	})
}

func TestALargeStateStaysInItsLedger(t *testing.T) {
	logtest.InWorld(t, func(w *logtest.World) {
		n := filled(w, 1800, 5000)
		c := n.MustCursor(logtest.DurableAt("c", ledger.Earliest))
		var even []int64
		for i := range int64(900) {
			even = append(even, 2*i+2)
		}
		logtest.MustBe(t, acknowledge(n, c, even...), nil)
		logtest.Pass(2 * cursor.QuietAfter)
		n.Kill()
		n, c = takeOver(w, 2)
		if stored := w.Cluster.Items("/cursors")[0].Value; len(stored) > 200 {
			t.Errorf("the key has %d bytes", len(stored))
		}
		if got := len(n.ReadAll(c)); got != 900 {
			t.Errorf("backlog of %d", got)
		}
	})
}

// TestADeposedCursorGivesNoReceipt, wherever its state is and wherever it would write next.
func TestADeposedCursorGivesNoReceipt(t *testing.T) {
	for writes := range int64(3) {
		for _, pause := range []time.Duration{0, 2 * cursor.QuietAfter} {
			t.Run(fmt.Sprint(writes, " writes, ", pause), func(t *testing.T) {
				logtest.InWorld(t, func(w *logtest.World) {
					old := filled(w, 4, 50)
					c := old.MustCursor(logtest.DurableAt("c", ledger.Earliest))
					for i := range writes {
						logtest.MustBe(t, acknowledge(old, c, i+1), nil)
					}
					n, _ := takeOver(w, 2)
					logtest.Pass(pause)
					logtest.MustBe(t, acknowledge(old, c, 4), logerror.ErrLost)
					n.Kill()
					n, c = takeOver(w, 3)
					logtest.Expect(t, "backlog", logtest.Texts(n.ReadAll(c)), "0 1 2 3"[2*writes:])
				})
			})
		}
	}
}

// TestAcknowledgementWhileTheLedgerIsGivenUp: the put that moves the state does not hold it, so its receipt needs another.
func TestAcknowledgementWhileTheLedgerIsGivenUp(t *testing.T) {
	logtest.InWorld(t, func(w *logtest.World) {
		n := filled(w, 4, 50)
		c := n.MustCursor(logtest.DurableAt("c", ledger.Earliest))
		logtest.MustBe(t, acknowledge(n, c, 1), nil)
		logtest.MustBe(t, acknowledge(n, c, 2), nil)
		before := w.Cluster.Ledgers()
		logtest.Pass(cursor.QuietAfter - time.Second)
		w.Cluster.Down(ledger.MetadataGroup)
		logtest.Pass(2 * time.Second)
		receipt := make(chan error, 1)
		logtest.On(n.Sub, func() { c.Delete([]ledger.Position{n.Ml.Nth(4)}, func(err error) { receipt <- err }) })
		logtest.Pass(time.Second)
		if len(receipt) > 0 || !slices.Equal(w.Cluster.Ledgers(), before) {
			t.Errorf("%d receipts and ledgers %v before the put", len(receipt), w.Cluster.Ledgers())
		}
		w.Cluster.Up(ledger.MetadataGroup)
		logtest.MustBe(t, <-receipt, nil)
		n.Kill()
		n, c = takeOver(w, 2)
		logtest.Expect(t, "backlog", logtest.Texts(n.ReadAll(c)), "2")
	})
}
