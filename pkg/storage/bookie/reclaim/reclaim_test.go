package reclaim

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"testing"

	"github.com/hashicorp/raft"

	"geminga/pkg/storage/bookie/fault"
	"geminga/pkg/storage/bookie/groupstate"
	"geminga/pkg/storage/bookie/runindex"
	"geminga/pkg/storage/journal"
	"geminga/pkg/storage/ledger"
	"geminga/pkg/storage/vfs"
	"geminga/pkg/testkit/simdisk"
	"geminga/pkg/testkit/storagetest"
)

func TestMain(m *testing.M) { storagetest.Main(m) }

func testSpace(j *journal.Journal, fs vfs.FS) *Sweeper {
	return &Sweeper{Journal: j, FS: fs, Dir: "/j", Rate: 1 << 40, LiveRatio: LiveRatio, Batch: BatchBytes}
}

// stored writes a log to a journal, applies it and compacts all of it.
func stored(t *testing.T, g *journal.Group, logs []*raft.Log) *groupstate.FSM {
	t.Helper()
	storagetest.Keep(t, g, logs)
	f := groupstate.NewFSM(fault.NewHealth(nil))
	f.ApplyBatch(logs)
	return f
}

// liveBytes checks that every entry that the index names can be read, and counts their bytes.
func liveBytes(t *testing.T, g *journal.Group, f *groupstate.FSM) int64 {
	t.Helper()
	n := int64(0)
	err := f.View().Each(0, func(id ledger.ID, r runindex.Run) error {
		b, err := g.ReadPiece(r.Index, r.Piece(), nil)
		if err == nil {
			err = r.Check(b)
		}
		if err != nil {
			return fmt.Errorf("ledger %d, entry %d: %w", id, r.First, err)
		}
		n += int64(len(b))
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	return n
}

func diskUse(t *testing.T, fs vfs.FS) int64 {
	t.Helper()
	names, err := fs.List("/j")
	if err != nil {
		t.Fatal(err)
	}
	n := int64(0)
	for _, name := range names {
		f, err := fs.Open(filepath.Join("/j", name))
		if err != nil {
			t.Fatal(err)
		}
		size, err := f.Size()
		if err != nil {
			t.Fatal(err)
		}
		n += size
		if err := f.Close(); err != nil {
			t.Fatal(err)
		}
	}
	return n
}

// Half of the ledgers are deleted, and every proposal has entries of both halves. The disk use falls to what the other
// half takes, and all of that stays readable.
func TestReclaimInterleaved(t *testing.T) {
	mem := simdisk.NewMem()
	j := storagetest.OpenSmallJournal(t, mem)
	f := stored(t, j.Group(1), storagetest.Interleaved(2, 8, 1500, 400))
	before := diskUse(t, mem)
	total := sweepResult{}
	for range 3 {
		done, err := testSpace(j, mem).Sweep(t.Context(), []Holder{{Group: j.Group(1), View: f.View}})
		if err != nil {
			t.Fatal(err)
		}
		total.Segments += done.Segments
		total.Copied += done.Copied
	}
	live, after := liveBytes(t, j.Group(1), f), diskUse(t, mem)
	const few = 8 * storagetest.SegmentSize // the one being written, the next one, four spares, one that is half full, and summaries
	if float64(after) > 1.3*float64(live)+few || before < 2*live {
		t.Errorf("%d bytes on disk, before %d, live %d: %+v", after, before, live, total)
	}
	if total.Copied > 2*live {
		t.Errorf("%d bytes were copied for %d that are live", total.Copied, live)
	}
	mustClose(t, j)
	j = storagetest.OpenSmallJournal(t, mem)
	liveBytes(t, j.Group(1), f)
	mustClose(t, j)
}

// What is a fifth of each segment stays until it is waited for, and is then given back, which takes a while and no second round.
func TestReclaimOnAFullDisk(t *testing.T) {
	mem := simdisk.NewMem()
	const segment = 1 << 20
	j, err := journal.Open(journal.Options{Dir: "/j", FS: mem, SegmentSize: segment, TailSize: storagetest.TailSize})
	if err != nil {
		t.Fatal(err)
	}
	f := stored(t, j.Group(1), storagetest.Interleaved(5, 5, 1000, 2000))
	s, holders := testSpace(j, mem), []Holder{{Group: j.Group(1), View: f.View}}
	s.Batch = segment / BatchesPerSegment
	sweep := func() sweepResult {
		t.Helper()
		done, err := s.Sweep(t.Context(), holders)
		if err != nil {
			t.Fatal(err)
		}
		return done
	}
	all := len(j.Segments())
	if done := sweep(); done.Segments > 1 { // one at the end may be half empty
		t.Errorf("without need: %+v of %d segments", done, all)
	}
	s.LiveRatio = FullDiskLiveRatio
	sweep()
	if left := len(j.Segments()); left > all*17/20 {
		t.Errorf("%d segments of %d are left of four fifths", left, all)
	}
	if done := sweep(); done.Segments > 1 {
		t.Errorf("once more: %+v", done)
	}
	liveBytes(t, j.Group(1), f)
	mustClose(t, j)
}

// A group whose index cannot be read loses nothing, and keeps no space back that others have left.
func TestReclaimBesideAnUnreadableIndex(t *testing.T) {
	mem := simdisk.NewMem()
	j := storagetest.OpenSmallJournal(t, mem)
	whole, bad := stored(t, j.Group(1), storagetest.Interleaved(2, 4, 60, 400)), stored(t, j.Group(2),
		storagetest.Interleaved(2, 4, 60, 400))
	for id := range whole.View().Machine.Ledgers() {
		c := ledger.Command{Op: ledger.OpDelete, Ledger: id}
		whole.Apply(&raft.Log{Index: whole.Applied() + 1, Type: raft.LogCommand, Data: c.AppendTo(nil)})
	}
	var file bytes.Buffer
	w := runindex.NewLayerWriter(&file)
	if err := errors.Join(w.Add(0, runindex.Run{Count: 1, Index: 1 << 40}), w.Finish()); err != nil {
		t.Fatal(err)
	}
	file.Bytes()[0] ^= 1
	damaged, err := runindex.OpenLayer("", bytes.NewReader(file.Bytes()), int64(file.Len()))
	if err != nil {
		t.Fatal(err)
	}
	unreadable := func() *groupstate.State {
		s := bad.View()
		s.Index = &runindex.Index{Tail: s.Index.Tail, Layers: []*runindex.Layer{damaged}}
		return s
	}
	done, err := testSpace(j, mem).Sweep(t.Context(), []Holder{
		{Group: j.Group(1), View: whole.View}, {Group: j.Group(2), View: unreadable},
	})
	if !errors.Is(err, fault.ErrDamaged) || done.Segments == 0 {
		t.Errorf("%+v, %v", done, err)
	}
	liveBytes(t, j.Group(2), bad)
	mustClose(t, j)
}

// A segment that cannot be opened, or read, keeps no space back that others have.
func TestReclaimBesideAnUnreadableSegment(t *testing.T) {
	for name, kind := range map[string]simdisk.OpKind{"open": simdisk.OpOpen, "read": simdisk.OpRead} {
		inject := simdisk.NewInject(simdisk.NewMem())
		j := storagetest.OpenSmallJournal(t, inject)
		f := stored(t, j.Group(1), storagetest.Interleaved(2, 4, 400, 2000))
		mustClose(t, j) // and forget what is in memory
		j = storagetest.OpenSmallJournal(t, inject)
		before := j.Segments()
		bad := inject.FailIf(func(op simdisk.Op) bool { return op.Kind == kind && op.Name == journal.SegmentName(before[1]) }, nil)
		done, err := testSpace(j, inject).Sweep(t.Context(), []Holder{{Group: j.Group(1), View: f.View}})
		<-bad.Reached()
		if !errors.Is(err, simdisk.ErrInjected) || done.Segments < len(before)/2 {
			t.Errorf("%s: %d of %d segments were given back: %v", name, done.Segments, len(before), err)
		}
		inject.Heal()
		liveBytes(t, j.Group(1), f)
		mustClose(t, j)
	}
}

// A crash at any operation of a round loses nothing that a ledger has.
func TestReclaimCrash(t *testing.T) {
	logs := storagetest.Interleaved(2, 4, 120, 400)
	for n := int64(1); ; n++ {
		mem := simdisk.NewMem()
		j := storagetest.OpenSmallJournal(t, mem)
		f := stored(t, j.Group(1), logs)
		mem.PowerOffAfter(n)
		_, err := testSpace(j, mem).Sweep(t.Context(), []Holder{{Group: j.Group(1), View: f.View}})
		_ = j.Close() // its power may be off
		back := storagetest.OpenSmallJournal(t, mem.Crash(uint64(n)))
		liveBytes(t, back.Group(1), f)
		if cerr := back.Close(); cerr != nil {
			t.Fatal(cerr)
		}
		if err == nil {
			if n < 20 {
				t.Errorf("a round has only %d operations", n)
			}
			return
		}
	}
}

// Whatever a group does, round after round beside it, what its ledgers have stays readable, and what they do not have
// goes in the end.
func TestReclaimRandom(t *testing.T) {
	for seed := range uint64(10) {
		rng := rand.New(rand.NewPCG(seed, 5))
		mem := simdisk.NewMem()
		j := storagetest.OpenSmallJournal(t, mem)
		g, other := j.Group(1), j.Group(2)
		f := groupstate.NewFSM(fault.NewHealth(nil))
		if err := other.Append([]journal.Record{{Index: 1, Term: 1, Data: make([]byte, 2000)}}); err != nil {
			t.Fatal(err)
		}
		holders := []Holder{{Group: g, View: f.View}, {Group: other}}
		for _, l := range storagetest.RandomLog(rng, 1500) {
			if err := g.Append([]journal.Record{{Index: l.Index, Term: l.Term, Type: uint8(l.Type), Data: l.Data}}); err != nil {
				t.Fatal(err)
			}
			f.Apply(l)
			if rng.IntN(50) == 0 {
				if err := g.CompactPrefix(l.Index - uint64(rng.IntN(10))); err != nil {
					t.Fatal(err)
				}
			}
			if rng.IntN(200) == 0 {
				if _, err := testSpace(j, mem).Sweep(t.Context(), holders); err != nil {
					t.Fatal(err)
				}
				liveBytes(t, g, f)
			}
		}
		if _, err := other.Place(1); err != nil {
			t.Fatalf("seed %d: the log of a group whose ledgers are not known: %v", seed, err)
		}
		mustClose(t, j)
	}
}

// Of several errors of a move, all damage is reported and the others are passed on.
func TestDamageAmongOtherErrors(t *testing.T) {
	var indexes []uint64
	h := Holder{Repair: func(index uint64) { indexes = append(indexes, index) }}
	full := errors.New("full")
	err := h.reportDamage(errors.Join(&journal.CorruptError{Index: 3}, full, &journal.CorruptError{Index: 5}))
	if !errors.Is(err, full) || errors.Is(err, journal.ErrCorrupt) || !slices.Equal(indexes, []uint64{3, 5}) {
		t.Errorf("%v, reported %v", err, indexes)
	}
	if err := h.reportDamage(errors.Join(&journal.CorruptError{Index: 7})); err != nil {
		t.Errorf("damage alone: %v", err)
	}
}

func mustClose(t *testing.T, j *journal.Journal) {
	t.Helper()
	if err := j.Close(); err != nil {
		t.Fatal(err)
	}
}
