package bookie

import (
	"context"
	"errors"
	"fmt"
	"time"

	"geminga/pkg/bookie/fault"
	"geminga/pkg/bookie/reclaim"
	"geminga/pkg/bookie/replica"
	"geminga/pkg/ledger"
	"geminga/pkg/lifetime"
	"geminga/pkg/vfs"
)

// checkSpace makes the bookie read-only below MinFreeSpace, and writable again from MinFreeSpaceLwm on. Without the gap,
// writers would take each freed byte at once, and fill the disks of followers that reclaim more slowly.
func (b *Bookie) checkSpace() {
	dir, free, err := b.freeSpace()
	if err != nil {
		b.log.Debug("cannot read the free disk space; keeping the previous state", "error", err)
		return
	}
	b.room.Store(free - min(free, b.resumesAt()))
	least := b.opts.MinFreeSpace
	if b.readOnly.DiskFull.Load() {
		least = b.resumesAt()
	}
	low := free < least || b.reserve.Released()
	if low {
		b.removeSpares()
	}
	if b.readOnly.DiskFull.Swap(low) == low {
		return
	}
	if low {
		b.log.Warn("disk nearly full: no entries are taken, reads and deletes go on; make room or delete topics, it goes on by itself",
			"dir", dir, "free", free, "needed", b.resumesAt())
	} else {
		b.log.Info("disk has room again: entries are taken", "dir", dir, "free", free)
	}
}

// resumesAt is the free space from which a full bookie takes entries again.
func (b *Bookie) resumesAt() uint64 { return b.opts.MinFreeSpaceLwm + b.reserve.Missing() }

// removeSpares deletes the journal's spare segments, so that reclaimed space becomes free.
func (b *Bookie) removeSpares() {
	n, err := b.journal.Shed()
	switch {
	case err != nil:
		b.log.Warn("cannot remove spare files of the journal", "error", err)
	case n > 0:
		b.log.Debug("removed spare files of the journal", "files", n)
	}
}

// freeSpace returns the directory with the least free space, and that space.
func (b *Bookie) freeSpace() (dir string, free uint64, err error) {
	dir = b.opts.DataDir
	free, err = b.opts.FS.FreeSpace(dir)
	look := func(fs vfs.FS, at string) {
		n, lerr := fs.FreeSpace(at)
		if err = errors.Join(err, lerr); n < free {
			dir, free = at, n
		}
	}
	look(b.opts.FS, b.opts.Journal.Dir)
	if b.meta() != nil {
		look(vfs.Disk{}, b.opts.MetadataDir)
	}
	return dir, free, err
}

// takeSnapshots snapshots the groups that are due. It replaces raft's trigger, which counts entries instead of bytes.
func (b *Bookie) takeSnapshots() {
	for lifetime.Pause(b.ctx, replica.SnapshotInterval) == nil {
		for _, g := range b.groups.All() {
			trailing, due := g.SnapshotDue(time.Now())
			if !due {
				continue
			}
			if err := g.SnapshotKeeping(b.ctx, trailing); err != nil && b.ctx.Err() == nil && !errors.Is(err, fault.ErrStopped) {
				b.log.Warn("no snapshot could be taken; the log goes on growing", "group", g.ID, "error", err)
			}
		}
	}
}

const (
	// fullDiskReclaim is the reclaim interval while the disk is full.
	fullDiskReclaim = time.Second
	// idleReclaim is the interval without known changes. Set.Changes misses refetched records and some removed replicas.
	idleReclaim = time.Hour
)

// reclaim frees the space of deleted ledgers until the bookie closes.
func (b *Bookie) reclaim() {
	seen, thorough, last, done := uint64(0), false, time.Now(), time.Time{}
	for lifetime.Pause(b.ctx, min(b.opts.ReclaimInterval, fullDiskReclaim)) == nil {
		full := b.readOnly.DiskFull.Load()
		if !full && time.Since(last) < b.opts.ReclaimInterval {
			continue
		}
		last = time.Now()
		now := b.groups.Changes()
		if now == seen && (thorough || !full) && last.Sub(done) < idleReclaim {
			continue // nothing was deleted or compacted
		}
		if err := b.reclaimOnce(b.ctx, full); err != nil {
			if b.ctx.Err() == nil {
				b.log.Warn("cannot reclaim all space of deleted ledgers; retrying", "error", err)
			}
			continue
		}
		seen, thorough, done = now, full, last
	}
}

// reclaimOnce runs one round. A hurried one also compacts fuller segments.
func (b *Bookie) reclaimOnce(ctx context.Context, hurried bool) error {
	began := time.Now()
	s := &reclaim.Sweeper{
		Journal: b.journal, FS: b.opts.FS, Dir: b.opts.Journal.Dir, Rate: b.opts.ReclaimBytesPerSecond,
		LiveRatio: reclaim.LiveRatio, Batch: min(reclaim.BatchBytes, b.opts.Journal.SegmentSize/reclaim.BatchesPerSegment),
	}
	if hurried {
		s.LiveRatio = reclaim.FullDiskLiveRatio
	}
	var holders []reclaim.Holder
	var errs []error
	for _, id := range b.journal.Groups() {
		h := reclaim.Holder{Group: b.journal.Group(id)}
		if g := b.groups.Get(ledger.GroupID(id)); g != nil {
			h.View, h.Repair = g.FSM.View, g.Filler.Repair
			if err := g.CompactDeleted(ctx); err != nil {
				errs = append(errs, fmt.Errorf("snapshot of group %d: %w", id, err))
			}
		}
		holders = append(holders, h)
	}
	done, err := s.Sweep(ctx, holders)
	b.metrics.ReclaimedSegments.Add(done.Segments)
	b.metrics.CopiedBytes.Add(int(done.Copied))
	if done.Segments > 0 {
		b.log.Info("reclaimed disk space", "segments", done.Segments, "copied", done.Copied, "records", done.Released, "took", time.Since(began))
	}
	return errors.Join(append(errs, err)...)
}
