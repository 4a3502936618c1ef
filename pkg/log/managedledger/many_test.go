package managedledger_test

import (
	"testing"
	"time"

	"geminga/pkg/log/managedledger"
	"geminga/pkg/testkit/logtest"
)

// A topic whose list is full keeps its ledger going, and can be opened again.
func TestFullListOfLedgers(t *testing.T) {
	logtest.InWorld(t, func(w *logtest.World) {
		opts := managedledger.Options{MaxEntriesPerLedger: 1, MinRolloverTime: 1, MaxLedgers: 5}
		n := w.Node(1, opts)
		n.MustOpen()
		for range 20 {
			n.Add("x")
			logtest.Pass(time.Second)
		}
		var st managedledger.Stats
		logtest.On(n.Exec, func() { st = n.Ml.Stats() })
		if err := n.LostErr(); err != nil || st.Entries != 20 || st.Ledgers > 5 || st.Ledgers < 4 {
			t.Errorf("%+v, lost: %v", st, err)
		}
		n.Kill()
		next := w.Node(2, opts)
		next.MustOpen()
		next.Add("y")
		logtest.Pass(time.Second)
		if got := len(next.Results()); got != 1 {
			t.Errorf("%d entries added by the next owner", got)
		}
	})
}
