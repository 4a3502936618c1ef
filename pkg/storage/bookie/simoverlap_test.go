package bookie

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"geminga/pkg/storage/metadata"
	"geminga/pkg/testkit/bubble"
	"geminga/pkg/testkit/simdisk"
)

var simOverlaps = flag.Int("bookie.overlaps", 1, "runs of TestOverlappingFaults")

// TestOverlappingFaults is TestSimulation with faults that begin while others last, on the same bookie or on another: a restart
// amid a repair, a full disk amid a back-fill, damage while the others are away, replicas that move meanwhile. The same has to
// hold at the end.
func TestOverlappingFaults(t *testing.T) {
	for i := range *simOverlaps {
		seed := *simSeed + uint64(i)
		t.Run(fmt.Sprintf("seed=%d", seed), func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) { overlap(t, seed) })
		})
	}
}

// trouble is a fault that lasts until it is mended.
type trouble struct {
	name, id string
	mend     func()
}

func overlap(t *testing.T, seed uint64) {
	rng := rand.New(rand.NewPCG(seed, 7))
	s := newSim(t, rng, 3+2*rng.IntN(2))
	s.outlives(func() {
		var all []trouble
		longest := time.Second << rng.IntN(5)
		for range 20 + rng.IntN(20) {
			s.pause(longest)
			for _, id := range s.ids {
				s.restartIfFailed(id)
			}
			if len(all) > 0 && rng.IntN(3) <= len(all)-1 {
				i := rng.IntN(len(all))
				s.mend(all[i])
				all = slices.Delete(all, i, i+1)
				continue
			}
			f := simTroubles[rng.IntN(len(simTroubles))](s)
			s.tell(f, "begins")
			if f.mend != nil {
				all = append(all, f)
			}
		}
		for _, f := range all {
			s.mend(f)
		}
		s.revive()
		for _, id := range s.ids {
			s.soon(id+" may stay", func() string { return "" }, func() bool { return s.decommission(id, false) })
		}
	})
}

func (s *sim) tell(f trouble, what string) {
	s.t.Logf("%v: %s: %s %s", time.Since(simEpoch).Round(time.Millisecond), f.id, f.name, what)
}

func (s *sim) mend(f trouble) {
	s.tell(f, "ends")
	f.mend()
}

// simTroubles begin one on some bookie. Without mend it is over at once.
var simTroubles = []func(*sim) trouble{
	func(s *sim) trouble {
		id := s.some()
		s.powerOff(id)
		return trouble{"no power", id, func() { s.back(id) }}
	},
	func(s *sim) trouble {
		id := s.some()
		s.end(id)
		return trouble{"stopped", id, func() { s.back(id) }}
	},
	func(s *sim) trouble {
		id := s.some()
		s.end(id)
		s.begin(id)
		return trouble{"restarted", id, nil}
	},
	func(s *sim) trouble {
		id := s.some()
		s.powerOff(id)
		s.begin(id)
		return trouble{"power blinks", id, nil}
	},
	func(s *sim) trouble {
		s.powerOff(s.ids...)
		for _, id := range s.ids {
			s.begin(id)
		}
		return trouble{"power of all blinks", "all", nil}
	},
	func(s *sim) trouble {
		id, to := s.some(), s.some()
		s.net.SetCut(id, to, true)
		return trouble{"is not heard by " + to, id, func() { s.net.SetCut(id, to, false) }}
	},
	func(s *sim) trouble {
		id := s.some()
		s.nodes[id].setFree(s.rng.Int64N(1 << (10 + s.rng.IntN(10))))
		return trouble{"disk is full", id, func() { s.nodes[id].disk.SetCapacity(1 << 50) }}
	},
	func(s *sim) trouble {
		id := s.some()
		if s.nodes[id].Bookie == nil {
			return trouble{"is away", id, nil}
		}
		s.nodes[id].fs.FailIf(simdisk.Nth(1+s.rng.Int64N(20), simdisk.Kinds(simdisk.OpWrite, simdisk.OpSync)),
			errors.New("input/output error"))
		return trouble{"a write or sync fails", id, nil}
	},
	func(s *sim) trouble {
		s.damageFiles()
		s.begin(s.damaged)
		return trouble{"files are damaged", s.damaged, nil}
	},
	func(s *sim) trouble {
		id := s.some()
		s.decommission(id, len(s.ids) > 3)
		return trouble{"decommissioned", id, func() { s.decommission(id, false) }}
	},
}

// decommission tells the cluster to empty a bookie, or not to, and says whether it was heard.
func (s *sim) decommission(id string, yes bool) bool {
	ctx, cancel := context.WithTimeout(s.t.Context(), time.Second)
	defer cancel()
	for _, by := range s.ids {
		if b := s.nodes[by]; b.Bookie != nil {
			return b.client.Commit(ctx, putJSON(metadata.BookieModeKey(id), metadata.BookieMode{Decommission: yes})) == nil
		}
	}
	return false
}

// back starts a bookie that was away, unless another trouble has done so.
func (s *sim) back(id string) {
	if s.nodes[id].Bookie == nil {
		s.begin(id)
	}
}
