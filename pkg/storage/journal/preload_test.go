package journal

import (
	"math/rand/v2"
	"slices"
	"testing"

	"geminga/pkg/storage/vfs"
)

func TestAListOfExtentsCoversWhatItTakesAndStaysShort(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	for range 1000 {
		var list extentList
		var taken []vfs.Extent
		scale := int64(1) << (10 + random.IntN(11))
		for e := (vfs.Extent{To: 1 + random.Int64N(scale)}); list.add(e); {
			taken = append(taken, e)
			e.From += random.Int64N(4*scale) - scale
			e.To = e.From + 1 + random.Int64N(scale)
		}
		bytes := 0
		for _, e := range list.extents {
			bytes += e.Len()
		}
		if bytes != list.bytes || bytes > max(readGateStep, taken[0].Len()) || len(list.extents) > maxExtents {
			t.Fatalf("%v became %+v", taken, list)
		}
		for _, want := range taken {
			if !slices.ContainsFunc(list.extents, func(e vfs.Extent) bool { return e.From <= want.From && want.To <= e.To }) {
				t.Fatalf("%v is missing in %v", want, list.extents)
			}
		}
	}
}

func TestOnlyWhatIsReadThroughThePageCacheIsPreloaded(t *testing.T) {
	g, records := filledOnDisk(t)
	r := records[10]
	place, _ := g.PlaceOf(r.Index)
	all, small := Piece{Length: uint32(len(r.Data))}, Piece{Offset: blockLen + 1, Length: 100}
	expect := func(read PlannedRead, want int) {
		t.Helper()
		read.Index = r.Index
		if _, e, ok := g.extentOf(read); ok != (want > 0) || ok && e.Len() != want {
			t.Errorf("%+v loads %v (%v), want %d bytes", read, e, ok, want)
		}
	}
	expect(PlannedRead{Piece: all, Bulk: true}, 0)
	expect(PlannedRead{Piece: all}, int(place.Length))
	expect(PlannedRead{Piece: small, Unchecked: true}, 100)
	expect(PlannedRead{Piece: small, Bulk: true}, int(place.Length))
	_, err := g.ReadPiece(r.Index, small, nil)
	must(t, err)
	expect(PlannedRead{Piece: small, Bulk: true}, blockLen)
}
