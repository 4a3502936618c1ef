package bookie

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"geminga/pkg/bookie/offline"
	"geminga/pkg/ledger"
	"geminga/rpc/bookiepb"
)

// hole spoils the record that has an entry of ledger 7, in the log of a replica that is stopped then.
func (c *cluster) hole(id string, entry ledger.EntryID) {
	c.t.Helper()
	b := c.nodes[id]
	g := b.groups.Get(1)
	at, err := g.FSM.Find(7, entry)
	if err != nil || !at.Found {
		c.t.Fatal(at, err)
	}
	place, ok := g.Store.Group.HeldAt(at.Run.Index)
	if !ok || g.Store.Group.FirstIndex() > at.Run.Index {
		c.t.Fatalf("record %d is not in the log", at.Run.Index)
	}
	c.stop(id)
	f, err := b.disk.Open(filepath.Join(b.data, offline.SegmentFile(place.Segment)))
	if err != nil {
		c.t.Fatal(err)
	}
	if _, err := f.WriteAt([]byte("rotten"), place.DataOffset()+int64(at.Run.Offset)+20); err != nil {
		c.t.Fatal(err)
	}
}

// The log is damaged where a snapshot covers it. The only replica of a group goes on with all that it has, and says what is lost.
func TestHoleBehindASnapshot(t *testing.T) {
	c := newCluster(t, 1, func(o *Options) { o.RecentBytes = 1 })
	c.create(7)
	want := c.write(7, 0, 20)
	if err := c.nodes["a"].groups.Get(1).Snapshot(t.Context()); err != nil {
		t.Fatal(err)
	}
	want = append(want, c.write(7, 20, 3)...)
	c.hole("a", 5)
	c.start("a", nil)
	c.ready("a")
	c.eventually("it serves all else", func() bool {
		before, _ := c.read("a", &bookiepb.ReadRequest{Group: 1, Ledger: 7, Confirmed: 22})
		behind, _ := c.read("a", &bookiepb.ReadRequest{Group: 1, Ledger: 7, First: 6, Confirmed: 22})
		return slices.Equal(before, want[:5]) && slices.Equal(behind, want[6:])
	})
	c.eventually("it says what is lost", func() bool { return strings.Contains(fmt.Sprint(c.nodes["a"].Unreadable()), "7:5-5") })
	c.write(7, 23, 1)
}

// So it does when the damage is where the snapshot ends. Its group was lost for that.
func TestHoleAtTheEndOfASnapshot(t *testing.T) {
	c := newCluster(t, 1, func(o *Options) { o.RecentBytes = 1 })
	c.create(7)
	want := c.write(7, 0, 20)
	if err := c.nodes["a"].groups.Get(1).Snapshot(t.Context()); err != nil {
		t.Fatal(err)
	}
	c.write(7, 20, 3)
	c.hole("a", 19)
	c.start("a", nil)
	c.ready("a")
	c.serves("a", 7, want[:19])
	c.eventually("it says what is lost", func() bool {
		c.read("a", &bookiepb.ReadRequest{Group: 1, Ledger: 7, First: 19, Confirmed: 22})
		return strings.Contains(fmt.Sprint(c.nodes["a"].Unreadable()), "7:19-19")
	})
}

// Two of three replicas are damaged so, each elsewhere. They elect a leader and have all entries from one another.
func TestHolesOfMostReplicas(t *testing.T) {
	c := newCluster(t, 3, func(o *Options) { o.RecentBytes = 1 })
	c.create(7)
	want := c.write(7, 0, 20)
	for id := range c.nodes {
		c.serves(id, 7, want)
		if err := c.nodes[id].groups.Get(1).Snapshot(t.Context()); err != nil {
			t.Fatal(err)
		}
	}
	c.hole("a", 5)
	c.hole("b", 7)
	c.stop("c")
	for id := range c.nodes {
		c.start(id, nil)
	}
	want = append(want, c.write(7, 20, 1)...)
	for id := range c.nodes {
		c.serves(id, 7, want)
	}
}
