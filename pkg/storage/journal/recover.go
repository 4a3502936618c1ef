package journal

import (
	"crypto/rand"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"slices"

	"geminga/pkg/storage/vfs"
)

// recovery reads a locked directory into segs and groups, and finds out where the writer goes on.
type recovery struct {
	opts    *Options
	metrics *metrics
	segs    *segments
	groups  *groupSet
	retries retryBudget

	id   uint64 // of the journal
	old  oldSegment
	next writePosition // only batch and before
}

// restore tidies the directory and rebuilds the groups. It passes the summaries that were missing to keep.
func (rc *recovery) restore(keep func(sealedSummary)) error {
	files, spares, err := rc.survey()
	if err != nil {
		return err
	}
	if err := rc.segs.dropSummaries(files); err != nil {
		return err
	}
	for _, name := range spares {
		if err := rc.keepSpare(filepath.Join(rc.opts.Dir, name)); err != nil {
			return err
		}
	}
	if files, err = rc.dropUnused(files); err != nil {
		return err
	}
	if err := rc.replaceLost(files); err != nil {
		return err
	}
	if len(files) == 0 { // spares of an earlier journal could be valid under the same segment numbers
		if _, err := rc.segs.deleteSpares(0); err != nil {
			return err
		}
	}
	if err := rc.identify(files); err != nil {
		return err
	}
	return rc.replay(files, replayHooks{sealed: keep})
}

// survey finds the segments and their headers, oldest first, and the names of the spares. It changes nothing.
func (rc *recovery) survey() (files []*file, spares []string, err error) {
	names, err := rc.opts.FS.List(rc.opts.Dir)
	if err != nil {
		return nil, nil, fmt.Errorf("journal: list %s: %w", rc.opts.Dir, err)
	}
	for _, name := range names {
		if number, ok := parseName(name, segmentSuffix); ok {
			f, err := rc.inspect(number)
			if err != nil {
				return nil, nil, err
			}
			files = append(files, f)
		} else if _, ok := parseName(name, spareSuffix); ok {
			spares = append(spares, name)
		} else if _, ok := parseName(name, summarySuffix); !ok && name != lockName {
			rc.opts.Logger.Warn("journal directory holds something else", "dir", rc.opts.Dir, "name", name)
		}
	}
	if number := lostNewest(files, names); number > 0 && rc.opts.SyncData {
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
func (rc *recovery) replaceLost(files []*file) error {
	for _, f := range files {
		if !f.gone {
			continue
		}
		handle, err := rc.segs.create(rc.segs.path(f.number), 0)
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
func (rc *recovery) open(number uint64) (f vfs.File, err error) {
	err = rc.retries.read(func() (err error) {
		f, err = rc.opts.FS.Open(rc.segs.path(number))
		return err
	})
	return f, err
}

// inspect reads the header of a segment.
func (rc *recovery) inspect(number uint64) (*file, error) {
	f := &file{number: number}
	handle, err := rc.open(number)
	if errors.Is(err, vfs.ErrUnreadable) {
		f.unopenable = true
		return f, nil
	}
	if err != nil {
		return nil, fmt.Errorf("journal: open segment %d: %w", number, err)
	}
	defer handle.Close()
	f.size, err = handle.Size()
	if err != nil {
		return nil, fmt.Errorf("journal: segment %d: %w", number, err)
	}
	if f.size > 1<<32 {
		return nil, fmt.Errorf("%w: segment %d has %d bytes", ErrForeign, number, f.size)
	}
	b := make([]byte, segmentHeaderLen)
	err = rc.retries.read(func() error {
		_, err := handle.ReadAt(b, 0)
		return err
	})
	if err != nil && !errors.Is(err, io.EOF) && !errors.Is(err, vfs.ErrUnreadable) {
		return nil, fmt.Errorf("journal: read segment %d: %w", number, err)
	}
	f.valid, err = f.header.parse(b, number)
	return f, err
}

// keepSpare adopts a recycled file, or removes it if it does not fit.
func (rc *recovery) keepSpare(path string) error {
	if len(rc.segs.spares) < maxSpares && rc.segs.fullLength(path) {
		rc.segs.spares = append(rc.segs.spares, path)
		return nil
	}
	return rc.segs.discard(path)
}

// dropUnused removes the unused segments at the end. Creating the next segment syncs the directory.
func (rc *recovery) dropUnused(files []*file) ([]*file, error) {
	used, err := rc.used(files)
	if err != nil || used == len(files) {
		return files, err
	}
	for i := len(files) - 1; i >= used; i-- {
		if err := rc.makeSpare(files[i]); err != nil {
			return nil, err
		}
	}
	return files[:used], nil
}

// used returns how many files were in use. The rest were only prepared, or have a torn head, and hold nothing acknowledged.
//
// A used segment with a damaged header is recognized by a batch after its head, by a summary, or by a missing predecessor,
// which is recycled only once this head is durable.
func (rc *recovery) used(files []*file) (int, error) {
	n := len(files)
	for ; n > 0 && !files[n-1].valid; n-- {
		f := files[n-1]
		if used, err := rc.inUse(f); err != nil || used {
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
func (rc *recovery) inUse(f *file) (bool, error) {
	if f.unopenable { // its size is unknown, even if it opens now
		return rc.unreadableNewest(f, vfs.ErrUnreadable)
	}
	if rc.opts.SyncData {
		if ended, err := rc.segs.hasSummary(f.number, &rc.retries); err != nil || ended {
			return ended, err
		}
	}
	handle, err := rc.open(f.number)
	if err != nil {
		return false, fmt.Errorf("journal: open segment %d: %w", f.number, err)
	}
	defer handle.Close()
	var s scanner
	device := &holedFile{File: handle, retries: &rc.retries} // a recycled file may have lain unread for years
	s.reset(device, f.number, f.size)
	for off := int64(segmentHeaderLen); ; off += sectorSize {
		h, at, ok, err := s.next(off, 0)
		if err != nil {
			return false, err
		}
		if hidden := device.checkReadable(0, holeSize); !ok && hidden != nil {
			return rc.unreadableNewest(f, hidden)
		}
		if !ok || h.flags&flagHead == 0 {
			return ok, nil
		}
		off = at
	}
}

// unreadableNewest handles an unreadable newest segment, which may hold the latest writes.
func (rc *recovery) unreadableNewest(f *file, why error) (bool, error) {
	if rc.opts.LoseEnd {
		return true, nil
	}
	return false, &CorruptError{0, 0, f.number, 0, "header of the newest segment, and what may be behind it", why}
}

// makeSpare turns a prepared but unused segment into a spare.
func (rc *recovery) makeSpare(f *file) error {
	path := rc.segs.path(f.number)
	if f.size != rc.opts.SegmentSize || len(rc.segs.spares) >= maxSpares {
		return rc.segs.discard(path)
	}
	spare := filepath.Join(rc.opts.Dir, spareName(f.number))
	if err := rc.opts.FS.Rename(path, spare); err != nil {
		return fmt.Errorf("journal: put %s aside: %w", path, err)
	}
	rc.segs.spares = append(rc.segs.spares, spare)
	return nil
}

// identify checks that all segments have the same journal id, Options.ID if set.
func (rc *recovery) identify(files []*file) error {
	rc.id = rc.opts.ID
	for _, f := range files {
		switch {
		case !f.valid:
		case rc.id == 0:
			rc.id = f.header.id
		case rc.id != f.header.id:
			return fmt.Errorf("%w: segment %d belongs to journal %016x, not %016x", ErrForeign, f.number, f.header.id, rc.id)
		}
	}
	for rc.id == 0 {
		var b [8]byte
		if _, err := rand.Read(b[:]); err != nil {
			return fmt.Errorf("journal: draw an id: %w", err)
		}
		rc.id = binary.LittleEndian.Uint64(b[:])
	}
	return nil
}

// replay reads all segments, each once from front to back, and notes where they end.
func (rc *recovery) replay(files []*file, w replayHooks) error {
	r := &replay{
		groups: rc.groups.byID, new: rc.groups.newGroup, suspects: map[uint32]*suspicion{}, hooks: w, loseEnd: rc.opts.LoseEnd,
	}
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
			b.least, err = rc.leastBatch(f)
			if err != nil {
				return err
			}
		}
		rc.segs.add(&segment{number: f.number, unopenable: f.unopenable})
		if err := rc.replayFile(r, f, b); err != nil {
			return err
		}
	}
	r.finish()
	rc.next.batch, rc.next.before, rc.groups.unsure = r.batch+1, r.before, r.unseen != 0
	rc.old = oldSegment{number: r.prev, last: r.last, end: r.end, ended: r.ended, damaged: r.damage > 0, lost: r.endLost}
	if r.endLost { // skip more batch numbers than fit, so that the loss shows even if the next head is damaged
		rc.next.batch += uint64(r.size / sectorSize)
	}
	if r.clean {
		rc.old.sum = &r.sum
	}
	if r.damage > 0 {
		rc.metrics.damaged(int64(r.damage))
		rc.opts.Logger.Error("journal is damaged", "dir", rc.opts.Dir, "places", r.damage, "first", r.first)
	}
	return nil
}

// leastBatch returns a batch number that the newest segment reached, according to its summary.
func (rc *recovery) leastBatch(f *file) (uint64, error) {
	if f.valid || !rc.opts.SyncData {
		return rc.segs.sealedUpTo(f, &rc.retries)
	}
	if ended, err := rc.segs.hasSummary(f.number, &rc.retries); err != nil || !ended {
		return 0, err
	}
	return 1, nil // enough: without the header all groups are suspect
}

func (rc *recovery) replayFile(r *replay, f *file, b bounds) error {
	if f.valid && b.sealed {
		sum, err := rc.segs.readSummary(f.number, &f.header)
		if err != nil {
			rc.opts.Logger.Warn("journal reads a segment whose summary it cannot read", "err", err)
		}
		if sum != nil && sum.fits(f, b) {
			return r.summarised(f, sum)
		}
	}
	if f.gone || f.unopenable {
		return r.withoutFile(f, b)
	}
	handle, err := rc.open(f.number)
	if err != nil {
		return fmt.Errorf("journal: open segment %d: %w", f.number, err)
	}
	r.device = &holedFile{File: handle, retries: &rc.retries}
	r.reset(r.device, f.number, f.size)
	err = r.segment(f, b)
	cerr := handle.Close()
	if err == nil {
		err = cerr
	}
	if err == nil && r.clean && b.sealed && r.ended && r.hooks.sealed != nil {
		r.hooks.sealed(sealedSummary{f.number, r.sum.whole()})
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
