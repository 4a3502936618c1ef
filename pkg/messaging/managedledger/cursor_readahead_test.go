package managedledger_test

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"geminga/pkg/messaging/managedledger"
	"geminga/pkg/storage/ledger"
	"geminga/pkg/testkit/bookietest"
)

func TestCatchingUpReadsAhead(t *testing.T) {
	for _, step := range []int{1, 3, 100} {
		inWorld(t, func(w *world) {
			r := w.filled(2000, 1000).replays()
			was := w.cluster.Count(bookietest.Read)
			var all []done
			for len(all) < len(r.all) {
				got, err := r.node.read(r.c, step)
				if all = append(all, got...); err != nil || len(got) == 0 || len(got) > step {
					t.Fatalf("%d entries for a read of %d: %v", len(got), step, err)
				}
			}
			expect(t, "entries", texts(all), texts(r.all))
			if reads := w.cluster.Count(bookietest.Read) - was; reads > 20 { // ten doublings for each ledger
				t.Errorf("%d reads of the bookies in steps of %d", reads, step)
			}
		})
	}
}

func TestSlowReaderReadsLittleAhead(t *testing.T) {
	inWorld(t, func(w *world) {
		r := w.filled(200, 1000).replays()
		for i := 0; i < len(r.all); i += 5 {
			got, err := r.node.read(r.c, 5)
			mustBe(t, err, nil)
			expect(t, "entries", texts(got), texts(r.all[i:i+5]))
			if n := r.cache.Entries(); n > 10 {
				t.Fatalf("%d entries were read for 5", n)
			}
			pass(20 * time.Second)
		}
	})
}

// largeBacklog has 24 MiB that are not cached.
func (w *world) largeBacklog() *replays {
	n := w.node(1, managedledger.Options{})
	n.mustOpen()
	for i := range 384 {
		n.add(fmt.Sprint(i, strings.Repeat(" ", 64<<10)))
		synctest.Wait()
	}
	return n.replays()
}

// A reader that takes longer over a fetch than the bookies do soon stops waiting for them. Nothing is fetched twice.
func TestNextFetchRunsWhileTheLastIsRead(t *testing.T) {
	inWorld(t, func(w *world) {
		r := w.largeBacklog()
		was := w.cluster.Count(bookietest.Read)
		waits := 0
		for i := 0; i < len(r.all); i += 8 {
			cached := r.cache.Entries()
			got, err := r.node.read(r.c, 8)
			mustBe(t, err, nil)
			if len(got) == 0 || got[0].pos != r.all[i].pos {
				t.Fatalf("%d entries at %d", len(got), i)
			}
			if i += len(got) - 8; cached <= int64(i+8-len(got)) {
				waits++
			}
		}
		if reads := w.cluster.Count(bookietest.Read) - was; waits > 3 || reads > 16 {
			t.Errorf("it waited for %d of %d reads of the bookies", waits, reads)
		}
	})
}

// Failures and rewinds, whenever they meet a prefetch, lose and reorder nothing.
func TestPrefetchMeetsFailuresAndRewinds(t *testing.T) {
	inWorld(t, func(w *world) {
		r := w.largeBacklog()
		random := rand.New(rand.NewPCG(1, 2))
		for at, step := 0, 0; at < len(r.all); step++ {
			switch n := random.IntN(30); {
			case n < 3:
				w.cluster.FailNext(bookietest.Read, 1, ledger.ErrUnreadable)
			case n == 3 && step < 100:
				pass(time.Minute)
				on(r.node.sub, r.c.Rewind)
				at = 0
			}
			got, _ := r.node.read(r.c, 1+random.IntN(20))
			for _, e := range got {
				if e.pos != r.all[at].pos {
					t.Fatalf("%v in place of %v", e.pos, r.all[at].pos)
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
	inWorld(t, func(w *world) {
		r := w.filled(10, 1000).replays()
		got, err := r.node.read(r.c, 10)
		mustBe(t, err, nil)
		on(r.node.sub, func() { r.c.WillReadAt([]ledger.Position{got[3].pos}) })
		pass(20 * time.Second)
		if reads := r.cost(got[3:4]); reads != 0 {
			t.Errorf("%d reads of the bookies", reads)
		}
	})
}
