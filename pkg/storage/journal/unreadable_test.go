package journal

import (
	"errors"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"geminga/pkg/storage/vfs"
	"geminga/pkg/testkit/bubble"
	"geminga/pkg/testkit/simdisk"
)

// badSector is a file system of which one page of a file cannot be read.
type badSector struct {
	vfs.FS
	path string
	page int64
}

func (b *badSector) Open(name string) (vfs.File, error)   { return b.wrap(name, b.FS.Open) }
func (b *badSector) Create(name string) (vfs.File, error) { return b.wrap(name, b.FS.Create) }

func (b *badSector) wrap(name string, open func(string) (vfs.File, error)) (vfs.File, error) {
	f, err := open(name)
	if err != nil {
		return nil, err
	}
	return badFile{f, b, name}, nil
}

type badFile struct {
	vfs.File
	b    *badSector
	name string
}

func (f badFile) ReadAt(p []byte, off int64) (int, error) {
	if at := f.b.page * holeSize; f.name == f.b.path && off < at+holeSize && off+int64(len(p)) > at {
		return int(max(at-off, 0)), vfs.ErrUnreadable
	}
	return f.File.ReadAt(p, off)
}

// A sector that the disk does not give back is damage like any other: what lies there is named and may be had from others, and
// everything else can be read, and moved.
func TestBadSector(t *testing.T) {
	fs := &badSector{FS: simdisk.NewMem()}
	j := mustOpen(t, testOptions(fs))
	defer mustClose(t, j)
	g := j.Group(1)
	last := uint64(0)
	for len(j.Segments()) < 4 { // more than memory has
		last++
		must(t, g.Append([]Record{record(1, last, 700)}))
	}
	must(t, g.CompactPrefix(last))
	fs.path, fs.page = j.segs.path(1), 2
	var bad, good []RecordInfo
	g.EachRecord(func(h RecordInfo) bool {
		switch p := h.Place; {
		case p.Segment != 1:
		case p.Offset < 3*holeSize && p.Offset+int64(p.Length) > 2*holeSize:
			bad = append(bad, h)
		default:
			good = append(good, h)
		}
		return true
	})
	if len(bad) < 3 || len(good) < 5 {
		t.Fatal(len(bad), len(good))
	}

	named := map[uint64]bool{}
	damage, entries := scrubbed(t, j)
	for _, d := range damage {
		named[d.Index] = true
	}
	for _, h := range bad {
		if !named[h.Index] {
			t.Errorf("index %d is not named: %+v", h.Index, damage)
		}
	}
	if entries < len(good) {
		t.Errorf("%d entries are whole, %d were seen", len(good), entries)
	}
	if _, err := g.ReadCopy(bad[1].Index); !errors.Is(err, ErrCorrupt) {
		t.Error(err)
	}
	err := g.Move(append(bad, good...))
	var why *CorruptError
	if !errors.As(err, &why) || why.Index != bad[0].Index {
		t.Error(err)
	}
	for _, h := range good {
		if p, _ := g.PlaceOf(h.Index); p.Segment == 1 {
			t.Errorf("index %d was not moved", h.Index)
		}
	}
	for _, h := range bad {
		must(t, g.Keep([]RecordCopy{{Index: h.Index, Data: []byte("from another replica")}}))
	}
	must(t, j.Recycle(1))
}

// A start goes on beside a bad sector, but cuts nothing because of it: what it hides at the end may have been answered for.
func TestStartWithABadSector(t *testing.T) {
	mem := simdisk.NewMem()
	j := mustOpen(t, testOptions(mem))
	last := uint64(0)
	appendOne := func() {
		last++
		must(t, j.Group(1).Append([]Record{record(1, last, 3000)}))
		must(t, j.Group(2).SetStable([]byte("vote"), []byte{byte(last)}))
	}
	for len(j.Segments()) < 3 || j.w.off < 3*holeSize {
		appendOne()
	}
	killed, end := mem.Crash(0), j.w.off
	mustClose(t, j)
	removeSummaries(t, killed)
	for segment := uint64(1); segment <= 3; segment++ {
		for page := int64(0); page <= (end-1)/holeSize; page++ {
			after := killed.Crash(0)
			j, err := Open(testOptions(&badSector{FS: after, path: j.segs.path(segment), page: page}))
			if segment == 3 && page == (end-1)/holeSize {
				if !errors.Is(err, vfs.ErrUnreadable) {
					t.Errorf("what was written last cannot be read: %v", err)
				}
				path := filepath.Join(testDir, segmentName(segment))
				o := testOptions(&badSector{FS: after.Crash(0), path: path, page: page})
				o.LoseEnd = true
				for range 3 { // and nobody forgets that something was lost
					j = mustOpen(t, o)
					if err := j.Group(2).Damaged(); !errors.Is(err, ErrCorrupt) {
						t.Errorf("what was written last is lost, and the group passes for whole: %v", err)
					}
					mustClose(t, j)
					o.LoseEnd = false
				}
				r, err := OpenReader(t.Context(), ReadOptions{Dir: testDir, FS: &badSector{FS: after, path: path, page: page}})
				must(t, err) // it shows what there is
				if d := r.Damage(); len(d) != 1 || d[0].Segment != segment {
					t.Errorf("what was written last cannot be read: damage %+v", d)
				}
				must(t, r.Close())
				j = mustOpen(t, testOptions(after))
				checkGroup(t, j.Group(1), 1, last, 3000)
				mustClose(t, j)
				continue
			}
			if err != nil {
				t.Fatalf("segment %d page %d: %v", segment, page, err)
			}
			if err := j.Group(1).Damaged(); !errors.Is(err, ErrCorrupt) {
				t.Errorf("segment %d page %d: %v", segment, page, err)
			}
			vote, err := j.Group(2).GetStable([]byte("vote"))
			if !errors.Is(err, ErrCorrupt) && (err != nil || vote[0] != byte(last)) {
				t.Errorf("segment %d page %d: the vote is %v, %v", segment, page, vote, err)
			}
			mustClose(t, j)
		}
	}
}

// The id of a journal is in the header of every segment: one that cannot be read keeps nobody from knowing it.
func TestExistsBesideABadSector(t *testing.T) {
	mem, _ := built(t, true)
	want, there, err := Exists(mem, testDir)
	if want == 0 || !there || err != nil {
		t.Fatal(want, there, err)
	}
	names, err := mem.List(testDir)
	must(t, err)
	for _, name := range names {
		if id, there, err := Exists(&badSector{FS: mem, path: filepath.Join(testDir, name)}, testDir); id != want ||
			!there || err != nil {
			t.Errorf("%s cannot be read: id %d of %d, there %t, %v", name, id, want, there, err)
		}
	}
}

// A segment that was prepared and never begun keeps no bookie from starting, whatever its sectors are like: it was written in an
// earlier life, and nobody has read it since.
func TestStartBesideABadSectorOfASpare(t *testing.T) {
	mem := simdisk.NewMem()
	j := mustOpen(t, testOptions(mem))
	last := uint64(0)
	for {
		last++
		must(t, j.Group(1).Append([]Record{record(1, last, 700)}))
		if j.w.off > minSegmentSize*3/4 {
			break
		}
	}
	waitFor(t, func() bool { return len(j.w.prep.answer) > 0 })
	next := newestOf(j) + 1
	killed := mem.Crash(0)
	mustClose(t, j)
	for name, disk := range map[string]*simdisk.Mem{"closed": mem, "killed": killed} {
		for page := int64(1); page < minSegmentSize/holeSize; page++ {
			after := disk.Crash(0)
			path := filepath.Join(testDir, segmentName(next))
			j, err := Open(testOptions(&badSector{FS: after, path: path, page: page}))
			if err != nil {
				t.Errorf("%s, page %d: %v", name, page, err)
				continue
			}
			checkGroup(t, j.Group(1), 1, last, 700)
			mustClose(t, j)
		}
	}
}

// The segments that short runs leave are shorter than what a disk gives up at once. One that cannot be read at all is damage like
// any other, as long as another one followed it.
func TestStartBesideASmallSegmentThatIsGone(t *testing.T) {
	mem := simdisk.NewMem()
	for i := uint64(1); i <= 4; i++ {
		j := mustOpen(t, testOptions(mem))
		must(t, j.Group(1).Append([]Record{record(1, i, 100)}))
		must(t, j.Group(2).SetStable([]byte("vote"), []byte{byte(i)}))
		mustClose(t, j)
	}
	for _, summaries := range []bool{true, false} {
		if !summaries {
			removeSummaries(t, mem)
		}
		for segment := uint64(1); segment <= 3; segment++ {
			path := filepath.Join(testDir, segmentName(segment))
			j, err := Open(testOptions(&badSector{FS: mem.Crash(0), path: path}))
			if err != nil {
				t.Errorf("summaries %t, segment %d: %v", summaries, segment, err)
				continue
			}
			if vote, err := j.Group(2).GetStable([]byte("vote")); err != nil || vote[0] != 4 {
				t.Errorf("summaries %t, segment %d: the vote is %v, %v", summaries, segment, vote, err)
			}
			if err := j.Group(1).Get(segment, new(Record)); !errors.Is(err, ErrCorrupt) {
				t.Errorf("summaries %t, segment %d: %v", summaries, segment, err)
			}
			if damage, _ := scrubbed(t, j); len(damage) == 0 {
				t.Errorf("summaries %t, segment %d: nobody notices", summaries, segment)
			}
			mustClose(t, j)
		}
	}
}

// stubborn is a disk that cannot write a part of one of its own sectors, which are larger than those of the journal: it would
// have to read the rest.
type stubborn struct {
	vfs.FS
	path string
	page int64
}

func (s *stubborn) Open(name string) (vfs.File, error)   { return s.wrap(name, s.FS.Open) }
func (s *stubborn) Create(name string) (vfs.File, error) { return s.wrap(name, s.FS.Create) }

func (s *stubborn) wrap(name string, open func(string) (vfs.File, error)) (vfs.File, error) {
	f, err := open(name)
	return stubbornFile{f, s, name}, err
}

type stubbornFile struct {
	vfs.File
	s    *stubborn
	name string
}

func (f stubbornFile) WriteDirect(p []byte, off int64) (int, error) { return f.WriteAt(p, off) }

func (f stubbornFile) WriteAt(p []byte, off int64) (int, error) {
	from, end := f.s.page*holeSize, off+int64(len(p))
	if f.name == f.s.path && off < from+holeSize && end > from && (off > from || end < from+holeSize) {
		return 0, simdisk.ErrInjected
	}
	return f.File.WriteAt(p, off)
}

// One bad sector in the way of the journal costs a start, and not the bookie: the next segment lies elsewhere.
func TestBadSectorInTheWay(t *testing.T) {
	for _, size := range []int{100, 700, 3000} {
		for page := int64(1); page < minSegmentSize/holeSize; page++ {
			fs := &stubborn{FS: simdisk.NewMem(), page: page}
			fs.path = filepath.Join(testDir, segmentName(2))
			j := mustOpen(t, testOptions(fs))
			last, err := uint64(0), error(nil)
			for ; err == nil && len(j.Segments()) < 4; last++ {
				err = j.Group(1).Append([]Record{record(1, last+1, size)})
			}
			if err != nil {
				last--
			}
			if cerr := j.Close(); (cerr != nil) != (err != nil) {
				t.Errorf("%v after %v", cerr, err)
			}
			for range 3 {
				if j, err = Open(testOptions(fs)); err != nil {
					t.Errorf("records of %d bytes, page %d: %v", size, page, err)
					break
				}
				checkGroup(t, j.Group(1), 1, last, size)
				mustClose(t, j)
			}
		}
	}
}

// A journal that was closed has a summary of its newest segment, which tells how far that went. So a bad sector at its end hides
// nothing, or what it hides is known to be lost; only where the header is, nobody can tell.
func TestStartWithABadSectorAfterAStop(t *testing.T) {
	mem := simdisk.NewMem()
	j := mustOpen(t, testOptions(mem))
	last := uint64(0)
	for last == 0 || j.w.off < 11<<10 {
		last++
		must(t, j.Group(1).Append([]Record{record(1, last, 100)}))
	}
	for j.w.off%holeSize != 0 {
		must(t, j.Group(2).SetStable([]byte("vote"), []byte("me")))
	}
	newest, end := newestOf(j), j.w.off // the end mark has a page of its own
	mustClose(t, j)
	f, err := mem.Open(j.segs.summaryPath(newest))
	must(t, err)
	must(t, f.SyncData())
	must(t, f.Close())
	must(t, mem.SyncDir(testDir))
	for page := int64(1); page <= end/holeSize; page++ {
		j, err := Open(testOptions(&badSector{FS: mem.Crash(0), path: j.segs.path(newest), page: page}))
		if err != nil {
			t.Errorf("page %d: %v", page, err)
			continue
		}
		hidden := page < end/holeSize
		if damage := j.Group(1).Damaged(); hidden != errors.Is(damage, ErrCorrupt) {
			t.Errorf("page %d: %v", page, damage)
		}
		if vote, err := j.Group(2).GetStable([]byte("vote")); string(vote) != "me" && (!hidden || !errors.Is(err, ErrCorrupt)) {
			t.Errorf("page %d: the vote is %q, %v", page, vote, err)
		}
		mustClose(t, j)
	}
}

// A file of which the file system has lost the way to the bytes is as damaged as one with bad sectors: others have what it held.
func TestUnreadableFile(t *testing.T) {
	inject := simdisk.NewInject(simdisk.NewMem())
	j := mustOpen(t, testOptions(inject))
	g := j.Group(1)
	for i := uint64(1); i <= 40; i++ { // more than memory has
		must(t, g.Append([]Record{record(1, i, 1000)}))
	}
	must(t, g.CompactPrefix(1))
	mustClose(t, j)
	j = mustOpen(t, testOptions(inject))
	defer mustClose(t, j)
	g = j.Group(1)
	inject.FailIf(func(op simdisk.Op) bool { return op.Kind == simdisk.OpOpen && op.Name == segmentName(1) }, vfs.ErrUnreadable)
	if _, err := g.ReadCopy(1); !errors.Is(err, ErrCorrupt) || !errors.Is(err, vfs.ErrUnreadable) {
		t.Error(err)
	}
	if err := g.Get(2, new(Record)); !errors.Is(err, ErrCorrupt) {
		t.Error(err)
	}
}

// Such a file keeps no bookie from starting, unless it is the one that was written last.
func TestStartBesideAnUnreadableFile(t *testing.T) {
	mem, w := built(t, true)
	names, err := mem.List(testDir)
	must(t, err)
	names = slices.DeleteFunc(names, func(name string) bool { return !strings.HasSuffix(name, segmentSuffix) })
	want, _, err := Exists(mem, testDir)
	must(t, err)
	all := regions(t, mem)
	newest := filepath.Base(all[len(all)-1].path)
	for _, name := range names {
		inject := simdisk.NewInject(mem.Crash(0))
		inject.FailIf(func(op simdisk.Op) bool { return op.Kind == simdisk.OpOpen && op.Name == name }, vfs.ErrUnreadable)
		if id, there, err := Exists(inject, testDir); id != want || !there || err != nil {
			t.Errorf("%s: id %d of %d, there %t, %v", name, id, want, there, err)
		}
		j, err := Open(testOptions(inject))
		if name >= newest && errors.Is(err, vfs.ErrUnreadable) {
			continue
		}
		if err != nil {
			t.Errorf("%s: %v", name, err)
			continue
		}
		for id, m := range w.acked {
			if err := matchesHurt(j.Group(id), m, true); err != nil {
				t.Errorf("%s: group %d: %v", name, id, err)
			}
		}
		mustClose(t, j)
	}
}

// The disk did not open the file for a moment. What is in it is not given up for that: the next start finds it.
func TestUnreadableFileIsNotRecycled(t *testing.T) {
	inject := simdisk.NewInject(simdisk.NewMem())
	j := mustOpen(t, testOptions(inject))
	last := uint64(0)
	for len(j.Segments()) < 4 {
		last++
		must(t, j.Group(1).Append([]Record{record(1, last, 700)}))
	}
	must(t, j.Group(1).CompactPrefix(last))
	mustClose(t, j)
	inject.FailIf(func(op simdisk.Op) bool { return op.Kind == simdisk.OpOpen && op.Name == segmentName(1) }, vfs.ErrUnreadable)
	j = mustOpen(t, testOptions(inject))
	inject.Heal()
	if err := j.Recycle(1); !errors.Is(err, ErrInUse) {
		t.Errorf("nobody knows what is in it, and it is given up: %v", err)
	}
	mustClose(t, j)
	j = mustOpen(t, testOptions(inject))
	defer mustClose(t, j)
	for i := uint64(1); i <= last; i++ {
		if _, err := j.Group(1).ReadCopy(i); err != nil {
			t.Fatalf("%d of %d: %v", i, last, err)
		}
	}
	if err := j.Recycle(1); !errors.Is(err, ErrInUse) {
		t.Error(err)
	}
	releaseAll(j.Group(1))
	must(t, j.Recycle(1))
}

// Nobody can tell whether a newest segment was ever in use that is shorter than what cannot be read, if the journal was not
// closed. No bookie starts, and no tool fails.
func TestNewestSegmentIsUnreadable(t *testing.T) {
	mem := simdisk.NewMem()
	j := mustOpen(t, testOptions(mem))
	must(t, j.Group(1).SetStable([]byte("vote"), []byte("me")))
	mustClose(t, j)
	j = mustOpen(t, testOptions(mem))
	must(t, j.Group(1).SetStable([]byte("vote"), []byte("you")))
	killed := mem.Crash(0)
	mustClose(t, j)
	bad := &badSector{FS: killed, path: filepath.Join(testDir, segmentName(2))}
	var why *CorruptError
	if _, err := Open(testOptions(bad)); !errors.Is(err, vfs.ErrUnreadable) || !errors.As(err, &why) || why.Segment != 2 {
		t.Error(err)
	}
	r, err := OpenReader(t.Context(), ReadOptions{Dir: testDir, FS: bad})
	must(t, err)
	if len(r.Damage()) == 0 {
		t.Error("no damage")
	}
	must(t, r.Close())

	o := testOptions(bad)
	o.LoseEnd = true // whoever opens it knows that others have what is lost
	for range 3 {
		j = mustOpen(t, o)
		if err := j.Group(1).Damaged(); !errors.Is(err, ErrCorrupt) {
			t.Error(err)
		}
		mustClose(t, j)
		o.LoseEnd = false
	}

	bad.FS = mem // it was closed: the summary says that the segment was in use, and that it was ended
	for range 2 {
		j = mustOpen(t, testOptions(bad))
		if err := j.Group(1).Damaged(); !errors.Is(err, ErrCorrupt) {
			t.Error(err)
		}
		mustClose(t, j)
	}
}

// The end of a closed journal is lost, or all of its newest segment, and the summary, which tells so, cannot be read for the
// moment. It is not taken for what was never written.
func TestLossThatIsNotToldNow(t *testing.T) {
	for _, all := range []bool{false, true} {
		mem := simdisk.NewMem()
		j := mustOpen(t, testOptions(mem))
		must(t, j.Group(1).SetStable([]byte("vote"), []byte("me")))
		from := j.w.off
		must(t, j.Group(1).SetStable([]byte("vote"), []byte("you")))
		mustClose(t, j)
		if all {
			from = 0
		}
		f, err := mem.Open(filepath.Join(testDir, segmentName(1)))
		must(t, err)
		size, err := f.Size()
		must(t, err)
		_, err = f.WriteAt(make([]byte, size-from), from)
		must(t, errors.Join(err, f.Close()))
		inject := simdisk.NewInject(mem)
		inject.FailIf(func(op simdisk.Op) bool {
			return op.Kind == simdisk.OpOpen && strings.HasSuffix(op.Name, summarySuffix)
		}, vfs.ErrTooManyOpen)
		if j, err = Open(testOptions(inject)); err != nil {
			if !errors.Is(err, vfs.ErrTooManyOpen) {
				t.Error(err)
			}
			inject.Heal()
			j = mustOpen(t, testOptions(inject))
		}
		if vote, err := j.Group(1).GetStable([]byte("vote")); !errors.Is(err, ErrCorrupt) {
			t.Errorf("all is lost: %t: the vote is %q, %v", all, vote, err)
		}
		mustClose(t, j)
	}
}

// mendedSector is a badSector until somebody writes to the page, or cuts it off.
type mendedSector struct{ *badSector }

func (m mendedSector) Open(name string) (vfs.File, error) {
	f, err := m.badSector.Open(name)
	return mendedFile{f, m.badSector, name}, err
}

type mendedFile struct {
	vfs.File
	b    *badSector
	name string
}

func (f mendedFile) WriteDirect(p []byte, off int64) (int, error) { return f.WriteAt(p, off) }

func (f mendedFile) WriteAt(p []byte, off int64) (int, error) {
	n, err := f.File.WriteAt(p, off)
	if err == nil && f.name == f.b.path && off < (f.b.page+1)*holeSize && off+int64(n) > f.b.page*holeSize {
		f.b.path = ""
	}
	return n, err
}

func (f mendedFile) Truncate(size int64) error {
	err := f.File.Truncate(size)
	if err == nil && f.name == f.b.path && size <= f.b.page*holeSize {
		f.b.path = ""
	}
	return err
}

// The power goes again while a journal starts whose end is lost. The next start knows of the loss, or does not begin either:
// votes and entries that others count on may have been there.
func TestLostEndIsNotForgotten(t *testing.T) {
	mem := simdisk.NewMem()
	j := mustOpen(t, testOptions(mem))
	for i := uint64(1); j.w.off < 3*holeSize; i++ {
		must(t, j.Group(1).Append([]Record{record(1, i, 3000)}))
		must(t, j.Group(2).SetStable([]byte("vote"), []byte{byte(i)}))
	}
	killed, last, path := mem.Crash(0), (j.w.off-1)/holeSize, j.segs.path(newestOf(j))
	mustClose(t, j)
	f, err := killed.Open(path)
	must(t, err)
	_, err = f.WriteAt(make([]byte, holeSize), last*holeSize) // whoever mends it gets nothing back
	must(t, errors.Join(err, f.SyncData(), f.Close()))
	for after, started := int64(1), false; !started; after++ {
		for seed := range uint64(8) {
			disk := killed.Crash(0)
			bad := &badSector{FS: disk, path: path, page: last}
			o := testOptions(mendedSector{bad})
			o.LoseEnd = true
			disk.PowerOffAfter(after)
			j, err := Open(o)
			bad.FS = disk.Crash(seed)
			if started = err == nil; started {
				_ = j.Close() // there is no power
			}
			o.LoseEnd = false
			j, err = Open(o)
			if errors.Is(err, vfs.ErrUnreadable) {
				continue
			}
			must(t, err)
			if err := j.Group(2).Damaged(); !errors.Is(err, ErrCorrupt) {
				t.Errorf("power lost after %d changes, seed %d: the group passes for whole: %v", after, seed, err)
			}
			mustClose(t, j)
		}
	}
}

// What a closed journal ended with cannot be read, and the summary tells so, which is not durable. A start that knows does
// nothing by which the next one, after a loss of power, would take the journal for whole.
func TestLostEndAfterAStopIsNotCovered(t *testing.T) {
	for after, started := int64(1), false; !started; after++ {
		for seed := range uint64(8) {
			disk := simdisk.NewMem()
			j := mustOpen(t, testOptions(disk))
			for j.w.off < holeSize {
				must(t, j.Group(1).SetStable([]byte("vote"), []byte("a")))
			}
			must(t, j.Group(1).SetStable([]byte("vote"), []byte("b")))
			bad := &badSector{FS: disk, path: j.segs.path(newestOf(j)), page: 1}
			mustClose(t, j)

			disk.PowerOffAfter(after)
			if j, err := Open(testOptions(mendedSector{bad})); err == nil {
				started = true
				_ = j.Close() // there is no power
			}
			bad.FS = disk.Crash(seed)
			j, err := Open(testOptions(bad))
			if errors.Is(err, vfs.ErrUnreadable) {
				continue
			}
			must(t, err)
			if vote, err := j.Group(1).GetStable([]byte("vote")); !errors.Is(err, ErrCorrupt) {
				t.Errorf("power lost after %d changes, seed %d: the vote is %q, %v", after, seed, vote, err)
			}
			mustClose(t, j)
		}
	}
}

// The file that was written last cannot be opened, for a moment or for good. A start that took it for one that was never in use
// would give up what was answered for, votes included; so there is none, unless others have all of it.
func TestNewestFileIsNotOpened(t *testing.T) {
	mem := simdisk.NewMem()
	j := mustOpen(t, testOptions(mem))
	last := uint64(0)
	for len(j.Segments()) < 3 {
		last++
		must(t, j.Group(1).Append([]Record{record(1, last, 700)}))
	}
	must(t, j.Group(1).SetStable([]byte("vote"), []byte("you")))
	killed, newest := mem.Crash(0), newestOf(j)
	mustClose(t, j)
	removeSummaries(t, killed)
	for name, disk := range map[string]*simdisk.Mem{"killed": killed, "closed": mem} {
		inject := simdisk.NewInject(disk)
		opens := func(op simdisk.Op) bool { return op.Kind == simdisk.OpOpen && op.Name == segmentName(newest) }
		inject.FailIf(simdisk.Nth(1, opens), vfs.ErrUnreadable)
		if j, err := Open(testOptions(inject)); !errors.Is(err, vfs.ErrUnreadable) {
			vote, verr := j.Group(1).GetStable([]byte("vote"))
			t.Errorf("%s: started: %v; the log ends at %d of %d, the vote is %q, %v", name, err, j.Group(1).LastIndex(), last, vote, verr)
			mustClose(t, j)
			continue
		}
		lost := disk.Crash(0)
		j := mustOpen(t, testOptions(inject))
		checkGroup(t, j.Group(1), 1, last, 700)
		if vote, err := j.Group(1).GetStable([]byte("vote")); string(vote) != "you" {
			t.Errorf("%s: the vote is %q, %v", name, vote, err)
		}
		mustClose(t, j)

		inject = simdisk.NewInject(lost)
		inject.FailIf(opens, vfs.ErrUnreadable)
		o := testOptions(inject)
		o.LoseEnd = true
		for range 3 { // and nobody forgets that something was lost
			j = mustOpen(t, o)
			if err := j.Group(1).Damaged(); !errors.Is(err, ErrCorrupt) {
				t.Errorf("%s: the newest file is lost, and the group passes for whole: %v", name, err)
			}
			mustClose(t, j)
			o.LoseEnd = false
		}
		inject.Heal()
		j = mustOpen(t, testOptions(inject))
		if err := j.Group(1).Damaged(); !errors.Is(err, ErrCorrupt) {
			t.Errorf("%s: %v", name, err)
		}
		must(t, j.Group(1).Reset(0))
		mustClose(t, j)
		j = mustOpen(t, testOptions(inject))
		must(t, j.Group(1).Damaged())
		if n := j.Group(1).LastIndex(); n != 0 {
			t.Errorf("%s: the log ends at %d", name, n)
		}
		mustClose(t, j)
	}
}

// The disk does not read a page for a while, or opens no file, and the journal is started meanwhile. What it had not read by then
// was lost for good: votes, and entries.
func TestStartWaitsForADiskThatDoesNotRead(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		mem := simdisk.NewMem()
		j := mustOpen(t, testOptions(mem))
		const last = 15 // in one segment
		for i := range uint64(last) {
			must(t, j.Group(1).Append([]Record{record(1, i+1, 700)}))
		}
		killed := mem.Crash(0)
		mustClose(t, j)
		for name, fails := range map[string]func(simdisk.Op) bool{
			"open": simdisk.Kinds(simdisk.OpOpen),
			"page": func(op simdisk.Op) bool { return op.Touches(segmentName(1), holeSize, 2*holeSize) },
		} {
			inject, begun := simdisk.NewInject(killed.Crash(0)), time.Now()
			inject.FailIf(func(op simdisk.Op) bool { return fails(op) && time.Since(begun) < 3*time.Second }, vfs.ErrUnreadable)
			o := testOptions(inject)
			o.ReadRetryTime = 10 * time.Second
			j, err := Open(o)
			if err != nil {
				t.Errorf("%s: %v", name, err)
				continue
			}
			if err := j.Group(1).Damaged(); err != nil || j.Group(1).LastIndex() != last {
				t.Errorf("%s: %v, the log ends at %d", name, err, j.Group(1).LastIndex())
			}
			mustClose(t, j)
		}
	})
}

// slowToFail is a file on a disk that tries for long before it gives up a sector.
type slowToFail struct{ vfs.File }

func (slowToFail) ReadAt([]byte, int64) (int, error) {
	time.Sleep(20 * time.Second)
	return 0, vfs.ErrUnreadable
}

// A start does not ask a hundred times for what takes the disk half a minute each time.
func TestPatienceIsOverInTime(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		left, begun := retryBudget(10*time.Second), time.Now()
		f := &holedFile{File: slowToFail{}, retries: &left}
		if _, err := f.ReadAt(make([]byte, holeSize), 0); err != nil {
			t.Error(err)
		}
		if took := time.Since(begun); took > 2*time.Minute || len(f.holes) != 1 {
			t.Errorf("it took %v, and found holes at %v", took, f.holes)
		}
	})
}
