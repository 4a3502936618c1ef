package bookie

import (
	"slices"
	"testing"

	"geminga/pkg/storage/journal"
	"geminga/pkg/storage/ledger"
	"geminga/pkg/testkit/bubble"
	"geminga/rpc/bookiepb"
)

// storeWrongEntry makes a replica store an entry that differs from the committed one, with a valid checksum.
func (c *cluster) storeWrongEntry(id string, l ledger.ID, entry ledger.EntryID, right string) {
	c.t.Helper()
	g := c.nodes[id].groups.Get(1)
	run, _ := c.locate(id, l, entry)
	wrong := []byte(right)
	slices.Reverse(wrong)
	if n := ledger.FramedLen(len(wrong)); n != int(run.Length) {
		c.t.Fatal(n, run.Length)
	}
	err := g.Store.Group.Keep([]journal.RecordCopy{
		{Index: run.Index, Term: 1, Pieces: []journal.Piece{run.Piece()}, Data: ledger.AppendEntry(nil, wrong)},
	})
	if err != nil {
		c.t.Fatal(err)
	}
	got, _ := c.read(id, &bookiepb.ReadRequest{Group: 1, Ledger: uint64(l), First: int64(entry), Confirmed: int64(entry)})
	if len(got) != 1 || got[0] != string(wrong) {
		c.t.Fatal("the entry is not spoilt")
	}
}

// A replica has entries that the group has not agreed on, knows it, and is stopped before it has others. It does not hand them
// out when it is started again.
func TestQuarantineSurvivesARestart(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := newCluster(t, 3, func(o *Options) { o.TrailingLogBytes, o.RecentBytes, o.ScrubBytesPerSecond = -1, 1, -1 })
		victim, want := c.compactedFollower(20)
		fast := c.change
		c.change = func(o *Options) {
			fast(o)
			o.BackfillBytesPerSecond = 1
		} // one record, then a long pause
		c.restartFresh(victim)
		c.awaitComplete(victim)
		c.storeWrongEntry(victim, 7, 15, want[15])
		if wrong := c.nodes[victim].groups.Get(1).Backfiller.Verifier.VerifyAll(t.Context(), 1<<40); wrong != 1 {
			t.Fatalf("%d ledgers are wrong", wrong)
		}
		c.eventually("it fetches others", func() bool { return c.nodes[victim].groups.Get(1).Backfiller.Missing() > 0 })
		for range 2 {
			c.stop(victim)
			c.start(victim, nil)
			c.eventually("it answers", func() bool {
				got, res := c.read(victim, &bookiepb.ReadRequest{Group: 1, Ledger: 7, First: 15, Confirmed: 15})
				if len(got) > 0 && got[0] != want[15] {
					t.Fatal("a wrong entry was handed out")
				}
				return len(got) > 0 || res.Code == bookiepb.Code_UNREADABLE
			})
		}
		c.change = fast
		c.restartFresh(victim)
		c.serves(victim, 7, want)
	})
}

// A replica whose state is not that of the majority is stopped before it has that. When it is started again it does not go on
// with the wrong one: that has proofs that entries do not exist.
func TestDivergedStateIsNotUsedAfterARestart(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := newCluster(t, 3, shortLogs)
		c.create(7)
		want := c.write(7, 0, 20)
		victim, _ := c.follower()
		x := c.nodes[victim]
		c.serves(victim, 7, want)
		c.corruptState(victim, ledger.Command{Op: ledger.OpClose, Ledger: 7, Last: 9})
		c.compact(victim)
		injected := x.fs.FailIf(createsSnapshot, nil)
		c.eventually("it is being replaced", func() bool {
			c.compareAll()
			return isClosed(injected.Reached())
		})
		c.stop(victim)
		x.fs.Heal()
		c.start(victim, nil)
		c.eventually("it serves all", func() bool {
			got, res := c.read(victim, &bookiepb.ReadRequest{Group: 1, Ledger: 7, Confirmed: 19})
			if res.Code == bookiepb.Code_NO_ENTRY {
				t.Fatalf("the wrong state is used again: %v", res)
			}
			return slices.Equal(got, want)
		})
	})
}

// An entry is lost on all replicas, and the state of one of them was wrong. It begins again, and serves what is not of the ledger
// with that entry: nobody can say whether all of that is right.
func TestWrongReplicaOfAGroupWithALostEntry(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c, other := newClusterWithLoss(t, 20)
		victim, _ := c.follower()
		before := c.nodes[victim].groups.Get(1)
		c.corruptState(victim, ledger.Command{Op: ledger.OpDelete, Ledger: 9})
		c.eventually("it has begun again", func() bool {
			c.compareAll()
			g := c.nodes[victim].groups.Get(1)
			return g != nil && g != before
		})
		c.serves(victim, 8, other)
	})
}

// Two replicas have the same entry that the group has not agreed on, and one of them leads. The other is given it again when it
// asks for the right one, and then asks the third.
func TestWrongEntryOfTheLeaderIsFetchedElsewhere(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := newCluster(t, 3, func(o *Options) {
			o.TrailingLogBytes, o.RecentBytes, o.ScrubBytesPerSecond = -1, 1, -1
			patientElections(o)
		})
		c.create(7)
		want := c.write(7, 0, 20)
		victim, _ := c.follower()
		for _, id := range []string{victim, c.leader(1)} {
			c.serves(id, 7, want)
			c.compact(id)
			c.awaitComplete(id)
			c.storeWrongEntry(id, 7, 5, want[5])
		}
		g := c.nodes[victim].groups.Get(1)
		if wrong := g.Backfiller.Verifier.VerifyAll(t.Context(), 1<<40); wrong != 1 {
			t.Fatalf("%d ledgers are wrong", wrong)
		}
		c.eventually("it is right again", func() bool { return !g.Backfiller.Verifier.Quarantine.Contains(7) })
		c.serves(victim, 7, want)
	})
}
