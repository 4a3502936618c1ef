package cursor_test

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"geminga/pkg/log/managedledger"
	"geminga/pkg/storage/ledger"
	"geminga/pkg/testkit/bookietest"
	"geminga/pkg/testkit/logtest"
)

func TestCatchingUpReadsAhead(t *testing.T) {
	for _, step := range []int{1, 3, 100} {
		logtest.InWorld(t, func(w *logtest.World) {
			r := newReplays(filled(w, 2000, 1000))
			was := w.Cluster.Count(bookietest.Read)
			var all []logtest.Done
			for len(all) < len(r.all) {
				got, err := r.Node.Read(r.c, step)
				all = append(all, got...)
				if err != nil || len(got) == 0 || len(got) > step {
					t.Fatalf("%d entries for a read of %d: %v", len(got), step, err)
				}
			}
			logtest.Expect(t, "entries", logtest.Texts(all), logtest.Texts(r.all))
			if reads := w.Cluster.Count(bookietest.Read) - was; reads > 20 { // ten doublings for each ledger
				t.Errorf("%d reads of the bookies in steps of %d", reads, step)
			}
		})
	}
}

func TestSlowReaderReadsLittleAhead(t *testing.T) {
	logtest.InWorld(t, func(w *logtest.World) {
		r := newReplays(filled(w, 200, 1000))
		for i := 0; i < len(r.all); i += 5 {
			got, err := r.Node.Read(r.c, 5)
			logtest.MustBe(t, err, nil)
			logtest.Expect(t, "entries", logtest.Texts(got), logtest.Texts(r.all[i:i+5]))
			if n := r.Cache.Entries(); n > 10 {
				t.Fatalf("%d entries were read for 5", n)
			}
			logtest.Pass(20 * time.Second)
		}
	})
}

// largeBacklog has 24 MiB that are not cached.
func largeBacklog(w *logtest.World) *replays {
	n := w.Node(1, managedledger.Options{})
	n.MustOpen()
	for i := range 384 {
		n.Add(fmt.Sprint(i, strings.Repeat(" ", 64<<10)))
		synctest.Wait()
	}
	return newReplays(n)
}

// A reader that takes longer over a fetch than the bookies do soon stops waiting for them. Nothing is fetched twice.
func TestNextFetchRunsWhileTheLastIsRead(t *testing.T) {
	logtest.InWorld(t, func(w *logtest.World) {
		r := largeBacklog(w)
		was := w.Cluster.Count(bookietest.Read)
		waits := 0
		for i := 0; i < len(r.all); i += 8 {
			cached := r.Cache.Entries()
			got, err := r.Node.Read(r.c, 8)
			logtest.MustBe(t, err, nil)
			if len(got) == 0 || got[0].Pos != r.all[i].Pos {
				t.Fatalf("%d entries at %d", len(got), i)
			}
			i += len(got) - 8
			if cached <= int64(i+8-len(got)) {
				waits++
			}
		}
		if reads := w.Cluster.Count(bookietest.Read) - was; waits > 3 || reads > 16 {
			t.Errorf("it waited for %d of %d reads of the bookies", waits, reads)
		}
	})
}

// Failures and rewinds, whenever they meet a prefetch, lose and reorder nothing.
func TestPrefetchMeetsFailuresAndRewinds(t *testing.T) {
	logtest.InWorld(t, func(w *logtest.World) {
		r := largeBacklog(w)
		random := rand.New(rand.NewPCG(1, 2))
		for at, step := 0, 0; at < len(r.all); step++ {
			switch n := random.IntN(30); {
			case n < 3:
				w.Cluster.FailNext(bookietest.Read, 1, ledger.ErrUnreadable)
			case n == 3 && step < 100:
				logtest.Pass(time.Minute)
				logtest.On(r.Node.Sub, r.c.Rewind)
				at = 0
			}
			got, _ := r.Node.Read(r.c, 1+random.IntN(20))
			for _, e := range got {
				if e.Pos != r.all[at].Pos {
					t.Fatalf("%v in place of %v", e.Pos, r.all[at].Pos)
				}
				at++
			}
			if step > 1000 {
				t.Fatalf("stuck at %d", at)
			}
		}
	})
}

func TestPostponedEntriesOfABacklogAreFetchedOnce(t *testing.T) {
	logtest.InWorld(t, func(w *logtest.World) {
		r := newReplays(filled(w, 10, 1000))
		got, err := r.Node.Read(r.c, 10)
		logtest.MustBe(t, err, nil)
		logtest.On(r.Node.Sub, func() { r.c.WillReadAt([]ledger.Position{got[3].Pos}) })
		logtest.Pass(20 * time.Second)
		if reads := r.cost(got[3:4]); reads != 0 {
			t.Errorf("%d reads of the bookies", reads)
		}
	})
}
