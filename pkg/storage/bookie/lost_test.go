package bookie

import (
	"errors"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"go.opentelemetry.io/otel/sdk/metric"

	"geminga/pkg/storage/bookie/groupstate"
	"geminga/pkg/storage/bookie/placement"
	"geminga/pkg/storage/ledger"
	"geminga/pkg/storage/vfs"
	"geminga/pkg/testkit/bubble"
	"geminga/pkg/testkit/simdisk"
	"geminga/rpc/bookiepb"
)

// An entry is damaged on all replicas. It is unreadable, for ever and everywhere, and nobody says that it does not exist or hands
// out other bytes. Status, readiness and a metric of each bookie name it; all else is served, and writing goes on. When its
// ledger is deleted, nothing is lost any more.
func TestEntryIsLostEverywhere(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		var mu sync.Mutex
		var readers []metric.Reader
		c := newCluster(t, 3, func(o *Options) {
			o.TrailingLogBytes, o.RecentBytes = -1, 1
			r := metric.NewManualReader()
			o.MeterProvider = metric.NewMeterProvider(metric.WithReader(r))
			mu.Lock()
			defer mu.Unlock()
			readers = append(readers, r)
		})
		ids := []string{"a", "b", "c"}
		c.create(7)
		c.create(8)
		want, other := c.write(7, 0, 20), c.write(8, 0, 3)
		for _, id := range ids {
			c.serves(id, 7, want)
			c.serves(id, 8, other)
			c.compact(id)
		}
		c.stopAll()
		readers = nil
		for _, id := range ids {
			damage(t, c.nodes[id].disk, "ledger 7, entry 5: ")
		}
		for _, id := range ids {
			c.start(id, nil)
		}
		lost := func(id string) (named bool) {
			got, res := c.read(id, &bookiepb.ReadRequest{Group: 1, Ledger: 7, First: 5, Confirmed: 19})
			switch res.GetCode() {
			case bookiepb.Code_UNREADABLE, bookiepb.Code_BEHIND, bookiepb.Code_NO_GROUP:
			default:
				t.Fatalf("%s says of the entry: %v, and gives %.30q", id, res, got)
			}
			if len(got) > 0 {
				t.Fatalf("%s has read %.30q", id, got[0])
			}
			st := placement.GroupStatus(c.nodes[id].Status(), 1)
			return strings.Contains(st.GetUnreadable(), "1 entries cannot be read, and no other replica has them: 7:5-5") &&
				st.GetMissing() == 1
		}
		for _, id := range ids {
			c.eventually(id+" says what is lost", func() bool { return lost(id) })
			if err := c.nodes[id].Unreadable(); !errors.Is(err, ledger.ErrUnreadable) || !strings.Contains(err.Error(), "group 1") {
				t.Errorf("%s: %v", id, err)
			}
			c.ready(id) // it serves
		}
		for _, r := range readers {
			if n := counted(t, r, "geminga.bookie.unreadable.groups", ""); n != 1 {
				t.Errorf("the metric says %d", n)
			}
		}
		want = append(want, c.write(7, 20, 5)...)
		for _, id := range ids {
			c.serves(id, 8, other)
			c.eventually(id+" serves all else", func() bool {
				lost(id)
				before, _ := c.read(id, &bookiepb.ReadRequest{Group: 1, Ledger: 7, Confirmed: 24})
				behind, _ := c.read(id, &bookiepb.ReadRequest{Group: 1, Ledger: 7, First: 6, Confirmed: 24})
				return slices.Equal(before, want[:5]) && slices.Equal(behind, want[6:])
			})
		}
		c.delete(7)
		for _, id := range ids {
			c.eventually(id+" lacks nothing any more", func() bool { return c.nodes[id].Unreadable() == nil })
		}
	})
}

// newClusterWithLoss returns a cluster in which all replicas have lost entry 5 of ledger 7, and know it, and the entries of
// ledger 8, which is whole. Ledger 9 is empty.
func newClusterWithLoss(t *testing.T, whole int) (c *cluster, other []string) {
	t.Helper()
	c = newCluster(t, 3, func(o *Options) {
		patientElections(o)
		o.TrailingLogBytes, o.RecentBytes = -1, 1
	})
	ids := []string{"a", "b", "c"}
	c.create(7)
	c.create(8)
	c.create(9)
	want := c.write(7, 0, 20)
	other = c.write(8, 0, whole)
	for _, id := range ids {
		c.serves(id, 7, want)
		c.serves(id, 8, other)
		c.compact(id)
	}
	c.stopAll()
	for _, id := range ids {
		damage(t, c.nodes[id].disk, "ledger 7, entry 5: ")
		c.start(id, nil)
	}
	for _, id := range ids {
		c.eventually(id+" knows what is lost", func() bool {
			c.read(id, &bookiepb.ReadRequest{Group: 1, Ledger: 7, First: 5, Confirmed: 19})
			return c.nodes[id].Unreadable() != nil
		})
	}
	return c, other
}

// An entry is lost everywhere, and so is a bookie. Another one takes its place in the group, with all that there is: it would
// never get its vote if it waited for that entry. The bookie that was lost may have it: it is let go when it is back and has been
// asked.
func TestGroupWithALostEntryMoves(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c, other := newClusterWithLoss(t, 2*placement.MaxLag)
		gone, _ := c.follower()
		c.join("d")
		c.stop(gone)
		c.replaced(1, gone, "d")
		c.eventually("d is in its place", func() bool {
			return slices.Equal(c.voters(1), sorted(c.record(1).Replicas))
		})
		c.serves("d", 8, other)
		c.ready("d")
		for id := range c.nodes { // though nobody knows what the one that is gone has
			if id != gone && id != "d" {
				c.restartFresh(id)
			}
		}
		if former := c.record(1).Former; !slices.Equal(former, []string{gone}) {
			t.Errorf("%v are to be kept, not %s", former, gone)
		}
		c.start(gone, nil)
		c.eventually("it may forget", func() bool { return len(c.record(1).Former) == 0 })
	})
}

// More is lost than is looked at once, at the beginning of the journal. The rest of what is lacking is fetched nevertheless: a
// bookie never was ready, and what it had not fetched yet was nowhere else soon.
func TestLossLargerThanOneBackfillRound(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := newCluster(t, 3, func(o *Options) {
			o.TrailingLogBytes, o.RecentBytes, o.FillRuns, o.ScrubBytesPerSecond = -1, 1, 20, -1
		})
		c.create(7)
		want := c.write(7, 0, 60)
		for id := range c.nodes {
			c.serves(id, 7, want)
			c.compact(id)
			c.awaitComplete(id)
		}
		victim, others := c.follower()
		lose := func(id string, from, to ledger.EntryID) {
			g := c.nodes[id].groups.Get(1)
			for e := from; e <= to; e++ {
				run, _ := c.locate(id, 7, e)
				g.Store.Group.Release([]uint64{run.Index})
			}
		}
		for _, id := range others {
			lose(id, 0, 29)
		}
		lose(victim, 0, 59)
		g := c.nodes[victim].groups.Get(1)
		g.Backfiller.Signal()
		c.eventually("it is known what is lost", func() bool {
			return strings.Contains(g.Backfiller.Unreadable(), "30 entries cannot be read")
		})
		got, res := c.read(victim, &bookiepb.ReadRequest{Group: 1, Ledger: 7, First: 30, Confirmed: 59})
		if !slices.Equal(got, want[30:]) {
			t.Errorf("%d entries of those that are not lost: %v", len(got), res)
		}
	})
}

// The only replica of a group is on its way out, and its disk reads nothing for a while. The one that takes its place is told
// that nobody has the entries. They are not given up for it: it gets them when the disk reads again, and only then the other
// forgets them.
func TestDiskReadsNothingWhileItsReplicaMoves(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c, want := newSoleReplica(t)
		c.restartFresh("a")
		c.configure(func(o *Options) { o.LostAfter = time.Hour })
		c.nodes["a"].fs.FailIf(func(op simdisk.Op) bool {
			return op.Kind == simdisk.OpRead && strings.HasSuffix(op.Name, ".seg")
		}, vfs.ErrUnreadable)
		c.join("b")
		c.replaced(1, "a", "b")
		c.eventually("b is told that they are lost", func() bool { return c.nodes["b"].Unreadable() != nil })
		if st := placement.GroupStatus(c.nodes["b"].Status(), 1); !st.GetFilling() {
			t.Errorf("b waits for them no more: %v", st)
		}
		c.nodes["a"].fs.Heal()
		c.eventually("b has the group alone", func() bool {
			info := c.record(1)
			return len(info.Former) == 0 && slices.Equal(info.Replicas, []string{"b"})
		})
		for id := range want {
			c.serves("b", id, want[id])
		}
	})
}

// The only replica of a group, without any snapshot that can be read, is lost with the group's state: the bookie says so,
// also after another start, takes nothing for the group, and begins no empty one.
func TestGroupIsLost(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c, _ := newSoleReplica(t)
		c.stop("a")
		if n := c.damageSnapshots("a", groupstate.FileSuffix, -1); n != groupstate.SnapshotKept {
			t.Fatalf("%d snapshots", n)
		}
		for range 2 {
			c.start("a", nil)
			c.eventually("it is known", func() bool { return c.nodes["a"].Unreadable() != nil })
			err := c.nodes["a"].Unreadable()
			if !errors.Is(err, ledger.ErrUnreadable) ||
				!strings.Contains(err.Error(), "group 1 cannot be opened: there is no other replica") {
				t.Error(err)
			}
			if n := len(c.nodes["a"].groups.Unreadable()); n != 1 {
				t.Errorf("%d groups", n)
			}
			_, res := c.read("a", &bookiepb.ReadRequest{Group: 1, Ledger: 7, First: 0, Confirmed: 39})
			if res.GetCode() != bookiepb.Code_NO_GROUP {
				t.Errorf("a read says %v", res)
			}
			c.want(c.executeAt("a", 1, ledger.Command{Op: ledger.OpCreate, Ledger: 10, Epoch: 1}), bookiepb.Code_NO_GROUP, -1)
			c.stop("a")
		}
	})
}
