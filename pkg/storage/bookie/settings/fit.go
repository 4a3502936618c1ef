package settings

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"geminga/pkg/storage/vfs"
)

// FitMemory lowers the sizes of a bookie's buffers, where they are not set, so that they fit into a heap of so many bytes.
// 0 means no limit.
func (o *Options) FitMemory(heap int64) {
	if heap == 0 {
		return
	}
	SetDefault(&o.Journal.TailSize, int(min(max(heap>>20/8, 2), 32))<<20)
	SetDefault(&o.MaxQueueBytes, int(min(max(heap>>20/8/int64(o.groups()), 2), 32))<<20)
}

// groups is the number of ledger groups of which a bookie holds a replica, on average.
func (o *Options) groups() int {
	return cmp.Or(o.LedgerGroupsPerBookie, 1) * cmp.Or(o.ReplicationFactor, 3)
}

// VolumeSize returns the size of the smaller file system of the data and the journal, or 0 if that is unknown. The directories need
// not exist yet.
func (o *Options) VolumeSize() (size int64) {
	for _, dir := range []string{o.DataDir, cmp.Or(o.Journal.Dir, o.DataDir)} {
		n, err := vfs.Disk{}.TotalSpace(dir)
		for errors.Is(err, os.ErrNotExist) && dir != filepath.Dir(dir) {
			dir = filepath.Dir(dir)
			n, err = vfs.Disk{}.TotalSpace(dir)
		}
		if err == nil && n > 0 && (size == 0 || int64(n) < size) {
			size = int64(n)
		}
	}
	return size
}

// DiskSizes are the options that decide how much space a bookie needs besides that of its entries, in MiB.
type DiskSizes struct {
	Segment, MinFree int
	Log              int // SnapshotLogBytes and TrailingLogBytes
}

// SizesFor returns sizes with which an empty bookie needs less than half of a volume. From 3 GiB on, and for an unknown volume,
// they are the defaults.
func (o *Options) SizesFor(volume int64) DiskSizes {
	mib := int(min(cmp.Or(volume>>20, 1<<30), 1<<30))
	segment := min(max(mib/24&^3, 4), 128) // in steps, because the size of some file systems varies
	return DiskSizes{Segment: segment, MinFree: max(2*segment, 16), Log: min(max(mib/16/o.groups(), 1), 64)}
}

// CheckVolume returns an error if a bookie could stay read-only on a volume even after all its ledgers are deleted.
func (o *Options) CheckVolume(volume int64) error {
	const (
		segments = 3        // the open one, the next, and a spare
		others   = 32 << 20 // the metadata, and some entries
	)
	full := *o
	full.EnsureDefaults()
	logs := int64(o.groups()) * (max(full.TrailingLogBytes, 0) + full.SnapshotLogBytes/2)
	journal, reserve := segments*full.Journal.SegmentSize+logs, max(full.Reserve, 0)
	need := int64(full.MinFreeSpaceLwm) + reserve + journal + others
	if volume == 0 || volume >= need {
		return nil
	}
	return fmt.Errorf("the volume is too small: a bookie has %d MiB of it, and needs %d MiB (%d to keep free, %d as a reserve, "+
		"%d for the journal and %d for the rest); give it a larger volume",
		volume>>20, need>>20, full.MinFreeSpaceLwm>>20, reserve>>20, journal>>20, others>>20)
}
