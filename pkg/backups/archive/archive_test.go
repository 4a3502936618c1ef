package archive

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"geminga/pkg/backups/objectstore"
	"geminga/pkg/log/ledgerlist"
	"geminga/pkg/storage/ledger"
	"geminga/pkg/testkit/bubble"
	"geminga/pkg/testkit/storetest"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func payloads(sizes ...int) (all [][]byte) {
	random := rand.NewChaCha8([32]byte{})
	for _, size := range sizes {
		all = append(all, make([]byte, size))
		_, _ = random.Read(all[len(all)-1])
	}
	return all
}

func repeat(size, n int) (sizes []int) {
	for range n {
		sizes = append(sizes, size)
	}
	return sizes
}

func newLedger(id ledger.ID) ledgerlist.Ledger {
	return ledgerlist.Ledger{ID: id, Copy: ledgerlist.Copy{Store: "s", Cluster: "c", Series: NewSeries(ForBackup)}}
}

func sourceOf(id ledger.ID, entries [][]byte) Source {
	return func(_ context.Context, first ledger.EntryID, _ ledger.Limits) ([]ledger.Entry, error) {
		return []ledger.Entry{{Position: ledger.Position{Ledger: id, Entry: first}, Payload: ledger.Payload{Data: entries[first]}}}, nil
	}
}

// extend uploads the entries that a ledger's series lacks.
func extend(t *testing.T, store objectstore.Store, l ledgerlist.Ledger, entries [][]byte) ledgerlist.Ledger {
	u := Upload{Store: store, Ledger: l, From: ledger.EntryID(l.Entries)}
	u.Ledger.Entries = int64(len(entries))
	u.Source = sourceOf(l.ID, entries)
	size, err := u.Run(t.Context())
	must(t, err)
	u.Ledger.Bytes += size
	return u.Ledger
}

func newArchive(t *testing.T, store objectstore.Store, cacheBytes int64) *Archive {
	return New(t.Context(), Options{
		Stores: func(string) (objectstore.Store, error) { return store, nil }, CacheBytes: cacheBytes,
		Locate:  func(c ledgerlist.Copy) []Location { return []Location{{c.Store, c.Cluster, true}} },
		Damaged: func(ledgerlist.Ledger, error) {},
	})
}

// readAll returns the first ledger from an entry on, up to the first error.
func readAll(a *Archive, ledgers []ledgerlist.Ledger, from int64) (got [][]byte, err error) {
	for err == nil && from+int64(len(got)) < ledgers[0].Entries {
		done := make(chan error)
		a.Read(ledgers, ledger.EntryID(from+int64(len(got))), ledger.Limits{Entries: 100, Bytes: 300 << 10}, func(es []ledger.Entry, err error) {
			for _, e := range es {
				got = append(got, e.Payload.Data)
			}
			done <- err
		})
		err = <-done
	}
	return got, err
}

func wantEntries(t *testing.T, a *Archive, l ledgerlist.Ledger, from int, want [][]byte) {
	t.Helper()
	got, err := readAll(a, []ledgerlist.Ledger{l}, int64(from))
	must(t, err)
	for i := range want[from:] {
		if !bytes.Equal(got[i], want[from+i]) {
			t.Fatalf("entry %d differs", from+i)
		}
	}
}

func TestEntriesOfEverySizeComeBack(t *testing.T) {
	for name, sizes := range map[string][]int{
		"empty ones":              {0, 0, 1, 0},
		"many small ones":         repeat(40, 60_000),
		"around a block":          {blockBytes - 4, 1, blockBytes - 3, blockBytes, blockBytes + 1, 7},
		"exactly one part":        repeat(blockBytes, partBlocks),
		"larger than a part":      {5, partBlocks*blockBytes + 5, 5},
		"blocks of the most size": append(repeat(blockBytes-3, partBlocks), 1),
	} {
		t.Run(name, func(t *testing.T) {
			store, entries := &storetest.Store{}, payloads(sizes...)
			l := extend(t, store, newLedger(7), entries)
			for _, from := range []int{0, len(entries) / 2, len(entries) - 1} {
				wantEntries(t, newArchive(t, store, 16<<20), l, from, entries)
			}
			listing := Listing{}
			must(t, listing.List(t.Context(), store, LedgersPrefix))
			must(t, listing.Verify(t.Context(), store, &l, func(int64) {}))
		})
	}
}

func TestASeriesIsExtendedAfterAnUploadThatFailed(t *testing.T) {
	store, entries := &storetest.Store{}, payloads(repeat(10, 9)...)
	first := extend(t, store, newLedger(7), entries[:3])
	extend(t, store, first, entries[:5]) // which nobody has recorded
	second := extend(t, store, first, entries[:7])
	third := extend(t, store, second, entries)
	a := newArchive(t, store, 16<<20)
	for _, l := range []ledgerlist.Ledger{first, third, second} {
		wantEntries(t, a, l, 0, entries[:l.Entries])
	}
}

func TestNoDamageGivesAWrongEntry(t *testing.T) {
	store, entries := &storetest.Store{}, payloads(3, 0, 20)
	l := extend(t, store, newLedger(7), entries)
	key := store.Keys("")[0]
	sound, err := objectstore.ReadAll(t.Context(), store, key)
	must(t, err)
	extend(t, store, newLedger(7), payloads(20, 0, 3))
	var wrong [][]byte
	for _, other := range store.Keys("") {
		if other != key {
			data, _ := objectstore.ReadAll(t.Context(), store, other)
			wrong = append(wrong, data)
		}
	}
	for i := range sound {
		flipped := bytes.Clone(sound)
		flipped[i] ^= 1 << (i % 8)
		wrong = append(wrong, flipped, sound[:i])
	}
	for i, data := range append(wrong, append(bytes.Clone(sound), 0)) {
		must(t, store.Put(t.Context(), key, data))
		if got, err := readAll(newArchive(t, store, 16<<20), []ledgerlist.Ledger{l}, 0); len(got) > 0 || !errors.Is(err, ledger.ErrUnreadable) {
			t.Fatalf("damage %d gives %d entries and %v", i, len(got), err)
		}
	}
}

// A damaged listing, too, must not stay in the cache.
func TestAReaderGoesOnWhenTheStoreIsMended(t *testing.T) {
	store, entries := &storetest.Store{}, payloads(3, 20)
	l, a := extend(t, store, newLedger(7), entries), newArchive(t, store, 16<<20)
	key := store.Keys("")[0]
	sound, err := objectstore.ReadAll(t.Context(), store, key)
	must(t, err)
	must(t, store.Put(t.Context(), key, sound[:len(sound)-1]))
	if _, err := readAll(a, []ledgerlist.Ledger{l}, 0); !errors.Is(err, ErrDamaged) {
		t.Fatal(err)
	}
	must(t, store.Put(t.Context(), key, sound))
	wantEntries(t, a, l, 0, entries)
}

func TestAReaderDoesNotWaitForEachRequest(t *testing.T) {
	const megabytes, cacheBytes = 128, 48 << 20
	entries := payloads(repeat(256<<10, 4*megabytes)...)
	for _, ledgers := range []int{1, 64} {
		t.Run(fmt.Sprint(ledgers, " ledgers"), func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				store, each := &storetest.Store{}, len(entries)/ledgers
				var all []ledgerlist.Ledger
				for i := range ledgers {
					all = append(all, extend(t, store, newLedger(ledger.ID(1+i)), entries[i*each:][:each]))
				}
				store.SetDelay(time.Second)
				a, began, gets := newArchive(t, store, cacheBytes), time.Now(), store.Requests("get")
				for i := range all {
					_, err := readAll(a, all[i:], 0)
					must(t, err)
					if a.CachedBytes() > cacheBytes {
						t.Fatalf("the cache has %d bytes", a.CachedBytes())
					}
				}
				waits, gets := int(time.Since(began).Seconds()), store.Requests("get")-gets
				if waits > megabytes/3 || gets > megabytes/3+2*ledgers {
					t.Errorf("%d blocks take %d requests, and the reader waits for %d in a row", megabytes, gets, waits)
				}
				time.Sleep(time.Minute)
			})
		})
	}
}
