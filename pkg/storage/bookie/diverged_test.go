package bookie

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"path/filepath"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"geminga/pkg/storage/bookie/raftnode"
	"geminga/pkg/storage/journal"
	"geminga/pkg/storage/ledger"
	"geminga/pkg/testkit/bubble"
	"geminga/pkg/testkit/storagetest"
)

// edit changes what a stopped bookie has of group 1.
func (c *cluster) edit(id string, change func(g *journal.Group)) {
	c.t.Helper()
	b := c.nodes[id]
	j, err := journal.Open(journal.Options{
		Dir: filepath.Join(b.data, "journal"), FS: b.disk, SegmentSize: 4 << 20, SyncData: true, WriteDeadline: time.Minute,
		TailSize: storagetest.TailSize,
	})
	if err != nil {
		c.t.Fatal(err)
	}
	change(j.Group(1))
	if err := j.Close(); err != nil {
		c.t.Fatal(err)
	}
}

// setTerm makes a replica believe that it has heard of a term.
func (c *cluster) setTerm(g *journal.Group, term uint64) {
	c.t.Helper()
	if err := g.SetStable([]byte(raftnode.TermKey), binary.BigEndian.AppendUint64(nil, term)); err != nil {
		c.t.Fatal(err)
	}
}

// appendUncommitted adds n uncommitted appends to the log of a replica, in a term that no other replica has seen. It returns that
// term.
func (c *cluster) appendUncommitted(g *journal.Group, n int, data func(i ledger.EntryID) []byte) uint64 {
	c.t.Helper()
	v, err := g.GetStable([]byte(raftnode.TermKey))
	if err != nil {
		c.t.Fatal(err)
	}
	term := binary.BigEndian.Uint64(v) + 1
	c.setTerm(g, term)
	for i := range ledger.EntryID(n) {
		rec := journal.Record{Index: g.LastIndex() + 1, Term: term, Type: uint8(raft.LogCommand), Data: data(i)}
		if err := g.Append([]journal.Record{rec}); err != nil {
			c.t.Fatal(i, err)
		}
	}
	return term
}

// noTrailingLog keeps no log behind a snapshot, nor entries in memory.
func noTrailingLog(o *Options) { o.TrailingLogBytes, o.RecentBytes = -1, 1 }

func shortLogs(o *Options) {
	noTrailingLog(o)
	patientElections(o)
}

// A replica comes back with a long tail of entries that nobody else has, and the others have compacted their logs, so that
// it gets a snapshot which its log contradicts. The library alone would send that snapshot for ever. The replica starts
// again without the tail, and the bookie goes on.
func TestDivergedReplicaStartsAgain(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := newCluster(t, 3, shortLogs)
		c.create(7)
		want := c.write(7, 0, 10)
		away, others := c.follower()
		c.serves(away, 7, want)
		c.stopAll()
		var term uint64
		c.edit(away, func(g *journal.Group) {
			term = c.appendUncommitted(g, 100, func(ledger.EntryID) []byte { return storagetest.Append(7, 1, 10, "never committed") })
		})
		for _, id := range others {
			c.edit(id, func(g *journal.Group) { c.setTerm(g, term+5) })
			c.start(id, nil)
		}
		want = append(want, c.write(7, 10, 20)...)
		c.replicated(others, 7, want)
		c.start(away, nil)
		c.serves(away, 7, want)
		c.awaitComplete(away)
		want = append(want, c.write(7, 30, 5)...)
		c.serves(away, 7, want)
		if err := c.nodes[away].health.Err(); err != nil {
			t.Errorf("the bookie failed: %v", err)
		}
	})
}

// The same when the log is damaged as well, and the replica began again before it was emptied; or when a loss of power ended a
// repair that had forgotten it, and the group's values with it. What was never committed is not handed out in the place of what
// the snapshot names, though its own checksums are right.
func TestDivergedReplicaWithADamagedLog(t *testing.T) {
	t.Parallel()
	for name, forgotten := range map[string]bool{"damaged": false, "forgotten": true} {
		bubble.Run(t, name, func(t *testing.T) { testDivergedReplica(t, forgotten) })
	}
}

func testDivergedReplica(t *testing.T, forgotten bool) {
	c := newCluster(t, 3, func(o *Options) {
		o.TrailingLogBytes, o.RecentBytes = 1<<30, 1
		patientElections(o)
	})
	c.create(7)
	c.create(8)
	want := c.write(7, 0, 10)
	away, _ := c.follower()
	c.serves(away, 7, want)
	c.stop(away)
	want = append(want, c.write(7, 10, 20)...)
	c.write(8, 0, 1)
	lead := c.leader(1)
	var own []journal.Record
	c.edit(away, func(g *journal.Group) {
		for i := g.LastIndex() + 1; i <= c.nodes[lead].groups.Get(1).Store.Group.LastIndex(); i++ {
			var rec journal.Record
			if err := c.nodes[lead].groups.Get(1).Store.Group.Get(i, &rec); err != nil {
				t.Fatal(err)
			}
			rec.Term--
			if bytes.Contains(rec.Data, []byte("ledger 7, ")) {
				entry := ledger.EntryID(10 + len(own))
				rec.Data = storagetest.Append(7, 1, entry, fmt.Sprintf("ledger 7, entry %d: %01000d", entry, 666))
				own = append(own, rec)
			}
			if err := g.Append([]journal.Record{rec}); err != nil {
				t.Fatal(err)
			}
		}
	})
	c.fetchSnapshot(away, lead, own[len(own)-1].Index)
	if forgotten {
		c.edit(away, func(g *journal.Group) {
			if err := g.Reset(g.LastIndex()); err != nil {
				t.Fatal(err)
			}
		})
	} else {
		damage(t, c.nodes[away].disk, "ledger 8, entry 0: ")
	}
	c.start(away, nil)
	c.serves(away, 7, want)
	c.awaitComplete(away)
}

// A replica comes back with entries that nobody else has, and one of them is damaged: so it begins again with a snapshot of its
// leader. It is killed when it has that, before its log is gone. The next try does not take the log for what the snapshot names:
// its entries may be whole, and of the right size.
func TestRepairOfADivergedReplicaIsCutShort(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := newCluster(t, 3, shortLogs)
		c.create(7)
		want := c.write(7, 0, 10)
		away, others := c.follower()
		c.serves(away, 7, want)
		c.stopAll()
		var term, last uint64
		var damaged journal.RecordInfo
		c.edit(away, func(g *journal.Group) {
			term = c.appendUncommitted(g, 20, func(i ledger.EntryID) []byte {
				return storagetest.Append(7, 1, 10+i, fmt.Sprintf("ledger %d, entry %d: %01000d", 7, 10+i, 0))
			})
			last = g.LastIndex()
			g.EachRecord(func(h journal.RecordInfo) bool {
				damaged = h
				return true
			})
		})
		c.overwrite(away, damaged.Place.Segment, damaged.Place.DataOffset()+100)
		for _, id := range others {
			c.edit(id, func(g *journal.Group) { c.setTerm(g, term+5) })
			c.start(id, nil)
		}
		want = append(want, c.write(7, 10, 10)...)
		c.create(8)
		c.write(8, 0, 20) // so that a snapshot has more than there was here
		c.fetchSnapshot(away, c.leader(1), last)
		c.start(away, nil)
		c.serves(away, 7, want)
		c.awaitComplete(away)
	})
}
