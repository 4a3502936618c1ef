package journal

import (
	"crypto/rand"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"path/filepath"
	"slices"

	"geminga/pkg/vfs"
)

// restore locks the directory and rebuilds the groups from what is in it.
func (j *Journal) restore() error {
	o := &j.opts
	if err := o.FS.MkdirAll(o.Dir); err != nil {
		return fmt.Errorf("journal: make %s: %w", o.Dir, err)
	}
	lock, err := o.FS.Lock(filepath.Join(o.Dir, lockName))
	if err != nil {
		return fmt.Errorf("journal: %w", err)
	}
	j.lock = lock
	files, spares, err := j.survey()
	if err != nil {
		return err
	}
	if err := j.dropSummaries(files); err != nil {
		return err
	}
	for _, name := range spares {
		if err := j.keepSpare(filepath.Join(o.Dir, name)); err != nil {
			return err
		}
	}
	if files, err = j.dropUnused(files); err != nil {
		return err
	}
	if err := j.replaceLost(files); err != nil {
		return err
	}
	if len(files) == 0 { // spares of an earlier journal could be valid under the same segment numbers
		if _, err := j.segs.shed(0); err != nil {
			return err
		}
	}
	if err := j.identify(files); err != nil {
		return err
	}
	return j.replay(files, watch{sealed: j.prep.keep})
}

// dropSummaries removes the summaries of all segments not in files.
func (j *Journal) dropSummaries(files []*file) error {
	names, err := j.opts.FS.List(j.opts.Dir)
	if err != nil {
		return fmt.Errorf("journal: list %s: %w", j.opts.Dir, err)
	}
	for _, name := range names {
		number, ok := parseName(name, summarySuffix)
		if !ok || slices.ContainsFunc(files, func(f *file) bool { return f.number == number }) {
			continue
		}
		if err := j.discard(filepath.Join(j.opts.Dir, name)); err != nil {
			return err
		}
	}
	return nil
}

// survey finds the segments and their headers, oldest first, and the names of the spares. It changes nothing.
func (j *Journal) survey() (files []*file, spares []string, err error) {
	names, err := j.opts.FS.List(j.opts.Dir)
	if err != nil {
		return nil, nil, fmt.Errorf("journal: list %s: %w", j.opts.Dir, err)
	}
	for _, name := range names {
		if number, ok := parseName(name, segmentSuffix); ok {
			f, err := j.inspect(number)
			if err != nil {
				return nil, nil, err
			}
			files = append(files, f)
		} else if _, ok := parseName(name, spareSuffix); ok {
			spares = append(spares, name)
		} else if _, ok := parseName(name, summarySuffix); !ok && name != lockName {
			j.opts.Logger.Warn("journal directory holds something else", "dir", j.opts.Dir, "name", name)
		}
	}
	if number := lostNewest(files, names); number > 0 && j.opts.SyncData {
		files = append(files, &file{number: number, gone: true})
	}
	slices.SortFunc(files, func(a, b *file) int { return int(int64(a.number) - int64(b.number)) })
	return files, spares, nil
}

// lostNewest returns the number of a sealed newest segment whose file is gone, as after fsck, or 0. The evidence is a
// summary with no valid segment after it, which recycling never leaves.
func lostNewest(files []*file, names []string) uint64 {
	newest := uint64(0)
	for _, name := range names {
		if number, ok := parseName(name, summarySuffix); ok {
			newest = max(newest, number)
		}
	}
	for _, f := range files {
		if f.number == newest || f.number > newest && f.valid {
			return 0
		}
	}
	if len(files) == 0 { // there is no journal
		return 0
	}
	return newest
}

// replaceLost creates an empty file for a lost segment, so that later starts see the loss until a head records it.
func (j *Journal) replaceLost(files []*file) error {
	for _, f := range files {
		if !f.gone {
			continue
		}
		handle, err := j.segs.create(j.segs.path(f.number), 0)
		if err == nil {
			err = handle.Close()
		}
		if err != nil {
			return fmt.Errorf("journal: replace segment %d, which is gone: %w", f.number, err)
		}
	}
	return nil
}

// open opens a segment to read it.
func (j *Journal) open(number uint64) (f vfs.File, err error) {
	err = j.patience.read(func() (err error) {
		f, err = j.opts.FS.Open(j.segs.path(number))
		return err
	})
	return f, err
}

// inspect reads the header of a segment.
func (j *Journal) inspect(number uint64) (*file, error) {
	f := &file{number: number}
	handle, err := j.open(number)
	if errors.Is(err, vfs.ErrUnreadable) {
		f.unopenable = true
		return f, nil
	}
	if err != nil {
		return nil, fmt.Errorf("journal: open segment %d: %w", number, err)
	}
	defer handle.Close()
	if f.size, err = handle.Size(); err != nil {
		return nil, fmt.Errorf("journal: segment %d: %w", number, err)
	}
	if f.size > 1<<32 {
		return nil, fmt.Errorf("%w: segment %d has %d bytes", ErrForeign, number, f.size)
	}
	b := make([]byte, segmentHeaderLen)
	err = j.patience.read(func() error {
		_, err := handle.ReadAt(b, 0)
		return err
	})
	if err != nil && !errors.Is(err, io.EOF) && !errors.Is(err, vfs.ErrUnreadable) {
		return nil, fmt.Errorf("journal: read segment %d: %w", number, err)
	}
	f.valid, err = f.header.parse(b, number)
	return f, err
}

// keepSpare takes a recycled file over, or removes it if it does not fit.
func (j *Journal) keepSpare(path string) error {
	if len(j.segs.spares) < maxSpares && j.segs.fullLength(path) {
		j.segs.spares = append(j.segs.spares, path)
		return nil
	}
	return j.discard(path)
}

func (j *Journal) discard(path string) error {
	if err := j.opts.FS.Remove(path); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("journal: remove %s: %w", path, err)
	}
	return nil
}

// dropUnused removes the unused segments at the end. Creating the next segment syncs the directory.
func (j *Journal) dropUnused(files []*file) ([]*file, error) {
	used, err := j.used(files)
	if err != nil || used == len(files) {
		return files, err
	}
	for i := len(files) - 1; i >= used; i-- {
		if err := j.putAside(files[i]); err != nil {
			return nil, err
		}
	}
	return files[:used], nil
}

// used returns how many files were in use. The rest were only prepared, or have a torn head, and hold nothing acknowledged.
//
// A used segment with a damaged header is recognized by a batch after its head, by a summary, or by a missing predecessor,
// which is recycled only once this head is durable.
func (j *Journal) used(files []*file) (int, error) {
	n := len(files)
	for ; n > 0 && !files[n-1].valid; n-- {
		f := files[n-1]
		if used, err := j.inUse(f); err != nil || used {
			return n, err
		}
		follows := f.number == 1 || n > 1 && files[n-2].number == f.number-1
		if !follows {
			return n, &CorruptError{0, 0, f.number, 0, "header of the newest segment, and the one before is gone", nil}
		}
	}
	return n, nil
}

// inUse reports whether a segment without a valid header has a batch behind its head, or was ended.
func (j *Journal) inUse(f *file) (bool, error) {
	if f.unopenable { // its size is unknown, even if it opens now
		return j.unreadableNewest(f, vfs.ErrUnreadable)
	}
	if j.opts.SyncData {
		if ended, err := j.segs.hasSummary(f.number, &j.patience); err != nil || ended {
			return ended, err
		}
	}
	handle, err := j.open(f.number)
	if err != nil {
		return false, fmt.Errorf("journal: open segment %d: %w", f.number, err)
	}
	defer handle.Close()
	var s scanner
	device := &holedFile{File: handle, patience: &j.patience} // a recycled file may have lain unread for years
	s.reset(device, f.number, f.size)
	for off := int64(segmentHeaderLen); ; off += sectorSize {
		h, at, ok, err := s.next(off, 0)
		if err != nil {
			return false, err
		}
		if hidden := device.whole(0, holeSize); !ok && hidden != nil {
			return j.unreadableNewest(f, hidden)
		}
		if !ok || h.flags&flagHead == 0 {
			return ok, nil
		}
		off = at
	}
}

// unreadableNewest handles an unreadable newest segment, which may hold the latest writes.
func (j *Journal) unreadableNewest(f *file, why error) (bool, error) {
	if j.opts.LoseEnd {
		return true, nil
	}
	return false, &CorruptError{0, 0, f.number, 0, "header of the newest segment, and what may be behind it", why}
}

// putAside makes a spare of a file that was never begun.
func (j *Journal) putAside(f *file) error {
	path := j.segs.path(f.number)
	if f.size != j.opts.SegmentSize || len(j.segs.spares) >= maxSpares {
		return j.discard(path)
	}
	spare := filepath.Join(j.opts.Dir, spareName(f.number))
	if err := j.opts.FS.Rename(path, spare); err != nil {
		return fmt.Errorf("journal: put %s aside: %w", path, err)
	}
	j.segs.spares = append(j.segs.spares, spare)
	return nil
}

// identify checks that all segments have the same journal id, Options.ID if set.
func (j *Journal) identify(files []*file) error {
	j.id = j.opts.ID
	for _, f := range files {
		switch {
		case !f.valid:
		case j.id == 0:
			j.id = f.header.id
		case j.id != f.header.id:
			return fmt.Errorf("%w: segment %d belongs to journal %016x, not %016x", ErrForeign, f.number, f.header.id, j.id)
		}
	}
	for j.id == 0 {
		var b [8]byte
		if _, err := rand.Read(b[:]); err != nil {
			return fmt.Errorf("journal: draw an id: %w", err)
		}
		j.id = binary.LittleEndian.Uint64(b[:])
	}
	return nil
}

// replay reads all segments, each once from front to back, and leaves the writer where they end.
func (j *Journal) replay(files []*file, w watch) error {
	r := &replay{groups: j.groups, new: j.newGroup, suspects: map[uint32]*suspicion{}, watch: w, loseEnd: j.opts.LoseEnd}
	for i, f := range files {
		var b bounds
		if i+1 < len(files) {
			next := files[i+1]
			b.sealed = true
			if next.valid && next.number == f.number+1 {
				b.last = next.header.first - 1
			}
		} else {
			var err error
			if b.least, err = j.leastBatch(f); err != nil {
				return err
			}
		}
		j.segs.add(&segment{number: f.number, unopenable: f.unopenable})
		if err := j.replayFile(r, f, b); err != nil {
			return err
		}
	}
	r.finish()
	j.w.batch, j.w.groups, j.unsure = r.batch+1, r.before, r.unseen != 0
	j.old = oldSegment{number: r.prev, last: r.last, end: r.end, ended: r.ended, damaged: r.damage > 0, lost: r.endLost}
	if r.endLost { // skip more batch numbers than fit, so that the loss shows even if the next head is damaged
		j.w.batch += uint64(r.size / sectorSize)
	}
	if r.clean {
		j.old.sum = &r.sum
	}
	if r.damage > 0 {
		j.metrics.damaged(int64(r.damage))
		j.opts.Logger.Error("journal is damaged", "dir", j.opts.Dir, "places", r.damage, "first", r.first)
	}
	return nil
}

// leastBatch returns a batch number that the newest segment reached, according to its summary.
func (j *Journal) leastBatch(f *file) (uint64, error) {
	if f.valid || !j.opts.SyncData {
		return j.segs.sealedUpTo(f, &j.patience)
	}
	if ended, err := j.segs.hasSummary(f.number, &j.patience); err != nil || !ended {
		return 0, err
	}
	return 1, nil // enough: without the header all groups are suspect
}

func (j *Journal) replayFile(r *replay, f *file, b bounds) error {
	if f.valid && b.sealed {
		sum, err := j.segs.readSummary(f.number, &f.header)
		if err != nil {
			j.opts.Logger.Warn("journal reads a segment whose summary it cannot read", "err", err)
		}
		if sum != nil && sum.fits(f, b) {
			return r.summarised(f, sum)
		}
	}
	if f.gone || f.unopenable {
		return r.withoutFile(f, b)
	}
	handle, err := j.open(f.number)
	if err != nil {
		return fmt.Errorf("journal: open segment %d: %w", f.number, err)
	}
	r.device = &holedFile{File: handle, patience: &j.patience}
	r.reset(r.device, f.number, f.size)
	err = r.segment(f, b)
	if cerr := handle.Close(); err == nil {
		err = cerr
	}
	if err == nil && r.clean && b.sealed && r.ended && r.watch.sealed != nil {
		r.watch.sealed(sealed{f.number, r.sum.whole()})
	}
	return err
}

// withoutFile replays a missing or unopenable segment as an empty one.
func (r *replay) withoutFile(f *file, b bounds) error {
	r.device = &holedFile{}
	r.reset(r.device, f.number, 0)
	err := r.segment(f, b)
	if f.unopenable && !b.sealed {
		r.endLost, r.size = true, maxSegmentSize
	}
	return err
}

// begin syncs the recovered data, which may be only in the page cache, and starts a new segment. It leaves a lost end
// untouched until then, or the next recovery would take it for a clean one.
func (j *Journal) begin() error {
	if j.old.number > 0 && !j.old.lost {
		if err := j.withOld(j.sealOld); err != nil {
			return err
		}
		if err := j.trimOld(); err != nil {
			return err
		}
	}
	groups := j.allGroups()
	head, number := headSize(groups), j.old.number+1
	size := max(j.opts.SegmentSize, head+2*sectorSize)
	handle, err := j.nextFile(number, size)
	full := errors.Is(err, ErrNoSpace) && j.old.number > 0 // a new journal fails instead
	if full {
		handle, size, err = j.smallFile(number, head+2*sectorSize)
	}
	if err != nil {
		return err
	}
	if j.old.sum != nil { // only now, because it takes space
		j.prep.summarise(sealed{j.old.number, j.old.sum.whole()})
		j.old.sum = nil
	}
	err = j.enter(number, handle, size, groups, head)
	if errors.Is(err, ErrNoSpace) {
		return errors.Join(err, handle.Close())
	}
	if err == nil && j.old.lost {
		return j.trimOld()
	}
	if err != nil || !full || j.old.damaged {
		return err
	}
	return j.recycleEmpty()
}

// recycleEmpty frees empty segments, or repeated starts would use up a full disk. A failure only wastes space.
func (j *Journal) recycleEmpty() error {
	j.arm("recycle")
	for _, n := range j.Segments() {
		if err := j.Recycle(n); err != nil && !errors.Is(err, ErrInUse) {
			j.opts.Logger.Warn("journal cannot give back a segment", "segment", n, "err", err)
		}
	}
	return j.disarm(nil)
}

// smallFile creates a segment on a full disk, with half of the free space so that the next start has some too. It tries
// smaller sizes, since a quota may allow less, and last deletes summaries.
func (j *Journal) smallFile(number uint64, least int64) (vfs.File, int64, error) {
	free, err := j.opts.FS.FreeSpace(j.opts.Dir)
	if err != nil {
		return nil, 0, fmt.Errorf("journal: %w", err)
	}
	size := max(least, min(int64(free/2), j.opts.SegmentSize)&^(sectorSize-1))
	j.arm("allocate a segment")
	file, err := j.segs.create(j.segs.path(number), size)
	for size > least && errors.Is(err, vfs.ErrNoSpace) {
		size = max(least, size/2&^(sectorSize-1))
		file, err = j.segs.create(j.segs.path(number), size)
	}
	if errors.Is(err, vfs.ErrNoSpace) && j.dropSummaries(j.neededSummaries()) == nil {
		file, err = j.segs.create(j.segs.path(number), size)
	}
	if errors.Is(err, vfs.ErrNoSpace) {
		return nil, 0, errors.Join(j.disarm(nil), fmt.Errorf("%w: %d bytes for a start: %w", ErrNoSpace, size, err))
	}
	return file, size, j.disarm(err)
}

// neededSummaries returns the old segment if its summary must stay, as the only evidence of a lost end.
func (j *Journal) neededSummaries() []*file {
	if !j.old.lost {
		return nil
	}
	return []*file{{number: j.old.number}}
}

// trimOld durably frees the unused end of the old segment, which a full disk needs for the next one. A failure only wastes
// space. It skips a segment that recovery could not open.
func (j *Journal) trimOld() error {
	if j.segs.isUnopenable(j.old.number) {
		return nil
	}
	j.arm("trim a segment")
	trim := func(f vfs.File) error {
		if err := f.Truncate(j.old.end); err != nil {
			return err
		}
		return f.SyncData()
	}
	if err := j.withOld(trim); err != nil {
		j.opts.Logger.Warn("journal cannot trim a segment", "segment", j.old.number, "err", err)
	}
	return j.disarm(nil)
}

// sealOld ends and syncs the old segment. It rewrites the last batch, which after a failed sync may be only in the page
// cache. The end mark is a separate write, because it asserts that everything before it is durable.
func (j *Journal) sealOld(f vfs.File) error {
	old := &j.old
	from := old.last
	if from == segmentHeaderLen {
		from = 0 // the segment header is part of the first write
	}
	buf := vfs.Aligned(int(old.end - from))
	_, err := f.ReadAt(buf, from)
	switch {
	case errors.Is(err, vfs.ErrUnreadable) && old.ended: // so it is damaged, and in no cache
		return nil
	case errors.Is(err, vfs.ErrUnreadable):
		return j.markOld(f)
	case err != nil && !errors.Is(err, io.EOF): // its padding may be cut off
		return err
	}
	var mark []byte
	if old.ended {
		n := len(buf) - sectorSize
		buf, mark = buf[:n], buf[n:]
		old.end -= sectorSize
	}
	if err := j.writeSync(f, buf, from, true); err != nil {
		return err
	}
	if !old.ended {
		return j.markOld(f)
	}
	if err := j.writeSync(f, mark, old.end, true); err != nil {
		return err
	}
	old.end += sectorSize
	return nil
}

// markOld writes the old segment's end mark. It tolerates a failure, as on the bad sector that ended the last process: the
// next segment's header also tells where this one ends.
func (j *Journal) markOld(f vfs.File) error {
	old, groups, sum := &j.old, j.w.groups, j.old.sum
	if sum == nil {
		sum = new(summary)
	}
	mark := j.endMark(seedOf(old.number), sum, old.end)
	j.arm("write")
	err := j.write(f, mark, old.end)
	if err == nil {
		err = f.SyncData()
	}
	if err == nil {
		old.end += sectorSize
	} else {
		j.opts.Logger.Warn("journal cannot mark the end of a segment", "segment", old.number, "offset", old.end, "err", err)
		j.w.batch, j.w.groups, old.sum = j.w.batch-1, groups, nil
	}
	return j.disarm(nil)
}

func (j *Journal) withOld(do func(vfs.File) error) error {
	seg, err := j.segs.acquire(j.old.number)
	if err != nil {
		return err
	}
	defer j.segs.release(seg)
	if err := do(seg.file); err != nil {
		return fmt.Errorf("journal: segment %d: %w", j.old.number, err)
	}
	return nil
}
