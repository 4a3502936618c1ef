package bookie

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"

	"geminga/pkg/storage/bookie/groupstate"
	"geminga/pkg/storage/bookie/repair"
	"geminga/pkg/storage/journal"
	"geminga/pkg/storage/ledger"
	"geminga/pkg/storage/vfs"
	"geminga/pkg/testkit/bubble"
	"geminga/pkg/testkit/simdisk"
	"geminga/pkg/testkit/storagetest"
	"geminga/rpc/bookiepb"
)

// newSoleReplica returns the only replica of a group, with an index in a layer that both snapshots name. Each record of the
// journal holds three ledgers; 8 is fenced and closed before its end, 9 is deleted.
func newSoleReplica(t *testing.T) (c *cluster, want map[ledger.ID][]string) {
	c = newCluster(t, 1, func(o *Options) {
		o.TrailingLogBytes, o.RecentBytes, o.Journal.SegmentSize = -1, 1, 64<<10
		o.ReclaimInterval = storagetest.Patience
	})
	want = map[ledger.ID][]string{7: nil, 8: nil, 9: nil}
	for id := ledger.ID(7); id <= 9; id++ {
		c.create(id)
	}
	g := c.nodes["a"].groups.Get(1)
	for i := range ledger.EntryID(40) {
		proposal := interleave(want, i)
		if i == 20 { // refused: one is of a writer that never owned the ledger, one comes too early
			proposal = append(proposal, storagetest.Append(7, 5, i+1, "not written")...)
			proposal = append(proposal, storagetest.Append(7, 1, i+2, fmt.Sprintf("ledger 7, entry %d: %01000d", i+2, i+2))...)
		}
		if err := g.Raft.Apply(proposal, storagetest.Patience).Error(); err != nil {
			t.Fatal(err)
		}
	}
	c.want(c.execute(1, ledger.Command{Op: ledger.OpFence, Ledger: 8, Epoch: 2}), bookiepb.Code_OK, 39)
	c.want(c.execute(1, ledger.Command{Op: ledger.OpClose, Ledger: 8, Epoch: 2, Last: 30}), bookiepb.Code_OK, 30)
	c.delete(9)
	want[8] = want[8][:31]
	delete(want, 9)
	c.compact("a")
	return c, want
}

// The only replica of a group whose index is damaged, wherever, makes it anew from its journal: also from what reclaim has left
// of its records.
func TestIndexIsRebuiltFromTheJournal(t *testing.T) {
	t.Parallel()
	for _, reclaimed := range []bool{false, true} {
		for name, harm := range map[string]func(*cluster){
			"block":     func(c *cluster) { c.damageSnapshots("a", groupstate.LayerSuffix, 2) },
			"directory": func(c *cluster) { c.damageSnapshots("a", groupstate.LayerSuffix, -2) },
			"gone":      func(c *cluster) { c.removeLayers("a") },
			"all": func(c *cluster) {
				c.damageSnapshots("a", groupstate.LayerSuffix, 2)
				c.damageSnapshots("a", groupstate.LayerSuffix, -2)
			},
		} {
			bubble.Run(t, fmt.Sprintf("%s/reclaimed=%t", name, reclaimed), func(t *testing.T) {
				c, want := newSoleReplica(t)
				if reclaimed {
					if err := c.nodes["a"].reclaimer.runOnce(t.Context(), false); err != nil {
						t.Fatal(err)
					}
					if n := c.pruned("a"); n < 10 {
						t.Fatalf("reclaim has left pieces of %d records", n)
					}
				}
				c.stop("a")
				harm(c)
				c.startReady("a")
				for id := range want {
					want[id] = append(want[id], "more")
					if id == 7 {
						c.want(c.execute(1, command(storagetest.Append(7, 1, 40, "more"))), bookiepb.Code_OK, 40)
					} else {
						want[id] = want[id][:31]
					}
					c.serves("a", id, want[id])
				}
				_, res := c.read("a", &bookiepb.ReadRequest{Group: 1, Ledger: 8, First: 31, Confirmed: 31})
				c.want(res, bookiepb.Code_NO_ENTRY, 30)
				c.awaitComplete("a")
				if err := c.nodes["a"].Unreadable(); err != nil {
					t.Error(err)
				}
				c.compact("a")
				c.restartFresh("a") // what was made is durable
				c.serves("a", 7, want[7])
			})
		}
	}
}

// An index that was made anew may name an append that was refused because it came too early, and so an entry that lies before
// those that it follows. The scrubber does not take its ledger for another than the group has agreed on.
func TestRebuiltIndexIsScrubbed(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c, want := newSoleReplica(t)
		c.stop("a")
		c.removeLayers("a")
		c.startReady("a")
		c.awaitComplete("a")
		g := c.nodes["a"].groups.Get(1)
		early, err := g.FSM.Find(7, 22)
		before, berr := g.FSM.Find(7, 21)
		if err != nil || berr != nil || early.Run.Index >= before.Run.Index {
			t.Fatalf("%+v, %v, %+v, %v", early, err, before, berr)
		}
		c.create(10)
		c.write(10, 0, 3) // it is summed together with others
		if wrong := g.Backfiller.Verifier.VerifyAll(t.Context(), 1<<40); wrong != 0 {
			t.Errorf("%d ledgers are wrong", wrong)
		}
		c.serves("a", 7, want[7])
	})
}

// send reads the newest snapshot of group 1 as another replica gets it.
func (b *testBookie) send() error {
	snaps := b.groups.Get(1).Snapshots
	newest, _ := snaps.Newest()
	_, r, err := snaps.Open(newest.ID)
	if err != nil {
		return err
	}
	_, err = io.Copy(io.Discard, r)
	return errors.Join(err, r.Close())
}

// Who meets damage in an index or a snapshot has it mended: snapshots, reclaim and other replicas need all of it, and would
// else get none until a scrub comes by, or a restart.
func TestDamagedIndexIsNoticed(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct {
		name, suffix string
		at           int64
		use          func(*testBookie) error
	}{
		{"snapshot", groupstate.LayerSuffix, 2, func(b *testBookie) error { return b.groups.Get(1).Snapshot(b.ctx) }},
		{"reclaim", groupstate.LayerSuffix, 2, func(b *testBookie) error { return b.reclaimer.runOnce(b.ctx, false) }},
		{"index sent", groupstate.LayerSuffix, 2, (*testBookie).send},
		{"machine sent", groupstate.FileSuffix, -1, (*testBookie).send},
	} {
		bubble.Run(t, tt.name, func(t *testing.T) {
			c, want := newSoleReplica(t)
			want[7] = append(want[7], c.write(7, 40, 80)...) // more than the layer has, so it would be merged
			c.damageSnapshots("a", tt.suffix, tt.at)
			if err := tt.use(c.nodes["a"]); err == nil {
				t.Fatal("the damage was not met")
			}
			c.eventually("it is mended", func() bool { return tt.use(c.nodes["a"]) == nil })
			c.serves("a", 7, want[7])
		})
	}
}

// A disk that reads nothing for a while has lost nothing, and the only replica of a group gives up nothing for it, be it the
// index that was asked for first, or the journal.
func TestDiskReadsNothingForAWhile(t *testing.T) {
	t.Parallel()
	for _, indexed := range []bool{false, true} {
		bubble.Run(t, fmt.Sprintf("indexed=%t", indexed), func(t *testing.T) {
			c, want := newSoleReplica(t)
			b := c.restartFresh("a")
			g := b.groups.Get(1)
			if _, err := g.FSM.Find(7, 0); indexed && err != nil {
				t.Fatal(err)
			}
			b.fs.FailIf(simdisk.Kinds(simdisk.OpRead), vfs.ErrUnreadable)
			_, res := c.read("a", &bookiepb.ReadRequest{Group: 1, Ledger: 7, Confirmed: 39})
			c.want(res, bookiepb.Code_UNREADABLE, 39)
			if err := g.Backfiller.Index.Rebuild(t.Context()); !errors.Is(err, vfs.ErrUnreadable) {
				t.Errorf("an index was made of nothing: %v", err)
			}
			b.fs.Heal()
			for range 2 {
				for id := range want {
					c.serves("a", id, want[id])
				}
				c.awaitComplete("a")
				c.eventually("nothing is missed", func() bool { return c.nodes["a"].Unreadable() == nil })
				c.compact("a")
				c.restartFresh("a")
			}
		})
	}
}

// Nor does a replica begin again for it that others could help: it would be all replicas of the bookie. It does if it lasts.
func TestReplicasOutlastADiskThatReadsNothing(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c, victim, want := compacted(t, true)
		c.startReady(victim)
		want = append(want, c.write(7, 20, 10)...) // only these are in memory
		b := c.nodes[victim]
		c.eventually("they are there", func() bool {
			at, err := b.groups.Get(1).FSM.Find(7, 29)
			return err == nil && at.Found
		})
		g := b.groups.Get(1)
		b.fs.FailIf(simdisk.Kinds(simdisk.OpRead), vfs.ErrUnreadable)
		_, res := c.read(victim, &bookiepb.ReadRequest{Group: 1, Ledger: 7, Confirmed: 29})
		c.want(res, bookiepb.Code_UNREADABLE, 29)
		if err := g.Backfiller.Index.Rebuild(t.Context()); !errors.Is(err, vfs.ErrUnreadable) {
			t.Errorf("an index was made of what is in memory: %v", err)
		}
		b.fs.Heal()
		c.serves(victim, 7, want)
		c.awaitComplete(victim)
		if !g.Health.OK() {
			t.Errorf("it began again: %v", g.Health.Err())
		}
		at, err := g.FSM.Find(7, 0)
		if err != nil {
			t.Fatal(err)
		}
		place, _ := g.Store.Group.PlaceOf(at.Run.Index)
		bad := []string{g.FSM.View().Index.Layers[0].Name, journal.SegmentName(place.Segment)}
		b.fs.FailIf(func(op simdisk.Op) bool { return op.Kind == simdisk.OpRead && slices.Contains(bad, op.Name) }, vfs.ErrUnreadable)
		for tries := 0; g.Health.OK() && tries < 2*repair.MaxReadFailures; tries++ {
			if g.Backfiller.Index.Rebuild(t.Context()) == nil {
				t.Fatal("an index was made of nothing")
			}
		}
		c.serves(victim, 7, want)
		if g.Health.OK() {
			t.Error("it did not begin again")
		}
	})
}

// What the disk does not give back of an index or a snapshot is damage like any other: it neither keeps a bookie from starting,
// nor a running one from sending snapshots. If nothing is left, the disk may yet read it again.
func TestUnreadableSnapshotsAreReplaced(t *testing.T) {
	t.Parallel()
	const older, newer, layer = 0, 1, 2 // the files
	for _, tt := range []struct {
		name   string
		files  []int
		at     int64 // -1: all of them
		passes bool
	}{
		{"block", []int{layer}, 2, false},
		{"index", []int{layer}, -1, false},
		{"newer snapshot", []int{newer}, -1, false},
		{"older snapshot", []int{older}, -1, false},
		{"all for a while", []int{older, newer, layer}, -1, true},
	} {
		bubble.Run(t, tt.name, func(t *testing.T) {
			c, want := newSoleReplica(t)
			b := c.nodes["a"]
			names, err := b.disk.List(groupstate.SnapshotDir(b.data, 1))
			if err != nil || len(names) != 3 {
				t.Fatal(names, err)
			}
			b.fs.FailIf(func(op simdisk.Op) bool {
				return slices.ContainsFunc(tt.files, func(i int) bool {
					return op.Touches(names[i], max(0, tt.at), max(tt.at+1, 1<<40*-tt.at))
				})
			}, vfs.ErrUnreadable)
			for range 2 {
				c.stop("a")
				c.start("a", nil)
				if tt.passes {
					c.eventually("it is said", func() bool { return b.Unreadable() != nil })
					b.fs.Heal()
				}
				c.ready("a")
				for id := range want {
					c.serves("a", id, want[id])
				}
				c.eventually("it can be sent", func() bool { return b.send() == nil })
				tt.passes = false
			}
		})
	}
}

// What the journal does not have is unreadable and never absent, and the bookie says so, also after another start; the rest is
// served, and writing goes on.
func TestIndexThatCannotBeRebuilt(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c, want := newSoleReplica(t)
		c.stop("a")
		c.removeLayers("a")
		damage(t, c.nodes["a"].disk, "ledger 7, entry 5: ")
		for range 2 {
			c.startReady("a")
			c.eventually("it is known", func() bool { return c.nodes["a"].Unreadable() != nil })
			err := c.nodes["a"].Unreadable()
			if !errors.Is(err, ledger.ErrUnreadable) ||
				!strings.Contains(err.Error(), "2 entries cannot be read, and no other replica has them: 7:5-5, 8:5-5") {
				t.Error(err)
			}
			_, res := c.read("a", &bookiepb.ReadRequest{Group: 1, Ledger: 7, First: 5, Confirmed: int64(len(want[7]) - 1)})
			c.want(res, bookiepb.Code_UNREADABLE, int64(len(want[7])-1))
			got, _ := c.read("a", &bookiepb.ReadRequest{Group: 1, Ledger: 7, First: 6, Confirmed: int64(len(want[7]) - 1)})
			if len(got) != len(want[7])-6 || got[0] != want[7][6] {
				t.Errorf("%d entries behind it", len(got))
			}
			if got, _ := c.read("a", &bookiepb.ReadRequest{Group: 1, Ledger: 8, First: 6, Confirmed: 30}); len(got) != 25 {
				t.Errorf("%d entries of another ledger", len(got))
			}
			want[7] = append(want[7], c.write(7, ledger.EntryID(len(want[7])), 1)...)
			c.compact("a")
			c.stop("a")
		}
	})
}

// newSoleReplicaWithLoss returns a sole replica that has lost an entry and its place in the index, and has noticed it.
func newSoleReplicaWithLoss(t *testing.T) (*cluster, map[ledger.ID][]string) {
	t.Helper()
	c, want := newSoleReplica(t)
	c.stop("a")
	c.removeLayers("a")
	damage(t, c.nodes["a"].disk, "ledger 7, entry 5: ")
	c.startReady("a")
	c.eventually("it is known", func() bool { return c.nodes["a"].Unreadable() != nil })
	return c, want
}

// An entry is lost, and its place in the index. The bookie says so until its ledger is deleted; it went on for ever.
func TestLostPlacesGoWithTheirLedgers(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c, _ := newSoleReplicaWithLoss(t)
		for id := ledger.ID(7); id <= 9; id++ {
			c.delete(id)
		}
		c.eventually("nothing is lost any more", func() bool { return c.nodes["a"].Unreadable() == nil })
	})
}

// The only replica of a group has lost an entry, and its place in the index. That is why its bookie is to go: another one takes
// all else over.
func TestGroupWithAnUnindexedEntryMoves(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c, want := newSoleReplicaWithLoss(t)
		c.join("b")
		c.replaced(1, "a", "b")
		c.eventually("b has it alone", func() bool {
			info := c.record(1)
			return len(info.Former) == 0 && slices.Equal(info.Replicas, []string{"b"})
		})
		got, _ := c.read("b", &bookiepb.ReadRequest{Group: 1, Ledger: 7, First: 6, Confirmed: 39})
		if !slices.Equal(got, want[7][6:]) {
			t.Errorf("%d entries behind it", len(got))
		}
		_, res := c.read("b", &bookiepb.ReadRequest{Group: 1, Ledger: 7, First: 5, Confirmed: 39})
		c.want(res, bookiepb.Code_UNREADABLE, 39)
		if err := c.nodes["b"].Unreadable(); err == nil || !strings.Contains(err.Error(), "7:5-5") {
			t.Errorf("b says: %v", err)
		}
	})
}

// pruned counts the records of which pieces are left.
func (c *cluster) pruned(id string) (n int) {
	c.nodes[id].groups.Get(1).Store.Group.EachRecord(func(h journal.RecordInfo) bool {
		if h.Pruned {
			n++
		}
		return true
	})
	return n
}

// removeLayers removes all layers of a bookie that is stopped.
func (c *cluster) removeLayers(id string) {
	c.t.Helper()
	c.removeFiles(id, groupstate.SnapshotDir(c.nodes[id].data, 1), groupstate.LayerSuffix)
}
