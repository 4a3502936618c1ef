package bookie

import (
	"fmt"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"geminga/pkg/storage/ledger"
	"geminga/pkg/testkit/bubble"
	"geminga/pkg/testkit/storagetest"
)

// A fourth bookie joins while writers go on. In the end each leads one group and holds three, with all that was acknowledged.
func TestGroupsSpreadOverANewBookie(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		rng := rand.New(rand.NewPCG(1, 1))
		s := prepareSim(t, rng, 4, 3)
		s.configure(func(o *Options) { o.SpreadAfter = 2 * time.Second })
		shares := func() (text string) {
			for _, id := range s.ids {
				held, led := 0, 0
				for group := range ledger.GroupID(4) {
					if g := s.nodes[id].groups.Get(group + 1); g != nil {
						held++
						if g.IsReady() {
							led++
						}
					}
				}
				text += fmt.Sprintf("leads %d of %d; ", led, held)
			}
			return text
		}
		s.begin("b")
		s.begin("c")
		s.grows(rng, func() {
			time.Sleep(5 * time.Second)
			s.begin("d")
			s.soon("equal shares", shares, func() bool { return shares() == strings.Repeat("leads 1 of 3; ", 4) })
		})
	})
}

// Group 1 does not fit on the new bookie. It stays, and the others move.
func TestSpreadToATooSmallDisk(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := prepareSim(t, rand.New(rand.NewPCG(1, 1)), 4, 3)
		defer s.stopAll()
		s.configure(func(o *Options) { o.SpreadAfter = 2 * time.Second })
		for _, id := range s.ids[:3] {
			s.begin(id)
		}
		s.soon("a leads", s.placed, func() bool {
			g := s.nodes["a"].groups.Get(1)
			return g != nil && g.IsReady()
		})
		s.propose("a", createLedger7())
		for i := range ledger.EntryID(256) {
			s.propose("a", storagetest.Append(7, 1, i, strings.Repeat("x", 16<<10)))
		}
		time.Sleep(time.Minute) // until its size is reported
		s.nodes["d"].disk.SetCapacity(3 << 20)
		s.begin("d")
		s.soon("the small groups move", s.placed, func() bool {
			if info := s.nodes["a"].groups.Get(1).Info(); slices.Contains(info.Members(), "d") {
				t.Fatalf("group 1 moves: %+v", info)
			}
			return s.placed() == "" && len(s.nodes["d"].groups.All()) >= 2 && time.Since(simEpoch) > 70*time.Second
		})
	})
}

// Groups that were placed in two racks, the metadata group among them, spread to a third rack when that gets a bookie.
func TestGroupsSpreadOverRacks(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		rng := rand.New(rand.NewPCG(1, 1))
		s := prepareSim(t, rng, 4, 3)
		racks := map[string]string{"a": "east", "b": "east", "c": "west", "d": "north"}
		s.configure(func(o *Options) { o.SpreadAfter, o.Rack = 2*time.Second, racks[filepath.Base(o.MetadataDir)] })
		crowded := func() (text string) {
			var groups [][]string
			for _, n := range s.nodes["c"].raftNodes() {
				groups = append(groups, n.Servers())
				if ids := n.Servers(); len(ids) != 3 || slices.Contains(ids, "a") && slices.Contains(ids, "b") {
					text += fmt.Sprintf("group %d is on %v; ", n.ID, ids)
				}
			}
			if len(groups) != 5 {
				text += fmt.Sprint("c has ", groups)
			}
			return text
		}
		s.begin("b")
		s.begin("c")
		s.grows(rng, func() {
			time.Sleep(5 * time.Second)
			s.begin("d")
			s.soon("no group has two replicas in a rack", crowded, func() bool { return crowded() == "" })
		})
	})
}
