package bookie

import (
	"slices"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"geminga/pkg/storage/bookie/offline"
	"geminga/pkg/storage/journal"
	"geminga/pkg/storage/ledger"
	"geminga/pkg/storage/vfs"
	"geminga/pkg/testkit/bubble"
	"geminga/pkg/testkit/simdisk"
	"geminga/pkg/testkit/storagetest"
	"geminga/rpc/bookiepb"
)

// awaitComplete waits until a bookie has all entries of group 1.
func (c *cluster) awaitComplete(id string) {
	c.t.Helper()
	c.eventually(id+" lacks nothing", func() bool {
		g := c.nodes[id].groups.Get(1)
		return g != nil && g.Backfiller.Complete() && g.Backfiller.Missing() == 0
	})
}

// follower returns a follower of group 1 and the other bookies.
func (c *cluster) follower() (id string, others []string) {
	lead := c.leader(1)
	for other := range c.nodes {
		if other != lead && id == "" {
			id = other
		} else {
			others = append(others, other)
		}
	}
	return id, others
}

// A bookie is away while the others write on and compact their logs. It comes back by a snapshot, and gets the entries
// that it missed from the others: it answers for none of them before it has it, goes on where it ended when it is stopped
// in between, and serves all of them in the end, with nobody else's help.
func TestBackfill(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := newCluster(t, 3, func(o *Options) { o.TrailingLogBytes, o.RecentBytes, o.FillRuns = -1, 1, 8 })
		c.create(7)
		want := c.write(7, 0, 20)
		c.create(8)
		c.write(8, 0, 5)
		away, others := c.follower()
		c.serves(away, 7, want)
		c.stop(away)
		want = append(want, c.write(7, 20, 60)...)
		c.delete(8)
		c.replicated(others, 7, want)
		slow := c.change
		c.change = func(o *Options) {
			slow(o)
			o.BackfillBytesPerSecond = 1
		} // one record, then a long pause
		c.start(away, nil)
		c.eventually(away+" has the snapshot", func() bool {
			g := c.nodes[away].groups.Get(1)
			return g != nil && g.FSM.Applied() >= 60 && g.Backfiller.Missing() > 0
		})
		got, res := c.read(away, &bookiepb.ReadRequest{Group: 1, Ledger: 7, First: 75, Confirmed: 79})
		if len(got) == 0 && res.Code != bookiepb.Code_UNREADABLE && res.Code != bookiepb.Code_BEHIND {
			t.Errorf("an entry that is not here yet: %v", res)
		}
		c.stop(away)
		c.change = slow
		c.startReady(away)
		c.awaitComplete(away)
		c.serves(away, 7, want)
		for _, id := range others {
			c.stop(id)
		}
		c.serves(away, 7, want)
		c.start(others[0], nil)
		c.serves(away, 7, append(want, c.write(7, 80, 3)...))
	})
}

// A disk that does not give back what was written, and says so, is damage like any other: what lay there is fetched from the
// others, be it a reader or reclaim that asked for it, and then nothing is needed of that place any more.
func TestUnreadableSectorsAreReplaced(t *testing.T) {
	t.Parallel()
	for _, reads := range []bool{true, false} {
		bubble.Run(t, map[bool]string{true: "read", false: "reclaim"}[reads], func(t *testing.T) {
			c := newCluster(t, 3, func(o *Options) {
				o.TrailingLogBytes, o.RecentBytes, o.Journal.SegmentSize, o.ReclaimInterval = -1, 1, 64<<10, storagetest.Patience
			})
			c.create(7)
			c.create(8)
			want := c.write(7, 0, 10)
			c.write(8, 0, 100)
			c.delete(8)
			victim, _ := c.follower()
			c.serves(victim, 7, want)
			c.eventually("it has applied all", func() bool {
				_, there := c.nodes[victim].groups.Get(1).FSM.State(8)
				return !there
			})
			c.compact(victim)
			b := c.restartFresh(victim)
			_, place := c.locate(victim, 7, 3)
			b.fs.FailIf(func(op simdisk.Op) bool {
				return op.Kind == simdisk.OpRead && op.Name == journal.SegmentName(place.Segment)
			}, vfs.ErrUnreadable)
			if reads {
				c.serves(victim, 7, want)
			}
			c.eventually("nothing is there any more", func() bool {
				return b.reclaimer.runOnce(t.Context(), false) == nil && !slices.Contains(b.journal.Segments(), place.Segment)
			})
			c.serves(victim, 7, want)
		})
	}
}

// A record that is damaged on one replica is noticed by who reads it, not served, and fetched from the others, whether it
// is still in the log or has left it.
func TestDamagedRecordIsFetched(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := newCluster(t, 3, noTrailingLog)
		c.create(7)
		want := c.write(7, 0, 40)
		victim, _ := c.follower()
		c.serves(victim, 7, want)
		hurt := func(entry ledger.EntryID) {
			t.Helper()
			c.eventually("the entry is applied again", func() bool {
				at, err := c.nodes[victim].groups.Get(1).FSM.Find(7, entry)
				return err == nil && at.Found
			})
			run, place := c.locate(victim, 7, entry)
			c.overwrite(victim, place.Segment, place.DataOffset()+int64(run.Offset)+20)
		}
		c.restartFresh(victim)
		g := c.nodes[victim].groups.Get(1)
		// As scrub does with what is not applied yet: that waits, the others do not.
		g.Backfiller.Repair(g.Store.Group.LastIndex() + 100)
		hurt(3)
		hurt(17)
		c.serves(victim, 7, want)
		c.awaitComplete(victim)
		c.compact(victim)
		c.restartFresh(victim)
		hurt(25)
		hurt(26)
		c.serves(victim, 7, want)
		c.awaitComplete(victim)
		c.restartFresh(victim)
		c.serves(victim, 7, want)
		b, dead := c.nodes[victim], 0
		_, err := b.journal.Scrub(t.Context(), journal.ScrubOptions{BytesPerSecond: 1 << 40, Report: func(why *journal.CorruptError) {
			dead++
			d := offline.Damage{Group: ledger.GroupID(why.Group), Index: why.Index, Segment: why.Segment, Offset: why.Offset}
			if isNeeded(b.groups.Get(1), d) || b.scrubber.reportDamage(d) {
				t.Errorf("what was replaced is to be repaired again: %v", why)
			}
		}})
		if err != nil || dead == 0 {
			t.Errorf("%d places are damaged on the disk: %v", dead, err)
		}
		c.stop(victim)
		if r := c.verify(victim); !r.Clean || len(r.Damage) < dead || !r.Damage[0].Superseded {
			t.Errorf("offline: %+v", r)
		}
	})
}

// newPruningCluster has small segments that only the test reclaims, and the empty ledgers 7, 8 and 9.
func newPruningCluster(t *testing.T) (*cluster, map[ledger.ID][]string) {
	c := newCluster(t, 3, func(o *Options) {
		o.TrailingLogBytes, o.RecentBytes, o.Journal.SegmentSize, o.ReclaimInterval = -1, 1, 64<<10, time.Hour
		patientElections(o)
	})
	want := map[ledger.ID][]string{7: nil, 8: nil, 9: nil}
	for id := range want {
		c.create(id)
	}
	return c, want
}

// Ledgers are deleted while a replica fetches its entries, and the others give up what only those had of a record. The replica
// gets the rest of it, and nobody is told that entries are lost.
func TestDeleteAmidABackfill(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c, want := newPruningCluster(t)
		away, others := c.follower()
		c.stop(away)
		for i := range ledger.EntryID(60) {
			proposal := interleave(want, i)
			c.eventually("it is committed", func() bool { // twice is as good as once
				return c.nodes[c.leader(1)].groups.Get(1).Raft.Apply(proposal, storagetest.Patience).Error() == nil
			})
		}
		c.replicated(others, 7, want[7])
		c.configure(func(o *Options) { o.BackfillBytesPerSecond = 64 << 10 }) // some seconds
		c.start(away, nil)
		c.eventually("it fetches", func() bool {
			g := c.nodes[away].groups.Get(1)
			return g != nil && g.Backfiller.Missing() > 0
		})
		for id := range want {
			if id != 7 {
				c.delete(id)
			}
		}
		for _, id := range others {
			c.eventually("it has given them up", func() bool {
				return c.nodes[id].reclaimer.runOnce(t.Context(), false) == nil && c.pruned(id) > 0
			})
		}
		c.eventually("it has the rest", func() bool {
			if err := c.nodes[away].Unreadable(); err != nil {
				t.Fatalf("a false alarm: %v", err)
			}
			g := c.nodes[away].groups.Get(1)
			return g.Backfiller.Complete() && g.Backfiller.Missing() == 0
		})
		c.serves(away, 7, want[7])
	})
}

// A disk was full when a snapshot was installed: the old log stayed, and ends before the snapshot. What the snapshot brought that
// is not here was fetched again and again, and refused each time. Nothing of that log is handed out.
func TestLogThatEndsBeforeItsSnapshot(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := newCluster(t, 3, noTrailingLog)
		c.create(7)
		victim, others := c.follower()
		c.stop(victim)
		want := c.write(7, 0, 20)
		c.replicated(others, 7, want)
		c.start(victim, nil)
		c.awaitComplete(victim)
		c.serves(victim, 7, want)
		g := c.nodes[victim].groups.Get(1)
		run, _ := c.locate(victim, 7, 3)
		own, later := run.Index, run.Index+10
		if err := g.Store.Group.Append([]journal.Record{{Index: own, Term: 1, Data: []byte("never committed")}}); err != nil {
			t.Fatal(err)
		}
		g.Store.Group.Release([]uint64{later})
		g.Backfiller.Signal()
		c.eventually("it has what was lacking", func() bool {
			_, here := g.Store.Group.PlaceOf(later)
			return here && g.Store.Group.LastIndex() == 0
		})
		c.awaitComplete(victim)
		c.serves(victim, 7, want)
		// Who goes on behind the snapshot meanwhile loses nothing.
		newest, _ := g.Snapshots.Newest()
		if err := g.Store.StoreLog(&raft.Log{Index: newest.Index + 1, Term: newest.Term, Type: raft.LogNoop}); err != nil {
			t.Fatal(err)
		}
		if err := g.Store.ClearShort(0, newest.Index); err != nil || g.Store.Group.LastIndex() != newest.Index+1 {
			t.Errorf("the log ends at %d, %v", g.Store.Group.LastIndex(), err)
		}
	})
}

// A replica lacks entries of a ledger that is deleted, which the others know already, and it does not: they have given them up.
// It does not say that entries are lost.
func TestRecordsReclaimedByPeersAreNotLost(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := newCluster(t, 3, func(o *Options) {
			o.TrailingLogBytes, o.RecentBytes, o.ReclaimInterval, o.Journal.WriteTimeout = -1, 1, time.Hour, storagetest.Patience
			patientElections(o)
		})
		c.create(7)
		want := c.write(7, 0, 20)
		victim, others := c.follower()
		for id := range c.nodes {
			c.serves(id, 7, want)
			c.compact(id)
			c.awaitComplete(id)
		}
		g := c.nodes[victim].groups.Get(1)
		run, _ := c.locate(victim, 7, 3)
		g.Store.Group.Release([]uint64{run.Index})
		hang := c.nodes[victim].fs.HangIf(simdisk.Kinds(simdisk.OpWrite)) // it takes no entries
		defer hang.Release()
		c.delete(7)
		for _, id := range others {
			c.eventually("it has given them up", func() bool {
				err := c.nodes[id].reclaimer.runOnce(t.Context(), false)
				_, held := c.nodes[id].groups.Get(1).Store.Group.PlaceOf(run.Index)
				return err == nil && !held
			})
		}
		if left, err := g.Backfiller.RunOnce(t.Context()); left != 1 || err == nil || g.Backfiller.Unreadable() != "" {
			t.Errorf("%d records are lacking, %v, lost: %v", left, err, g.Backfiller.Unreadable())
		}
		hang.Release()
		c.eventually("it has applied the deletion", func() bool {
			_, there := g.FSM.State(7)
			return !there
		})
		if left, err := g.Backfiller.RunOnce(t.Context()); left != 0 || err != nil {
			t.Errorf("%d records are lacking, %v", left, err)
		}
	})
}
