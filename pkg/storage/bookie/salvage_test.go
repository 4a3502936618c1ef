package bookie

import (
	"errors"
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"geminga/pkg/storage/bookie/offline"
	"geminga/pkg/storage/ledger"
	"geminga/pkg/storage/vfs"
	"geminga/pkg/testkit/bubble"
	"geminga/pkg/testkit/simdisk"
	"geminga/pkg/testkit/storagetest"
	"geminga/rpc/bookiepb"
)

// hideBatch turns a bit in the header of the batch that begins with a record of a group's log: nothing tells any more what was in
// it.
func (c *cluster) hideBatch(t *testing.T, id string, group uint32, index uint64) {
	t.Helper()
	d := c.offline(t, id)
	p, there := d.Journal.Place(group, index)
	if err := d.Close(); err != nil || !there {
		t.Fatal(err, there)
	}
	f, err := c.nodes[id].disk.Open(filepath.Join(c.nodes[id].data, offline.SegmentFile(p.Segment)))
	if err != nil {
		t.Fatal(err)
	}
	storagetest.FlipByte(t, f, p.Offset&^511+9, 4)
	if err := f.Sync(); err != nil {
		t.Fatal(err)
	}
}

// killed removes the summaries of a journal: the newest segment of a bookie that was not stopped has none.
func (c *cluster) killed(id string) {
	c.t.Helper()
	c.removeFiles(id, "/data/journal", ".sum")
	if err := c.nodes[id].disk.SyncDir("/data/journal"); err != nil {
		c.t.Fatal(err)
	}
}

// acceptLoss runs the command on a bookie that is stopped.
func (c *cluster) acceptLoss(id string, group ledger.GroupID) (*offline.Salvage, error) {
	b := c.nodes[id]
	return offline.AcceptLoss(c.t.Context(), offline.Options{
		DataDir: b.data, MetadataDir: filepath.Join(c.dir, b.id), FS: b.disk,
	}, group)
}

// The only replica of a group loses records of its log, and nobody knows which, so it does not start any more; another group of
// the bookie does. When the operator accepts the loss it starts, with all that the lost records do not concern, and takes
// entries. It had to be deleted, with all other groups.
func TestLossIsAccepted(t *testing.T) {
	t.Parallel()
	for _, starts := range []int{0, 2} { // of the damaged bookie, before anybody acts
		bubble.Run(t, fmt.Sprint(starts), func(t *testing.T) {
			c := newCluster(t, 1, func(o *Options) {
				o.LedgerGroupsPerBookie, o.TrailingLogBytes, o.RecentBytes, o.Journal.SegmentSize = 2, -1, 1, 64<<10
			})
			other := ledger.Command{Op: ledger.OpCreate, Ledger: 20, Epoch: 1}
			c.want(c.execute(2, other), bookiepb.Code_OK, -1)
			for i := range ledger.EntryID(5) {
				c.want(c.execute(2, command(storagetest.Append(20, 1, i, fmt.Sprint("other ", i)))), bookiepb.Code_OK, int64(i))
			}
			log := c.nodes["a"].groups.Get(1).Store.Group
			want := map[ledger.ID][]string{}
			for id := ledger.ID(7); id <= 8; id++ {
				c.create(id)
				want[id] = c.write(id, 0, 40)
			}
			c.compact("a")
			c.create(9)
			created := log.LastIndex()
			want[9] = c.write(9, 0, 5)
			want[7] = append(want[7], c.write(7, 40, 5)...)
			lost := log.LastIndex()
			c.write(7, 45, 3)
			want[8] = append(want[8], c.write(8, 40, 5)...)
			last := log.LastIndex()
			want[7] = want[7][:44]
			c.stop("a")
			c.killed("a")
			c.hideBatch(t, "a", 1, created)
			c.hideBatch(t, "a", 1, lost)
			for range starts {
				c.start("a", nil)
				c.eventually("it says what helps", func() bool {
					err := c.nodes["a"].Unreadable()
					return err != nil && strings.Contains(err.Error(), "group 1") && strings.Contains(err.Error(), "bookied salvage")
				})
				c.stop("a")
			}

			ops := c.nodes["a"].disk.Ops()
			d := c.offline(t, "a")
			s, err := d.Salvage(t.Context(), 1)
			if err != nil {
				t.Fatal(err)
			}
			if got, want := fmt.Sprint(s.Records, s.Ledgers, s.Entries), fmt.Sprintf("[{%d %d} {%d %d}] [{7 43 47} {8 44 44} {9 4 4}] []",
				created, created, lost, lost); got != want {
				t.Errorf("%s, want %s", got, want)
			}
			if _, err := d.Salvage(t.Context(), 2); !errors.Is(err, offline.ErrNotStuck) {
				t.Errorf("a group that is whole: %v", err)
			}
			if err := d.Close(); err != nil || c.nodes["a"].disk.Ops() != ops {
				t.Errorf("%v, %d operations changed something", err, c.nodes["a"].disk.Ops()-ops)
			}
			if _, err := c.acceptLoss("a", 1); err != nil {
				t.Fatal(err)
			}
			for _, group := range []ledger.GroupID{1, 2} {
				ops := c.nodes["a"].disk.Ops()
				if _, err := c.acceptLoss("a", group); !errors.Is(err, offline.ErrNotStuck) || c.nodes["a"].disk.Ops() != ops {
					t.Errorf("group %d, again: %v, %d operations", group, err, c.nodes["a"].disk.Ops()-ops)
				}
			}

			for range 3 {
				c.startReady("a")
				for id := range want {
					c.serves("a", id, want[id])
					_, res := c.read("a", &bookiepb.ReadRequest{Group: 1, Ledger: uint64(id), First: int64(len(want[id])), Confirmed: 1000})
					c.want(res, bookiepb.Code_NO_ENTRY, int64(len(want[id])-1))
					want[id] = append(want[id], c.write(id, ledger.EntryID(len(want[id])), 2)...)
				}
				c.awaitComplete("a")
				got, _ := c.read("a", &bookiepb.ReadRequest{Group: 2, Ledger: 20, Confirmed: 4})
				if fmt.Sprint(got) != "[other 0 other 1 other 2 other 3 other 4]" {
					t.Errorf("the other group: %q", got)
				}
				if err := c.nodes["a"].Unreadable(); err != nil {
					t.Error(err)
				}
				if first := c.nodes["a"].groups.Get(1).Store.Group.FirstIndex(); first <= last {
					t.Errorf("the log begins at %d, it had ended at %d", first, last)
				}
				if err := c.nodes["a"].reclaimer.runOnce(t.Context(), false); err != nil {
					t.Fatal(err)
				}
				c.stop("a")
			}
		})
	}
}

// A loss is accepted where only this replica could know better, and not where others do.
func TestSalvageRefusesAGroupWithPeers(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := newCluster(t, 3, nil)
		c.create(7)
		want := c.write(7, 0, 10)
		victim, _ := c.follower()
		c.serves(victim, 7, want)
		lost := c.nodes[victim].groups.Get(1).Store.Group.LastIndex() - 2
		c.stop(victim)
		c.hideBatch(t, victim, 1, lost)
		ops := c.nodes[victim].disk.Ops()
		if _, err := c.acceptLoss(victim, 1); !errors.Is(err, offline.ErrHasPeers) || c.nodes[victim].disk.Ops() != ops {
			t.Errorf("%v, %d operations", err, c.nodes[victim].disk.Ops()-ops)
		}
		c.start(victim, nil)
		c.serves(victim, 7, want)
	})
}

// A bookie has no metadata, and what told it of the other replicas is among the records that are lost. They have gone on without
// it: it begins again with what they have.
func TestSalvageIsDiscardedWhenPeersTurnUp(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := newCluster(t, 3, patientElections)
		c.join("d")
		id := ledger.GroupID(0)
		c.eventually("it has a group", func() bool {
			for _, g := range c.nodes["d"].groups.All() {
				if r := g.Info(); r.Replicas[0] == "d" && len(r.Replicas) == 3 {
					id = g.ID
				}
			}
			return id != 0
		})
		c.fill(id, 7, 5)
		c.stop("d")
		c.killed("d")
		c.hideBatch(t, "d", uint32(id), 1)
		c.want(c.execute(id, command(storagetest.Append(7, 1, 5, "5"))), bookiepb.Code_OK, 5)
		if s, err := c.acceptLoss("d", id); err != nil {
			t.Fatal(s, err)
		}
		c.startReady("d")
		if votes := c.voters(id); len(votes) != 3 {
			t.Errorf("the votes of %v", votes)
		}
		c.want(c.execute(id, command(storagetest.Append(7, 1, 6, "6"))), bookiepb.Code_OK, 6)
		for _, node := range c.record(id).Replicas {
			c.holds(node, id, 7, 7)
		}
	})
}

// The same happens to a bookie that was stopped. What its journal wrote down then tells where everything is, so nothing is lost.
func TestNoLossIsAccepted(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := newCluster(t, 1, noTrailingLog)
		c.create(7)
		want := c.write(7, 0, 5)
		c.compact("a")
		log := c.nodes["a"].groups.Get(1).Store.Group
		last := log.LastIndex()
		newest, _ := c.nodes["a"].groups.Get(1).Snapshots.Newest()
		if last == 0 {
			last = newest.Index
		}
		want = append(want, c.write(7, 5, 5)...)
		c.stop("a")
		c.hideBatch(t, "a", 1, last+1)
		c.hideBatch(t, "a", 1, last+3)
		c.start("a", nil)
		c.eventually("it is damaged", func() bool { return c.nodes["a"].Unreadable() != nil })
		c.stop("a")
		s, err := c.acceptLoss("a", 1)
		if err != nil || fmt.Sprint(s.Records, s.Ledgers, s.Entries) != "[] [{7 9 9}] []" {
			t.Fatalf("%+v, %v", s, err)
		}
		for range 2 {
			c.startReady("a")
			c.serves("a", 7, want)
			want = append(want, c.write(7, ledger.EntryID(len(want)), 2)...)
			c.awaitComplete("a")
			c.stop("a")
		}
	})
}

// The disk does not read a page for a moment while a loss is accepted. That is not lost as well, neither to that group nor to
// others.
func TestAcceptingALossWhileTheDiskDoesNotRead(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := newCluster(t, 1, func(o *Options) {
			o.LedgerGroupsPerBookie, o.TrailingLogBytes, o.RecentBytes, o.Journal.SegmentSize = 2, -1, 1, 64<<10
		})
		c.create(7)
		c.write(7, 0, 20)
		lost := c.nodes["a"].groups.Get(1).Store.Group.LastIndex()
		c.write(7, 20, 5)
		c.stop("a")
		c.killed("a")
		c.hideBatch(t, "a", 1, lost)
		b, reads := c.nodes["a"], 0
		fs := simdisk.NewInject(b.disk)
		fs.FailIf(func(op simdisk.Op) bool {
			if op.Kind == simdisk.OpLock { // whoever reads all of the journal begins so
				reads = 0
			}
			if !op.Touches("000000000001.seg", 8<<10, 12<<10) {
				return false
			}
			reads++
			return reads <= 2
		}, vfs.ErrUnreadable)
		s, err := offline.AcceptLoss(t.Context(), offline.Options{DataDir: b.data, MetadataDir: filepath.Join(c.dir, b.id), FS: fs}, 1)
		if err != nil {
			t.Fatal(err)
		}
		if got, want := fmt.Sprint(s.Records), fmt.Sprintf("[{%d %d}]", lost, lost); got != want || reads == 0 {
			t.Errorf("%s are lost, want %s", got, want)
		}
		c.startReady("a")
		if err := b.Unreadable(); err != nil || b.groups.Get(2) == nil {
			t.Errorf("the other group runs: %t, %v", b.groups.Get(2) != nil, err)
		}
	})
}

// The power goes while a loss is accepted, after any step of it. Done again it comes to the same, unless it was done.
func TestAcceptingALossIsCutShort(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := newCluster(t, 1, func(o *Options) { o.TrailingLogBytes, o.RecentBytes, o.Journal.SegmentSize = -1, 1, 64<<10 })
		c.create(7)
		c.create(8)
		c.write(7, 0, 10)
		c.compact("a")
		c.write(7, 10, 5)
		lost := c.nodes["a"].groups.Get(1).Store.Group.LastIndex()
		c.write(7, 15, 2)
		c.write(8, 0, 5)
		c.stop("a")
		c.killed("a")
		c.hideBatch(t, "a", 1, lost)
		b, steps := c.nodes["a"], 0
		var half *simdisk.Mem // the log has not left for the snapshot
		for before, done := b.disk, false; !done; steps++ {
			b.disk = before.Crash(uint64(steps))
			b.disk.PowerOffAfter(int64(steps))
			_, err := c.acceptLoss("a", 1)
			done = err == nil
			b.disk = b.disk.Crash(uint64(steps))
			if _, err := c.acceptLoss("a", 1); err != nil && !errors.Is(err, offline.ErrNotStuck) {
				t.Fatalf("after %d steps: %v", steps, err)
			}
			b.fs = simdisk.NewInject(b.disk)
			d := c.offline(t, "a")
			all, _, err := d.Ledgers(t.Context())
			r, err2 := d.Verify(t.Context())
			if err := errors.Join(err, err2, d.Close()); err != nil || len(all) != 2 || all[0].Last != 13 || all[1].Last != 4 {
				t.Fatalf("after %d steps: %+v, %v", steps, all, err)
			}
			if all[0].Applied.Err != nil {
				half = b.disk
			}
			for _, x := range r.Damage {
				if x.Ledger != nil {
					t.Fatalf("after %d steps: %+v", steps, x)
				}
			}
		}
		if steps < 10 || half == nil {
			t.Fatalf("it was done after %d steps", steps)
		}
		for _, disk := range []*simdisk.Mem{b.disk, half} {
			b.disk, b.fs = disk, simdisk.NewInject(disk)
			c.startReady("a")
			c.write(7, 14, 2)
			c.awaitComplete("a")
			c.stop("a")
		}
	})
}

// The journal has one segment, and its beginning is damaged, which has the journal's id. It is still the bookie's own when a loss
// was accepted.
func TestLossIsAcceptedWithoutAnID(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := newCluster(t, 1, noTrailingLog)
		c.create(7)
		want := c.write(7, 0, 5)
		c.compact("a")
		c.stop("a")
		c.killed("a")
		dir, names := c.journalFiles("a")
		for _, name := range names {
			if !strings.HasSuffix(name, ".seg") {
				continue
			}
			f, err := c.nodes["a"].disk.Open(filepath.Join(dir, name))
			if err != nil {
				t.Fatal(err)
			}
			storagetest.FlipByte(t, f, 20, 4)
			storagetest.FlipByte(t, f, 512+9, 4) // what the groups had before
		}
		if _, err := c.acceptLoss("a", 1); err != nil {
			t.Fatal(err)
		}
		c.startReady("a")
		c.serves("a", 7, want)
		c.write(7, 5, 1)
	})
}
