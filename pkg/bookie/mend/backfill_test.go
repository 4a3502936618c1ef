package mend

import (
	"math/rand/v2"
	"slices"
	"testing"

	"geminga/pkg/bookie/runindex"
	"geminga/pkg/bookie/testkit"
	"geminga/pkg/ledger"
)

func TestMain(m *testing.M) { testkit.Main(m) }

// What is lacking is gathered in bounded memory, however much it is: the lowest records, each with all that it needs.
func TestMissingRunsAreBounded(t *testing.T) {
	rng := rand.New(rand.NewPCG(6, 6))
	for range 200 {
		l, all := missingRuns{most: 1 + rng.IntN(20)}, []runindex.LedgerRun{}
		for range rng.IntN(300) {
			n := runindex.LedgerRun{Ledger: ledger.ID(rng.IntN(5)), Run: runindex.Run{Index: 1 + rng.Uint64N(100), Offset: rng.Uint32()}}
			all = append(all, n)
			if l.add(n); len(l.needs) > 2*l.most+10 {
				t.Fatalf("%d runs, most is %d", len(l.needs), l.most)
			}
		}
		runindex.SortByRecord(all)
		runindex.SortByRecord(l.needs)
		if n := len(l.needs); !slices.Equal(l.needs, all[:n]) || l.below == 0 && n < len(all) || l.below != 0 && (n < l.most || all[n].Run.Index != l.below) {
			t.Fatalf("%d runs of %d, below %d", n, len(all), l.below)
		}
	}
}

// While the state or the log of a replica is replaced, nobody finds out that it is whole: what is compared may be the old one.
func TestNotCompleteWhileTheStateIsReplaced(t *testing.T) {
	f := NewFiller(Parts{})
	before := f.Generation()
	done := f.Replacing()
	during := f.Generation()
	for _, generation := range []int{before, during} {
		if f.conclude(generation, "", true, nil); f.Ready() {
			t.Fatal("it serves while it is replaced")
		}
	}
	done(false)
	for _, generation := range []int{before, during} {
		if f.conclude(generation, "", true, nil); f.Ready() {
			t.Fatal("it serves by what was found out before")
		}
	}
	if f.conclude(f.Generation(), "", true, nil); !f.Ready() {
		t.Error("it does not serve")
	}
}
