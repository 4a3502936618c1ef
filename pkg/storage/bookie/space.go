package bookie

import (
	"errors"
	"fmt"
	"sync/atomic"

	"geminga/pkg/storage/bookie/metagroup"
	"geminga/pkg/storage/bookie/replica"
	"geminga/pkg/storage/vfs"
)

// Disk is the file system of one of a bookie's directories.
type Disk struct {
	Use  string `json:"use"` // data, journal or metadata
	Dir  string `json:"dir"`
	Size uint64 `json:"sizeBytes"`
	Free uint64 `json:"freeBytes"`
}

// Disks returns the space of each directory, where it can be read. Several may share a file system.
func (b *Bookie) Disks() (disks []Disk) {
	for _, d := range b.disks.dirs() {
		size, sizeErr := d.fs.TotalSpace(d.path)
		if free, err := d.fs.FreeSpace(d.path); err == nil && sizeErr == nil {
			disks = append(disks, Disk{d.use, d.path, size, free})
		}
	}
	return disks
}

// DiskFull is nil unless the bookie refuses entries for lack of space. The error says how much it needs.
func (b *Bookie) DiskFull() error {
	if !b.readOnly.DiskFull.Load() {
		return nil
	}
	dir, free, err := b.disks.leastFree()
	if err != nil {
		return fmt.Errorf("the disk of bookie %s was nearly full, and its free space cannot be read: %w", b.self.BookieID, err)
	}
	return fmt.Errorf("the disk of bookie %s is nearly full and takes no entries: %s has %d MiB free; make room or delete topics, "+
		"it goes on by itself at %d MiB",
		b.self.BookieID, dir, free>>20, b.disks.resumesAt()>>20)
}

// diskMonitor makes the bookie read-only below MinFreeSpace, and writable again from MinFreeSpaceLwm on. Without the gap,
// writers would take each freed byte at once, and fill the disks of followers that reclaim more slowly.
type diskMonitor struct {
	replica.Deps
	meta func() *metagroup.Group // nil: the metadata directory is not in use
	room atomic.Uint64           // free bytes above resumesAt
}

func (m *diskMonitor) check() {
	dir, free, err := m.leastFree()
	if err != nil {
		m.Log.Debug("cannot read the free disk space; keeping the previous state", "error", err)
		return
	}
	m.room.Store(free - min(free, m.resumesAt()))
	least := m.Opts.MinFreeSpace
	if m.ReadOnly.DiskFull.Load() {
		least = m.resumesAt()
	}
	low := free < least || m.Reserve.Released()
	if low { // reclaimed space is not free while the journal keeps it as spare segments
		if n, err := m.Journal.DeleteSpares(); err != nil {
			m.Log.Warn("cannot remove spare files of the journal", "error", err)
		} else if n > 0 {
			m.Log.Debug("removed spare files of the journal", "files", n)
		}
	}
	switch was := m.ReadOnly.DiskFull.Swap(low); {
	case low && !was:
		m.Log.Warn("disk nearly full: no entries are taken, reads and deletes go on; make room or delete topics, it goes on by itself",
			"dir", dir, "free", free, "needed", m.resumesAt())
	case was && !low:
		m.Log.Info("disk has room again: entries are taken", "dir", dir, "free", free)
	}
}

// resumesAt is the free space from which a full bookie takes entries again.
func (m *diskMonitor) resumesAt() uint64 { return m.Opts.MinFreeSpaceLwm + m.Reserve.Missing() }

type directory struct {
	use, path string
	fs        vfs.FS
}

func (m *diskMonitor) dirs() []directory {
	dirs := []directory{{"data", m.Opts.DataDir, m.Opts.FS}, {"journal", m.Opts.Journal.Dir, m.Opts.FS}}
	if m.meta() != nil {
		dirs = append(dirs, directory{"metadata", m.Opts.MetadataDir, vfs.Disk{}})
	}
	return dirs
}

func (m *diskMonitor) leastFree() (dir string, free uint64, err error) {
	for i, d := range m.dirs() {
		n, dirErr := d.fs.FreeSpace(d.path)
		err = errors.Join(err, dirErr)
		if i == 0 || n < free {
			dir, free = d.path, n
		}
	}
	return dir, free, err
}
