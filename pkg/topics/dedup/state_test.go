package dedup

import (
	"fmt"
	"maps"
	"slices"
	"testing"
	"time"

	"geminga/pkg/storage/ledger"
)

func TestSnapshotHasOnlyStoredFingerprints(t *testing.T) {
	const producers, batches, inFlight = 16, maxFingerprints + 100, 3
	d := newState()
	for i := range producers {
		p := d.get(fmt.Sprint(i))
		p.persisted = progress{sequenceMark{1, lastChunk}, 1}
		for fingerprint := range uint64(batches) {
			p.batches.add(fingerprint)
		}
		p.batches.inFlight = inFlight
	}
	got := newState()
	if err := got.decode(d.encode(time.Now(), 1000)); err != nil {
		t.Fatal(err)
	}
	same(t, "producers", len(got.producers), producers)
	var want []uint64
	for fingerprint := uint64(batches - inFlight - snapshotFingerprints/producers); fingerprint < batches-inFlight; fingerprint++ {
		want = append(want, fingerprint)
	}
	equal(t, "fingerprints", got.producers["7"].batches.stored(maxFingerprints), want)
}

func TestSnapshotCodec(t *testing.T) {
	now := time.Unix(1e9, 0)
	d := newState()
	d.position = ledger.Position{Ledger: 12, Entry: 34}
	for i := range 50 {
		p := d.get(fmt.Sprintf("producer-%d", i))
		p.persisted = progress{sequenceMark{int64(i * 1000), lastChunk}, int64(i * 1001)}
		p.active = now.Add(-time.Duration(i) * time.Second)
	}
	d.get("chunked").persisted = progress{sequenceMark{7, 3}, unknownReach}
	d.get("chunked").active = now
	d.get("fresh") // nothing stored: not in the snapshot
	b := d.encode(now, 1000)
	got := newState()
	if err := got.decode(b); err != nil {
		t.Fatal(err)
	}
	same(t, "position", got.position, d.position)
	same(t, "producers", len(got.producers), 51)
	for name, p := range got.producers {
		same(t, name, p.persisted, d.producers[name].persisted)
		same(t, name, p.pushed, p.persisted)
		same(t, name, p.active.Unix(), d.producers[name].active.Unix())
	}

	// With too many, those connected and those active lately are kept.
	d.producers["producer-40"].connected = 1
	got = newState()
	if err := got.decode(d.encode(now, 3)); err != nil {
		t.Fatal(err)
	}
	equal(t, "kept", slices.Sorted(maps.Keys(got.producers)), []string{"chunked", "producer-0", "producer-40"})

	for cut := range len(b) {
		if newState().decode(b[:cut]) == nil {
			t.Fatalf("the first %d bytes are accepted", cut)
		}
	}
	for i := range b {
		c := slices.Clone(b)
		c[i] ^= 0x10
		if newState().decode(c) == nil {
			t.Fatalf("a change of byte %d is accepted", i)
		}
	}
}

func TestForgetProducers(t *testing.T) {
	now := time.Unix(1e9, 0)
	d := newState()
	d.get("old").active = now.Add(-time.Hour)
	d.get("connected").connected = 1
	d.get("in flight").pushed = progress{sequenceMark{1, lastChunk}, 1}
	d.get("recent").active = now
	d.removeInactive(now.Add(-time.Minute))
	equal(t, "left", slices.Sorted(maps.Keys(d.producers)), []string{"connected", "in flight", "recent"})
}

func same[T comparable](t *testing.T, what string, got, want T) {
	t.Helper()
	if got != want {
		t.Errorf("%s: %v, expected %v", what, got, want)
	}
}
func equal[T comparable](t *testing.T, what string, got, want []T) {
	t.Helper()
	if !slices.Equal(got, want) {
		t.Errorf("%s: %v, expected %v", what, got, want)
	}
}
