package keyshared

import (
	"math/rand/v2"
	"testing"

	"geminga/pkg/storage/ledger"
)

// TestWaitingSetIsAMap does random things to a set and to a map.
func TestWaitingSetIsAMap(t *testing.T) {
	for seed := range uint64(20) {
		rnd := rand.New(rand.NewPCG(seed, 7))
		var w WaitingSet
		m := map[ledger.Position]ReplayInfo{}
		for range 5000 {
			p := ledger.Position{Ledger: ledger.ID(rnd.IntN(2)), Entry: ledger.EntryID(rnd.IntN(3 * waitPage))}
			h := ReplayInfo{Hash(rnd.Uint32()), rnd.Int32()}
			had, has := m[p]
			switch got, ok := w.Get(p); {
			case ok != has || ok && got != had:
				t.Fatalf("%v has %v, %v; want %v, %v", p, got, ok, had, has)
			case rnd.IntN(2) == 0:
				if w.Add(p, h) == has {
					t.Fatalf("%v is new: %v", p, has)
				}
				if !has {
					m[p] = h
				}
			default:
				if got, ok := w.Remove(p); ok != has || ok && got != had {
					t.Fatalf("removed %v with %v, %v; want %v, %v", p, got, ok, had, has)
				}
				delete(m, p)
			}
			if w.Len() != len(m) || !w.Check() {
				t.Fatalf("%d positions, want %d", w.Len(), len(m))
			}
			if rnd.IntN(1000) == 0 {
				w.Clear()
				clear(m)
			}
		}
		for p := range m {
			w.Remove(p)
		}
		if w.Len()+len(w.pages) != 0 {
			t.Errorf("%d positions in %d pages are left", w.Len(), len(w.pages))
		}
	}
}
