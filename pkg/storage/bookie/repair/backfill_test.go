package repair

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"geminga/pkg/storage/bookie/grouplog"
	"geminga/pkg/storage/bookie/runindex"
	"geminga/pkg/storage/journal"
	"geminga/pkg/storage/ledger"
	"geminga/pkg/testkit/simdisk"
	"geminga/pkg/testkit/storagetest"
)

func TestMain(m *testing.M) { storagetest.Main(m) }

// What is lacking is gathered in bounded memory, however much it is: the lowest records, each with all that it needs.
func TestMissingRunsAreBounded(t *testing.T) {
	rng := rand.New(rand.NewPCG(6, 6))
	for range 200 {
		l, all := missingRuns{most: 1 + rng.IntN(20)}, []runindex.LedgerRun{}
		for range rng.IntN(300) {
			n := runindex.LedgerRun{Ledger: ledger.ID(rng.IntN(5)), Run: runindex.Run{Index: 1 + rng.Uint64N(100), Offset: rng.Uint32()}}
			all = append(all, n)
			l.add(n)
			if len(l.runs) > 2*l.most+10 {
				t.Fatalf("%d runs, most is %d", len(l.runs), l.most)
			}
		}
		slices.SortFunc(all, runindex.CompareByRecord)
		slices.SortFunc(l.runs, runindex.CompareByRecord)
		if n := len(l.runs); !slices.Equal(l.runs, all[:n]) || l.below == 0 && n < len(all) ||
			l.below != 0 && (n < l.most || all[n].Run.Index != l.below) {
			t.Fatalf("%d runs of %d, below %d", n, len(all), l.below)
		}
	}
}

// While the state or the log of a replica is replaced, nobody finds out that it is whole: what is compared may be the old one.
func TestNotCompleteWhileTheStateIsReplaced(t *testing.T) {
	f := NewBackfiller(Deps{})
	before := f.Generation()
	done := f.Replacing()
	during := f.Generation()
	for _, generation := range []int{before, during} {
		f.conclude(generation, "", true, nil)
		if f.Ready() {
			t.Fatal("it serves while it is replaced")
		}
	}
	done(false)
	for _, generation := range []int{before, during} {
		f.conclude(generation, "", true, nil)
		if f.Ready() {
			t.Fatal("it serves by what was found out before")
		}
	}
	f.conclude(f.Generation(), "", true, nil)
	if !f.Ready() {
		t.Error("it does not serve")
	}
}

// Readers still get a run of such a record, but would not after a restart.
func TestDamageOutsideTheRunsIsNotForgotten(t *testing.T) {
	disk := simdisk.NewMem()
	g := storagetest.OpenJournal(t, disk).Group(1)
	entry := ledger.AppendEntry(nil, []byte("entry"))
	if err := g.Append([]journal.Record{
		{Index: 1, Data: slices.Concat(entry, make([]byte, storagetest.TailSize+100<<10))},
	}); err != nil {
		t.Fatal(err)
	}
	f := NewBackfiller(Deps{Store: grouplog.NewStore(g, 0, nil, func() uint64 { return 1 })})
	run := runindex.Run{Index: 1, Count: 1, Length: uint32(len(entry))}
	record := runindex.Record{Index: 1, Runs: []runindex.LedgerRun{{Ledger: 7, Run: run}}}
	at, _ := g.PlaceOf(1)
	file, err := disk.Open(fmt.Sprintf("/j/%012d.seg", at.Segment))
	if err != nil {
		t.Fatal(err)
	}
	for _, hit := range []int64{at.Offset, at.Offset + int64(at.Length) - 1} {
		if _, err := f.Store.Body(run); err != nil || !f.isReadable(record) {
			t.Fatalf("a whole record counts as damaged: %v", err)
		}
		storagetest.FlipByte(t, file, hit, 1)
		if f.isReadable(record) {
			t.Errorf("damage at byte %d is not repaired", hit-at.Offset)
		}
		storagetest.FlipByte(t, file, hit, 1)
	}
}
