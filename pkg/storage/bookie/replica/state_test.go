package replica

import (
	"context"
	"errors"
	"log/slog"
	"sync/atomic"
	"testing"

	"github.com/hashicorp/raft"

	"geminga/pkg/storage/bookie/datadir"
	"geminga/pkg/storage/bookie/fault"
	"geminga/pkg/storage/bookie/meters"
	"geminga/pkg/storage/bookie/peers"
	"geminga/pkg/storage/bookie/settings"
	"geminga/pkg/storage/journal"
	"geminga/pkg/storage/metadata"
	"geminga/pkg/storage/vfs"
	"geminga/pkg/testkit/bubble"
	"geminga/pkg/testkit/simdisk"
	"geminga/pkg/testkit/storagetest"
)

// A replica that is being mended, or starts again without what was never committed, is not open, and its group can do without no
// other. Nobody waits for one that nobody can mend, or that waits for room; but for one that is opened as soon as its log can be
// read.
func TestNotReadyDuringRecovery(t *testing.T) {
	for err, ready := range map[error]bool{
		fault.ErrDamaged: false, fault.ErrLogDiverged: false, errors.Join(fault.ErrNoOtherReplica, fault.ErrDamaged): true,
		journal.ErrNoSpace:      true,
		fault.ErrLogUnavailable: false, vfs.ErrTooManyOpen: false, errors.Join(journal.ErrNoSpace, vfs.ErrTooManyOpen): false,
	} {
		set := NewSet(Deps{Log: slog.New(slog.DiscardHandler)}, "a", nil)
		set.synced = true
		set.handle(1, fault.Judge(err), err)
		if errors.Is(err, fault.ErrNoOtherReplica) {
			set.slots[1].state = stopped
		}
		if set.Ready(true) != ready {
			t.Errorf("%v: ready: %t", err, !ready)
		}
	}
}

// A replica that fails while the bookie closes ends with it, and does not go on over a journal that is closed.
func TestReplicaThatFailsInTheEnd(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		for _, err := range []error{fault.ErrStateDiffers, fault.ErrLogDiverged} {
			set := soloSet(t)
			g := set.Get(1)
			set.mu.Lock()
			set.closed = true
			set.mu.Unlock()
			set.Failed(1, err)
			set.Close(t.Context())
			if g.Raft.State() != raft.Shutdown {
				t.Errorf("after %v it runs on", err)
				g.close(t.Context())
			}
		}
	})
}

// soloSet leads group 1 as its only replica. The caller closes it.
func soloSet(t *testing.T) *Set {
	t.Helper()
	o := &settings.Options{FS: simdisk.NewMem(), DataDir: "/data"}
	o.EnsureDefaults()
	return openSolo(t, o, func(*Replica) {})
}

func openSolo(t *testing.T, o *settings.Options, opened func(*Replica)) *Set {
	t.Helper()
	m, err := meters.NewMetrics(o.MeterProvider)
	if err != nil {
		t.Fatal(err)
	}
	links := peers.NewLinks(datadir.Identity{BookieID: "a"}, peers.NewAddressBook(nil), nil, o.Logger)
	t.Cleanup(links.Close)
	set := NewSet(Deps{
		Opts: o, Journal: storagetest.OpenJournal(t, o.FS), Links: links, Metrics: m, Log: o.Logger, ReadOnly: &datadir.ReadOnly{},
		Reserve: &datadir.Reserve{},
	}, "a", func(err error) { t.Error(err) })
	set.Ctx, set.Opened = t.Context(), opened
	set.Ensure(metadata.GroupInfo{ID: 1, Replicas: []string{"a"}})
	storagetest.Eventually(t, "it leads", set.Get(1).IsReady)
	return set
}

// Raft stores its term as it starts, and a term waits for space.
func TestAReplicaThatStartsOnAFullDiskLetsItsBookieClose(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		disk := simdisk.NewInject(simdisk.NewMem())
		o := &settings.Options{FS: disk, DataDir: "/data"}
		o.EnsureDefaults()
		first := openSolo(t, o, func(*Replica) {})
		first.Close(t.Context())

		set := NewSet(first.deps, "a", func(err error) { t.Error(err) })
		ctx, closeBookie := context.WithCancel(t.Context())
		set.Ctx, set.Opened = ctx, func(*Replica) { t.Error("the replica runs without its term on the disk") }
		full := disk.FailIf(simdisk.Kinds(simdisk.OpWrite), vfs.ErrNoSpace)
		defer disk.Heal()
		var ended atomic.Bool
		go func() {
			set.Ensure(metadata.GroupInfo{ID: 1, Replicas: []string{"a"}})
			ended.Store(true)
		}()
		<-full.Reached()
		closeBookie()
		storagetest.Eventually(t, "the start is abandoned", ended.Load)
	})
}
