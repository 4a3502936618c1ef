package bookie

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"geminga/pkg/storage/vfs"
	"geminga/pkg/testkit/bubble"
)

// One bookie or all of them lose their power, and one cannot read the end of its journal then. It starts as soon as the others
// can do without it, some lose power once more in the midst of that, and nothing that was acknowledged is lost.
func TestTornEnds(t *testing.T) {
	for i := range *simRuns {
		seed := *simSeed + uint64(i)
		t.Run(fmt.Sprintf("seed=%d", seed), func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				rng := rand.New(rand.NewPCG(seed, 9))
				s := newSim(t, rng, 3+2*rng.IntN(2))
				s.outlives(func() {
					for range 4 {
						s.pause(3 * time.Second)
						s.tornEnd(s.some(), rng.IntN(2) == 0, rng.IntN(2) == 0)
					}
				})
			})
		})
	}
}

// tornEnd ends when all is well again: with two such bookies at once a group may have nobody who can lead it.
func (s *sim) tornEnd(torn string, all, again bool) {
	if all {
		s.powerOff(s.ids...)
	} else {
		s.powerOff(torn)
	}
	s.tearEnd(torn)
	for _, id := range s.ids {
		if id != torn && s.nodes[id].Bookie == nil {
			s.begin(id)
		}
	}
	s.soon(torn+" starts", func() string { return "" }, func() bool {
		err := s.tryBegin(torn)
		if err != nil && !errors.Is(err, vfs.ErrUnreadable) {
			s.t.Fatal(err)
		}
		return err == nil
	})
	if again {
		s.pause(time.Second)
		s.powerOff(torn)
	}
	for _, id := range s.ids {
		s.soon(id+" is ready", func() string { return "" }, func() bool {
			s.revive()
			return s.nodes[id].registration.registered.Load() && s.nodes[id].groups.Ready(false) &&
				len(s.nodes[id].groups.Unreadable()) == 0
		})
	}
}
