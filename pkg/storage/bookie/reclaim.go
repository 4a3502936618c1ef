package bookie

import (
	"context"
	"errors"
	"fmt"
	"time"

	"geminga/pkg/storage/bookie/reclaim"
	"geminga/pkg/storage/bookie/replica"
	"geminga/pkg/storage/ledger"
	"geminga/pkg/sys/jobs"
)

const (
	// fullDiskReclaim is the reclaim interval while the disk is full.
	fullDiskReclaim = time.Second
	// idleReclaim is the interval without known changes. Set.Changes misses refetched records and some removed replicas.
	idleReclaim = time.Hour
)

// reclaimer frees the space of deleted ledgers, as BookKeeper's garbage collector does.
type reclaimer struct {
	replica.Deps
	groups *replica.Set
}

func (r *reclaimer) run(ctx context.Context) {
	seen, thorough, last, done := uint64(0), false, time.Now(), time.Time{}
	for jobs.Pause(ctx, min(r.Opts.ReclaimInterval, fullDiskReclaim)) == nil {
		full := r.ReadOnly.DiskFull.Load()
		if !full && time.Since(last) < r.Opts.ReclaimInterval {
			continue
		}
		last = time.Now()
		now := r.groups.Changes()
		if now == seen && (thorough || !full) && last.Sub(done) < idleReclaim {
			continue // nothing was deleted or compacted
		}
		if err := r.runOnce(ctx, full); err != nil {
			if ctx.Err() == nil {
				r.Log.Warn("cannot reclaim all space of deleted ledgers; retrying", "error", err)
			}
			continue
		}
		seen, thorough, done = now, full, last
	}
}

// runOnce runs one round. On a full disk it also compacts fuller segments.
func (r *reclaimer) runOnce(ctx context.Context, diskFull bool) error {
	began := time.Now()
	s := &reclaim.Sweeper{
		Journal: r.Journal, FS: r.Opts.FS, Dir: r.Opts.Journal.Dir, Rate: r.Opts.ReclaimBytesPerSecond,
		LiveRatio: reclaim.LiveRatio, Batch: min(reclaim.BatchBytes, r.Opts.Journal.SegmentSize/reclaim.BatchesPerSegment),
	}
	if diskFull {
		s.LiveRatio = reclaim.FullDiskLiveRatio
	}
	var holders []reclaim.Holder
	var errs []error
	for _, id := range r.Journal.Groups() {
		h := reclaim.Holder{Group: r.Journal.Group(id)}
		if g := r.groups.Get(ledger.GroupID(id)); g != nil {
			h.View, h.Repair = g.FSM.View, g.Backfiller.Repair
			if err := g.CompactDeleted(ctx); err != nil {
				errs = append(errs, fmt.Errorf("snapshot of group %d: %w", id, err))
			}
		}
		holders = append(holders, h)
	}
	done, err := s.Sweep(ctx, holders)
	r.Metrics.ReclaimedSegments.Add(done.Segments)
	r.Metrics.CopiedBytes.Add(int(done.Copied))
	if done.Segments > 0 {
		r.Log.Info("reclaimed disk space", "segments", done.Segments, "copied", done.Copied, "records", done.Released,
			"took", time.Since(began))
	}
	return errors.Join(append(errs, err)...)
}
