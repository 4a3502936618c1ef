package datadir

import (
	"errors"
	"log/slog"
	"path/filepath"
	"sync"
	"sync/atomic"

	"geminga/pkg/bookie/settings"
	"geminga/pkg/vfs"
)

// ReserveFile in the data directory holds space.
const ReserveFile = "reserve"

// Reserve is a file that takes up space, so that there is some to be had when a disk is full. The ledgers stop taking
// entries long before that (MinFreeSpace), but others may fill the disk. The log of the metadata group, in bbolt, has no space
// of its own to write to, and a journal that is opened begins a new segment. It is given up when bbolt meets a full disk, or
// when a bookie starts on one, and taken again when there is room. It helps what is on the disk of the data directory.
//
//	held ──a start, or what raft cannot go on without, met a full disk──▶ given up ──room for it and MinFreeSpace──▶ held
//
// While it is given up, what takes lasting space is neither back-filled nor, if its group can do without (raftnode.FullDiskFilter), stored:
// what is left is for the next start, and for what gives space back.
type Reserve struct {
	fs    vfs.FS
	dir   string
	Size  int64  // 0: there is none
	spare uint64 // what has to be free beside it before it is taken
	log   *slog.Logger

	Released atomic.Bool // given up, and no room for it yet

	mu   sync.Mutex
	Held bool
}

// OpenReserve finds the reserve of an earlier run or takes one. A disk that is full right now gets it back at once.
func OpenReserve(o *settings.Options, log *slog.Logger) *Reserve {
	r := &Reserve{fs: o.FS, dir: o.DataDir, Size: max(0, o.Reserve), spare: o.MinFreeSpace, log: log}
	r.Held = r.whole()
	if free, err := r.fs.FreeSpace(r.dir); err == nil && free < uint64(r.Size) {
		r.Release()
	}
	r.Released.Store(!r.Held && r.Size > 0) // given up by an earlier run, if not now, and used perhaps
	r.Take()
	return r
}

// whole reports whether an earlier run left a reserve of the full size. It removes one that is too small or no longer wanted.
func (r *Reserve) whole() bool {
	f, err := r.fs.Open(r.path())
	if err != nil {
		return false
	}
	size, err := f.Size()
	_ = f.Close() // nothing was written
	if err != nil || r.Size > 0 && size >= r.Size {
		return true
	}
	if err := r.fs.Remove(r.path()); err != nil {
		r.log.Warn("cannot remove what there is of the reserved space", "file", r.path(), "error", err)
	}
	return false
}

func (r *Reserve) path() string { return filepath.Join(r.dir, ReserveFile) }

// Release gives the space up. It returns whether there was any. Where so much is free that it would be taken again at once, it is
// another disk that is full: the journal and the metadata may have their own.
func (r *Reserve) Release() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	if !r.Held {
		return false
	}
	if free, err := r.fs.FreeSpace(r.dir); err == nil && free >= uint64(r.Size)+r.spare {
		return false
	}
	if err := r.fs.Remove(r.path()); err != nil {
		r.log.Error("cannot give up the reserved space", "file", r.path(), "error", err)
		return false
	}
	r.Held = false
	r.Released.Store(true)
	r.log.Warn("disk is full: the reserved space is given up", "bytes", r.Size)
	return true
}

// Take makes the reserve if it is not there and there is room for it.
func (r *Reserve) Take() {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.Held || r.Size == 0 {
		return
	}
	free, err := r.fs.FreeSpace(r.dir)
	if err != nil || free < uint64(r.Size)+r.spare {
		return
	}
	err = r.make()
	r.Released.Store(errors.Is(err, vfs.ErrNoSpace)) // somebody was faster
	if err != nil {
		r.log.Warn("cannot reserve space", "file", r.path(), "error", err)
		return
	}
	r.Held = true
}

// Missing is what the reserve takes when there is room again: others are not to have that first.
func (r *Reserve) Missing() uint64 {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.Held {
		return 0
	}
	return uint64(r.Size)
}

func (r *Reserve) make() error {
	f, err := r.fs.Create(r.path())
	if err != nil {
		return err
	}
	err = f.Preallocate(r.Size)
	if err == nil {
		err = f.Sync()
	}
	if err = errors.Join(err, f.Close()); err != nil {
		return errors.Join(err, r.fs.Remove(r.path()))
	}
	return nil
}

// leastSpace is what proposals of the metadata leave over of a reserve: it is for what raft itself has to write.
const leastSpace = 4 << 20

// Exhausted reports whether the reserve is given up and nearly used up.
func (r *Reserve) Exhausted() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.Held || r.Size == 0 {
		return false
	}
	free, err := r.fs.FreeSpace(r.dir)
	return err == nil && free < uint64(min(leastSpace, r.Size/4))
}

// ReadOnly reports whether the groups that this bookie leads take entries.
type ReadOnly struct {
	DiskFull   atomic.Bool // the disk is nearly full
	ByOperator atomic.Bool // an operator wants it so
}

// Refuses reports whether either reason holds.
func (i *ReadOnly) Refuses() bool { return i.DiskFull.Load() || i.ByOperator.Load() }
