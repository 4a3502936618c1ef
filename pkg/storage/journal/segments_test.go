package journal

import (
	"errors"
	"io/fs"
	"path/filepath"
	"strings"
	"testing"

	"geminga/pkg/storage/vfs"
	"geminga/pkg/testkit/bubble"
	"geminga/pkg/testkit/simdisk"
)

// The state of the groups is in the segment that was written last until the head of the next one is durable. Nobody gives it
// up before.
func TestRecycleWhileTheNextSegmentBegins(t *testing.T) {
	mem := simdisk.NewMem()
	inject := simdisk.NewInject(mem)
	j := mustOpen(t, testOptions(inject))
	g := j.Group(1)
	must(t, g.SetStable([]byte("vote"), []byte("me")))
	must(t, g.Append([]Record{record(1, 1, 100)}))
	must(t, g.CompactPrefix(1))
	releaseAll(g)
	old := newestOf(j)
	head := inject.HangIf(func(op simdisk.Op) bool { return op.Kind == simdisk.OpWrite && op.Name == segmentName(old+1) })
	done := make(chan error, 1)
	go func() { done <- g.Append([]Record{record(1, 2, minSegmentSize)}) }()
	<-head.Reached()
	if err := j.Recycle(old); !errors.Is(err, ErrInUse) {
		t.Errorf("recycled while the next segment has no head: %v", err)
	}
	after := mem.Crash(1)
	head.Release()
	must(t, <-done)
	must(t, j.Recycle(old))
	mustClose(t, j)

	j = mustOpen(t, testOptions(after))
	if vote, err := j.Group(1).GetStable([]byte("vote")); string(vote) != "me" {
		t.Errorf("the vote is %q: %v", vote, err)
	}
	mustClose(t, j)
}

// What a closed journal holds is not absent: an answer that says so would have raft take its log for compacted.
func TestReadAfterClose(t *testing.T) {
	j := mustOpen(t, testOptions(simdisk.NewMem()))
	g := j.Group(1)
	for i := uint64(1); i <= 40; i++ { // more than memory has
		must(t, g.Append([]Record{record(1, i, 1000)}))
	}
	must(t, g.CompactPrefix(1))
	kept, log := placeOf(t, g, 1), placeOf(t, g, 2)
	mustClose(t, j)
	_, piece := g.ReadPiece(1, Piece{0, 10}, nil)
	_, held := g.ReadCopy(1)
	_, first := j.ReadAt(kept, nil)
	_, second := j.ReadAt(log, nil)
	for i, err := range []error{g.Get(2, new(Record)), piece, held, first, second, g.Move([]RecordInfo{{Index: 2, Place: log}})} {
		if !errors.Is(err, ErrClosed) {
			t.Errorf("%d: %v", i, err)
		}
	}
}

// Who reads while the journal is closed reads on.
func TestReadBesideClose(t *testing.T) {
	for _, kind := range []simdisk.OpKind{simdisk.OpRead, simdisk.OpOpen} {
		inject := simdisk.NewInject(simdisk.NewMem())
		o := testOptions(inject)
		o.SyncData = false
		j := mustOpen(t, o)
		g := j.Group(1)
		for i := uint64(1); i <= 40; i++ { // more than memory has
			must(t, g.Append([]Record{record(1, i, 1000)}))
		}
		j.segs.mu.Lock()
		j.segs.closeLocked(j.segs.table[1]) // as when too many are open
		j.segs.mu.Unlock()
		hang := inject.HangIf(func(op simdisk.Op) bool { return op.Kind == kind && op.Name == segmentName(1) })
		read := make(chan error, 1)
		go func() { read <- g.Get(1, new(Record)) }()
		<-hang.Reached()
		mustClose(t, j)
		hang.Release()
		must(t, <-read)
		if err := j.syncNewest(); !errors.Is(err, ErrClosed) { // as Recycle may
			t.Error(err)
		}
	}
}

// Without SyncData only Recycle syncs what others write. When that fails the writer may be anywhere.
func TestRecycleCannotSync(t *testing.T) {
	inject := simdisk.NewInject(simdisk.NewMem())
	o := testOptions(inject)
	o.SyncData = false
	j := mustOpen(t, o)
	g := j.Group(1)
	g.mu.RLock() // what is written cannot be published
	done := make(chan error, 1)
	go func() { done <- g.SetStable([]byte("k"), []byte("v")) }()
	waitFor(t, func() bool { // until the writer wants to
		free := g.mu.TryRLock()
		if free {
			g.mu.RUnlock()
		}
		return !free
	})
	inject.FailIf(simdisk.Kinds(simdisk.OpSync), nil)
	if err := j.syncNewest(); !errors.Is(err, ErrPoisoned) {
		t.Error(err)
	}
	g.mu.RUnlock()
	if err := <-done; !errors.Is(err, ErrPoisoned) {
		t.Error(err)
	}
	if err := j.Close(); !errors.Is(err, ErrPoisoned) {
		t.Error(err)
	}
}

// A name takes room too. A file that cannot get another one is given back when it is recycled, and stays a spare when it is to
// be used again.
func TestNoSpaceForNames(t *testing.T) {
	mem := simdisk.NewMem()
	inject := simdisk.NewInject(mem)
	j := mustOpen(t, testOptions(inject))
	g := j.Group(1)
	next := uint64(1)
	fill := func() (err error) {
		for old := newestOf(j); err == nil && newestOf(j) == old; {
			if err = g.Append([]Record{record(1, next, 700)}); err == nil {
				next++
			}
		}
		return err
	}
	must(t, fill())
	must(t, fill())
	must(t, g.CompactPrefix(next-1))
	releaseAll(g)
	old := j.Segments()

	full := simdisk.Kinds(simdisk.OpRename)
	inject.FailIf(full, vfs.ErrNoSpace)
	must(t, j.Recycle(old[0]))
	if _, err := mem.Open(j.segs.path(old[0])); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("the recycled file is still there: %v", err)
	}
	inject.Heal()
	must(t, j.Recycle(old[1]))
	inject.FailIf(full, vfs.ErrNoSpace)
	if err := fill(); !errors.Is(err, ErrNoSpace) {
		t.Fatal(err)
	}
	inject.Heal()
	before := inject.Count(simdisk.OpCreate)
	must(t, fill())
	spare := filepath.Join(testDir, spareName(old[1]))
	if _, err := mem.Open(spare); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("the spare is not used again: %v, %d files made", err, inject.Count(simdisk.OpCreate)-before)
	}
	mustClose(t, j)
}

// A start gives up on a disk that hangs as well, wherever it changes what the last one left.
func TestOpenHangs(t *testing.T) {
	kinds := map[string]simdisk.OpKind{
		"write": simdisk.OpWrite, "sync": simdisk.OpSync, "truncate": simdisk.OpTruncate, "syncdir": simdisk.OpSyncDir,
	}
	for name, kind := range kinds {
		t.Run(name, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				mem := simdisk.NewMem()
				j := mustOpen(t, testOptions(mem))
				must(t, j.Group(1).Append([]Record{record(1, 1, minSegmentSize*2/3)})) // the next segment is prepared
				mustClose(t, j)
				inject := simdisk.NewInject(mem)
				hang := inject.HangIf(func(op simdisk.Op) bool { return op.Kind == kind && !strings.HasSuffix(op.Name, summarySuffix) })
				if _, err := Open(testOptions(inject)); !errors.Is(err, ErrDeadline) {
					t.Error(err)
				}
				hang.Release()
			})
		})
	}
}

// What a failed sync left in the page cache looks like what the disk has, and no later sync saves it. The next start has it, and
// so has the one after a loss of power.
func TestStartAfterAFailedSync(t *testing.T) {
	for _, closing := range []bool{false, true} {
		for _, filled := range []uint64{0, 1, 5, 12} {
			mem := simdisk.NewMem()
			inject := simdisk.NewInject(mem)
			j := mustOpen(t, testOptions(inject))
			g := j.Group(1)
			for i := range filled {
				must(t, g.Append([]Record{record(1, i+1, 1000)}))
			}
			inject.FailIf(simdisk.Kinds(simdisk.OpSync), nil)
			if !closing {
				if err := g.Append([]Record{record(1, filled+1, 1000)}); !errors.Is(err, ErrPoisoned) {
					t.Fatal(err)
				}
			}
			if err := j.Close(); !errors.Is(err, ErrPoisoned) {
				t.Fatal(err)
			}
			if _, err := Open(testOptions(inject)); !errors.Is(err, ErrPoisoned) { // it fails on
				t.Fatal(err)
			}
			j = mustOpen(t, testOptions(mem))
			last := j.Group(1).LastIndex()
			must(t, j.Group(1).SetStable([]byte("vote"), []byte("x")))
			after := mem.Crash(0)
			mustClose(t, j)
			j = mustOpen(t, testOptions(after))
			if g := j.Group(1); g.LastIndex() != last || g.Damaged() != nil {
				t.Errorf("closing %t, %d records: %d after %d, %v", closing, filled, g.LastIndex(), last, g.Damaged())
			}
			mustClose(t, j)
		}
	}
}

// The recycled files of another journal have records that would be valid in the segments of this one. They are not taken over
// when a journal is begun where nothing else is left of one.
func TestSparesOfAnotherJournal(t *testing.T) {
	mem := simdisk.NewMem()
	j := mustOpen(t, testOptions(mem))
	g := j.Group(1)
	for next := uint64(1); len(j.Segments()) < 6; next++ {
		must(t, g.Append([]Record{record(1, next, 100)}))
	}
	mustClose(t, j)
	for n := uint64(1); n <= 4; n++ { // in an order in which they come to their numbers again
		must(t, mem.Rename(j.segs.path(n), filepath.Join(testDir, spareName(5-n))))
	}
	names, err := mem.List(testDir)
	must(t, err)
	for _, name := range names {
		if strings.HasSuffix(name, segmentSuffix) || strings.HasSuffix(name, summarySuffix) {
			must(t, mem.Remove(filepath.Join(testDir, name)))
		}
	}
	for last := uint64(1); last <= 40; last++ {
		j := mustOpen(t, testOptions(mem))
		g := j.Group(1)
		must(t, g.Damaged())
		must(t, g.Append([]Record{record(1, last, 300)}))
		checkGroup(t, g, 1, last, 300)
		after := mem.Crash(last)
		mustClose(t, j)
		mem = after
		if last%2 == 0 {
			removeSummaries(t, mem)
		}
	}
}

// A segment whose file cannot be removed just now is recycled later.
func TestRecycleCannotRemove(t *testing.T) {
	mem := simdisk.NewMem()
	inject := simdisk.NewInject(mem)
	j := mustOpen(t, testOptions(inject))
	g := j.Group(1)
	next := uint64(1)
	for ; len(j.Segments()) < maxSpares+3; next++ {
		must(t, g.Append([]Record{record(1, next, 700)}))
	}
	must(t, g.CompactPrefix(next-1))
	releaseAll(g)
	old := j.Segments()
	for _, n := range old[:maxSpares] {
		must(t, j.Recycle(n))
	}
	inject.FailIf(simdisk.Kinds(simdisk.OpRemove), vfs.ErrNoSpace)
	if err := j.Recycle(old[maxSpares]); !errors.Is(err, vfs.ErrNoSpace) {
		t.Fatal(err)
	}
	inject.Heal()
	must(t, j.Recycle(old[maxSpares]))
	if _, err := mem.Open(j.segs.path(old[maxSpares])); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("the file is still there: %v", err)
	}
	mustClose(t, j)
}

// Whoever makes room on a full disk by hand may take the spare files. The journal does without them.
func TestSparesRemovedByHand(t *testing.T) {
	mem := simdisk.NewMem()
	j := mustOpen(t, testOptions(mem))
	g := j.Group(1)
	next := uint64(1)
	for ; len(j.Segments()) < 4; next++ {
		must(t, g.Append([]Record{record(1, next, 700)}))
	}
	must(t, g.CompactPrefix(next-1))
	releaseAll(g)
	old := j.Segments()[:3]
	for _, n := range old {
		must(t, j.Recycle(n))
	}
	must(t, mem.Remove(filepath.Join(testDir, spareName(old[2]))))
	if n, err := j.DeleteSpares(); n != 2 || err != nil {
		t.Errorf("%d files removed, %v", n, err)
	}
	must(t, mem.Remove(filepath.Join(testDir, spareName(old[0]))))
	first := next
	for ; len(j.Segments()) < 4; next++ {
		must(t, g.Append([]Record{record(1, next, 700)}))
	}
	checkGroup(t, g, first, next-1, 700)
	mustClose(t, j)
}
