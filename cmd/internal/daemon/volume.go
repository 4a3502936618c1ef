package daemon

import "log/slog"

// FromVolume is the source of a setting that was derived from the size of a bookie's volume.
const FromVolume = "the size of the volume"

// AcceptVolume logs the settings that were derived from the size of a volume. tooSmall is returned at a first start. A bookie
// that may have data only gets a warning, because its data must stay readable.
func AcceptVolume(log *slog.Logger, size int64, derived []string, tooSmall error, firstStart bool) error {
	if tooSmall != nil && firstStart {
		return tooSmall
	}
	if len(derived) > 0 {
		log.Info("fitting into a small volume", "volumeMiB", size>>20, "derived", derived)
	}
	if tooSmall != nil {
		log.Warn("once the disk is full, the bookie may stay read-only even after its data is deleted", "reason", tooSmall)
	}
	return nil
}
