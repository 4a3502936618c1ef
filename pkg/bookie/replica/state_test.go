package replica

import (
	"errors"
	"log/slog"
	"testing"

	"github.com/hashicorp/raft"

	"geminga/pkg/bookie/datadir"
	"geminga/pkg/bookie/fault"
	"geminga/pkg/bookie/meters"
	"geminga/pkg/bookie/peers"
	"geminga/pkg/bookie/settings"
	"geminga/pkg/bookie/testkit"
	"geminga/pkg/journal"
	"geminga/pkg/metadata"
	"geminga/pkg/vfs"
)

// A replica that is being mended, or starts again without what was never committed, is not open, and its group can do without no other.
// Nobody waits for one that nobody can mend, or that waits for room; but for one that is opened as soon as its log can be read.
func TestReadyIsMended(t *testing.T) {
	for err, ready := range map[error]bool{
		fault.ErrDamaged: false, fault.ErrLogDiverged: false, errors.Join(fault.ErrNoOtherReplica, fault.ErrDamaged): true, journal.ErrNoSpace: true,
		fault.ErrLogUnavailable: false, vfs.ErrTooManyOpen: false, errors.Join(journal.ErrNoSpace, vfs.ErrTooManyOpen): false,
	} {
		gs := NewSet(Deps{Log: slog.New(slog.DiscardHandler)}, "a", nil)
		gs.synced = true
		gs.handle(1, fault.Judge(err), err)
		if errors.Is(err, fault.ErrNoOtherReplica) {
			gs.slots[1].state = stopped
		}
		if gs.Ready(true) != ready {
			t.Errorf("%v: ready: %t", err, !ready)
		}
	}
}

// A replica that fails while the bookie closes ends with it, and does not go on over a journal that is closed.
func TestReplicaThatFailsInTheEnd(t *testing.T) {
	for _, err := range []error{fault.ErrStateDiffers, fault.ErrLogDiverged} {
		gs := soloSet(t)
		g := gs.Get(1)
		gs.mu.Lock()
		gs.closed = true
		gs.mu.Unlock()
		gs.Failed(1, err)
		gs.Close(t.Context())
		if g.Raft.State() != raft.Shutdown {
			t.Errorf("after %v it runs on", err)
			g.close(t.Context())
		}
	}
}

// soloSet leads group 1 as its only replica. The caller closes it.
func soloSet(t *testing.T) *Set {
	t.Helper()
	o := &settings.Options{FS: vfs.NewMem(), DataDir: "/data"}
	o.EnsureDefaults()
	m, err := meters.NewMetrics(o.MeterProvider)
	if err != nil {
		t.Fatal(err)
	}
	links := peers.NewLinks(datadir.Identity{BookieID: "a"}, peers.NewAddressBook(nil), nil, o.Logger)
	t.Cleanup(links.Close)
	gs := NewSet(Deps{
		Opts: o, Journal: testkit.OpenJournal(t, o.FS), Links: links, Metrics: m, Log: o.Logger, ReadOnly: &datadir.ReadOnly{}, Reserve: &datadir.Reserve{},
	}, "a", func(err error) { t.Error(err) })
	gs.Ctx, gs.Opened = t.Context(), func(*Replica) {}
	gs.Ensure(metadata.GroupInfo{ID: 1, Replicas: []string{"a"}})
	testkit.Eventually(t, "it leads", gs.Get(1).IsReady)
	return gs
}
