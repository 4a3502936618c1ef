package host

import (
	"context"
	"fmt"
	"strconv"
	"time"

	"golang.org/x/sys/unix"
)

// Disk is the file of a block device's counters. Without one, as on tmpfs, nothing is ever discarded.
type Disk string

// DiskOf returns the device that holds dir.
func DiskOf(dir string) Disk {
	var s unix.Stat_t
	if unix.Stat(dir, &s) != nil {
		return ""
	}
	device := uint64(s.Dev) //nolint:unconvert // narrower on macOS
	return Disk(fmt.Sprintf("/sys/dev/block/%d:%d/stat", unix.Major(device), unix.Minor(device)))
}

// DiscardedMiB counts the deleted data that the device has been told to free. Synced writes can wait behind that.
func (d Disk) DiscardedMiB() float64 {
	sectors, _ := strconv.ParseFloat(find(string(d), `^\s*(?:\d+\s+){13}(\d+)`), 64)
	return sectors / 2048
}

// Flushes counts the requests to empty the device's cache. Syncs that come together share one.
func (d Disk) Flushes() float64 {
	n, _ := strconv.ParseFloat(find(string(d), `^\s*(?:\d+\s+){15}(\d+)`), 64)
	return n
}

// Settle waits until the device has stopped discarding, for five seconds at most.
func (d Disk) Settle(ctx context.Context) { settle(ctx, d.DiscardedMiB) }

func settle(ctx context.Context, discardedMiB func() float64) {
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	for before, now := 0.0, discardedMiB(); now-before >= 1 && ctx.Err() == nil; before, now = now, discardedMiB() {
		time.Sleep(150 * time.Millisecond)
	}
}
