package bookie

import (
	"errors"
	"fmt"
	"log/slog"
	"path/filepath"
	"sync"
	"sync/atomic"

	"github.com/hashicorp/raft"

	"geminga/pkg/journal"
	"geminga/pkg/vfs"
)

// reserveFile, in the data directory, holds space.
const reserveFile = "reserve"

// reserve is a file that takes up space, so that there is some to be had when a disk is full. The ledgers stop taking
// entries long before that (MinFreeSpace), but others may fill the disk. The log of the metadata group, in bbolt, has no space
// of its own to write to, and a journal that is opened begins a new segment. It is given up when bbolt meets a full disk, or
// when a bookie starts on one, and taken again when there is room. It helps what is on the disk of the data directory.
//
//	held ──a start, or what raft cannot go on without, met a full disk──▶ given up ──room for it and MinFreeSpace──▶ held
//
// While it is given up, what takes lasting space is neither back-filled nor, if its group can do without (thrift), stored:
// what is left is for the next start, and for what gives space back.
type reserve struct {
	fs    vfs.FS
	dir   string
	size  int64  // 0: there is none
	spare uint64 // what has to be free beside it before it is taken
	log   *slog.Logger

	short atomic.Bool // given up, and no room for it yet

	mu   sync.Mutex
	held bool
}

// openReserve finds the reserve of an earlier run or takes one. A disk that is full right now gets it back at once.
func openReserve(o *Options, log *slog.Logger) *reserve {
	r := &reserve{fs: o.FS, dir: o.DataDir, size: max(0, o.Reserve), spare: o.MinFreeSpace, log: log}
	r.held = r.whole()
	if free, err := r.fs.FreeSpace(r.dir); err == nil && free < uint64(r.size) {
		r.release()
	}
	r.short.Store(!r.held && r.size > 0) // given up by an earlier run, if not now, and used perhaps
	r.take()
	return r
}

// whole says whether the reserve of an earlier run is there. What is smaller is removed, or it would never be more: a process was killed
// while it made the file, or an operator wants another size since, or none.
func (r *reserve) whole() bool {
	f, err := r.fs.Open(r.path())
	if err != nil {
		return false
	}
	size, err := f.Size()
	_ = f.Close() // nothing was written
	if err != nil || r.size > 0 && size >= r.size {
		return true
	}
	if err := r.fs.Remove(r.path()); err != nil {
		r.log.Warn("cannot remove what there is of the reserved space", "file", r.path(), "error", err)
	}
	return false
}

func (r *reserve) path() string { return filepath.Join(r.dir, reserveFile) }

// release gives the space up. It returns whether there was any. Where so much is free that it would be taken again at once, it is
// another disk that is full: the journal and the metadata may have their own.
func (r *reserve) release() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	if !r.held {
		return false
	}
	if free, err := r.fs.FreeSpace(r.dir); err == nil && free >= uint64(r.size)+r.spare {
		return false
	}
	if err := r.fs.Remove(r.path()); err != nil {
		r.log.Error("cannot give up the reserved space", "file", r.path(), "error", err)
		return false
	}
	r.held = false
	r.short.Store(true)
	r.log.Warn("disk is full: the reserved space is given up", "bytes", r.size)
	return true
}

// take makes the reserve if it is not there and there is room for it.
func (r *reserve) take() {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.held || r.size == 0 {
		return
	}
	free, err := r.fs.FreeSpace(r.dir)
	if err != nil || free < uint64(r.size)+r.spare {
		return
	}
	err = r.make()
	r.short.Store(errors.Is(err, vfs.ErrNoSpace)) // somebody was faster
	if err != nil {
		r.log.Warn("cannot reserve space", "file", r.path(), "error", err)
		return
	}
	r.held = true
}

// missing is what the reserve takes when there is room again: others are not to have that first.
func (r *reserve) missing() uint64 {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.held {
		return 0
	}
	return uint64(r.size)
}

func (r *reserve) make() error {
	f, err := r.fs.Create(r.path())
	if err != nil {
		return err
	}
	err = f.Preallocate(r.size)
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

// exhausted says whether the reserve is given up and nearly used up.
func (r *reserve) exhausted() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.held || r.size == 0 {
		return false
	}
	free, err := r.fs.FreeSpace(r.dir)
	return err == nil && free < uint64(min(leastSpace, r.size/4))
}

// reservedStore gives the reserve up when a write finds the disk full, and tries once more. If that does not help it says
// so in the journal's way: nothing was written, and it may pass.
type reservedStore struct {
	store
	reserve *reserve
}

// StoreLog implements raft.LogStore.
func (s reservedStore) StoreLog(log *raft.Log) error { return s.StoreLogs([]*raft.Log{log}) }

// StoreLogs implements raft.LogStore.
func (s reservedStore) StoreLogs(logs []*raft.Log) error {
	return s.write(func() error { return s.store.StoreLogs(logs) })
}

// DeleteRange implements raft.LogStore.
func (s reservedStore) DeleteRange(lo, hi uint64) error {
	return s.write(func() error { return s.store.DeleteRange(lo, hi) })
}

// Set implements raft.StableStore.
func (s reservedStore) Set(key, val []byte) error {
	return s.write(func() error { return s.store.Set(key, val) })
}

// SetUint64 implements raft.StableStore.
func (s reservedStore) SetUint64(key []byte, val uint64) error {
	return s.write(func() error { return s.store.SetUint64(key, val) })
}

func (s reservedStore) write(f func() error) error {
	err := f()
	if foundNoSpace(err) && s.reserve.release() {
		err = f()
	}
	if foundNoSpace(err) {
		return fmt.Errorf("%w: %w", journal.ErrNoSpace, err)
	}
	return err
}
