package bookied

import (
	"errors"
	"fmt"
	"log/slog"

	"geminga/cmd/internal/daemon"
	"geminga/cmd/internal/settings"
	"geminga/pkg/storage/bookie/datadir"
	"geminga/pkg/storage/vfs"
)

// fitVolume lowers the sizes that are not set, so that the bookie fits into a volume of so many bytes.
func (c *config) fitVolume(set *settings.Set, volume int64) {
	o := c.bookieOptions("")
	sizes := o.SizesFor(volume)
	set.Lower("journalMaxSizeMB", sizes.Segment, daemon.FromVolume)
	set.Lower("minFreeSpaceMB", sizes.MinFree, daemon.FromVolume)
	set.Lower("ledgerGroupSnapshotLogSizeMB", sizes.Log, daemon.FromVolume)
	set.Lower("ledgerGroupTrailingLogSizeMB", sizes.Log, daemon.FromVolume)
	c.volume, c.fromVolume = volume, set.Lowered(daemon.FromVolume)
}

// fit applies the memory limit, and refuses a first start on a volume that is too small.
func (c *config) fit(log *slog.Logger, disk vfs.FS, data string) error {
	c.memory = daemon.FindMemory()
	o := c.bookieOptions(data)
	c.memory.Apply(log, []string{
		fmt.Sprintf("journal buffer=%dMiB", o.Journal.TailSize>>20), fmt.Sprintf("queue of each group=%dMiB", o.MaxQueueBytes>>20),
	})
	_, begun, unknown := datadir.ReadJournalID(disk, data)
	tooSmall := o.CheckVolume(c.volume)
	if tooSmall != nil {
		tooSmall = errors.Join(fmt.Errorf("%s: %w", data, tooSmall), errSizeSettings)
	}
	return daemon.AcceptVolume(log, c.volume, c.fromVolume, tooSmall, !begun && unknown == nil)
}

var errSizeSettings = errors.New("if you have set minFreeSpaceMB, minFreeSpaceLwmMB, reservedSpaceMB, journalMaxSizeMB or the " +
	"sizes of the ledger groups' logs, lower or remove those settings")
