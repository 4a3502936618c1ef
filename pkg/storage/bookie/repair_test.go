package bookie

import (
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/hashicorp/raft"

	"geminga/pkg/storage/bookie/fault"
	"geminga/pkg/storage/bookie/grouplog"
	"geminga/pkg/storage/bookie/groupstate"
	"geminga/pkg/storage/bookie/repair"
	"geminga/pkg/storage/bookie/replica"
	"geminga/pkg/storage/journal"
	"geminga/pkg/storage/metadata"
	"geminga/pkg/storage/vfs"
	"geminga/pkg/testkit/bubble"
	"geminga/pkg/testkit/simdisk"
	"geminga/pkg/testkit/storagetest"
	"geminga/rpc/bookiepb"
)

// compacted is a cluster with a follower whose log is in its snapshots, which is stopped if that is asked for.
func compacted(t *testing.T, stop bool) (c *cluster, victim string, want []string) {
	c = newCluster(t, 3, noTrailingLog)
	victim, want = c.compactedFollower(20)
	if stop {
		c.stop(victim)
	}
	return c, victim, want
}

// damageSnapshots damages a replica's snapshot files of a suffix, at an offset or in the middle (-1), or near the end (-2). It
// returns their number.
func (c *cluster) damageSnapshots(id, suffix string, at int64) (n int) {
	c.t.Helper()
	b := c.nodes[id]
	dir := groupstate.SnapshotDir(b.data, 1)
	names, err := b.disk.List(dir)
	if err != nil {
		c.t.Fatal(err)
	}
	for _, name := range names {
		if !strings.HasSuffix(name, suffix) {
			continue
		}
		f, err := b.disk.Open(filepath.Join(dir, name))
		if err != nil {
			c.t.Fatal(err)
		}
		size, err := f.Size()
		if err != nil {
			c.t.Fatal(err)
		}
		where := at
		switch at {
		case -1:
			where = size / 2
		case -2:
			where = size - 20
		}
		storagetest.Overwrite(c.t, b.disk, filepath.Join(dir, name), where)
		n++
	}
	return n
}

// A replica whose snapshots are both damaged, with the log before them compacted, begins again with one of its leader; so
// does one whose index cannot be made anew from its journal.
func TestDamagedSnapshotsAreReplaced(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c, victim, want := compacted(t, true)
		if n := c.damageSnapshots(victim, groupstate.FileSuffix, -1); n != groupstate.SnapshotKept {
			t.Fatalf("%d files", n)
		}
		c.start(victim, nil)
		c.serves(victim, 7, append(want, c.write(7, 20, 5)...))
		c.awaitComplete(victim)
	})
}

// Damage in a block of a layer shows when somebody looks for an entry there, or when it is scrubbed. The index is made anew
// from the journal, and the replica goes on.
func TestDamagedBlockOfALayerIsMended(t *testing.T) {
	t.Parallel()
	for name, meet := range map[string]func(*cluster, string){
		"read": func(c *cluster, victim string) {
			_, res := c.read(victim, &bookiepb.ReadRequest{Group: 1, Ledger: 7, First: 3, Confirmed: 19})
			c.want(res, bookiepb.Code_UNREADABLE, 19)
		},
		"scrubbed": func(c *cluster, victim string) { c.nodes[victim].scrubber.runOnce(c.t.Context()) },
	} {
		bubble.Run(t, name, func(t *testing.T) {
			c, victim, want := compacted(t, false)
			if n := c.damageSnapshots(victim, groupstate.LayerSuffix, 2); n != 1 {
				t.Fatalf("%d layers", n)
			}
			g := c.nodes[victim].groups.Get(1)
			meet(c, victim)
			c.serves(victim, 7, append(want, c.write(7, 20, 5)...))
			c.awaitComplete(victim)
			if !g.Health.OK() {
				t.Errorf("it began again: %v", g.Health.Err())
			}
		})
	}
}

// A replica whose journal cannot say what it has lost begins with a snapshot of the leader, in a term above that of all
// others. The leader counts it for less than that snapshot, has compacted what would come next, and so offers the same
// snapshot again, in its older term. It has to hear of the newer term by that: nothing is written meanwhile.
func TestReplicaOfALaterTermIsLed(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c, victim, want := compacted(t, true)
		want = append(want, c.write(7, 20, 5)...)
		leader := c.leader(1)
		c.compact(leader)
		got := c.fetchSnapshot(victim, leader, 0)
		c.edit(victim, func(g *journal.Group) {
			if err := errors.Join(g.Reset(got.Index), g.SetStable([]byte(grouplog.BootstrapKey), []byte{1})); err != nil {
				t.Fatal(err)
			}
			c.setTerm(g, c.nodes[leader].groups.Get(1).Raft.CurrentTerm()+1)
		})
		c.start(victim, nil)
		c.serves(victim, 7, want)
		c.awaitComplete(victim)
		c.eventually("a leader leads the replica", func() bool { return c.nodes[victim].groups.Get(1).Leader() != "" })
	})
}

// While a replica cannot be repaired, the group's leader moves away. It is repaired by the next one, which was no replica when it
// was damaged: the move waits for it.
func TestRepairedByANewcomer(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := newCluster(t, 3, patientElections)
		victim, _ := c.follower()
		x, lead := c.nodes[victim], c.leader(1)
		c.join("d")
		c.fill(1, 7, 5)
		injected := x.fs.FailIf(createsSnapshot, nil)
		x.groups.Failed(1, fault.ErrStateDiffers)
		<-injected.Reached()
		c.replaced(1, lead, "d")
		c.eventually("the old leader is out", func() bool { return !slices.Contains(c.voters(1), lead) })
		x.fs.Heal()
		c.eventually("the move is over", func() bool { return len(c.record(1).Former) == 0 })
		c.holds(victim, 1, 7, 5)
	})
}

// The disks of two of three replicas did not read what a third one asked for, as when they are on the same storage. They waited
// for each other, to get a snapshot of their leader: the group had none before one of them was started again.
func TestMostDisksReadNothingForAWhile(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := newCluster(t, 3, patientElections)
		c.create(7)
		want := c.write(7, 0, 5)
		lead := c.leader(1)
		victim, _ := c.follower()
		for _, g := range []*replica.Replica{c.nodes[lead].groups.Get(1), c.nodes[victim].groups.Get(1)} {
			g.Health.Fail(fmt.Errorf("%w: entry 3: %w", fault.ErrDamaged, vfs.ErrUnreadable))
		}
		want = append(want, c.write(7, 5, 5)...)
		for id := range c.nodes {
			c.serves(id, 7, want)
		}
	})
}

// So it is when they start, and the disks do not read their snapshots: they are opened with them when that is over.
func TestMostSnapshotsAreNotReadForAWhile(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := newCluster(t, 3, shortLogs)
		c.create(7)
		want := c.write(7, 0, 5)
		victims := []string{"a", "b"}
		c.replicated(victims, 7, want)
		for _, id := range victims {
			c.stop(id)
			c.nodes[id].fs.FailIf(func(op simdisk.Op) bool {
				return op.Kind == simdisk.OpRead && strings.HasSuffix(op.Name, groupstate.FileSuffix)
			}, vfs.ErrUnreadable)
		}
		for _, id := range victims {
			c.start(id, nil)
		}
		for _, id := range victims {
			c.eventually("it is not opened", func() bool { return errors.Is(c.nodes[id].groups.Cause(1), fault.ErrDamaged) })
			c.nodes[id].fs.Heal()
		}
		want = append(want, c.write(7, 5, 5)...)
		for id := range c.nodes {
			c.serves(id, 7, want)
		}
	})
}

// The disk read the snapshots when the replica looked at them, and not when Raft did. That is no reason for the bookie to end.
func TestSnapshotsAreNotReadASecondTime(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c, victim, want := compacted(t, true)
		opens := 0
		c.nodes[victim].fs.FailIf(func(op simdisk.Op) bool {
			if op.Kind == simdisk.OpOpen && strings.HasSuffix(op.Name, groupstate.FileSuffix) {
				opens++
			}
			return op.Kind == simdisk.OpOpen && strings.HasSuffix(op.Name, groupstate.FileSuffix) && opens > groupstate.SnapshotKept &&
				opens <= 2*groupstate.SnapshotKept
		}, vfs.ErrUnreadable)
		c.start(victim, nil)
		c.serves(victim, 7, want)
		if err := c.nodes[victim].health.Err(); err != nil {
			t.Errorf("the bookie failed: %v", err)
		}
	})
}

// The power goes in the midst of a repair of a replica whose journal could not say what it had lost: its term is forgotten, and
// no other is written yet. It must not begin in one in which it may have voted.
func TestRepairThatForgotItsTerm(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c, victim, want := compacted(t, true)
		term := c.nodes[c.leader(1)].groups.Get(1).Raft.CurrentTerm()
		c.edit(victim, func(g *journal.Group) {
			if err := g.Reset(1 << 40); err != nil {
				t.Fatal(err)
			}
		})
		c.start(victim, nil)
		c.serves(victim, 7, append(want, c.write(7, 20, 5)...))
		if now := c.nodes[victim].groups.Get(1).Raft.CurrentTerm(); now <= term {
			t.Errorf("it goes on in term %d, the group was in %d", now, term)
		}
	})
}

// Two of five bookies have lost what their journals ended with, as after a loss of power. The three others are a majority, and
// know all that the two need.
func TestTwoOfFiveForget(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := newCluster(t, 5, func(o *Options) { o.ReplicationFactor = 5 })
		c.create(7)
		want := c.write(7, 0, 20)
		for _, id := range []string{"a", "b"} {
			c.stop(id)
			c.cutEnd(id)
		}
		for _, id := range []string{"a", "b"} {
			c.start(id, nil)
		}
		for _, id := range []string{"a", "b"} {
			c.serves(id, 7, want)
			c.awaitComplete(id)
		}
	})
}

// fetchSnapshot stores a leader's snapshot of group 1 on a stopped bookie, as a rebuild does. It asks through a third bookie.
func (c *cluster) fetchSnapshot(id, leader string, least uint64) raft.SnapshotMeta {
	c.t.Helper()
	b, third := c.nodes[id], c.nodes[except([]string{"a", "b", "c"}, id, leader)[0]]
	snaps, err := groupstate.OpenSnapshotStore(b.disk, groupstate.SnapshotDir(b.data, 1), storagetest.Logger(c.t))
	if err != nil {
		c.t.Fatal(err)
	}
	got, err := (&repair.Rebuild{Links: third.links, Info: metadata.GroupInfo{ID: 1}}).FetchSnapshot(c.t.Context(),
		leader, least, snaps)
	if err != nil {
		c.t.Fatal(err)
	}
	return got
}

// compactedFollower writes n entries to ledger 7, and returns them and a follower that has them only in compacted records.
func (c *cluster) compactedFollower(n int) (id string, want []string) {
	c.t.Helper()
	c.create(7)
	want = c.write(7, 0, n)
	id, _ = c.follower()
	c.replicated([]string{id}, 7, want)
	return id, want
}

func createsSnapshot(op simdisk.Op) bool {
	return op.Kind == simdisk.OpCreate && strings.HasSuffix(op.Name, groupstate.TempSuffix)
}

func isClosed(c <-chan struct{}) bool {
	select {
	case <-c:
		return true
	default:
		return false
	}
}
