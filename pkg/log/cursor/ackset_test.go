package cursor

import (
	"math/rand/v2"
	"testing"

	"geminga/pkg/storage/ledger"
)

// TestAckSetAgainstAMap does random things to an ackSet and to a map, and compares all answers.
func TestAckSetAgainstAMap(t *testing.T) {
	for seed := range uint64(60) {
		rnd := rand.New(rand.NewPCG(seed, 1))
		var set ackSet
		model := map[ledger.Position]bool{}
		most := int64(1 + rnd.IntN(400))
		pos := func() ledger.Position {
			return ledger.Position{Ledger: ledger.ID(1 + rnd.IntN(3)), Entry: ledger.EntryID(rnd.Int64N(most))}
		}
		for range 150 {
			p := pos()
			switch rnd.IntN(8) {
			default:
				if set.add(p) == model[p] {
					t.Fatalf("seed %d: add %s: was there %t", seed, p, model[p])
				}
				model[p] = true
			case 1:
				last := p.Entry + ledger.EntryID(rnd.IntN(150)) - 5
				set.addRange(p.Ledger, p.Entry, last)
				for e := p.Entry; e <= last; e++ {
					model[ledger.Position{Ledger: p.Ledger, Entry: e}] = true
				}
			case 2:
				if rnd.IntN(3) == 0 {
					set.removeTo(p)
					for q := range model {
						if q.Compare(p) <= 0 {
							delete(model, q)
						}
					}
				}
			}
			compareAckSet(t, &set, model, pos())
		}
	}
}

func compareAckSet(t *testing.T, set *ackSet, model map[ledger.Position]bool, p ledger.Position) {
	t.Helper()
	if set.count() != int64(len(model)) {
		t.Fatalf("count %d, want %d", set.count(), len(model))
	}
	if set.has(p) != model[p] {
		t.Fatalf("has %s: %t", p, set.has(p))
	}
	clear := p
	for model[clear] {
		clear.Entry++
	}
	if got := set.nextClear(p.Ledger, p.Entry); got != clear.Entry {
		t.Fatalf("clear from %s: %d, want %d", p, got, clear.Entry)
	}
	next, found := ledger.EntryID(0), false
	for e := p.Entry; e < 1000 && !found; e++ {
		if found = model[ledger.Position{Ledger: p.Ledger, Entry: e}]; found {
			next = e
		}
	}
	if got, ok := set.nextSet(p.Ledger, p.Entry); ok != found || ok && got != next {
		t.Fatalf("set from %s: %d %t, want %d %t", p, got, ok, next, found)
	}
	n := 0
	for r := range set.ranges() {
		for e := r.first; e <= r.last; e++ {
			n++
			if !model[ledger.Position{Ledger: r.ledger, Entry: e}] {
				t.Fatalf("range %v holds too much", r)
			}
		}
		if model[ledger.Position{Ledger: r.ledger, Entry: r.last + 1}] {
			t.Fatalf("range %v is cut", r)
		}
	}
	if n != len(model) {
		t.Fatalf("ranges hold %d of %d", n, len(model))
	}
}

func TestAckSetTakesFewBytes(t *testing.T) {
	var set ackSet
	for e := ledger.EntryID(100_000); e > 0; e -= 2 {
		set.add(ledger.Position{Ledger: 1, Entry: e})
	}
	if words := cap(set.ledgers[0].words); words > 2*100_000/64+2 {
		t.Errorf("%d words for 100,000 entries", words)
	}
}
