package replica

import (
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/hashicorp/raft"

	"geminga/pkg/bookie/fault"
	"geminga/pkg/bookie/groupstate"
	"geminga/pkg/bookie/raftnode"
	"geminga/pkg/bookie/reclaim"
)

const (
	// SnapshotLook is how often it is looked whether a group is due.
	SnapshotLook = time.Second
	// snapshotFactor times the size of the last snapshot, without its layers, is what the log must have grown by: so they
	// are at most this part of what is written.
	snapshotFactor = 8
)

// SnapshotDue reports whether the log has grown enough or blocks a full follower, and how many entries it should keep.
func (g *Replica) SnapshotDue(now time.Time) (trailing uint64, due bool) {
	if !g.Health.OK() {
		return 0, false
	}
	full := g.fullFollowers()
	newer, held := g.fullWait.due(now, g.Leads() && len(full) > 0, g.Store.Group.FirstIndex(), g.Store.Group.LastIndex())
	due = held || g.FSM.Bytes.Load() > max(g.Opts.SnapshotLogBytes, snapshotFactor*g.Snapshots.Cost())
	if !due {
		return 0, false
	}
	trailing = g.Store.Trailing(g.Opts.TrailingLogBytes)
	if held {
		g.Transport.Lagging.LetGo(full, now)
		trailing = min(trailing, newer)
	}
	return trailing, true
}

// fullFollowerWait is a leader's log that is in the way of a full follower: the follower cannot store the entries in it, and so not the
// deletes behind them, which would give it room. The snapshot that comes instead, when the log has been cut, takes no space
// for entries. A log that grows is cut soon anyway. Of takeSnapshots alone.
type fullFollowerWait struct {
	since time.Time // zero: there was no such follower
	last  uint64    // where the log ended then
}

// due reports whether the log is to be cut, and how many entries have come within raftnode.FullFollowerGrace.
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

// Snapshot takes one and compacts the log. When ctx or the group ends first, that goes on behind its back.
func (g *Replica) Snapshot(ctx context.Context) error {
	return g.SnapshotLeaving(ctx, g.Store.Trailing(g.Opts.TrailingLogBytes))
}

// SnapshotLeaving says how many entries are to stay in the log behind the snapshot.
func (g *Replica) SnapshotLeaving(ctx context.Context, trailing uint64) error {
	began, bytes := time.Now(), g.FSM.Bytes.Load()
	if err := g.ReloadConfig(func(c *raft.ReloadableConfig) { c.TrailingLogs = trailing }); err != nil {
		return err
	}
	done := make(chan error, 1)
	go func() { done <- g.Raft.Snapshot().Error() }() // not waited for: raft may drop a future when it stops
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
	case err != nil:
		g.FSM.Bytes.Add(bytes) // due again
		return fmt.Errorf("snapshot: %w", err)
	}
	newest, _ := g.Snapshots.Newest()
	g.metrics.Snapshot(g.Snapshots.Cost())
	g.Log.Info("took a snapshot", "group", g.ID, "index", newest.Index, "bytes", g.Snapshots.Cost(), "all", newest.Size,
		"log", g.Store.Group.FirstIndex(), "took", time.Since(began))
	return nil
}

// CompactDeleted takes snapshots when much of the log is of entries that no ledger has any more, so that it leaves the log.
func (g *Replica) CompactDeleted(ctx context.Context) error {
	h := reclaim.Holder{Group: g.Store.Group, View: g.FSM.View}
	dead, trailing := int64(0), g.Store.Trailing(g.Opts.TrailingLogBytes)
	first, last := g.Store.Group.FirstIndex(), g.Store.Group.LastIndex()
	applied, needed, err := h.Weigh(max(first, 1))
	if err != nil {
		return err
	}
	for i := first; i > 0 && i+trailing <= last && i <= applied; i++ {
		if p, ok := g.Store.Group.HeldAt(i); ok {
			dead += max(int64(p.Length)-needed.Of(i)-reclaim.RecordOverhead, 0)
		}
	}
	if dead <= g.Opts.SnapshotLogBytes/2 {
		return nil
	}
	for range groupstate.SnapshotKept {
		if err := g.Snapshot(ctx); err != nil {
			return err
		}
	}
	return nil
}

// freshSnapshot opens a snapshot with all that is committed, and of no lower index than least. The barrier adds an entry,
// so that a quiet group gets beyond least in the end.
func (g *Replica) freshSnapshot(ctx context.Context, least uint64) (*raft.SnapshotMeta, io.ReadCloser, error) {
	if err := g.Verify(ctx); err != nil {
		return nil, nil, err
	}
	if _, err := g.Await(ctx, func() raft.Future { return g.Raft.Barrier(g.Wait) }); err != nil {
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
