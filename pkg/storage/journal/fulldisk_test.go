package journal

import (
	"errors"
	"strings"
	"testing"

	"geminga/pkg/storage/vfs"
	"geminga/pkg/testkit/seeds"
	"geminga/pkg/testkit/simdisk"
)

// usedOf is what all files take.
func usedOf(t *testing.T, mem *simdisk.Mem) int64 {
	t.Helper()
	const all = 1 << 40
	mem.SetCapacity(all)
	free, err := mem.FreeSpace(testDir)
	must(t, err)
	return all - int64(free)
}

// TestStartSweepOnAFullDisk cuts the power after the n-th operation of a start on a disk that has no room but what the newest
// segment did not need, for every n. The next starts find no more, and what was acknowledged, and can keep a vote.
func TestStartSweepOnAFullDisk(t *testing.T) {
	t.Parallel()
	const starts, room = 12, 12 << 10 // each takes a head, a vote, and an end mark, and leaves half
	for _, steps := range []int{0, 30} {
		mem := simdisk.NewMem()
		j := mustOpen(t, testOptions(mem))
		w := newWorkload()
		must(t, w.run(j, steps))
		for j.w.off > minSegmentSize-room {
			must(t, w.run(j, 1))
		}
		killed := mem.Crash(0)
		mustClose(t, j)
		for _, full := range []*simdisk.Mem{mem, killed} {
			full.SetCapacity(usedOf(t, full))
			for n, done := int64(0), false; !done; n += int64(seeds.Step()) {
				first := full.Crash(0)
				first.PowerOffAfter(n)
				if j, err := Open(testOptions(first)); err == nil {
					done = j.Close() == nil
				}
				for seed := range uint64(2 * *sweeps) {
					after, w := first.Crash(seed), w.clone()
					for start := range starts {
						j, err := Open(testOptions(after))
						if err != nil {
							t.Fatalf("%d steps, operation %d, seed %d, start %d: %v", steps, n, seed, start, err)
						}
						w.check(t, j)
						must(t, j.Group(1).SetStable([]byte("vote"), []byte("x")))
						w.acked[1].stable["vote"] = "x"
						mustClose(t, j)
					}
				}
			}
		}
	}
}

// Summaries only make a start fast: it does not fail because they take the room.
func TestStartTakesRoomOfSummaries(t *testing.T) {
	mem := simdisk.NewMem()
	j := mustOpen(t, testOptions(mem))
	next := uint64(1)
	fill := func(segments int, each uint64) (err error) { // with small records, of which summaries say much
		for want := len(j.Segments()) + segments; err == nil && len(j.Segments()) < want; {
			var recs []Record
			for i := range each {
				recs = append(recs, record(1, next+i, 10))
			}
			if err = j.Group(1).Append(recs); err == nil {
				next += each
			}
		}
		return err
	}
	must(t, fill(6, 40))
	mem.SetCapacity(usedOf(t, mem))
	if err := fill(1, 1); !errors.Is(err, ErrNoSpace) {
		t.Fatal(err)
	}
	killed := mem.Crash(0)
	mustClose(t, j)
	removeSummaries(t, killed)
	killed.SetCapacity(usedOf(t, killed) + 2<<10)
	j = mustOpen(t, testOptions(killed))
	checkGroup(t, j.Group(1), 1, next-1, 10)
	mustClose(t, j)
}

// The summary of the newest segment is not among them when it is all that tells of a loss: the next start has to know, too.
func TestStartLeavesTheSummaryThatTellsOfALoss(t *testing.T) {
	mem := simdisk.NewMem()
	j := mustOpen(t, testOptions(mem))
	for next := uint64(1); len(j.Segments()) < 7; {
		var recs []Record
		for range 40 {
			recs = append(recs, record(1, next, 10))
			next++
		}
		must(t, j.Group(1).Append(recs))
	}
	must(t, j.Group(1).SetStable([]byte("vote"), []byte("a")))
	end, path := j.w.off, j.segs.path(newestOf(j))
	must(t, j.Group(1).SetStable([]byte("vote"), []byte("b")))
	mustClose(t, j)
	f, err := mem.Open(path)
	must(t, err)
	_, err = f.WriteAt(make([]byte, 2*sectorSize), end)
	must(t, errors.Join(err, f.Close()))
	mem = asSeen(t, mem)
	for after, started := int64(0), false; !started; after++ {
		disk := mem.Crash(0)
		disk.SetCapacity(usedOf(t, disk))
		disk.PowerOffAfter(after)
		if j, err := Open(testOptions(disk)); err == nil {
			started = true
			_ = j.Close() // there is no power
		} else if disk.Ops() < after {
			t.Fatal(err)
		}
		disk = disk.Crash(uint64(after))
		disk.SetCapacity(1 << 40)
		j := mustOpen(t, testOptions(disk))
		if vote, err := j.Group(1).GetStable([]byte("vote")); !errors.Is(err, ErrCorrupt) {
			t.Errorf("power lost after %d changes: the vote is %q, %v", after, vote, err)
		}
		mustClose(t, j)
	}
}

// roomy says that there is more room than there is, as a disk does with a quota.
type roomy struct{ vfs.FS }

func (roomy) FreeSpace(string) (uint64, error) { return 1 << 40, nil }

func TestStartWithinAQuota(t *testing.T) {
	mem := simdisk.NewMem()
	mustClose(t, mustOpen(t, testOptions(mem)))
	mem.SetCapacity(minSegmentSize)
	j := mustOpen(t, testOptions(roomy{mem}))
	must(t, j.Group(1).SetStable([]byte("vote"), []byte("x")))
	mustClose(t, j)
}

// A call that finds no room for a segment of its own size leaves the one that is ready to others: on a full disk it is all there
// is.
func TestLargeCallLeavesThePreparedSegment(t *testing.T) {
	mem := simdisk.NewMem()
	j := mustOpen(t, testOptions(mem))
	g := j.Group(1)
	must(t, g.Append([]Record{record(1, 1, minSegmentSize*2/3)}))
	waitFor(t, func() bool { return len(j.w.prep.answer) > 0 })
	mem.SetCapacity(usedOf(t, mem) + 2<<10)
	if err := g.Append([]Record{record(1, 2, 3*minSegmentSize)}); !errors.Is(err, ErrNoSpace) {
		t.Fatal(err)
	}
	mem.SetCapacity(usedOf(t, mem)) // others are quick to take what becomes free
	for i := uint64(2); i < 10; i++ {
		must(t, g.Append([]Record{record(1, i, 1500)}))
	}
	mustClose(t, j)
}

// A journal that is begun on a full disk is an operator's mistake, and said: nobody depends on it yet.
func TestNoNewJournalOnAFullDisk(t *testing.T) {
	mem := simdisk.NewMem()
	mem.SetCapacity(minSegmentSize - 1)
	if _, err := Open(testOptions(mem)); !errors.Is(err, ErrNoSpace) {
		t.Error(err)
	}
}

// elsewhere is a file system that has every write go to a new place, as those with snapshots do: on a full disk it refuses what
// overwrites a segment too, perhaps after some of it.
type elsewhere struct {
	vfs.FS
	refuses func() bool
}

func (e *elsewhere) Open(name string) (vfs.File, error)   { return e.wrap(name, e.FS.Open) }
func (e *elsewhere) Create(name string) (vfs.File, error) { return e.wrap(name, e.FS.Create) }

func (e *elsewhere) wrap(name string, open func(string) (vfs.File, error)) (vfs.File, error) {
	f, err := open(name)
	if err != nil || !strings.HasSuffix(name, segmentSuffix) {
		return f, err
	}
	return elsewhereFile{f, e}, nil
}

type elsewhereFile struct {
	vfs.File
	e *elsewhere
}

func (f elsewhereFile) WriteDirect(p []byte, off int64) (int, error) { return f.WriteAt(p, off) }

func (f elsewhereFile) WriteAt(p []byte, off int64) (int, error) {
	if !f.e.refuses() {
		return f.File.WriteAt(p, off)
	}
	n, err := f.File.WriteAt(p[:len(p)/2&^(sectorSize-1)], off)
	return n, errors.Join(err, vfs.ErrNoSpace)
}

// TestOverwritingNeedsRoom refuses the n-th write and some that follow, for every n. Calls are refused as long as that lasts, and
// nothing else happens: a journal that was poisoned would end the process again and again until somebody makes room.
func TestOverwritingNeedsRoom(t *testing.T) {
	t.Parallel()
	for n, met := 0, true; met; n++ {
		for _, last := range []int{1, 2, 5} {
			mem, writes := simdisk.NewMem(), 0
			refuses := func() bool {
				writes++
				return writes > n && writes <= n+last
			}
			o := testOptions(&elsewhere{mem, refuses})
			j, err := Open(o)
			for errors.Is(err, ErrNoSpace) {
				j, err = Open(o)
			}
			must(t, err)
			w := newWorkload()
			for end := sweepSteps; w.step < end; {
				err := w.run(j, 1)
				if errors.Is(err, ErrNoSpace) {
					w.step--
					after, found := mem.Crash(uint64(n)), w.clone()
					k := mustOpen(t, testOptions(after))
					found.check(t, k)
					mustClose(t, k)
					continue
				}
				if err != nil {
					t.Fatalf("write %d: %v", n, err)
				}
			}
			must(t, j.Close())
			j = mustOpen(t, testOptions(mem))
			w.check(t, j)
			mustClose(t, j)
			met = writes > n
		}
	}
}

// A call that was refused for want of room leaves half of a batch, which the next one overwrites. If power is lost meanwhile,
// what is found is never made of both.
func TestRefusedBatchIsNotMixedWithTheNext(t *testing.T) {
	const size = sectorSize - recordHeaderLen // so that the records begin where sectors do, but the first
	recs := func(gen uint64, n int) []Record {
		list := []Record{{Index: 1, Term: gen, Data: make([]byte, size-batchHeaderLen)}}
		for i := range n - 1 {
			list = append(list, Record{Index: uint64(i) + 2, Term: gen, Data: make([]byte, size)})
		}
		return list
	}
	for seed := range uint64(50) {
		mem, full := simdisk.NewMem(), false
		j := mustOpen(t, testOptions(&elsewhere{mem, func() bool { return full }}))
		full = true
		if err := j.Group(1).Append(recs(1, 8)); !errors.Is(err, ErrNoSpace) {
			t.Fatal(err)
		}
		full = false
		for i := range uint64(20) {
			mem.WriteBack(i)
		}
		mem.PowerOffAfter(1) // the write, and not its sync
		if err := j.Group(1).Append(recs(2, 4)); !errors.Is(err, ErrPoisoned) {
			t.Fatal(err)
		}
		_ = j.Close()
		j = mustOpen(t, testOptions(mem.Crash(seed)))
		terms := map[uint64]bool{}
		for i := range j.Group(1).LastIndex() {
			var rec Record
			must(t, j.Group(1).Get(i+1, &rec))
			terms[rec.Term] = true
		}
		if len(terms) > 1 {
			t.Errorf("seed %d: entries of both calls are found, %d in all", seed, j.Group(1).LastIndex())
		}
		mustClose(t, j)
	}
}

// What concerns all groups may be asked for while the disk has no room for the head of the next segment. It is for the race
// detector.
func TestUnsureWhileTheDiskIsFull(t *testing.T) {
	writes := 0
	j := mustOpen(t, testOptions(&elsewhere{simdisk.NewMem(), func() bool {
		writes++
		return writes > 3 && writes%3 != 0
	}}))
	done := make(chan struct{})
	go func() {
		defer close(done)
		for i := range uint64(300) {
			_ = j.Group(1).Append([]Record{record(1, i+1, 2*minSegmentSize)}) // mostly refused
		}
	}()
	for {
		select {
		case <-done:
			must(t, j.Err())
			_ = j.Close() // it may not find room for the end
			return
		default:
			if j.Unsure() {
				t.Fatal("nothing was lost")
			}
		}
	}
}
