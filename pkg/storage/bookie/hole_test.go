package bookie

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"geminga/pkg/storage/ledger"
	"geminga/pkg/testkit/bubble"
	"geminga/rpc/bookiepb"
)

// damageRecord stops a replica and damages the log record that holds an entry of ledger 7.
func (c *cluster) damageRecord(id string, entry ledger.EntryID) {
	c.t.Helper()
	run, place := c.locate(id, 7, entry)
	if place.Length == 0 || c.nodes[id].groups.Get(1).Store.Group.FirstIndex() > run.Index {
		c.t.Fatalf("record %d is not in the log", run.Index)
	}
	c.stop(id)
	c.overwrite(id, place.Segment, place.DataOffset()+int64(run.Offset)+20)
}

// The log is damaged where a snapshot covers it. The only replica of a group goes on with all that it has, and says what is lost.
func TestHoleBehindASnapshot(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := newCluster(t, 1, func(o *Options) { o.RecentBytes = 1 })
		c.create(7)
		want := c.write(7, 0, 20)
		c.snapshot("a")
		want = append(want, c.write(7, 20, 3)...)
		c.damageRecord("a", 5)
		c.startReady("a")
		c.eventually("it serves all else", func() bool {
			before, _ := c.read("a", &bookiepb.ReadRequest{Group: 1, Ledger: 7, Confirmed: 22})
			behind, _ := c.read("a", &bookiepb.ReadRequest{Group: 1, Ledger: 7, First: 6, Confirmed: 22})
			return slices.Equal(before, want[:5]) && slices.Equal(behind, want[6:])
		})
		c.eventually("it says what is lost", func() bool { return strings.Contains(fmt.Sprint(c.nodes["a"].Unreadable()), "7:5-5") })
		c.write(7, 23, 1)
	})
}

// So it does when the damage is where the snapshot ends. Its group was lost for that.
func TestHoleAtTheEndOfASnapshot(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := newCluster(t, 1, func(o *Options) { o.RecentBytes = 1 })
		c.create(7)
		want := c.write(7, 0, 20)
		c.snapshot("a")
		c.write(7, 20, 3)
		c.damageRecord("a", 19)
		c.startReady("a")
		c.serves("a", 7, want[:19])
		c.eventually("it says what is lost", func() bool {
			c.read("a", &bookiepb.ReadRequest{Group: 1, Ledger: 7, First: 19, Confirmed: 22})
			return strings.Contains(fmt.Sprint(c.nodes["a"].Unreadable()), "7:19-19")
		})
	})
}

// Two of three replicas are damaged so, each elsewhere. They elect a leader and have all entries from one another.
func TestHolesOfMostReplicas(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := newCluster(t, 3, func(o *Options) { o.RecentBytes = 1 })
		c.create(7)
		want := c.write(7, 0, 20)
		for id := range c.nodes {
			c.serves(id, 7, want)
			c.snapshot(id)
		}
		c.damageRecord("a", 5)
		c.damageRecord("b", 7)
		c.stop("c")
		for id := range c.nodes {
			c.start(id, nil)
		}
		want = append(want, c.write(7, 20, 1)...)
		for id := range c.nodes {
			c.serves(id, 7, want)
		}
	})
}
