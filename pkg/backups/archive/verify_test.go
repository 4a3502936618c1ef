package archive

import (
	"context"
	"errors"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"geminga/pkg/backups/objectstore"
	"geminga/pkg/log/ledgerlist"
	"geminga/pkg/testkit/bubble"
	"geminga/pkg/testkit/storetest"
)

func verify(t *testing.T, store objectstore.Store, l ledgerlist.Ledger) error {
	return Verify(t.Context(), store, &l, func(int64) {})
}

func repair(t *testing.T, store objectstore.Store, l ledgerlist.Ledger, entries [][]byte) {
	t.Helper()
	damage, found := errors.AsType[*Damage](verify(t, store, l))
	if !found {
		t.Fatal("no damage is found")
	}
	for _, r := range damage.Ranges {
		_, err := Rewrite(t.Context(), store, l, r, sourceOf(l.ID, entries))
		must(t, err)
	}
}

// Each of three parts is intact, damaged or missing. A repair for the longest list also repairs the shorter ones.
func TestEveryMixOfDamageIsRepaired(t *testing.T) {
	entries := payloads(repeat(10, 9)...)
	for mix := 1; mix < 27; mix++ {
		store := &storetest.Store{}
		lists := []ledgerlist.Ledger{extend(t, store, newLedger(7), entries[:2])}
		lists = append(lists, extend(t, store, lists[0], entries[:5]))
		lists = append(lists, extend(t, store, lists[1], entries))
		rest := mix
		for _, key := range store.Keys("") {
			switch rest % 3 {
			case 1:
				store.Damage(key)
			case 2:
				must(t, store.Delete(t.Context(), key))
			}
			rest /= 3
		}
		a := newArchive(t, store, 16<<20)
		if _, err := readAll(a, lists[2:], 0); !IsDamage(err) {
			t.Fatalf("mix %d is read with %v", mix, err)
		}
		repair(t, store, lists[2], entries)
		for _, l := range lists {
			must(t, verify(t, store, l))
			wantEntries(t, a, l, 0, entries[:l.Entries])
		}
	}
}

// lateListings holds back the answers to List, which are out of date by then.
type lateListings struct {
	objectstore.Store
	release chan struct{}
}

func (s lateListings) List(ctx context.Context, prefix string) ([]objectstore.Object, error) {
	objects, err := s.Store.List(ctx, prefix)
	<-s.release
	return objects, err
}

// Readers share requests, also with the reading ahead for a reader that has gone.
func TestAReadAfterARepairGetsNoDamageFromAnEarlierRequest(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		store, entries := &storetest.Store{}, payloads(repeat(10, 9)...)
		l := extend(t, store, newLedger(7), entries)
		must(t, store.Delete(t.Context(), store.Keys("")...))
		late := lateListings{store, make(chan struct{})}
		a := newArchive(t, late, 16<<20)
		a.readAhead([]ledgerlist.Ledger{l}, 0, 1)
		synctest.Wait()
		repair(t, store, l, entries)
		time.AfterFunc(time.Second, func() { close(late.release) })
		wantEntries(t, a, l, 0, entries)
	})
}

func TestAShortListIsRepairedBesideALongPart(t *testing.T) {
	store, entries := &storetest.Store{}, payloads(repeat(10, 9)...)
	short := extend(t, store, newLedger(7), entries[:4])
	must(t, store.Delete(t.Context(), store.Keys("")...))
	_, err := Rewrite(t.Context(), store, short, Range{0, 9}, sourceOf(7, entries))
	must(t, err)
	must(t, verify(t, store, short))
	store.Damage(store.Keys("")[0])
	repair(t, store, short, entries[:4])
	must(t, verify(t, store, short))
}

func TestTheEntriesAroundAMissingPartCanBeRead(t *testing.T) {
	store, entries := &storetest.Store{}, payloads(repeat(10, 9)...)
	l := extend(t, store, extend(t, store, extend(t, store, newLedger(7), entries[:3]), entries[:6]), entries)
	must(t, store.Delete(t.Context(), store.Keys("")[1]))
	a := newArchive(t, store, 16<<20)
	if got, err := readAll(a, []ledgerlist.Ledger{l}, 0); len(got) != 3 || !errors.Is(err, ErrIncomplete) {
		t.Errorf("from the start come %d entries and %v", len(got), err)
	}
	wantEntries(t, a, l, 6, entries)
}

func TestTheSumTellsOtherEntriesUnderTheSameKey(t *testing.T) {
	store, ours := &storetest.Store{}, payloads(5, 6, 7)
	base := extend(t, store, newLedger(7), ours[:1])
	l := extend(t, store, base, ours)
	if sum, err := SumOf(t.Context(), &l, sourceOf(7, ours)); err != nil || sum != l.Copy.Sum || sum == 0 {
		t.Fatalf("the sum is %d and %v, and that of the upload %d", sum, err, l.Copy.Sum)
	}
	listing := Listing{}
	must(t, listing.List(t.Context(), store, LedgersPrefix))
	if listing.EndsWith(&base) || !listing.EndsWith(&l) {
		t.Error("the series may be extended from its middle, or not from its end")
	}
	extend(t, store, base, slices.Concat(ours[:1], payloads(7, 6)))
	if damage, found := errors.AsType[*Damage](verify(t, store, l)); !found || len(damage.Ranges) > 0 {
		t.Errorf("the damage is %+v", damage)
	}
}

func TestAReaderTakesAnotherLocationAndReportsItsHome(t *testing.T) {
	stores, entries := map[string]*storetest.Store{"s": {}, "empty": {}, "spare": {}}, payloads(3, 20)
	l, spare := extend(t, stores["s"], newLedger(7), entries), Location{Store: "spare", Cluster: "d"}
	_, err := Rewrite(t.Context(), stores["spare"], spare.Of(l), Range{0, 2}, sourceOf(7, entries))
	must(t, err)
	stores["s"].Damage(stores["s"].Keys("")[0])
	var reported []string
	a := New(t.Context(), Options{
		Stores: func(name string) (objectstore.Store, error) { return stores[name], nil }, CacheBytes: 16 << 20,
		Locate:  func(ledgerlist.Copy) []Location { return []Location{{"empty", "c", false}, {"s", "c", true}, spare} },
		Damaged: func(l ledgerlist.Ledger, _ error) { reported = append(reported, l.Copy.Store) },
	})
	wantEntries(t, a, l, 0, entries)
	if !slices.Equal(reported, []string{"s"}) {
		t.Errorf("damage is reported in %q", reported)
	}
}
