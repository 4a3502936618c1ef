package runindex

import (
	"bytes"
	"errors"
	"math/rand/v2"
	"testing"

	"geminga/pkg/storage/ledger"
)

// A layer of many blocks finds what is in it, and nothing else.
func TestLayerOfManyBlocks(t *testing.T) {
	tail := map[ledger.ID][]Run{}
	rng := rand.New(rand.NewPCG(4, 4))
	index, runs := uint64(1), 0
	for id := range ledger.ID(300) {
		next := ledger.EntryID(0)
		for range rng.IntN(200) {
			r := Run{First: next, Count: 1 + rng.Uint32N(300), Offset: rng.Uint32N(1 << 20), Length: rng.Uint32(), Index: index}
			tail[2*id] = append(tail[2*id], r)
			next = r.End() + 1
			index += rng.Uint64N(1000)
			runs++
		}
	}
	b := encodeLayer(t, tail)
	l, err := OpenLayer("", bytes.NewReader(b.Bytes()), int64(b.Len()))
	if err == nil {
		err = l.Verify()
	}
	if err != nil {
		t.Fatal(err)
	}
	if len(l.dir) < 50 || l.Runs != uint64(runs) {
		t.Fatalf("%d blocks, %d runs of %d", len(l.dir), l.Runs, runs)
	}
	t.Logf("%.1f bytes for each run, %.2f of them in memory", float64(b.Len())/float64(runs),
		float64(len(l.dir)*layerRef)/float64(runs))
	var following Following
	for id := range ledger.ID(600) {
		for _, r := range tail[id] {
			if got, ok, err := following.FindLayer([]*Layer{l}, id, r.First); err != nil || !ok || got != r {
				t.Fatalf("a reader in order finds %+v, want %+v (%v)", got, r, err)
			}
			for _, e := range []ledger.EntryID{r.First, r.End()} {
				if got, ok, err := l.find(id, e, nil); err != nil || !ok || got != r {
					t.Fatalf("entry %d:%d is in %+v, want %+v (%v)", id, e, got, r, err)
				}
			}
		}
		after := ledger.EntryID(0)
		if n := len(tail[id]); n > 0 {
			after = tail[id][n-1].End() + 1
		}
		if got, ok, err := following.FindLayer([]*Layer{l}, id, after); ok || err != nil {
			t.Fatalf("entry %d:%d, which is not there, is in %+v (%v)", id, after, got, err)
		}
	}
}

// Blocks are found without the directory, up to the first that is damaged; with it, all that are whole.
func TestBlocksAreSalvaged(t *testing.T) {
	tail := map[ledger.ID][]Run{}
	for id := range ledger.ID(100) {
		for e := range ledger.EntryID(100) {
			tail[id] = append(tail[id], Run{
				First: 3 * e, Count: 3, Offset: uint32(e) * 7, Length: 100, Index: uint64(id)*1000 + uint64(e),
			})
		}
	}
	b := encodeLayer(t, tail)
	all := b.Bytes()
	whole, err := OpenLayer("", bytes.NewReader(all), int64(len(all)))
	if err != nil || len(whole.dir) < 10 {
		t.Fatal(err, len(whole.dir))
	}
	blocks := all[:whole.dir[len(whole.dir)-1].end]
	got, err := SalvageFile(bytes.NewReader(blocks))
	if err != nil || got.Verify() != nil || got.Runs != 100*100 {
		t.Errorf("%+v, %v", got, err)
	}
	all[whole.dir[4].end+1] ^= 1 // in the sixth
	got, err = SalvageFile(bytes.NewReader(blocks))
	if err != nil || got.Verify() != nil || len(got.dir) != 5 {
		t.Errorf("%+v, %v", got, err)
	}
	some, err := whole.Salvaged()
	if err != nil || some.Verify() != nil || some.Runs <= got.Runs || some.Runs >= 100*100 {
		t.Errorf("%+v, %v", some, err)
	}
}

func encodeLayer(t *testing.T, tail map[ledger.ID][]Run) *bytes.Buffer {
	var b bytes.Buffer
	w := NewLayerWriter(&b)
	always := func(ledger.ID) (ledger.EntryID, bool) { return 1 << 40, true }
	if err := errors.Join(Merge(nil, tail, always, w.Add, nil), w.Finish()); err != nil {
		t.Fatal(err)
	}
	return &b
}
