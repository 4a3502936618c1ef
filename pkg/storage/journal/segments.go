package journal

import (
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"

	"geminga/pkg/storage/vfs"
)

const (
	segmentSuffix = ".seg"
	spareSuffix   = ".spare"
	lockName      = "LOCK"

	maxSpares = 4   // recycled files kept for use
	maxOpen   = 128 // files kept open for reading
)

// SegmentName is the name of a segment's file.
func SegmentName(segment uint64) string { return segmentName(segment) }

func segmentName(segment uint64) string { return fmt.Sprintf("%012d%s", segment, segmentSuffix) }
func spareName(n uint64) string         { return fmt.Sprintf("%012d%s", n, spareSuffix) }

// parseName returns the number in a name made by segmentName or spareName.
func parseName(name, suffix string) (uint64, bool) {
	digits, ok := strings.CutSuffix(name, suffix)
	if !ok {
		return 0, false
	}
	n, err := strconv.ParseUint(digits, 10, 32)
	return n, err == nil && n > 0
}

// segments is the table of files. It hands out handles to readers and takes files back for reuse.
type segments struct {
	fs   vfs.FS
	dir  string
	size int64 // of a file worth recycling

	mu       sync.Mutex
	table    map[uint64]*segment // nil once closed
	removing map[uint64]struct{} // recycled, but the removal is not durable yet
	spares   []string            // paths, ready to be renamed
	open     int
	newest   uint64
}

// segment is a file of the table.
type segment struct {
	number     uint64
	file       vfs.File // opened on demand
	refs       int      // readers and the writer; the file stays open and is not reused while > 0
	gone       bool     // recycled, or the journal is closed: close with the last reference
	unopenable bool     // recovery could not open it, so its contents are unknown
}

func newSegments(o *Options) *segments {
	return &segments{fs: o.FS, dir: o.Dir, size: o.SegmentSize, table: map[uint64]*segment{}, removing: map[uint64]struct{}{}}
}

func (s *segments) path(segment uint64) string { return filepath.Join(s.dir, segmentName(segment)) }

// add puts a segment into the table.
func (s *segments) add(seg *segment) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if seg.file != nil {
		s.open++
	}
	s.table[seg.number] = seg
	s.newest = max(s.newest, seg.number)
	s.shrinkLocked()
}

// acquire opens a segment until release. It returns ErrNotFound for a recycled one, and ErrClosed after Close.
func (s *segments) acquire(number uint64) (*segment, error) {
	s.mu.Lock()
	if s.table == nil {
		s.mu.Unlock()
		return nil, ErrClosed
	}
	seg := s.table[number]
	if seg == nil {
		s.mu.Unlock()
		return nil, ErrNotFound
	}
	seg.refs++
	ready := seg.file != nil
	s.mu.Unlock()
	if ready {
		return seg, nil
	}
	var file vfs.File
	err := s.retryOnTooManyOpen(func() (err error) {
		file, err = s.fs.Open(s.path(number))
		return err
	})
	if err != nil {
		if s.release(seg) {
			return s.acquire(number) // returns ErrNotFound or ErrClosed
		}
		return nil, fmt.Errorf("journal: open segment %d: %w", number, err)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if seg.file != nil { // another reader was faster
		_ = file.Close()
		return seg, nil
	}
	seg.file = file
	s.open++
	s.shrinkLocked()
	return seg, nil
}

// shrinkLocked closes files that nobody reads until few enough are open.
func (s *segments) shrinkLocked() {
	if s.open <= maxOpen {
		return
	}
	for _, seg := range s.table {
		if seg.refs == 0 && seg.file != nil {
			s.closeLocked(seg)
			if s.open <= maxOpen/2 {
				return
			}
		}
	}
}

// retryOnTooManyOpen runs do. If too many files are open, it closes the idle ones and retries.
func (s *segments) retryOnTooManyOpen(do func() error) error {
	err := do()
	if !errors.Is(err, vfs.ErrTooManyOpen) {
		return err
	}
	s.mu.Lock()
	before := s.open
	for _, seg := range s.table {
		if seg.refs == 0 && seg.file != nil {
			s.closeLocked(seg)
		}
	}
	closed := s.open < before
	s.mu.Unlock()
	if closed {
		err = do()
	}
	return err
}

func (s *segments) closeLocked(seg *segment) {
	_ = seg.file.Close() // read only, or synced before
	seg.file = nil
	s.open--
}

// release gives a reference back, and reports whether the segment has left the table meanwhile.
func (s *segments) release(seg *segment) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	seg.refs--
	if seg.refs == 0 && seg.gone && seg.file != nil {
		s.closeLocked(seg)
	}
	return seg.gone
}

func (s *segments) isSealed(number uint64) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return number < s.newest
}

// isUnopenable says whether recovery could not open a segment.
func (s *segments) isUnopenable(number uint64) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	seg := s.table[number]
	return seg != nil && seg.unopenable
}

// numbers returns all segments, oldest first.
func (s *segments) numbers() []uint64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	ns := make([]uint64, 0, len(s.table))
	for n := range s.table {
		ns = append(ns, n)
	}
	slices.Sort(ns)
	return ns
}

// recycle removes a segment. A full-length file without readers becomes a spare. Any other is deleted, which does not
// disturb its readers.
func (s *segments) recycle(number uint64) error {
	keep, err := s.drop(number)
	if err != nil {
		return err
	}
	path, spare := s.path(number), filepath.Join(s.dir, spareName(number))
	keep = keep && s.fullLength(path) && s.fs.Rename(path, spare) == nil
	if !keep {
		err = s.fs.Remove(path)
	}
	if err != nil {
		s.restore(number)
		return fmt.Errorf("journal: recycle segment %d: %w", number, err)
	}
	err = s.removeSummary(number)
	// The rename must be durable before the file is overwritten.
	if err = errors.Join(err, s.retryOnTooManyOpen(func() error { return s.fs.SyncDir(s.dir) })); err != nil {
		if keep { // it cannot be reused, so free its space
			err = errors.Join(err, s.fs.Remove(spare))
		}
		return fmt.Errorf("journal: recycle segment %d: %w", number, err)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.removing, number)
	if keep {
		s.spares = append(s.spares, spare)
	}
	return nil
}

// reuse makes a segment of a spare. After a lack of space or descriptors it may be retried.
func (s *segments) reuse(spare, path string) (vfs.File, error) {
	if err := s.fs.Rename(spare, path); err != nil {
		if !errors.Is(err, fs.ErrNotExist) {
			s.keep(spare)
		}
		return nil, err
	}
	if err := s.fs.SyncDir(s.dir); err != nil {
		return nil, errors.Join(err, s.fs.Remove(path))
	}
	file, err := s.fs.Open(path)
	if err != nil {
		return nil, errors.Join(err, s.fs.Remove(path))
	}
	return file, nil
}

// oldest returns the oldest segment that a recovery might find.
func (s *segments) oldest() uint64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	oldest := noIndex
	for n := range s.table {
		oldest = min(oldest, n)
	}
	for n := range s.removing {
		oldest = min(oldest, n)
	}
	return oldest
}

// drop takes a segment out of the table and reports whether its file may be written again.
func (s *segments) drop(number uint64) (bool, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	seg := s.table[number]
	if seg == nil {
		return false, ErrNotFound
	}
	delete(s.table, number)
	s.removing[number] = struct{}{}
	seg.gone = true
	if seg.refs > 0 {
		return false, nil
	}
	if seg.file != nil {
		s.closeLocked(seg)
	}
	return len(s.spares) < maxSpares, nil
}

func (s *segments) fullLength(path string) bool {
	f, err := s.fs.Open(path)
	if err != nil {
		return false
	}
	size, err := f.Size()
	return f.Close() == nil && err == nil && size == s.size
}

// deleteSpares removes spare files until there are no more than keep.
func (s *segments) deleteSpares(keep int) (removed int, err error) {
	for {
		spare, ok := s.takeExcessSpare(keep)
		if !ok {
			return removed, nil
		}
		if err := s.fs.Remove(spare); err != nil && !errors.Is(err, fs.ErrNotExist) {
			s.keep(spare)
			return removed, fmt.Errorf("journal: remove a spare file: %w", err)
		}
		removed++
	}
}

// restore puts a segment whose file still exists back into the table.
func (s *segments) restore(number uint64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.table != nil {
		delete(s.removing, number)
		s.table[number] = &segment{number: number}
	}
}

func (s *segments) keep(spare string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.spares = append(s.spares, spare)
}

func (s *segments) takeSpare() (string, bool) { return s.takeExcessSpare(0) }

// takeExcessSpare takes a spare file off the list if there are more than keep.
func (s *segments) takeExcessSpare(keep int) (string, bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.spares) <= keep {
		return "", false
	}
	spare := s.spares[len(s.spares)-1]
	s.spares = s.spares[:len(s.spares)-1]
	return spare, true
}

// prepare creates a segment file with a durable name and allocated blocks, from a spare if there is one.
func (s *segments) prepare(number uint64) (file vfs.File, err error) {
	path := s.path(number)
	err = s.retryOnTooManyOpen(func() (err error) {
		for spare, ok := s.takeSpare(); ok; spare, ok = s.takeSpare() {
			if file, err = s.reuse(spare, path); !errors.Is(err, fs.ErrNotExist) { // an operator may have deleted the spare
				return err
			}
		}
		file, err = s.create(path, s.size)
		return err
	})
	return file, err
}

func (s *segments) create(path string, size int64) (vfs.File, error) {
	file, err := s.fs.Create(path)
	if err != nil {
		return nil, err
	}
	if err = file.Preallocate(size); err == nil {
		err = file.Sync()
	}
	if err == nil {
		err = s.fs.SyncDir(s.dir)
	}
	if err != nil {
		return nil, errors.Join(err, file.Close(), s.fs.Remove(path))
	}
	return file, nil
}

// closeAll closes all files; those in use close at their release. written is the stopped writer's segment, or nil.
func (s *segments) closeAll(written *segment) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if written != nil {
		written.refs--
	}
	var errs []error
	for _, seg := range s.table {
		seg.gone = true
		if seg.refs == 0 && seg.file != nil {
			errs = append(errs, seg.file.Close())
			seg.file = nil
		}
	}
	s.table = nil
	return errors.Join(errs...)
}

// discard removes a file if it exists.
func (s *segments) discard(path string) error {
	if err := s.fs.Remove(path); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("journal: remove %s: %w", path, err)
	}
	return nil
}
