package repair

import (
	"context"
	"log/slog"
	"slices"

	"geminga/pkg/storage/bookie/datadir"
	"geminga/pkg/storage/bookie/grouplog"
	"geminga/pkg/storage/bookie/groupstate"
	"geminga/pkg/storage/bookie/meters"
	"geminga/pkg/storage/bookie/raftnode"
	"geminga/pkg/storage/bookie/settings"
	"geminga/pkg/storage/ledger"
	"geminga/pkg/storage/metadata"
)

// Replica is what the repairs need of their replica.
type Replica interface {
	Info() *metadata.GroupInfo
	Snapshot(ctx context.Context) error
	SnapshotKeeping(ctx context.Context, trailing uint64) error
	UntilStopped(ctx context.Context) (context.Context, context.CancelFunc)
	Ended() bool
}

// Deps is what all repairs of one replica work on.
type Deps struct {
	*Progress // set by NewBackfiller
	Replica   Replica
	ID        ledger.GroupID
	Node      *raftnode.Node
	Store     grouplog.Store
	FSM       *groupstate.FSM
	Opts      *settings.Options
	Metrics   *meters.Metrics
	Reserve   *datadir.Reserve
	Log       *slog.Logger
}

// peerIDs returns the peers, former ones included. The leader is first, as the least likely to lack anything.
func (d *Deps) peerIDs() []string {
	out := []string{d.Node.Leader()}
	for _, id := range slices.Concat(d.Node.Servers(), d.Replica.Info().Members()) {
		if !slices.Contains(out, id) {
			out = append(out, id)
		}
	}
	return slices.DeleteFunc(out, func(id string) bool { return id == "" || id == d.Node.Transport.Self })
}

func (d *Deps) gone(id ledger.ID, entry ledger.EntryID) bool {
	st, present := d.FSM.State(id)
	return !present || entry > st.Last
}

// Repair schedules a damaged record to be fetched from a peer.
func (d *Deps) Repair(index uint64) {
	if d.markDamaged(index) {
		d.Log.Warn("fetching a damaged record from other replicas", "group", d.ID, "index", index)
		d.Signal()
	}
}
