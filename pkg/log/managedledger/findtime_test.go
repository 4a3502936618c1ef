package managedledger_test

import (
	"encoding/binary"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"geminga/pkg/log/cursor"
	"geminga/pkg/log/managedledger"
	"geminga/pkg/storage/ledger"
	"geminga/pkg/storage/metadata"
	"geminga/pkg/testkit/bookietest"
	"geminga/pkg/testkit/logtest"
)

// The result is that of reading every entry, whatever is left of the index; with an index few are read.
func TestFindTime(t *testing.T) {
	logtest.InWorld(t, func(w *logtest.World) {
		r, opts := rand.New(rand.NewPCG(1, 2)), managedledger.Options{MaxEntriesPerLedger: 80_000, MinRolloverTime: 1}
		n := w.Node(1, opts)
		n.MustOpen()
		var times []int64
		add := func(thousands int, skew int64) {
			for range thousands {
				ops := make([]managedledger.Op, 1000)
				for i := range ops {
					at := 1e6 + int64(len(times)) - r.Int64N(2)*skew
					times = append(times, at)
					ops[i] = managedledger.Op{Time: at, Payload: ledger.Payload{Data: binary.BigEndian.AppendUint64(nil, uint64(at))}}
				}
				logtest.On(n.Exec, func() { n.Ml.Add(ops) })
				synctest.Wait()
			}
		}
		find := func(what string, at int64, most int) {
			read, found := 0, make(chan ledger.Position, 1)
			q := managedledger.TimeQuery{Time: at, TimeOf: func(b []byte) int64 {
				read++
				return int64(binary.BigEndian.Uint64(b))
			}}
			logtest.On(n.Exec, func() {
				n.Ml.FindTime(q, func(p ledger.Position, err error) {
					logtest.MustBe(w.T, err, nil)
					found <- p
				})
			})
			want := n.Ml.Next(n.Ml.LastConfirmed())
			if i := slices.IndexFunc(times, func(t int64) bool { return t >= at }); i >= 0 {
				want = n.Ml.Nth(int64(i) + 1)
			}
			if got := <-found; got != want || read > most {
				w.T.Errorf("%s: time %d at %v after %d entries, want %v after at most %d", what, at, got, read, want, most)
			}
		}
		findSome := func(what string, most int) {
			find(what, 1e6+int64(len(times)), most)
			for range 8 {
				find(what, 1e6+r.Int64N(int64(len(times))), most)
			}
		}
		takeOver := func() {
			n.Kill()
			n = w.Node(n.Epoch+1, opts)
			n.MustOpen()
		}
		add(40, 50)
		findSome("good clocks", 200)
		add(29, 300_000)
		findSome("a slow clock", 17_000)
		logtest.Pass(2 * time.Second)
		add(5, 0)
		takeOver()
		add(3, 700)
		findSome("after a crash", 17_000)
		logtest.MustBe(w.T, n.Close(), nil)
		takeOver()
		find("after a hand-over", 1e6+int64(len(times)), 20)
		for _, stored := range [][]byte{nil, {2, 4, 0xff}} {
			logtest.MustBe(w.T, n.Close(), nil)
			info := w.Listed()
			info.Times = stored
			value, _ := info.Encode()
			w.Cluster.Transact(metadata.Txn{}.Then(metadata.Put(logtest.TopicKey, value)))
			takeOver()
			find("without an index", 1e6+20_000, len(times))
			find("with a part of it", 1e6+int64(len(times)), len(times)-19_000)
			findSome("after a search", 17_000)
		}
	})
}

// A tenant's limit refuses producers by this size, and a sample of uneven entries can be wrong by any factor.
func TestALedgerHasItsExactSizeAfterACrash(t *testing.T) {
	logtest.InWorld(t, func(w *logtest.World) {
		w.Cluster.FencesTellSizes.Store(true)
		keep := managedledger.Options{RetentionTime: -1, RetentionBytes: -1}
		old := w.Node(1, keep)
		old.MustOpen()
		for range 100 {
			old.Add("small")
		}
		old.Add(strings.Repeat("large", 10_000))
		var want, got int64
		logtest.On(old.Exec, func() { want = old.Ml.Stats().Bytes })
		old.Kill()
		n := w.Node(2, keep)
		n.MustOpen()
		logtest.On(n.Exec, func() { got = n.Ml.Stats().Bytes })
		if got != want || want < 50_000 {
			w.T.Errorf("the topic had %d bytes, and has %d after a crash", want, got)
		}
	})
}

func TestRequestsOfARecovery(t *testing.T) {
	logtest.InWorld(t, func(w *logtest.World) {
		names := []string{"a", "b", "c"}
		old := w.Node(1, managedledger.Options{})
		old.MustOpen()
		old.Add("1", "2", "3", "4")
		for _, name := range names {
			c := old.MustCursor(cursor.Options{Name: name, Durable: true, Initial: ledger.Earliest})
			old.MakeBusy(c)
			synctest.Wait()
			logtest.On(old.Sub, func() { c.Delete([]ledger.Position{old.Ml.Nth(2)}, func(error) {}) })
		}
		synctest.Wait()
		old.Kill()
		gets, reads := w.Cluster.Count(bookietest.Get), w.Cluster.Count(bookietest.Read)
		n := w.Node(2, managedledger.Options{})
		n.MustOpen()
		var last *cursor.Cursor
		for _, name := range names {
			last = n.MustCursor(cursor.Options{Name: name, Durable: true})
		}
		logtest.On(n.Exec, n.Ml.EstimateSizes)
		synctest.Wait()
		gets, reads = w.Cluster.Count(bookietest.Get)-gets, w.Cluster.Count(bookietest.Read)-reads
		if gets != 1 || reads != len(names)+1 {
			w.T.Errorf("%d gets and %d reads", gets, reads)
		}
		logtest.Expect(w.T, "backlog", logtest.Texts(n.ReadAll(last)), "1 3 4")
	})
}
