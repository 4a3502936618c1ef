package bookie

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/hashicorp/raft"

	"geminga/pkg/storage/bookie/fault"
	"geminga/pkg/storage/bookie/grouplog"
	"geminga/pkg/storage/bookie/groupstate"
	"geminga/pkg/storage/journal"
	"geminga/pkg/storage/ledger"
	"geminga/pkg/storage/metadata"
	"geminga/pkg/storage/vfs"
	"geminga/pkg/testkit/bubble"
	"geminga/pkg/testkit/simdisk"
)

// forgotten says what is left of group 1 on a bookie, nothing if it is forgotten.
func (c *cluster) forgotten(id string) {
	c.t.Helper()
	b := c.nodes[id]
	names, err := b.disk.List(groupstate.SnapshotDir(b.data, 1))
	if err != nil && !errors.Is(err, os.ErrNotExist) {
		c.t.Fatal(err)
	}
	jg := b.journal.Group(1)
	if grouplog.HasData(jg) || len(names) > 0 {
		c.t.Errorf("of a replica that was removed there are %v, and a log that ends at %d", names, jg.LastIndex())
	}
	if v, err := jg.GetStable([]byte(grouplog.BootstrapKey)); !errors.Is(err, journal.ErrNotFound) {
		c.t.Errorf("a replica that was removed says that it was bootstrapped: %v, %v", v, err)
	}
}

// A replica is removed while it is repaired with a snapshot of its leader, which takes long. The repair ends before the
// replica is forgotten: it leaves nothing behind, and opens nothing.
func TestRemovedWhileItIsRepaired(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := newCluster(t, 3, noTrailingLog)
		c.create(7)
		want := c.write(7, 0, 5)
		victim, _ := c.follower()
		c.serves(victim, 7, want)
		lead := c.leader(1)
		gs := c.nodes[victim].groups
		gs.Confirm = func(ledger.GroupID) error { return nil }
		slow := c.nodes[lead].fs.HangIf(createsSnapshot)
		defer slow.Release()
		old := gs.Get(1)
		gs.Failed(1, fault.ErrStateDiffers)
		<-slow.Reached()
		gs.Leave(1)
		slow.Release()
		gs.Wait(t.Context())
		if gs.Get(1) != nil {
			t.Error("a replica runs that was removed")
		}
		old.Health.Fail(fault.ErrStateDiffers) // somebody reads from it still
		if err := gs.Cause(1); err != nil {
			t.Errorf("the next replica is barred by the one before it: %v", err)
		}
		c.forgotten(victim)
	})
}

// newClusterWithLeaver returns a cluster with ledger 7 in compacted records, and a follower that may leave its group.
func newClusterWithLeaver(t *testing.T) (c *cluster, victim string) {
	t.Helper()
	c = newCluster(t, 3, func(o *Options) { o.TrailingLogBytes, o.RecentBytes, o.ScrubBytesPerSecond = -1, 1, -1 })
	victim, _ = c.compactedFollower(5)
	c.awaitComplete(victim)
	c.nodes[victim].groups.Confirm = func(ledger.GroupID) error { return nil }
	return c, victim
}

// A replica is removed while it looks for what it lacks, and its disk is slow: nothing is forgotten before that has ended.
func TestRemovedWhileItIsFilled(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c, victim := newClusterWithLeaver(t)
		gs := c.nodes[victim].groups
		g := gs.Get(1)
		slow := c.nodes[victim].fs.HangIf(simdisk.Kinds(simdisk.OpRead))
		defer slow.Release()
		g.Backfiller.Signal()
		<-slow.Reached()
		left := make(chan struct{})
		go func() {
			gs.Leave(1)
			close(left)
		}()
		c.eventually("raft has stopped", func() bool { return g.Raft.State() == raft.Shutdown })
		looks := 0
		c.eventually("it is not forgotten for a while", func() bool {
			looks++
			return looks > 100 || !grouplog.HasData(g.Store.Group)
		})
		if !grouplog.HasData(g.Store.Group) {
			t.Error("a replica is forgotten that is read from")
		}
		slow.Release()
		<-left
		c.forgotten(victim)
	})
}

// Some read of a replica that moves away hangs. It is forgotten when that ends; those of other groups are forgotten now.
func TestRemovalBlocksNoOtherGroup(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := newCluster(t, 3, patientElections)
		victim, _ := c.follower()
		c.join("d")
		x, hung := c.nodes[victim], make(chan struct{})
		end := sync.OnceFunc(func() { close(hung) })
		defer end()
		x.groups.Get(1).Work.Go(func() { <-hung })
		c.replaced(1, victim, "d")
		c.eventually("it serves no more", func() bool { return x.groups.Get(1) == nil })
		c.replaced(2, victim, "d")
		c.eventually("another group's replica is forgotten", func() bool {
			return !x.groups.Has(2) && !grouplog.HasData(x.journal.Group(2))
		})
		if !grouplog.HasData(x.journal.Group(1)) {
			t.Error("a replica is forgotten that is read from")
		}
		end()
		c.eventually("it is forgotten", func() bool { return !x.groups.Has(1) })
		c.forgotten(victim)
	})
}

// placedAgain moves a replica away and back while the answer that it has moved away is on its way. It returns when
// others count on the replica again; then answer lets it come.
func (c *cluster) placedAgain(victim string, id ledger.GroupID) (answer func()) {
	c.t.Helper()
	gs, asked, late := c.nodes[victim].groups, make(chan struct{}), make(chan struct{})
	confirm, first := gs.Confirm, true
	gs.Confirm = func(of ledger.GroupID) error {
		err := confirm(of)
		if of == id && first {
			first = false
			close(asked)
			<-late
		}
		return err
	}
	c.replaced(id, victim, "d")
	<-asked
	c.replaced(id, "d", victim)
	c.eventually("others count on it again", func() bool { return len(c.record(id).Former) == 0 })
	return func() { close(late) }
}

// A replica has moved away, and is placed here again while the answer is on its way that says so. The group's leader finds
// what is not forgotten yet, and gives it a vote: from then on others count on what it has.
func TestPlacedAgainWhileItLeaves(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := newCluster(t, 3, patientElections)
		victim, _ := c.follower()
		c.join("d")
		c.fill(1, 7, 5)
		gs, jg, mark := c.nodes[victim].groups, c.nodes[victim].journal.Group(1), []byte("it has voted")
		answer := c.placedAgain(victim, 1)
		if err := jg.SetStable(mark, mark); err != nil {
			t.Fatal(err)
		}
		answer()
		c.eventually("it runs as the record says", func() bool {
			g := gs.Get(1)
			return g != nil && slices.Contains(g.Info().Replicas, victim)
		})
		if _, err := jg.GetStable(mark); err != nil {
			t.Errorf("a replica with a vote was forgotten: %v", err)
		}
		c.holds(victim, 1, 7, 5)
	})
}

// The same of the metadata: who has a vote there again has forgotten neither it nor what it acknowledged since.
func TestMemberIsAddedAgainWhileItLeaves(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := newCluster(t, 3, patientElections)
		c.join("d")
		c.memberIDs("d") // there is a record
		lead := c.leader(ledger.MetadataGroup)
		victim := map[string]string{"a": "b", "b": "c", "c": "a"}[lead]
		g := c.nodes[victim].meta()
		c.placedAgain(victim, ledger.MetadataGroup)()
		for range 2 { // the second is taken once the first was looked at
			c.nodes[victim].member.changed <- struct{}{}
		}
		if c.nodes[victim].meta() != g {
			t.Error("a member with a vote was forgotten")
		}
	})
}

// What could not be forgotten is tried again, though no record changes any more: on a full disk nothing else may give the space
// back.
func TestRemovalIsRetried(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := newCluster(t, 3, func(o *Options) {
			patientElections(o)
			o.TrailingLogBytes = -1
		})
		victim, _ := c.follower()
		x := c.nodes[victim]
		c.join("d")
		c.fill(1, 7, 5)
		c.compact(victim) // there is a snapshot
		injected := x.fs.FailIf(func(op simdisk.Op) bool {
			return op.Kind == simdisk.OpRemove && !strings.HasSuffix(op.Name, groupstate.TempSuffix)
		}, nil)
		c.replaced(1, victim, "d")
		c.eventually("it is to be forgotten", func() bool { return isClosed(injected.Reached()) })
		x.fs.Heal()
		c.eventually("it is forgotten", func() bool { return !grouplog.HasData(x.journal.Group(1)) && !x.groups.Has(1) })
		c.forgotten(victim)
	})
}

// A replica moves away while it waits for room to write down a term. It ends, and not the whole bookie.
func TestRemovedWhileItWaitsForSpace(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := newCluster(t, 3, nil)
		victim, _ := c.follower()
		x := c.nodes[victim]
		g := x.groups.Get(1)
		full := x.fs.FailIf(func(op simdisk.Op) bool {
			return op.Kind == simdisk.OpWrite && strings.HasSuffix(op.Name, ".seg")
		}, vfs.ErrNoSpace)
		c.stop(c.leader(1))
		<-full.Reached()
		x.groups.Confirm = func(ledger.GroupID) error { return nil }
		x.groups.Remove(1)
		if g.Raft.State() != raft.Shutdown {
			t.Error("it runs on")
		}
		if err := x.health.Err(); err != nil {
			t.Errorf("the bookie ended: %v", err)
		}
		x.fs.Heal()
	})
}

// Replicas that have to write when they are opened wait for room on a full disk: one that starts again because its log disagrees
// with a snapshot, and one of a new group. The bookie goes on.
func TestOpenedOnAFullDisk(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := newCluster(t, 1, nil)
		c.create(7)
		x := c.nodes["a"]
		gs := x.groups
		if err := gs.Get(1).Snapshot(t.Context()); err != nil {
			t.Fatal(err)
		}
		full := x.fs.FailIf(func(op simdisk.Op) bool {
			return op.Kind == simdisk.OpWrite && strings.HasSuffix(op.Name, ".seg")
		}, vfs.ErrNoSpace)
		gs.Failed(1, fault.ErrLogDiverged)
		<-full.Reached()
		gs.Ensure(metadata.GroupInfo{ID: 99, Replicas: []string{"a"}})
		if err := x.health.Err(); err != nil {
			t.Fatalf("the bookie ended: %v", err)
		}
		x.fs.Heal()
		for _, id := range []ledger.GroupID{1, 99} {
			c.eventually(fmt.Sprintf("the replica of group %d runs", id), func() bool { return gs.Get(id) != nil || !x.health.OK() })
		}
		if err := x.health.Err(); err != nil {
			t.Errorf("the bookie ended: %v", err)
		}
	})
}
