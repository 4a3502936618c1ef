package bookie

import (
	"context"
	"fmt"
	"log/slog"
	"testing"
	"time"

	"go.opentelemetry.io/otel/metric/noop"

	"geminga/pkg/storage/bookie/fault"
	"geminga/pkg/storage/bookie/meters"
	"geminga/pkg/storage/bookie/placement"
	"geminga/pkg/storage/bookie/replica"
	"geminga/pkg/storage/journal"
	"geminga/pkg/storage/ledger"
	"geminga/pkg/storage/vfs"
	"geminga/pkg/testkit/bubble"
	"geminga/pkg/testkit/simdisk"
	"geminga/pkg/testkit/storagetest"
	"geminga/rpc/bookiepb"
)

// A bookie has forgotten its only replica and started again before the space was given back, or forgets it while it runs and
// nothing else happens there. Either kept the space until it was given other replicas, or the disk was nearly full.
func TestSpaceOfAReplicaThatLeft(t *testing.T) {
	for _, restart := range []bool{true, false} {
		t.Run(fmt.Sprintf("restart=%t", restart), func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				fs := simdisk.NewMem()
				j := storagetest.OpenSmallJournal(t, fs)
				storagetest.Keep(t, j.Group(1), storagetest.Interleaved(2, 4, 100, 1000))
				forget := func() {
					if err := j.Group(1).Reset(0); err != nil {
						t.Fatal(err)
					}
				}
				if restart {
					forget()
					if err := j.Close(); err != nil {
						t.Fatal(err)
					}
					j = storagetest.OpenSmallJournal(t, fs)
				}
				m, err := meters.NewMetrics(noop.NewMeterProvider())
				if err != nil {
					t.Fatal(err)
				}
				b := &Bookie{
					opts: Options{FS: fs, Journal: JournalOptions{Dir: "/j", SegmentSize: storagetest.SegmentSize}}, journal: j, metrics: m,
					log: slog.New(slog.DiscardHandler),
				}
				b.opts.EnsureDefaults()
				b.ctx, b.cancel = context.WithCancel(t.Context())
				b.assemble()
				b.work.Go(func() { b.reclaimer.run(b.ctx) })
				time.Sleep(2 * b.opts.ReclaimInterval)
				if !restart {
					forget()
				}
				time.Sleep(2 * idleReclaim)
				if n := len(j.Segments()); n > 1 {
					t.Errorf("%d segments are left of nothing", n)
				}
				b.cancel()
				b.work.Finish()
				if err := j.Close(); err != nil {
					t.Error(err)
				}
			})
		})
	}
}

// setFree makes that many bytes free on a bookie's disk, as far as nobody else writes.
func (b *testBookie) setFree(n int64) {
	b.disk.SetCapacity(1 << 50)
	free, _ := b.disk.FreeSpace(b.data) // is never an error
	b.disk.SetCapacity(1<<50 - int64(free) + n)
}

func (b *testBookie) group(id ledger.GroupID) *bookiepb.GroupStatus {
	return placement.GroupStatus(b.Status(), id)
}

// smallMarks are limits that a test reaches, and no reserve that moves them.
func smallMarks(o *Options) {
	o.MinFreeSpace, o.MinFreeSpaceLwm, o.Reserve = 8<<20, 16<<20, -1
	o.ReclaimInterval, o.Journal.SegmentSize = time.Hour, 1<<20
}

// Between the marks a bookie goes on as before, whichever side it came from.
func TestFreeSpaceThresholds(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := newCluster(t, 1, smallMarks)
		b := c.nodes["a"]
		for i, step := range []struct {
			free int64
			full bool
		}{
			{32 << 20, false}, {12 << 20, false}, {7 << 20, true}, {12 << 20, true}, {15 << 20, true},
			{17 << 20, false}, {12 << 20, false},
		} {
			b.setFree(step.free)
			b.disks.check()
			if b.readOnly.DiskFull.Load() != step.full {
				t.Errorf("step %d, %d bytes free: full %t", i, step.free, !step.full)
			}
		}
	})
}

// A reserve that was given up comes first when there is room again: taking it does not close the intake a second time.
func TestReserveComesBeforeEntries(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := newCluster(t, 1, func(o *Options) {
			smallMarks(o)
			o.Reserve = 10 << 20
		})
		b := c.nodes["a"]
		b.setFree(1 << 20)
		b.disks.check()
		if !b.reserve.Release() {
			t.Fatal("there was no reserve")
		}
		b.setFree(17 << 20) // not enough for both
		b.disks.check()
		if !b.readOnly.DiskFull.Load() {
			t.Error("entries are taken out of what is the reserve's")
		}
		b.readOnly.DiskFull.Store(false) // as after a restart
		b.disks.check()
		if !b.readOnly.DiskFull.Load() {
			t.Error("entries are taken while the reserve is given up")
		}
		b.setFree(27 << 20)
		c.eventually("the reserve is back", func() bool { return b.reserve.Missing() == 0 })
		b.disks.check()
		if b.readOnly.DiskFull.Load() {
			t.Error("there is room for both, and no entries are taken")
		}
	})
}

// A leader goes on while most replicas have room, and refuses when what it takes could only go to disks that are nearly
// full. Deletes go on, and so do entries when one of the disks has room again.
func TestRefusesWhenMostDisksAreFull(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := newCluster(t, 3, func(o *Options) {
			patientElections(o)
			smallMarks(o)
		})
		c.fill(1, 7, 1)
		c.fill(1, 8, 1)
		lead := c.leader(1)
		var others []*testBookie
		for id, b := range c.nodes {
			if id != lead {
				others = append(others, b)
			}
		}
		knows := func(full int64) {
			t.Helper()
			c.eventually(fmt.Sprintf("the leader knows of %d full disks", full), func() bool {
				return c.nodes[lead].links.Disks.Full() == full
			})
		}
		others[0].setFree(7 << 20)
		knows(1)
		c.want(c.executeAt(lead, 1, command(storagetest.Append(7, 1, 1, "1"))), bookiepb.Code_OK, 1)
		others[1].setFree(7 << 20)
		knows(2)
		c.want(c.executeAt(lead, 1, command(storagetest.Append(7, 1, 2, "2"))), bookiepb.Code_READ_ONLY, -1)
		if b := c.nodes[lead]; !b.group(1).GetReadOnly() || b.Status().GetReadOnly() {
			t.Errorf("status says %v of the group, %t of the bookie", b.group(1), b.Status().GetReadOnly())
		}
		if got := c.executeAt(others[0].id, 1, command(storagetest.Append(7, 1, 2, "2"))); got.GetCode() != bookiepb.Code_NOT_LEADER ||
			got.GetLeader() == "" {
			t.Errorf("a full follower says %v, not who leads", got)
		}
		c.want(c.executeAt(lead, 1, ledger.Command{Op: ledger.OpDelete, Ledger: 8}), bookiepb.Code_OK, -1)
		others[1].setFree(100 << 20)
		knows(1)
		c.want(c.executeAt(lead, 1, command(storagetest.Append(7, 1, 2, "2"))), bookiepb.Code_OK, 2)
		if c.nodes[lead].group(1).GetReadOnly() {
			t.Error("entries are taken, and the status says that they are not")
		}

		// Who is gone has no room either: the full one would be what makes the majority.
		c.stop(others[1].id)
		next := ledger.EntryID(3)
		c.eventually("entries are refused again", func() bool {
			got := c.executeAt(lead, 1, command(storagetest.Append(7, 1, next, "x")))
			if got.GetCode() == bookiepb.Code_OK {
				next++
			}
			return got.GetCode() == bookiepb.Code_READ_ONLY
		})
	})
}

// The disks of most replicas are full to the last byte, so that not even a close can be committed. The bookie that leads them has
// room, and does not take itself for one that stands still: it would end, and be started, again and again.
func TestFullFollowersAreNoStall(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := newCluster(t, 3, func(o *Options) {
			patientElections(o)
			smallMarks(o)
		})
		c.fill(1, 7, 1)
		lead := c.nodes[c.leader(1)]
		for _, b := range c.nodes {
			if b != lead {
				b.setFree(0)
				b.fs.FailIf(simdisk.Kinds(simdisk.OpWrite), vfs.ErrNoSpace)
			}
		}
		c.eventually("the leader knows of the full disks", func() bool { return lead.links.Disks.Full() == 2 })
		closing := ledger.Command{Op: ledger.OpClose, Ledger: 7}
		answer := make(chan *bookiepb.Result, 1)
		go func() { answer <- c.executeAt(lead.id, 1, closing) }()
		g := lead.groups.Get(1)
		c.eventually("the close waits", func() bool { return g.Proposer.Pending() > 0 })
		if g.Busy() {
			t.Error("the leader believes that it is to blame")
		}
		for _, b := range c.nodes {
			b.setFree(100 << 20)
			b.fs.Heal()
		}
		<-answer
		c.want(c.execute(1, closing), bookiepb.Code_OK, 0)
	})
}

// A full leader gives the lead at once to a replica with room, however long it would wait to give it back to the preferred
// one. When most are full there is nobody to be better off with.
func TestFullLeaderGivesTheLeadAway(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := newCluster(t, 3, func(o *Options) {
			patientElections(o)
			smallMarks(o)
			o.LeadAfter = time.Hour
		})
		c.fill(1, 7, 1)
		first := c.leader(1)
		c.nodes[first].setFree(7 << 20)
		next := c.leader(1, first)
		c.eventually("the full one knows that it does not lead", func() bool { return !c.nodes[first].groups.Get(1).Leads() })
		c.want(c.execute(1, command(storagetest.Append(7, 1, 1, "1"))), bookiepb.Code_OK, 1)

		c.nodes[next].setFree(7 << 20)
		c.eventually("the leader is full", c.nodes[next].readOnly.DiskFull.Load)
		if !c.nodes[next].groups.Get(1).QuorumFull() {
			t.Error("two of three are full, and the group thinks that the third would do")
		}
	})
}

// Writing goes on by itself when ledgers are deleted on a full disk, long before the next round of reclaim is due, and
// though the journal would keep some of the files for itself.
func TestDeletesMakeRoom(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := newCluster(t, 1, func(o *Options) {
			smallMarks(o)
			o.SnapshotLogBytes, o.TrailingLogBytes, o.MinFreeSpaceLwm = 1<<20, -1, 10<<20
		})
		b := c.nodes["a"]
		big := string(make([]byte, 1<<20-1000))
		for _, id := range []ledger.ID{7, 8} {
			c.create(id)
			for i := range 4 {
				c.want(c.execute(1, command(storagetest.Append(id, 1, ledger.EntryID(i), big))), bookiepb.Code_OK, int64(i))
			}
		}
		b.setFree(7 << 20)
		b.disks.check()
		c.want(c.execute(1, command(storagetest.Append(7, 1, 4, "x"))), bookiepb.Code_READ_ONLY, -1)
		c.delete(8)
		c.eventually("entries are taken again", func() bool {
			return c.executeAt("a", 1, command(storagetest.Append(7, 1, 4, "x"))).GetCode() == bookiepb.Code_OK
		})
	})
}

// Who starts on a full disk, or has to take no entries, gets no replicas. It is ready without any, or whoever restarts one bookie
// after the other would wait for it for ever.
func TestFullBookieWithoutReplicasIsReady(t *testing.T) {
	b := &Bookie{groups: &replica.Set{}, health: fault.NewHealth(nil), ctx: t.Context()}
	b.groups.Reconcile(nil)
	b.registration.registered.Store(true)
	over, cancel := context.WithCancel(t.Context())
	cancel()
	if b.Ready(over) == nil {
		t.Error("it is ready before it has the replicas that it will get")
	}
	b.readOnly.DiskFull.Store(true)
	if err := b.Ready(t.Context()); err != nil {
		t.Error(err)
	}
}

// All disks are full when all bookies are killed, and who leads next has entries that nobody else has. Nothing is deleted
// unless they are committed, and so stored by those that have given their reserve up.
func TestAllDisksFullAndKilled(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := newCluster(t, 3, func(o *Options) {
			patientElections(o)
			smallMarks(o)
			o.Reserve = 4 << 20
		})
		c.fill(1, 7, 2)
		third, others := c.follower()
		for id := range c.nodes {
			c.holds(id, 1, 7, 2)
		}
		c.stopAll()
		c.edit(others[0], func(g *journal.Group) {
			c.appendUncommitted(g, 3, func(i ledger.EntryID) []byte { return storagetest.Append(7, 1, 2+i, fmt.Sprint(2+i)) })
		})
		for _, b := range c.nodes {
			b.setFree(2 << 20)
		}
		for _, id := range others {
			c.start(id, nil)
		}
		c.want(c.execute(1, command(storagetest.Append(7, 1, 5, "x"))), bookiepb.Code_READ_ONLY, -1)
		c.want(c.execute(1, ledger.Command{Op: ledger.OpClose, Ledger: 7, Last: 4}), bookiepb.Code_OK, 4)
		c.nodes[third].setFree(100 << 20)
		c.start(third, nil)
		c.holds(third, 1, 7, 5)
	})
}
