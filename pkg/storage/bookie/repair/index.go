package repair

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"

	"geminga/pkg/storage/bookie/fault"
	"geminga/pkg/storage/bookie/groupstate"
	"geminga/pkg/storage/bookie/runindex"
	"geminga/pkg/storage/vfs"
	"geminga/pkg/sys/jobs"
)

// IndexRepairer finds damage in a replica's index, and rebuilds the damaged layers from the journal.
type IndexRepairer struct {
	Deps
	damaged      atomic.Bool
	readFailures atomic.Int32 // consecutive rebuilds that met a read error
}

// Scrub verifies the layers of the index, at rate bytes a second, and schedules a rebuild if one is damaged.
func (x *IndexRepairer) Scrub(ctx context.Context, rate int64) {
	var buf []byte
	for _, l := range x.FSM.Layers() {
		for number := range l.Blocks() {
			var err error
			if buf, err = l.ReadBlock(number, buf); err != nil && ctx.Err() == nil {
				x.Metrics.Damage.Add(1)
				x.ReportDamage(err)
			}
			if err != nil || jobs.Pause(ctx, jobs.AtRate(int64(len(buf)), rate)) != nil {
				return
			}
		}
	}
}

// ReportDamage schedules a rebuild of the index. Its readable parts stay in service.
func (x *IndexRepairer) ReportDamage(err error) {
	if !errors.Is(err, fault.ErrDamaged) {
		x.Log.Error("the index of a group cannot be read", "group", x.ID, "error", err)
		return
	}
	if !x.damaged.Swap(true) {
		x.Log.Error("the index of a group is damaged; rebuilding it from the journal", "group", x.ID, "error", err)
		x.Signal()
	}
}

// MaxReadFailures is how many rebuilds may fail on a read error before the replica turns to its peers. Without it, a short
// failure of the whole disk would rebuild every replica of the bookie.
const MaxReadFailures = 6

func (x *IndexRepairer) rebuildIfDamaged(ctx context.Context) error {
	if !x.damaged.Swap(false) {
		return nil
	}
	err := x.Rebuild(ctx)
	if err != nil {
		x.damaged.Store(true)
	}
	return err
}

// Rebuild rebuilds unreadable layers. If entries stay unlocated and there are peers, it fails the replica, which is rebuilt.
func (x *IndexRepairer) Rebuild(ctx context.Context) error {
	state := x.FSM.View()
	old := state.Index.Layers
	layers, from := slices.Clone(old), len(old)
	for i, l := range old {
		if err := l.Verify(); err == nil {
			continue
		}
		salvaged, err := l.Salvaged()
		if err != nil {
			return err
		}
		layers[i], from = salvaged, min(from, i)
	}
	if from == len(old) { // the damage is only in a snapshot, so take a new one
		return x.Replica.Snapshot(ctx)
	}
	state.Index = &runindex.Index{Layers: layers, Tail: state.Index.Tail}
	waitForDisk := len(x.peerIDs()) == 0 || x.readFailures.Load() < MaxReadFailures
	r := &groupstate.Reindexer{Group: x.Store.Group, State: state, From: from, Body: x.Store.Body, FailOnReadError: waitForDisk}
	lost, err := r.Run(ctx)
	if errors.Is(err, vfs.ErrUnreadable) {
		x.readFailures.Add(1)
	} else {
		x.readFailures.Store(0)
	}
	switch {
	case err != nil:
		return err
	case lost > 0 && len(x.peerIDs()) > 0:
		err := fmt.Errorf("%w: index: %d entries are not found in the journal", fault.ErrDamaged, lost)
		x.Node.Health.Fail(err)
		return err
	case !x.FSM.ReplaceLayers(state.Generation, old, state.Index.Layers, from):
		x.damaged.Store(true) // the state changed meanwhile: retry
		x.Signal()
		return nil
	}
	x.Log.Info("rebuilt a group's index from the journal", "group", x.ID, "lost", lost)
	if err := x.Replica.Snapshot(ctx); err != nil {
		x.Log.Warn("cannot take a snapshot of the rebuilt index", "group", x.ID, "error", err)
	}
	return nil
}
