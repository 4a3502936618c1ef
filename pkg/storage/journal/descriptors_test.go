package journal

import (
	"errors"
	"path/filepath"
	"sync/atomic"
	"testing"
	"time"

	"geminga/pkg/storage/vfs"
	"geminga/pkg/testkit/simdisk"
)

// scarce is a file system of a process that may have few files open.
type scarce struct {
	vfs.FS
	left atomic.Int64
}

type scarceFile struct {
	vfs.File
	s *scarce
}

func (s *scarce) Open(name string) (vfs.File, error)   { return s.take(name, s.FS.Open) }
func (s *scarce) Create(name string) (vfs.File, error) { return s.take(name, s.FS.Create) }

func (s *scarce) SyncDir(name string) error {
	if s.left.Load() <= 0 {
		return vfs.ErrTooManyOpen
	}
	return s.FS.SyncDir(name)
}

func (s *scarce) take(name string, open func(string) (vfs.File, error)) (vfs.File, error) {
	if s.left.Add(-1) < 0 {
		s.left.Add(1)
		return nil, vfs.ErrTooManyOpen
	}
	f, err := open(name)
	if err != nil {
		s.left.Add(1)
		return nil, err
	}
	return scarceFile{f, s}, nil
}

func (f scarceFile) Close() error {
	f.s.left.Add(1)
	return f.File.Close()
}

// A journal goes on with the descriptors that it has. While it has none to spare no segment can be begun, and calls are refused
// as on a full disk.
func TestTooManyOpenFiles(t *testing.T) {
	for _, spare := range []bool{false, true} {
		for left := range int64(4) {
			fs := &scarce{FS: simdisk.NewMem()}
			fs.left.Store(1 << 20)
			j := mustOpen(t, testOptions(fs))
			g := j.Group(1)
			next := uint64(1)
			fill := func(segments int) (err error) {
				for want := len(j.Segments()) + segments; err == nil && len(j.Segments()) < want; {
					if err = g.Append([]Record{record(1, next, 700)}); err == nil {
						next++
					}
				}
				return err
			}
			must(t, fill(4))
			if spare {
				must(t, g.CompactPrefix(20))
				releaseAll(g)
				must(t, j.Recycle(1))
			}
			fs.left.Store(left)
			must(t, fill(4))
			checkGroup(t, g, g.FirstIndex(), next-1, 700)
			fs.left.Store(left - 20) // others have taken them
			if err := fill(4); !errors.Is(err, ErrNoSpace) || !errors.Is(err, vfs.ErrTooManyOpen) {
				t.Fatalf("spare %t, %d left: %v", spare, left, err)
			}
			fs.left.Store(1 << 20)
			checkGroup(t, g, g.FirstIndex(), next-1, 700)
			must(t, fill(4))
			mustClose(t, j)
			j = mustOpen(t, testOptions(fs))
			checkGroup(t, j.Group(1), g.FirstIndex(), next-1, 700)
			mustClose(t, j)
		}
	}
}

// The process has too many files open, or the disk does not read, when a start looks whether a segment that was prepared, and
// never begun, has a summary. That does not make it one that was in use and is lost.
func TestTooManyOpenFilesAtAStart(t *testing.T) {
	mem := simdisk.NewMem()
	j := mustOpen(t, testOptions(mem))
	last := uint64(0)
	for j.w.off <= minSegmentSize*3/4 {
		last++
		must(t, j.Group(1).Append([]Record{record(1, last, 700)}))
	}
	waitFor(t, func() bool { return len(j.w.prep.answer) > 0 })
	killed, next := mem.Crash(0), newestOf(j)+1
	mustClose(t, j)
	for _, fault := range []error{vfs.ErrTooManyOpen, vfs.ErrUnreadable} {
		inject := simdisk.NewInject(killed.Crash(0))
		inject.FailIf(simdisk.Nth(1, func(op simdisk.Op) bool {
			return op.Kind == simdisk.OpOpen && op.Name == filepath.Base(j.segs.summaryPath(next))
		}), fault)
		o := testOptions(inject)
		o.ReadRetryTime = time.Second
		for range 2 {
			j, err := Open(o)
			if errors.Is(err, vfs.ErrTooManyOpen) {
				continue
			}
			must(t, err)
			must(t, j.Group(1).Damaged())
			checkGroup(t, j.Group(1), 1, last, 700)
			mustClose(t, j)
		}
	}
}
