package managedledger_test

import (
	"encoding/binary"
	"math/rand/v2"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"geminga/pkg/messaging/managedledger"
	"geminga/pkg/storage/ledger"
	"geminga/pkg/storage/metadata"
	"geminga/pkg/testkit/bookietest"
)

// The result is that of reading every entry, whatever is left of the index; with an index few are read.
func TestFindTime(t *testing.T) {
	inWorld(t, func(w *world) {
		r, opts := rand.New(rand.NewPCG(1, 2)), managedledger.Options{MaxEntriesPerLedger: 80_000, MinRolloverTime: 1}
		n := w.node(1, opts)
		n.mustOpen()
		var times []int64
		add := func(thousands int, skew int64) {
			for range thousands {
				ops := make([]managedledger.Op, 1000)
				for i := range ops {
					at := 1e6 + int64(len(times)) - r.Int64N(2)*skew
					times = append(times, at)
					ops[i] = managedledger.Op{Time: at, Payload: ledger.Payload{Data: binary.BigEndian.AppendUint64(nil, uint64(at))}}
				}
				on(n.exec, func() { n.ml.Add(ops) })
				synctest.Wait()
			}
		}
		find := func(what string, at int64, most int) {
			read, found := 0, make(chan ledger.Position, 1)
			q := managedledger.TimeQuery{Time: at, Exact: 100, Disorder: 600_000, TimeOf: func(b []byte) int64 {
				read++
				return int64(binary.BigEndian.Uint64(b))
			}}
			on(n.exec, func() { n.ml.FindTime(q, func(p ledger.Position, err error) { mustBe(w.t, err, nil); found <- p }) })
			want := n.ml.Next(n.ml.LastConfirmed())
			if i := slices.IndexFunc(times, func(t int64) bool { return t >= at }); i >= 0 {
				want = n.ml.Nth(int64(i) + 1)
			}
			if got := <-found; got != want || read > most {
				w.t.Errorf("%s: time %d at %v after %d entries, want %v after at most %d", what, at, got, read, want, most)
			}
		}
		findSome := func(what string, most int) {
			find(what, 1e6+int64(len(times)), most)
			for range 8 {
				find(what, 1e6+r.Int64N(int64(len(times))), most)
			}
		}
		takeOver := func() {
			n.kill()
			n = w.node(n.epoch+1, opts)
			n.mustOpen()
		}
		add(40, 50)
		findSome("good clocks", 200)
		add(29, 300_000)
		findSome("a slow clock", 17_000)
		pass(2 * time.Second)
		add(5, 0)
		takeOver()
		add(3, 700)
		findSome("after a crash", 17_000)
		mustBe(w.t, n.close(), nil)
		takeOver()
		find("after a hand-over", 1e6+int64(len(times)), 20)
		for _, stored := range [][]byte{nil, {2, 4, 0xff}} {
			mustBe(w.t, n.close(), nil)
			info := w.listed()
			info.Times = stored
			value, _ := info.Encode()
			w.cluster.Transact(metadata.Txn{}.Then(metadata.Put(topicKey, value)))
			takeOver()
			find("without an index", 1e6+20_000, len(times))
			find("with a part of it", 1e6+int64(len(times)), len(times)-19_000)
			findSome("after a search", 17_000)
		}
	})
}

func TestRequestsOfARecovery(t *testing.T) {
	inWorld(t, func(w *world) {
		names := []string{"a", "b", "c"}
		old := w.node(1, managedledger.Options{})
		old.mustOpen()
		old.add("1", "2", "3", "4")
		for _, name := range names {
			c := old.mustCursor(managedledger.CursorOptions{Name: name, Durable: true, Initial: ledger.Earliest})
			on(old.sub, c.MakeBusy)
			synctest.Wait()
			on(old.sub, func() { c.Delete([]ledger.Position{old.ml.Nth(2)}, func(error) {}) })
		}
		synctest.Wait()
		old.kill()
		gets, reads := w.cluster.Count(bookietest.Get), w.cluster.Count(bookietest.Read)
		n := w.node(2, managedledger.Options{})
		n.mustOpen()
		var last *managedledger.Cursor
		for _, name := range names {
			last = n.mustCursor(managedledger.CursorOptions{Name: name, Durable: true})
		}
		on(n.exec, n.ml.EstimateSizes)
		synctest.Wait()
		if gets, reads = w.cluster.Count(bookietest.Get)-gets, w.cluster.Count(bookietest.Read)-reads; gets != 1 || reads != len(names)+1 {
			w.t.Errorf("%d gets and %d reads", gets, reads)
		}
		expect(w.t, "backlog", texts(n.readAll(last)), "1 3 4")
	})
}
