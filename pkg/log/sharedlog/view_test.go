package sharedlog

import (
	"math/rand/v2"
	"sync/atomic"
	"testing"

	"geminga/pkg/storage/ledger"
)

// randomView has some closed ledgers and an open one, with gaps between the ids.
func randomView(rnd *rand.Rand) (Snapshot, []ledger.Position) {
	var closed []Segment
	var all []ledger.Position
	id := ledger.ID(0)
	for range rnd.IntN(4) {
		id += ledger.ID(1 + rnd.IntN(3))
		n := rnd.IntN(6)
		closed = append(closed, Segment{Ref: ledger.Ref{ID: id, Group: 1}, Entries: int64(n)})
		for e := range n {
			all = append(all, ledger.Position{Ledger: id, Entry: ledger.EntryID(e)})
		}
	}
	id += ledger.ID(1 + rnd.IntN(3))
	n := rnd.IntN(6)
	for e := range n {
		all = append(all, ledger.Position{Ledger: id, Entry: ledger.EntryID(e)})
	}
	var confirmed atomic.Int64
	confirmed.Store(int64(n) - 1)
	return NewView(closed, ledger.Ref{ID: id, Group: 1}, &confirmed).Snapshot(), all
}

// TestPositionsAgainstAList compares the arithmetic of positions with a list of all entries.
func TestPositionsAgainstAList(t *testing.T) {
	for seed := range uint64(500) {
		rnd := rand.New(rand.NewPCG(seed, 2))
		s, all := randomView(rnd)
		if s.Total() != int64(len(all)) {
			t.Fatalf("seed %d: total %d of %d", seed, s.Total(), len(all))
		}
		if len(all) > 0 && (s.Last() != all[len(all)-1] || s.LastConfirmed() != s.Last()) {
			t.Fatalf("seed %d: last %s", seed, s.Last())
		}
		for range 30 {
			p := ledger.Position{Ledger: ledger.ID(rnd.IntN(16)), Entry: ledger.EntryID(rnd.IntN(9) - 1)}
			rank, exists := 0, false
			for _, q := range all {
				if q.Compare(p) <= 0 {
					rank++
				}
				exists = exists || q == p
			}
			if s.Rank(p) != int64(rank) || s.Exists(p) != exists {
				t.Fatalf("seed %d: rank of %s %d, want %d; exists %t", seed, p, s.Rank(p), rank, s.Exists(p))
			}
			if f := s.Floor(p); rank > 0 && f != all[rank-1] || rank == 0 && f != s.First().Preceding() {
				t.Fatalf("seed %d: floor of %s is %s", seed, p, f)
			}
			if exists {
				rank--
			}
			c := s.Ceil(p)
			if rank < len(all) && c != all[rank] {
				t.Fatalf("seed %d: ceil of %s is %s, want %s", seed, p, c, all[rank])
			}
			if rank == len(all) && (s.Exists(c) || c.Compare(s.Last()) <= 0) {
				t.Fatalf("seed %d: ceil of %s is %s behind the end", seed, p, c)
			}
		}
		for _, extreme := range []ledger.Position{ledger.Earliest, ledger.Latest} {
			_ = s.Ceil(extreme)
		}
		if s.Floor(ledger.Latest) != s.Floor(s.Last()) || s.Rank(ledger.Earliest) != 0 {
			t.Fatalf("seed %d: earliest and latest", seed)
		}
	}
}
