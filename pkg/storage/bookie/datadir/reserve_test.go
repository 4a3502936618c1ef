package datadir

import (
	"errors"
	"log/slog"
	"testing"

	"geminga/pkg/storage/bookie/settings"
	"geminga/pkg/testkit/simdisk"
)

// What there is of a reserve does not pass for all of it: a process was killed while it made the file, or another size is wanted
// since.
func TestReserveIsWhole(t *testing.T) {
	disk := simdisk.NewMem()
	disk.SetCapacity(100 << 10)
	if err := disk.MkdirAll("/m"); err != nil {
		t.Fatal(err)
	}
	f, err := disk.Create("/m/" + ReserveFile)
	if err = errors.Join(err, f.Close()); err != nil {
		t.Fatal(err)
	}
	for _, size := range []int64{16 << 10, 32 << 10, 8 << 10, -1} {
		r := OpenReserve(&settings.Options{
			FS: disk, DataDir: "/m", Reserve: size, MinFreeSpace: 10 << 10,
		}, slog.New(slog.DiscardHandler))
		free, err := disk.FreeSpace("/m")
		if want := uint64(100<<10 - max(0, size)); free != want || err != nil || r.held != (size > 0) {
			t.Errorf("a reserve of %d bytes leaves %d free, want %d (%v); held %t", size, free, want, err, r.held)
		}
	}
}
