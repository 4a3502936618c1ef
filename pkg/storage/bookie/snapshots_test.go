package bookie

import (
	"fmt"
	"maps"
	"slices"
	"testing"

	"geminga/pkg/storage/bookie/groupstate"
	"geminga/pkg/storage/bookie/offline"
	"geminga/pkg/storage/ledger"
	"geminga/pkg/testkit/bubble"
	"geminga/pkg/testkit/storagetest"
	"geminga/rpc/bookiepb"
)

// write appends entries of about a kilobyte to a ledger of group 1, and returns them.
func (c *cluster) write(id ledger.ID, first ledger.EntryID, n int) []string {
	c.t.Helper()
	var out []string
	for i := range ledger.EntryID(n) {
		p := fmt.Sprintf("ledger %d, entry %d: %01000d", id, first+i, first+i)
		c.want(c.execute(1, command(storagetest.Append(id, 1, first+i, p))), bookiepb.Code_OK, int64(first+i))
		out = append(out, p)
	}
	return out
}

// create makes a ledger in group 1.
func (c *cluster) create(id ledger.ID) {
	c.t.Helper()
	c.want(c.execute(1, ledger.Command{Op: ledger.OpCreate, Ledger: id, Epoch: 1}), bookiepb.Code_OK, -1)
}

func (c *cluster) delete(id ledger.ID) {
	c.t.Helper()
	c.want(c.execute(1, ledger.Command{Op: ledger.OpDelete, Ledger: id}), bookiepb.Code_OK, -1)
}

func (c *cluster) snapshot(id string) {
	c.t.Helper()
	if err := c.nodes[id].groups.Get(1).Snapshot(c.t.Context()); err != nil {
		c.t.Fatal(err)
	}
}

// interleave returns a proposal with entry i of each ledger in want, and adds those entries to want.
func interleave(want map[ledger.ID][]string, i ledger.EntryID) (proposal []byte) {
	for _, id := range slices.Sorted(maps.Keys(want)) {
		want[id] = append(want[id], fmt.Sprintf("ledger %d, entry %d: %01000d", id, i, i))
		proposal = append(proposal, storagetest.Append(id, 1, i, want[id][i])...)
	}
	return proposal
}

// replicated waits until some bookies serve a ledger, and compacts their logs.
func (c *cluster) replicated(ids []string, l ledger.ID, want []string) {
	c.t.Helper()
	for _, id := range ids {
		c.serves(id, l, want)
		c.compact(id)
	}
}

// serves waits until a bookie has all entries of a ledger, which must be those.
func (c *cluster) serves(id string, l ledger.ID, want []string) {
	c.t.Helper()
	c.eventually(fmt.Sprintf("%s serves ledger %d", id, l), func() bool {
		got, _ := c.read(id, &bookiepb.ReadRequest{Group: 1, Ledger: uint64(l), Confirmed: int64(len(want) - 1)})
		if !slices.Equal(got, want[:len(got)]) {
			c.t.Fatalf("%s served wrong entries of ledger %d", id, l)
		}
		return len(got) == len(want)
	})
}

// compact takes snapshots on a bookie until all but the newest few entries of group 1 have left the log.
func (c *cluster) compact(id string) {
	c.t.Helper()
	g := c.nodes[id].groups.Get(1)
	c.eventually("snapshots shorten the log of "+id, func() bool { // a follower may not have applied everything yet
		for range groupstate.SnapshotKept {
			c.snapshot(id)
		}
		first, last := g.Store.Group.FirstIndex(), g.Store.Group.LastIndex()
		return first == 0 || last-first <= 2
	})
}

// What left the log is read as before: while the bookie runs, after it starts again from its snapshot, and offline.
func TestCompactedEntriesAreServed(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := newCluster(t, 1, noTrailingLog)
		c.create(7)
		want := c.write(7, 0, 60)
		c.compact("a")
		want = append(want, c.write(7, 60, 20)...)
		c.serves("a", 7, want)
		state, _ := c.nodes["a"].groups.Get(1).FSM.State(7)
		c.stop("a")

		d := c.offline(t, "a")
		all, _, err := d.Ledgers(t.Context())
		if err != nil || len(all) != 1 || all[0].State != state || all[0].Applied.Err != nil {
			t.Errorf("offline: %+v, %v", all, err)
		}
		n := 0
		_, err = d.Dump(t.Context(), offline.DumpRange{Ledger: 7, Last: 1 << 40}, func(e *offline.DumpedEntry) error {
			if e.Err != nil || string(e.Payload) != want[e.Entry] {
				t.Errorf("offline: entry %d: %v", e.Entry, e.Err)
			}
			n++
			return nil
		})
		r, verr := d.Verify(t.Context())
		if err != nil || verr != nil || n != len(want) || !r.Clean || r.GroupSnapshots != groupstate.SnapshotKept {
			t.Errorf("offline: %d entries, %+v, %v, %v", n, r, err, verr)
		}
		if err := d.Close(); err != nil {
			t.Error(err)
		}

		c.startReady("a")
		c.serves("a", 7, want)
		g := c.nodes["a"].groups.Get(1)
		if got := g.FSM.Applies(); got > 30 {
			t.Errorf("%d proposals were replayed, though a snapshot covers most", got)
		}
		c.serves("a", 7, append(want, c.write(7, 80, 5)...))
	})
}

// A bookie was away for so long that it comes back by a snapshot, and what the others have of an old entry is damaged. The
// entry is in the log of the one that was away: it is not given up for the snapshot.
func TestOldLogOutlivesAnInstalledSnapshot(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := newCluster(t, 3, noTrailingLog)
		c.create(7)
		want := c.write(7, 0, 20)
		away, others := c.follower()
		c.serves(away, 7, want)
		c.snapshot(away) // its first: the log stays
		c.stop(away)
		want = append(want, c.write(7, 20, 20)...)
		c.replicated(others, 7, want)
		c.stopAll()
		for _, id := range others {
			damage(t, c.nodes[id].disk, "ledger 7, entry 5: ")
			c.start(id, nil)
		}
		want = append(want, c.write(7, 40, 1)...)
		c.start(away, nil)
		for id := range c.nodes {
			c.serves(id, 7, want)
		}
	})
}
