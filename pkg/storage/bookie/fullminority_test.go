package bookie

import (
	"errors"
	"strings"
	"testing"
	"time"

	"geminga/pkg/storage/bookie/replica"
	"geminga/pkg/storage/journal"
	"geminga/pkg/storage/ledger"
	"geminga/pkg/testkit/bubble"
	"geminga/pkg/testkit/storagetest"
	"geminga/rpc/bookiepb"
)

// A bookie with a small disk is filled to the last byte by a group that goes on without it. However often it is started
// again, what it has left is enough: neither its leader nor back-fill fill the space that the reserve was. It follows by
// snapshots meanwhile, and when ledgers are deleted it is whole again, by itself.
func TestFullMinorityStartsAgain(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		const reserve, entries = 4 << 20, 56
		c := newCluster(t, 3, func(o *Options) {
			patientElections(o)
			smallMarks(o)
			o.Reserve, o.ReclaimInterval = reserve, 200*time.Millisecond
			o.SnapshotLogBytes, o.TrailingLogBytes = 2<<20, 1<<20
		})
		small, _ := c.follower()
		x := c.nodes[small]
		big := strings.Repeat("x", 256<<10)
		last := ledger.ID(9)
		write := func() {
			t.Helper()
			last++
			c.create(last)
			for i := range ledger.EntryID(entries) {
				c.want(c.execute(1, command(storagetest.Append(last, 1, i, big))), bookiepb.Code_OK, int64(i))
			}
		}
		x.setFree(12 << 20)
		for full := 0; full < 2; {
			write()
			c.stop(small)
			c.start(small, nil)
			if !x.reserve.Released() {
				continue // what had not been committed for all it knew made way for a snapshot
			}
			full++
			write()
			// So many entries are more than the log that leaders keep: it goes on with a snapshot, and lacks what that names.
			var g *replica.Replica
			c.eventually("it has followed by a snapshot", func() bool {
				g = x.groups.Get(1)
				if g == nil {
					return false
				}
				st, ok := g.FSM.State(last)
				return ok && st.Last >= entries/2
			})
			var err error
			c.eventually("back-fill is refused", func() bool { // it does nothing while a snapshot is installed
				_, err = g.Backfiller.RunOnce(t.Context())
				return err != nil || !x.reserve.Released()
			})
			if !x.reserve.Released() {
				continue // space was given back meanwhile, and the reserve has it again
			}
			if !errors.Is(err, journal.ErrNoSpace) {
				t.Errorf("what is lacking was fetched into the space for the next start: %v", err)
			}
			if !x.Status().GetReadOnly() {
				t.Error("it says that it has room")
			}
		}
		c.stop(small)
		c.start(small, nil)
		for id := ledger.ID(10); id <= last; id++ {
			c.delete(id)
		}
		c.fill(1, 99, 3)
		c.holds(small, 1, 99, 3)
		c.awaitComplete(small)
		c.eventually("the reserve is back", func() bool { return x.reserve.Missing() == 0 })
	})
}

// A full follower cannot store an entry, and so not the deletion behind it, which would give it room. The leader's log is
// short, and grows no more, so it is never cut for its size: it makes way all the same.
func TestIdleLogMakesWayForAFullFollower(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := newCluster(t, 3, func(o *Options) {
			patientElections(o)
			smallMarks(o)
			o.Reserve = 4 << 20
		})
		c.fill(1, 7, 1)
		c.fill(1, 8, 1)
		id, _ := c.follower()
		x := c.nodes[id]
		c.holds(id, 1, 8, 1)
		before := x.groups.Get(1).Store.Group.LastIndex()
		x.setFree(7 << 20)
		if !x.reserve.Release() {
			t.Fatal("there was no reserve")
		}
		c.want(c.execute(1, command(storagetest.Append(7, 1, 1, "1"))), bookiepb.Code_OK, 1)
		c.delete(8)
		c.eventually("the full follower knows that the ledger is gone", func() bool {
			_, there := x.groups.Get(1).FSM.State(8)
			return !there
		})
		if st, _ := x.groups.Get(1).FSM.State(7); st.Last != 1 {
			t.Errorf("it knows of entry %d", st.Last)
		}
		if last := x.groups.Get(1).Store.Group.LastIndex(); last > before {
			t.Errorf("its log has got from %d to %d", before, last)
		}
	})
}
