package keyshared

import (
	"slices"
	"testing"

	"geminga/pkg/storage/ledger"
)

func TestSplitIDs(t *testing.T) {
	at := func(entry ledger.EntryID) ledger.Position { return ledger.Position{Ledger: 3, Entry: entry} }
	if id := SplitID(at(5), 2, 7); id != at(0x4000_000a_0007_0002) {
		t.Errorf("the layout has changed: %x", id.Entry)
	}
	ordered := []ledger.Position{at(-1)}
	for _, entry := range []ledger.EntryID{0, 1, SplittableEntries - 1} {
		for _, size := range []int32{2, 65_535, 65_536, 1<<31 - 1} {
			for _, index := range []int32{0, size - 1} {
				id := SplitID(at(entry), index, size)
				batch, gotIndex, gotSize := ParseSplitID(id)
				if !IsSplitID(id) || batch != at(entry) || gotIndex != index || gotSize != size && (gotSize != 0 || size < 65_536) {
					t.Errorf("message %d of %d in entry %d comes back as %d of %d in %v", index, size, entry, gotIndex, gotSize, batch)
				}
			}
		}
		ordered = append(ordered, at(entry), SplitID(at(entry), 0, 2), SplitID(at(entry), 1, 2))
	}
	ordered = append(ordered, ledger.Position{Ledger: 4})
	sorted := slices.Clone(ordered)
	slices.Reverse(sorted)
	slices.SortFunc(sorted, Compare)
	if !slices.Equal(sorted, ordered) || IsSplitID(ledger.Latest) || IsSplitID(ledger.Earliest) {
		t.Errorf("sorted: %v", sorted)
	}
}
