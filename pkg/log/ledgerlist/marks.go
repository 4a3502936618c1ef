package ledgerlist

import (
	"encoding/binary"
	"slices"

	"geminga/pkg/storage/ledger"
)

// Mark is a fact about the log up to an entry. Entries never change, so it stays true under any owner.
type Mark struct {
	At    ledger.Position
	Value int64
}

// Marks ascend by position.
type Marks []Mark

// Find returns the index of the first mark at p or after it.
func (ms Marks) Find(p ledger.Position) int {
	i, _ := slices.BinarySearchFunc(ms, p, func(m Mark, p ledger.Position) int { return m.At.Compare(p) })
	return i
}

// Since returns the marks at p or after it.
func (ms Marks) Since(p ledger.Position) Marks { return ms[ms.Find(p):] }

// Thin drops a quarter of the marks or more, once there are limit of them. distance is how far a mark is from the log's end. The
// gaps that are left grow in proportion to it, so the relative error is about the same everywhere.
func (ms Marks) Thin(limit int, distance func(Mark) int64) Marks {
	if len(ms) < limit {
		return ms
	}
	for gap := 1.0 / 64; len(ms) > limit*3/4; gap *= 1.25 {
		kept := len(ms) - 1
		for i := kept - 1; i >= 0; i-- {
			if next := distance(ms[kept]); i == 0 || float64(distance(ms[i-1])-next) > gap*float64(max(1, next)) {
				kept--
				ms[kept] = ms[i]
			}
		}
		ms = ms[:copy(ms, ms[kept:])]
	}
	return ms
}

// Encode returns three varints for each mark: its differences from the one before.
func (ms Marks) Encode() (b []byte) {
	var last Mark
	for _, m := range ms {
		b = binary.AppendVarint(b, int64(m.At.Ledger-last.At.Ledger))
		b = binary.AppendVarint(b, int64(m.At.Entry-last.At.Entry))
		b = binary.AppendVarint(b, m.Value-last.Value)
		last = m
	}
	return b
}

// DecodeMarks returns none for malformed bytes: their users work without them.
func DecodeMarks(b []byte) (ms Marks) {
	bad := false
	number := func() int64 {
		v, n := binary.Varint(b)
		b, bad = b[max(n, 0):], bad || n <= 0
		return v
	}
	for last := (Mark{}); len(b) > 0; {
		m := Mark{
			ledger.Position{
				Ledger: last.At.Ledger + ledger.ID(number()), Entry: last.At.Entry + ledger.EntryID(number()),
			}, last.Value + number(),
		}
		if bad || !last.At.Less(m.At) || m.At.Entry < 0 || m.Value < 0 {
			return nil
		}
		ms, last = append(ms, m), m
	}
	return ms
}
