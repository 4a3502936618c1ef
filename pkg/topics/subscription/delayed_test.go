package subscription

import (
	"math/rand/v2"
	"slices"
	"testing"
	"unsafe"

	"geminga/pkg/storage/ledger"
)

func TestDelayHeap(t *testing.T) {
	if size := unsafe.Sizeof(delayedEntry{}); size != 24 {
		t.Errorf("%d bytes per message", size)
	}
	for seed := range uint64(20) {
		r := rand.New(rand.NewPCG(seed, 3))
		var h delayHeap
		var all []delayedEntry
		for range 3000 {
			if r.IntN(3) > 0 || len(h) == 0 {
				e := delayedEntry{
					r.Uint64N(50)<<16 | r.Uint64N(9), ledger.Position{Ledger: ledger.ID(r.IntN(3)), Entry: ledger.EntryID(r.IntN(1000))},
				}
				h.push(e)
				all = append(all, e)
				continue
			}
			least := slices.MinFunc(all, func(a, b delayedEntry) int {
				if a.before(&b) {
					return -1
				}
				return 1
			})
			got := h.pop()
			if least.before(&got) {
				t.Fatalf("%v before %v", got, least)
			}
			all = slices.Delete(all, slices.Index(all, got), slices.Index(all, got)+1)
		}
		for len(h) > 0 {
			h.pop()
		}
		if cap(h) > 1024 {
			t.Errorf("%d places are kept", cap(h))
		}
	}
}
