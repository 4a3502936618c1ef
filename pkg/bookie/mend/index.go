package mend

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"geminga/pkg/bookie/fault"
	"geminga/pkg/bookie/groupstate"
	"geminga/pkg/bookie/runindex"
	"geminga/pkg/lifetime"
	"geminga/pkg/vfs"
)

// ScrubIndex verifies the layers of the index, at rate bytes a second, and schedules a rebuild if one is damaged.
func (f *Filler) ScrubIndex(ctx context.Context, rate int64) {
	var buf []byte
	for _, l := range f.FSM.Layers() {
		for number := range l.Blocks() {
			var err error
			if buf, err = l.ReadBlock(number, buf); err != nil && ctx.Err() == nil {
				f.Metrics.Damage.Add(1)
				f.IndexDamaged(err)
			}
			if err != nil || lifetime.Pause(ctx, lifetime.AtRate(int64(len(buf)), rate)) != nil {
				return
			}
		}
	}
}

// IndexDamaged schedules a rebuild of the index. Its readable parts stay in service.
func (f *Filler) IndexDamaged(err error) {
	if !errors.Is(err, fault.ErrDamaged) {
		f.Log.Error("the index of a group cannot be read", "group", f.ID, "error", err)
		return
	}
	if !f.badIndex.Swap(true) {
		f.Log.Error("the index of a group is damaged; rebuilding it from the journal", "group", f.ID, "error", err)
		f.Signal()
	}
}

// MaxReadFailures is how often reindexing waits for a disk that does not read before it turns to peers. Without it, a short failure of
// the whole disk would rebuild every replica of the bookie.
const MaxReadFailures = 6

func (f *Filler) reindexIfDamaged(ctx context.Context) error {
	if !f.badIndex.Swap(false) {
		return nil
	}
	err := f.RebuildIndex(ctx)
	if err != nil {
		f.badIndex.Store(true)
	}
	return err
}

// RebuildIndex rebuilds unreadable layers. If entries stay unlocated and there are peers, it fails the replica, which is rebuilt.
func (f *Filler) RebuildIndex(ctx context.Context) error {
	state := f.FSM.View()
	old := state.Index.Layers
	layers, from := slices.Clone(old), len(old)
	for i, l := range old {
		if err := l.Verify(); err == nil {
			continue
		}
		whole, err := l.Salvaged()
		if err != nil {
			return err
		}
		layers[i], from = whole, min(from, i)
	}
	if from == len(old) { // the damage is only in a snapshot, so take a new one
		return f.Replica.Snapshot(ctx)
	}
	state.Index = &runindex.Index{Layers: layers, Tail: state.Index.Tail}
	patient := len(f.peerIDs()) == 0 || f.readFailures.Load() < MaxReadFailures
	r := &groupstate.Reindexer{Group: f.Store.Group, State: state, From: from, Body: f.Store.Body, FailOnReadError: patient}
	lost, err := r.Run(ctx)
	if errors.Is(err, vfs.ErrUnreadable) {
		f.readFailures.Add(1)
	} else {
		f.readFailures.Store(0)
	}
	switch {
	case err != nil:
		return err
	case lost > 0 && len(f.peerIDs()) > 0:
		err := fmt.Errorf("%w: index: %d entries are not found in the journal", fault.ErrDamaged, lost)
		f.Node.Health.Fail(err)
		return err
	case !f.FSM.ReplaceLayers(state.Generation, old, state.Index.Layers, from):
		f.badIndex.Store(true) // the state changed meanwhile: retry
		f.Signal()
		return nil
	}
	f.Log.Info("rebuilt a group's index from the journal", "group", f.ID, "lost", lost)
	if err := f.Replica.Snapshot(ctx); err != nil {
		f.Log.Warn("cannot take a snapshot of the rebuilt index", "group", f.ID, "error", err)
	}
	return nil
}
