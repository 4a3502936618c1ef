package datadir

import (
	"errors"
	"log/slog"
	"path/filepath"
	"sync"
	"sync/atomic"

	"geminga/pkg/storage/bookie/settings"
	"geminga/pkg/storage/vfs"
)

// ReserveFile is the name of the Reserve in the data directory.
const ReserveFile = "reserve"

// Reserve is a ballast file on the disk of the data directory, for when other programs fill that disk. It is released when
// a start or an essential Raft write finds no space, and taken again once it fits beside MinFreeSpace.
//
// While it is released, backfill pauses and replicas store only what their group cannot commit without them
// (raftnode.FullDiskFilter). That leaves space for the next start and for reclaim.
type Reserve struct {
	fs    vfs.FS
	dir   string
	Size  int64  // 0: disabled
	spare uint64 // must stay free beside the reserve
	log   *slog.Logger

	released atomic.Bool

	mu   sync.Mutex
	held bool
}

// OpenReserve finds or creates the reserve. If the disk is full, it releases it at once.
func OpenReserve(o *settings.Options, log *slog.Logger) *Reserve {
	r := &Reserve{fs: o.FS, dir: o.DataDir, Size: max(0, o.Reserve), spare: o.MinFreeSpace, log: log}
	r.held = r.exists()
	if free, err := r.fs.FreeSpace(r.dir); err == nil && free < uint64(r.Size) {
		r.Release()
	}
	r.released.Store(!r.held && r.Size > 0) // an earlier run may have released it
	r.Take()
	return r
}

// exists reports whether a reserve of the full size exists. It shortens one that is too large, and removes one that is
// too small or disabled.
func (r *Reserve) exists() bool {
	f, err := r.fs.Open(r.path())
	if err != nil {
		return false
	}
	size, err := f.Size()
	if err == nil && r.Size > 0 && size > r.Size {
		if err := f.Truncate(r.Size); err != nil {
			r.log.Warn("cannot shorten the reserve file", "file", r.path(), "error", err)
		}
	}
	_ = f.Close() // it has no content
	if err != nil || r.Size > 0 && size >= r.Size {
		return true
	}
	if err := r.fs.Remove(r.path()); err != nil {
		r.log.Warn("cannot remove the old reserve file", "file", r.path(), "error", err)
	}
	return false
}

func (r *Reserve) path() string { return filepath.Join(r.dir, ReserveFile) }

// Release deletes the reserve and reports whether that freed space. It does nothing if this disk has room: the journal and
// the metadata may be on others.
func (r *Reserve) Release() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	if !r.held {
		return false
	}
	if free, err := r.fs.FreeSpace(r.dir); err == nil && free >= uint64(r.Size)+r.spare {
		return false
	}
	if err := r.fs.Remove(r.path()); err != nil {
		r.log.Error("cannot release the reserved space", "file", r.path(), "error", err)
		return false
	}
	r.held = false
	r.released.Store(true)
	r.log.Warn("disk is full: the reserved space is given up", "bytes", r.Size)
	return true
}

// Take makes the reserve if it is not there and there is room for it.
func (r *Reserve) Take() {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.held || r.Size == 0 {
		return
	}
	free, err := r.fs.FreeSpace(r.dir)
	if err != nil || free < uint64(r.Size)+r.spare {
		return
	}
	err = r.create()
	r.released.Store(errors.Is(err, vfs.ErrNoSpace)) // the disk filled up meanwhile
	if err != nil {
		r.log.Warn("cannot reserve space", "file", r.path(), "error", err)
		return
	}
	r.held = true
}

// Released reports whether the reserve is released and not yet taken again. It takes no lock.
func (r *Reserve) Released() bool { return r.released.Load() }

// Missing returns the bytes needed to take the reserve again.
func (r *Reserve) Missing() uint64 {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.held {
		return 0
	}
	return uint64(r.Size)
}

func (r *Reserve) create() error {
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

// leastSpace is the part of a released reserve that metadata commits leave for raft's own writes.
const leastSpace = 4 << 20

// Exhausted reports whether the reserve is released and its space nearly used up.
func (r *Reserve) Exhausted() bool {
	if r.Missing() == 0 {
		return false
	}
	free, err := r.fs.FreeSpace(r.dir)
	return err == nil && free < uint64(min(leastSpace, r.Size/4))
}

// ReadOnly holds the reasons why a bookie refuses new entries.
type ReadOnly struct {
	DiskFull   atomic.Bool
	ByOperator atomic.Bool
}

// Refuses reports whether either reason holds.
func (i *ReadOnly) Refuses() bool { return i.DiskFull.Load() || i.ByOperator.Load() }
