package settings

import (
	"strings"
	"testing"
)

func fitted(volume int64, groupsPerBookie int) *Options {
	o := &Options{LedgerGroupsPerBookie: groupsPerBookie}
	sizes := o.SizesFor(volume)
	o.Journal.SegmentSize, o.MinFreeSpace = int64(sizes.Segment)<<20, uint64(sizes.MinFree)<<20
	o.SnapshotLogBytes, o.TrailingLogBytes = int64(sizes.Log)<<20, int64(sizes.Log)<<20
	return o
}

func TestAnEmptyBookieNeedsLessThanHalfOfItsVolume(t *testing.T) {
	for volume := int64(512 << 20); volume < 64<<30; volume += volume / 50 {
		for _, groups := range []int{1, 8} {
			if err := fitted(volume, groups).CheckVolume(volume / 2); err != nil {
				t.Fatalf("%d MiB, %d groups: %v", volume>>20, groups, err)
			}
		}
	}
	if err := fitted(128<<20, 1).CheckVolume(128 << 20); err != nil {
		t.Error(err)
	}
}

func TestLargeAndUnknownVolumesGetTheDefaults(t *testing.T) {
	var o Options
	o.EnsureDefaults()
	want := DiskSizes{int(o.Journal.SegmentSize >> 20), int(o.MinFreeSpace >> 20), int(o.TrailingLogBytes >> 20)}
	for _, volume := range []int64{0, 3 << 30, 1 << 60} {
		if got := o.SizesFor(volume); got != want {
			t.Errorf("%d: %+v, want %+v", volume, got, want)
		}
	}
}

func TestASmallVolumeIsToldWhatItNeeds(t *testing.T) {
	if err := new(Options).CheckVolume(800 << 20); err == nil || !strings.Contains(err.Error(), "needs 1232 MiB") {
		t.Errorf("with the default sizes: %v", err)
	}
	if err := fitted(64<<20, 1).CheckVolume(64 << 20); err == nil {
		t.Error("64 MiB are accepted")
	}
}
