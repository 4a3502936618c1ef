package subscription

import (
	"errors"
	"log/slog"

	"geminga/pkg/log/logerror"
	"geminga/pkg/storage/ledger"
	"geminga/pkg/sys/executor"
)

// cursorReader tracks a dispatcher's reads and retries after failures. At most one read ahead and one replay are in flight.
// The read ahead may wait at the end of the log for ever, so a replay does not wait for it.
type cursorReader struct {
	log               *slog.Logger
	onAhead, onReplay func([]ledger.Entry, error)

	ahead     bool              // a read ahead is in flight
	replaying []ledger.Position // of the replay in flight; empty: none

	// generation rises when the reads in flight are no longer wanted, because the cursor was rewound or another consumer
	// became active. Results of an older generation are stale.
	generation                        uint64
	aheadGeneration, replayGeneration uint64

	failures  int
	retry     executor.OneShot // while it runs, no read starts
	entrySize movingAverage
}

func (r *cursorReader) replayInFlight() bool { return len(r.replaying) > 0 }

func (r *cursorReader) readAhead(c logCursor, limits ledger.Limits) {
	r.ahead, r.aheadGeneration = true, r.generation
	c.Read(limits, r.onAhead)
}

func (r *cursorReader) readAt(c logCursor, positions []ledger.Position) {
	r.replaying, r.replayGeneration = positions, r.generation
	c.ReadAt(positions, r.onReplay)
}

// replayLimit converts limits to a number of entries, by the recent entry size: ReadAt takes no limit of bytes.
func (r *cursorReader) replayLimit(want ledger.Limits, o *Options) int {
	if r.entrySize.value == 0 {
		return min(want.Entries, o.DispatcherMaxReadBatchSize)
	}
	return min(want.Entries, max(1, int(float64(want.Bytes)/r.entrySize.value)))
}

func (r *cursorReader) endReadAhead() (stale bool) {
	r.ahead = false
	return r.aheadGeneration != r.generation
}

// endReplay returns the positions that were asked for. They are valid until the next replay starts.
func (r *cursorReader) endReplay() (asked []ledger.Position, stale bool) {
	asked, r.replaying = r.replaying, r.replaying[:0]
	return asked, r.replayGeneration != r.generation
}

// succeeded reports that err is nil. Otherwise it starts the retry timer, whose delay doubles with each failure.
func (r *cursorReader) succeeded(err error, o *Options) bool {
	switch {
	case err == nil:
		r.failures = 0
	case errors.Is(err, logerror.ErrClosed) || errors.Is(err, ledger.ErrShutdown):
		r.log.Debug("reads have ended", "error", err)
		r.retry.Start(o.ReadRetryMax)
	default:
		delay := min(o.ReadRetryMin<<min(r.failures, 20), o.ReadRetryMax)
		r.log.Warn("read failed, will be tried again", "error", err, "after", delay)
		if !r.retry.Running() {
			r.retry.Start(delay)
		}
		r.failures++
	}
	return err == nil
}

// invalidate makes the reads in flight stale, and cancels a retry.
func (r *cursorReader) invalidate(c logCursor) {
	r.generation++
	r.cancelWaiting(c)
	r.retry.Stop()
}

// cancelWaiting cancels a read ahead that waits for new entries.
func (r *cursorReader) cancelWaiting(c logCursor) {
	if r.ahead && c.CancelRead() {
		r.ahead = false
	}
}
