package replica

import (
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/hashicorp/raft"

	"geminga/pkg/storage/bookie/fault"
	"geminga/pkg/storage/bookie/groupstate"
	"geminga/pkg/storage/bookie/raftnode"
	"geminga/pkg/storage/bookie/reclaim"
	"geminga/pkg/sys/jobs"
)

// snapshotFactor bounds write amplification: the log must grow by this many times a snapshot's Cost.
const snapshotFactor = 8

// snapshotDue reports whether the log has grown enough or blocks a full follower, and how many entries it should keep.
func (g *Replica) snapshotDue(now time.Time) (trailing uint64, due bool) {
	if !g.Health.OK() {
		return 0, false
	}
	full := g.fullFollowers()
	newer, held := g.fullWait.due(now, g.Leads() && len(full) > 0, g.Store.Group.FirstIndex(), g.Store.Group.LastIndex())
	due = held || g.FSM.Bytes() > max(g.opts.SnapshotLogBytes, snapshotFactor*g.Snapshots.Cost())
	if !due {
		return 0, false
	}
	trailing = g.Store.Trailing(g.opts.TrailingLogBytes)
	if held {
		g.Transport.Lagging.Release(full, now)
		trailing = min(trailing, newer)
	}
	return trailing, true
}

// fullFollowerWait times the compaction of a log for a follower with a full disk. That follower cannot store the appends,
// so it never reaches the deletes behind them. Compaction makes raft send it a snapshot, which holds no entries.
type fullFollowerWait struct {
	since time.Time // zero if no follower is full
	last  uint64    // last log index at that time
}

// due reports whether to compact, and how many entries are younger than raftnode.FullFollowerGrace.
func (e *fullFollowerWait) due(now time.Time, full bool, first, last uint64) (newer uint64, due bool) {
	switch {
	case !full:
		*e = fullFollowerWait{}
		return 0, false
	case e.since.IsZero():
		*e = fullFollowerWait{now, last}
		return 0, false
	case now.Sub(e.since) < raftnode.FullFollowerGrace:
		return 0, false
	}
	newer, due = last-min(last, e.last), first > 0 && first <= e.last
	*e = fullFollowerWait{now, last}
	return newer, due
}

// Snapshot takes a snapshot and compacts the log. If ctx ends first, raft finishes it in the background.
func (g *Replica) Snapshot(ctx context.Context) error {
	return g.SnapshotKeeping(ctx, g.Store.Trailing(g.opts.TrailingLogBytes))
}

// SnapshotKeeping is Snapshot that keeps the last trailing entries in the log.
func (g *Replica) SnapshotKeeping(ctx context.Context, trailing uint64) error {
	began, bytes := time.Now(), g.FSM.Bytes()
	if err := g.ReloadConfig(func(c *raft.ReloadableConfig) { c.TrailingLogs = trailing }); err != nil {
		return err
	}
	done := make(chan error, 1)
	go func() { done <- g.Result(g.Raft.Snapshot()) }()
	var err error
	select {
	case err = <-done:
	case <-g.Stop:
		return fault.ErrStopped
	case <-ctx.Done():
		return ctx.Err()
	}
	switch {
	case errors.Is(err, raft.ErrNothingNewToSnapshot):
		return nil
	case errors.Is(err, raft.ErrRaftShutdown):
		return fault.ErrStopped
	case err != nil:
		g.FSM.SnapshotFailed(bytes)
		return fmt.Errorf("snapshot: %w", err)
	}
	newest, _ := g.Snapshots.Newest()
	g.deps.Metrics.Snapshots.Add(1)
	g.deps.Metrics.SnapshotBytes.Add(int(g.Snapshots.Cost()))
	g.Log.Info("took a snapshot", "group", g.ID, "index", newest.Index, "bytes", g.Snapshots.Cost(), "all", newest.Size,
		"log", g.Store.Group.FirstIndex(), "took", time.Since(began))
	return nil
}

// CompactDeleted compacts a log that holds many deleted entries, so that reclaim can free them.
func (g *Replica) CompactDeleted(ctx context.Context) error {
	h := reclaim.Holder{Group: g.Store.Group, View: g.FSM.View}
	dead, trailing := int64(0), g.Store.Trailing(g.opts.TrailingLogBytes)
	first, last := g.Store.Group.FirstIndex(), g.Store.Group.LastIndex()
	applied, needed, err := h.LiveBytes(max(first, 1))
	if err != nil {
		return err
	}
	for i := first; i > 0 && i+trailing <= last && i <= applied; i++ {
		if p, ok := g.Store.Group.PlaceOf(i); ok {
			dead += max(int64(p.Length)-needed.Of(i)-reclaim.RecordOverhead, 0)
		}
	}
	if dead <= g.opts.SnapshotLogBytes/2 {
		return nil
	}
	for range groupstate.SnapshotKept {
		if err := g.Snapshot(ctx); err != nil {
			return err
		}
	}
	return nil
}

// freshSnapshot opens a snapshot of everything committed, at index least or above. The barrier adds an entry, so retries
// get an idle group there too.
func (g *Replica) freshSnapshot(ctx context.Context, least uint64) (*raft.SnapshotMeta, io.ReadCloser, error) {
	if err := g.Verify(ctx); err != nil {
		return nil, nil, err
	}
	if _, err := g.Await(ctx, g.Barrier); err != nil {
		return nil, nil, err
	}
	if err := g.Snapshot(ctx); err != nil {
		return nil, nil, err
	}
	newest, _ := g.Snapshots.Newest()
	if newest.Index < least {
		return nil, nil, fmt.Errorf("the newest snapshot of group %d is of index %d, not %d", g.ID, newest.Index, least)
	}
	return g.Snapshots.Open(newest.ID)
}

// TakeSnapshots snapshots the replicas that are due, until ctx ends. It replaces raft's trigger, which counts entries instead of
// bytes.
func (set *Set) TakeSnapshots(ctx context.Context) {
	for jobs.Pause(ctx, time.Second) == nil {
		for _, g := range set.All() {
			trailing, due := g.snapshotDue(time.Now())
			if !due {
				continue
			}
			if err := g.SnapshotKeeping(ctx, trailing); err != nil && ctx.Err() == nil && !errors.Is(err, fault.ErrStopped) {
				g.Log.Warn("no snapshot could be taken; the log goes on growing", "group", g.ID, "error", err)
			}
		}
	}
}
