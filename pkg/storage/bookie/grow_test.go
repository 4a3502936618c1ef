package bookie

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"geminga/pkg/storage/bookie/replica"
	"geminga/pkg/storage/ledger"
	"geminga/pkg/testkit/bubble"
	"geminga/pkg/testkit/storagetest"
	"geminga/rpc/bookiepb"
)

// newSimWithSmallDisks has a bookie with 8 MiB in ledger 7, and two with disks of 6 MiB that joined a minute ago.
func newSimWithSmallDisks(t *testing.T, entries int) *sim {
	s := prepareSim(t, rand.New(rand.NewPCG(1, 1)), 3, 1)
	s.begin("a")
	s.ready("a")
	s.soon("a leads", func() string { return "" }, func() bool { return s.nodes["a"].groups.Get(1).IsReady() })
	s.propose("a", createLedger7())
	for i := range entries {
		s.propose("a", storagetest.Append(7, 1, ledger.EntryID(i), strings.Repeat("x", 8<<20/entries)))
	}
	for _, id := range []string{"b", "c"} {
		s.nodes[id].disk.SetCapacity(6 << 20)
		s.begin(id)
	}
	time.Sleep(time.Minute)
	return s
}

func createLedger7() []byte {
	return (&ledger.Command{Op: ledger.OpCreate, Ledger: 7, Epoch: 1}).AppendTo(nil)
}

// propose gives a command to the leader of group 1.
func (s *sim) propose(lead string, cmd []byte) {
	s.t.Helper()
	service := &replica.LedgerService{Groups: s.nodes[lead].groups}
	resp, err := service.Execute(s.t.Context(), &bookiepb.ExecuteRequest{Group: 1, Command: cmd})
	if err != nil || resp.GetResult().GetCode() != bookiepb.Code_OK {
		s.t.Error(resp, err)
	}
}

// What the first bookie holds does not fit on the disks of those that join. They give back what they got of it, and take
// entries of other groups.
func TestGroupTooLargeToGrow(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := newSimWithSmallDisks(t, 512)
		defer s.stopAll()
		for _, id := range s.ids {
			if g := s.nodes[id].groups.Get(3); g == nil || g.Refuses() {
				t.Errorf("%s takes nothing\n%s", id, s.placed())
			}
		}
		if now := s.nodes["a"].groups.Get(1).Info(); len(now.Members()) != 1 {
			t.Errorf("its record is %+v", now)
		}
	})
}

// Few entries are missing on a bookie that joins, and they are so large that it will never have them. It gets no vote: the first
// bookie could commit nothing without it.
func TestFirstPromotionWaitsForAllEntries(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := newSimWithSmallDisks(t, 40)
		defer s.stopAll()
		s.propose("a", storagetest.Append(7, 1, 40, "more"))
	})
}

// A cluster begins with one bookie, and two more join when there are ledgers. In the end every group, the metadata's too, has
// three replicas with a vote and all that was acknowledged, though bookies lose their power, stop and are cut off all the time.
func TestClusterGrows(t *testing.T) {
	for seed := range uint64(4) {
		t.Run(fmt.Sprintf("seed=%d", seed), func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) { growUnderFaults(t, rand.New(rand.NewPCG(seed, 1))) })
		})
	}
}

func growUnderFaults(t *testing.T, rng *rand.Rand) {
	s := prepareSim(t, rng, 3, 1)
	s.grows(rng, func() {
		time.Sleep(10 * time.Second)
		for range 12 {
			s.revive() // b and c are here from the first time on
			s.pause(time.Second)
			switch rng.IntN(4) {
			case 0:
				s.powerOff(s.some())
			case 1:
				s.powerOff(s.ids...)
			case 2:
				s.end(s.some())
				s.pause(2 * time.Second)
			case 3:
				s.cutOff(true, true)
			}
		}
		s.revive()
	})
}

// grows has the first bookie begin alone, and writers go on while events happen to it and those that join. In the end all groups
// have the replicas that they are to have, with all that was acknowledged.
func (s *sim) grows(rng *rand.Rand, events func()) {
	ctx, cancel := context.WithCancel(s.t.Context())
	var wg sync.WaitGroup
	defer func() {
		cancel()
		wg.Wait()
		s.stopAll()
	}()
	s.begin("a")
	s.ready("a")
	for range 3 {
		own := rand.New(rand.NewPCG(rng.Uint64(), 2))
		wg.Go(func() { s.write(ctx, own) })
	}
	events()
	s.soon("all groups have three replicas", s.placed, func() bool {
		s.revive()
		return s.placed() == ""
	})
	cancel()
	wg.Wait()
	s.check()
	s.t.Logf("%d ledgers, %d entries acknowledged, %v", len(s.ledgers), s.acked, time.Since(simEpoch).Round(time.Second))
}

// A bookie that is alone leads at once, and a leader whose group has grown since is as patient as any other: the network may be
// silent for a moment.
func TestGrownGroupHasANormalLease(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := prepareSim(t, rand.New(rand.NewPCG(1, 1)), 3, 1)
		defer s.stopAll()
		s.begin("a")
		s.ready("a")
		if took := time.Since(simEpoch); took > time.Second {
			t.Errorf("alone, it was ready after %v", took)
		}
		s.soon("all groups have three replicas", s.placed, func() bool {
			s.revive()
			return s.placed() == ""
		})
		lead := s.nodes["a"].groups.Get(1)
		s.soon("a leads", s.placed, lead.IsReady)
		term := lead.Raft.CurrentTerm()
		cut := func(cut bool) {
			for _, id := range []string{"b", "c"} {
				s.net.SetCut(id, "a", cut)
			}
		}
		cut(true)
		time.Sleep(s.nodes[lead.Transport.Self].opts.Raft.PreferredTimeout / 2)
		cut(false)
		time.Sleep(time.Minute)
		if now := lead.Raft.CurrentTerm(); now != term || !lead.IsReady() {
			t.Errorf("term %d became %d, leads %t", term, now, lead.IsReady())
		}
	})
}

// The disk of the only replica has lost an entry. The group gets more replicas all the same, with everything else: that disk may
// lose more.
func TestGroupWithALostEntryGrows(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := newCluster(t, 1, noTrailingLog)
		c.create(7)
		c.create(8)
		want, other := c.write(7, 0, 20), c.write(8, 0, 20)
		c.serves("a", 7, want)
		c.compact("a")
		c.stop("a")
		damage(t, c.nodes["a"].disk, "ledger 7, entry 5: ")
		c.start("a", nil)
		c.eventually("a knows what is lost", func() bool {
			c.read("a", &bookiepb.ReadRequest{Group: 1, Ledger: 7, First: 5, Confirmed: 19})
			return c.nodes["a"].Unreadable() != nil
		})
		c.join("b")
		c.join("c")
		c.eventually("the group has three votes", func() bool { return slices.Equal(c.voters(1), []string{"a", "b", "c"}) })
		for id := range c.nodes {
			c.serves(id, 8, other)
		}
		c.eventually("its record is settled", func() bool {
			info := c.record(1)
			return !info.Changing()
		})
	})
}
