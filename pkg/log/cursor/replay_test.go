package cursor_test

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"geminga/pkg/log/cursor"
	"geminga/pkg/storage/ledger"
	"geminga/pkg/testkit/bookietest"
	"geminga/pkg/testkit/logtest"
)

// newReplays has a cursor, and counts what its ReadAts cost.
type replays struct {
	*logtest.Node
	c   *cursor.Cursor
	all []logtest.Done
}

func newReplays(n *logtest.Node) *replays {
	logtest.Pass(5 * time.Second) // out of the cache
	return &replays{n, n.MustCursor(cursor.Options{Name: "c", Initial: ledger.Earliest}), n.Results()}
}

// every returns the entries from one on, each so many behind the one before.
func (r *replays) every(first, step int) (ds []logtest.Done) {
	for i := first; i < len(r.all); i += step {
		ds = append(ds, r.all[i])
	}
	return ds
}

// read returns what a ReadAt gives.
func (r *replays) read(asked []logtest.Done) (got []logtest.Done) {
	r.W.T.Helper()
	ps := make([]ledger.Position, len(asked))
	for i, d := range asked {
		ps[i] = d.Pos
	}
	logtest.On(r.Sub, func() {
		r.c.ReadAt(ps, func(es []ledger.Entry, err error) {
			logtest.MustBe(r.W.T, err, nil)
			for _, e := range es {
				got = append(got, logtest.Done{Pos: e.Position, Text: string(e.Payload.Data)})
				e.Payload.Release()
			}
		})
	})
	synctest.Wait()
	return got
}

// cost reads entries, all of which must come, and returns the number of reads of the bookies.
func (r *replays) cost(asked []logtest.Done) int {
	r.W.T.Helper()
	was := r.W.Cluster.Count(bookietest.Read)
	logtest.Expect(r.W.T, "replay", logtest.Texts(r.read(asked)), logtest.Texts(asked))
	return r.W.Cluster.Count(bookietest.Read) - was
}

// TestReplayGoesOverSmallGaps: what consumers of a subscription left behind is mixed, and each asks for its own. One read
// brings what is asked for, and what the others will ask for.
func TestReplayGoesOverSmallGaps(t *testing.T) {
	logtest.InWorld(t, func(w *logtest.World) {
		r := newReplays(filled(w, 1000, 5000))
		if reads := r.cost(r.every(0, 111)); reads != 1 { // from the first entry to the last
			t.Errorf("%d reads of entries near each other", reads)
		}
		for i := range 20 {
			if reads := r.cost(r.every(i, 20)); reads != 0 {
				t.Errorf("%d reads of what had been read before", reads)
			}
		}
	})
}

func TestReplayDoesNotReadLargeGaps(t *testing.T) {
	logtest.InWorld(t, func(w *logtest.World) {
		r := newReplays(filled(w, 1000, 5000))
		want := r.every(0, 300)
		if reads := r.cost(want); reads != len(want) {
			t.Errorf("%d reads for %d entries far from each other", reads, len(want))
		}
		if n := r.Cache.Entries(); n != 0 {
			t.Errorf("%d entries in the cache that nobody else wants", n)
		}
	})
}

// TestReplayReadsFewBytesInVain: between large entries what was not asked for costs more than a request.
func TestReplayReadsFewBytesInVain(t *testing.T) {
	logtest.InWorld(t, func(w *logtest.World) {
		n := filled(w, 0, 5000)
		const size = 100 << 10
		for range 60 {
			n.Add(strings.Repeat("x", size))
		}
		synctest.Wait()
		r := newReplays(n)
		r.cost(r.every(0, 20))
		if got, most := r.Cache.Bytes(), int64(2*size); got > most { // only the first read does not know the size
			t.Errorf("%d bytes were read for three entries of %d", got, size)
		}
	})
}

// TestReplayGapsEndAtLedgers: positions of several ledgers, deleted ones and positions out of order.
func TestReplayGapsEndAtLedgers(t *testing.T) {
	logtest.InWorld(t, func(w *logtest.World) {
		r := newReplays(filled(w, 100, 30))
		logtest.On(r.Sub, func() { r.c.Delete([]ledger.Position{r.all[0].Pos, r.all[10].Pos, r.all[20].Pos}, nil) })
		ps := r.every(0, 5)
		want := ps[:0:0]
		for i, d := range ps {
			if i != 0 && i != 2 && i != 4 {
				want = append(want, d)
			}
		}
		logtest.Expect(t, "without deleted ones", logtest.Texts(r.read(ps)), logtest.Texts(want))
		if reads := w.Cluster.Count(bookietest.Read); reads != 4 {
			t.Errorf("%d reads of four ledgers", reads)
		}
		logtest.Pass(5 * time.Second)
		r.cost([]logtest.Done{r.all[5], r.all[36]}) // neighbours by number alone
		if n := r.Cache.Entries(); n != 0 {
			t.Errorf("%d entries in the cache that nobody asked for", n)
		}
		mixed := []logtest.Done{r.all[40], r.all[33], r.all[50], r.all[33]}
		logtest.Expect(t, "out of order", logtest.Texts(r.read(mixed)), logtest.Texts(mixed))
	})
}

// TestReaderThatFallsBehindStaysInTheCache: a cursor that reads finds what was added meanwhile in the cache after several
// times its time, and so does one that comes to entries once more, if it has said so. For one that has stopped reading
// nothing is kept.
func TestReaderThatFallsBehindStaysInTheCache(t *testing.T) {
	logtest.InWorld(t, func(w *logtest.World) {
		n := filled(w, 10, 5000)
		r := &replays{n, n.MustCursor(cursor.Options{Name: "c", Initial: ledger.Latest}), nil}
		read := func(what string, entries int, want string, fromBookies int) {
			t.Helper()
			was := w.Cluster.Count(bookietest.Read)
			got, err := n.Read(r.c, entries)
			logtest.MustBe(t, err, nil)
			logtest.Expect(t, what, logtest.Texts(got), want)
			if n := w.Cluster.Count(bookietest.Read) - was; n != fromBookies {
				t.Errorf("%s: %d reads of the bookies", what, n)
			}
			r.all = append(r.all, got...)
		}
		read("waits", 1, "", 0)
		n.Add("a", "b", "c")
		synctest.Wait()
		read("at once", 1, "a", 0)
		logtest.Pass(2100 * time.Millisecond)
		read("later", 5, "b c", 0)
		logtest.On(n.Sub, func() { r.c.WillReadAt([]ledger.Position{r.all[0].Pos, r.all[1].Pos, r.all[2].Pos}) })
		logtest.Pass(2100 * time.Millisecond)
		if reads := r.cost(r.all); reads != 0 {
			t.Errorf("%d reads of the bookies for what was to be read again", reads)
		}
		logtest.Pass(2100 * time.Millisecond)
		if reads := r.cost(r.all); reads != 1 {
			t.Errorf("%d reads of the bookies for what was not", reads)
		}
		logtest.Pass(10 * time.Second)
		n.Add("d")
		logtest.Pass(3 * time.Second)
		read("after a long time", 5, "d", 1)
	})
}
