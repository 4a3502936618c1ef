package bookie

import (
	"context"
	"errors"
	"log/slog"
	"strings"
	"sync"
	"testing"

	"go.opentelemetry.io/otel/sdk/metric"

	"geminga/pkg/storage/bookie/fault"
	"geminga/pkg/storage/bookie/runindex"
	"geminga/pkg/storage/ledger"
	"geminga/pkg/testkit/bubble"
	"geminga/pkg/testkit/storagetest"
	"geminga/rpc/bookiepb"
)

// corruptState changes the state of a replica outside its log, as a flipped bit would.
func (c *cluster) corruptState(id string, cmd ledger.Command) {
	c.t.Helper()
	f := c.nodes[id].groups.Get(1).FSM
	machine, x, thaw := f.Freeze()
	defer thaw()
	res, change := machine.Apply(&cmd)
	if res.Err != nil {
		c.t.Fatal(res.Err)
	}
	x.Update(cmd.Ledger, change, runindex.Run{Index: 3, Offset: 1, Length: uint32(len(cmd.Body))})
}

// compareAll has each bookie compare once.
func (c *cluster) compareAll() (errs map[string]error) {
	errs = map[string]error{}
	for id, b := range c.nodes {
		if g := b.groups.Get(1); g != nil {
			errs[id] = g.Compare(c.t.Context())
		}
	}
	return errs
}

// A replica whose state is silently another than that of the two others, be it the leader, notices, begins again with the
// right one, and serves what it should. Until then it had proofs that entries do not exist.
func TestDifferentStateIsRepaired(t *testing.T) {
	t.Parallel()
	for _, leads := range []bool{false, true} {
		bubble.Run(t, map[bool]string{false: "follower", true: "leader"}[leads], func(t *testing.T) {
			var readers []metric.Reader
			c := newCluster(t, 3, func(o *Options) {
				o.TrailingLogBytes, o.RecentBytes = -1, 1
				patientElections(o)
				readers = append(readers, metric.NewManualReader())
				o.MeterProvider = metric.NewMeterProvider(metric.WithReader(readers[len(readers)-1]))
			})
			c.create(7)
			c.create(8)
			c.write(8, 0, 3)
			want := c.write(7, 0, 20)
			for id := range c.nodes {
				c.serves(id, 7, want)
			}
			for id, err := range c.compareAll() {
				if err != nil {
					t.Errorf("%s: %v", id, err)
				}
			}
			victim := c.leader(1)
			if !leads {
				victim, _ = c.follower()
			}
			before := c.nodes[victim].groups.Get(1)
			c.corruptState(victim, ledger.Command{Op: ledger.OpClose, Ledger: 7, Last: 9})
			if !leads { // else one of the others might be given it
				more := c.write(8, 3, 4)
				c.eventually("it has them", func() bool {
					got, _ := c.read(victim, &bookiepb.ReadRequest{Group: 1, Ledger: 8, First: 3, Confirmed: 6})
					return len(got) == len(more)
				})
				c.compact(victim) // what is wrong is in its snapshots, too
			}
			_, res := c.read(victim, &bookiepb.ReadRequest{Group: 1, Ledger: 7, First: 15, Confirmed: 19})
			if res.Code != bookiepb.Code_NO_ENTRY {
				t.Fatalf("the state is not spoilt: %v", res)
			}
			c.compareAll()
			c.eventually("it has begun again", func() bool {
				g := c.nodes[victim].groups.Get(1)
				return g != nil && g != before && g.Backfiller.Complete()
			})
			if err := before.Health.Err(); !errors.Is(err, fault.ErrStateDiffers) {
				t.Errorf("stopped by %v", err)
			}
			c.serves(victim, 7, want)
			c.eventually("all agree", func() bool {
				for _, err := range c.compareAll() {
					if err != nil {
						return false
					}
				}
				return c.nodes[victim].groups.Get(1) != nil
			})
			c.serves(victim, 7, append(want, c.write(7, 20, 3)...))
			differences := int64(0)
			for _, r := range readers {
				differences += counted(t, r, "geminga.bookie.compare.differences", "")
			}
			if differences == 0 {
				t.Error("nothing was counted")
			}
		})
	}
}

// A state that was wrong had entries given up that the right one has, from the midst of records of which the rest is here. They
// are fetched like any other.
func TestWronglyPrunedEntriesAreFetched(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c, want := newPruningCluster(t)
		victim, _ := c.follower()
		for i := range ledger.EntryID(60) {
			proposal := interleave(want, i)
			if err := c.nodes[c.leader(1)].groups.Get(1).Raft.Apply(proposal, storagetest.Patience).Error(); err != nil {
				t.Fatal(err)
			}
		}
		for id := range want {
			c.serves(victim, id, want[id])
		}
		before := c.nodes[victim].groups.Get(1)
		c.corruptState(victim, ledger.Command{Op: ledger.OpDelete, Ledger: 8})
		c.corruptState(victim, ledger.Command{Op: ledger.OpDelete, Ledger: 9})
		c.compact(victim)
		if err := c.nodes[victim].reclaimer.runOnce(t.Context(), false); err != nil || c.pruned(victim) == 0 {
			t.Fatalf("nothing was given up: %v", err)
		}
		c.compareAll()
		c.eventually("it has begun again", func() bool {
			g := c.nodes[victim].groups.Get(1)
			return g != nil && g != before && g.Backfiller.Complete()
		})
		for id := range want {
			c.serves(victim, id, want[id])
		}
	})
}

// Replicas are seen at the same index while entries come all the time, whoever asks: no difference, and no lack of them.
func TestCompareWhileWriting(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		reader := metric.NewManualReader()
		c := newCluster(t, 3, func(o *Options) {
			if o.MetadataDir[len(o.MetadataDir)-1] == 'b' {
				o.MeterProvider = metric.NewMeterProvider(metric.WithReader(reader))
			}
		})
		c.create(7)
		ctx, stop := context.WithCancel(t.Context())
		var wg sync.WaitGroup
		for id, b := range c.nodes {
			g := b.groups.Get(1)
			wg.Go(func() {
				for range 3 {
					if err := g.Compare(t.Context()); err != nil {
						t.Errorf("%s: %v", id, err)
					}
				}
			})
		}
		go func() {
			wg.Wait()
			stop()
		}()
		for next := ledger.EntryID(0); ctx.Err() == nil; next++ {
			c.write(7, next, 1)
		}
		if n := counted(t, reader, "geminga.bookie.compare.rounds", ""); n != 3 {
			t.Errorf("compared %d times", n)
		}
		if n := counted(t, reader, "geminga.bookie.compare.differences", ""); n != 0 {
			t.Errorf("%d differences", n)
		}
	})
}

// Where no two of three replicas agree nobody can tell who is right: all go on, and say so.
func TestNoRepairWithoutAMajority(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		var log lockedBuffer
		c := newCluster(t, 3, func(o *Options) { o.Logger = slog.New(slog.NewTextHandler(&log, nil)) })
		c.create(7)
		want := c.write(7, 0, 20)
		for id := range c.nodes {
			c.serves(id, 7, want)
		}
		last := ledger.EntryID(10)
		for id := range c.nodes {
			c.corruptState(id, ledger.Command{Op: ledger.OpClose, Ledger: 7, Last: last})
			last++
		}
		c.compareAll()
		for id, b := range c.nodes {
			if g := b.groups.Get(1); g == nil || !g.Health.OK() {
				t.Errorf("%s has stopped", id)
			}
		}
		if !strings.Contains(log.String(), "no majority of the replicas agrees") {
			t.Error(log.String())
		}
	})
}

// Entries that are whole by their own checksums, and not those that the group has agreed on, are found by the scrub of the
// replica that has them, and replaced.
func TestWrongEntriesAreReplaced(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := newCluster(t, 3, func(o *Options) {
			o.TrailingLogBytes, o.RecentBytes, o.ScrubBytesPerSecond = -1, 1, 1<<40
		})
		victim, want := c.compactedFollower(20)
		g := c.nodes[victim].groups.Get(1)
		c.storeWrongEntry(victim, 7, 5, want[5])
		if wrong := g.Backfiller.Verifier.VerifyAll(t.Context(), 1<<40); wrong != 1 {
			t.Fatalf("%d ledgers are wrong", wrong)
		}
		c.eventually("it is right again", func() bool { return !g.Backfiller.Verifier.Quarantine.Contains(7) })
		c.serves(victim, 7, want)
		if wrong := g.Backfiller.Verifier.VerifyAll(t.Context(), 1<<40); wrong != 0 {
			t.Errorf("%d ledgers are wrong", wrong)
		}
	})
}
