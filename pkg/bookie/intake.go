package bookie

import (
	"encoding/json"
	"errors"
	"sync/atomic"

	"geminga/pkg/metadata"
	"geminga/pkg/vfs"
)

// intake says whether the groups that this bookie leads take entries.
type intake struct {
	full    atomic.Bool // the disk is nearly full
	ordered atomic.Bool // an operator wants it so
}

func (i *intake) refuses() bool { return i.full.Load() || i.ordered.Load() }

// checkSpace stops taking entries before the disk is full, and goes on by itself when there is room again:
//
//	       MinFreeSpace        MinFreeSpaceLwm
//	refuses ───┼─── as before ───┼─── takes        free space ──▶
//
// Between the marks it does what it did, or each byte that is given back would be taken at once by whoever asks first, at
// the leader that notices first, and the disks of its followers, which may be behind in giving space back, would fill.
func (b *Bookie) checkSpace() {
	dir, free, err := b.freeSpace()
	if err != nil {
		b.log.Debug("free space is not known; what held before holds on", "error", err)
		return
	}
	least := b.opts.MinFreeSpace
	if b.intake.full.Load() {
		least = b.resumesAt()
	}
	low := free < least || b.reserve.short.Load()
	if low {
		b.shed()
	}
	if b.intake.full.Swap(low) == low {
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
func (b *Bookie) resumesAt() uint64 { return b.opts.MinFreeSpaceLwm + b.reserve.missing() }

// shed has the journal keep less for itself: what reclaim gave back has to become free space.
func (b *Bookie) shed() {
	n, err := b.journal.Shed()
	switch {
	case err != nil:
		b.log.Warn("cannot remove spare files of the journal", "error", err)
	case n > 0:
		b.log.Debug("removed spare files of the journal", "files", n)
	}
}

// freeSpace is that of the fullest disk, should the journal or the metadata have one of their own, and which directory is on it.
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

// obey follows what operators order of this bookie, until it closes.
func (b *Bookie) obey() {
	key := metadata.BookieModeKey(b.self.bookieID)
	b.client.watch(b.ctx, metadata.BookieModesPrefix, func(items map[string]metadata.Item) {
		var mode metadata.BookieMode
		if it, ok := items[key]; ok {
			if err := json.Unmarshal(it.Value, &mode); err != nil {
				b.log.Error("cannot read what is ordered of this bookie; what held before holds on", "key", key, "error", err)
				return
			}
		}
		if b.intake.ordered.Swap(mode.ReadOnly) != mode.ReadOnly {
			b.log.Info("ordered to take no entries, or to take them again", "readOnly", mode.ReadOnly)
		}
		if b.leaving.Swap(mode.Decommission) != mode.Decommission {
			b.log.Info("ordered to move all replicas away, or to stay", "decommission", mode.Decommission)
		}
	})
}
