package keyshared

import (
	"errors"
	"fmt"
	"testing"

	"geminga/pkg/messaging/entryformat"
	"geminga/pkg/messaging/refusal"
)

func TestBucketsAreDealtOutWhole(t *testing.T) {
	buckets := []Range{{0, 9999}, {10_000, 39_999}, {40_000, Hashes - 1}}
	var o Owners[consumer]
	var h Hasher
	o.Reset(Assignment{Buckets: true})
	for i, want := range []string{"bbb", "abb", "abc", "bcd"} {
		name := []string{"b", "a", "c", "d"}[i]
		if err := o.Join(&consumer{name}, name, buckets); err != nil {
			t.Fatal(err)
		}
		got := ""
		for _, r := range buckets {
			got += o.Of(Hash(r.Start)).Name
		}
		if got != want {
			t.Errorf("with %d consumers the buckets belong to %s, want %s", i+1, got, want)
		}
	}
	for i := range 100 {
		key := fmt.Append(nil, "key-", i)
		alone := o.HashOfEntry(&h, &entryformat.Metadata{PartitionKey: key})
		batched := o.HashOfEntry(&h, &entryformat.Metadata{PartitionKey: []byte("x"), HasLeastHash: true, LeastHash: int32(HashOf(key))})
		if alone != batched || alone%10_000 != 0 || alone > HashOf(key) {
			t.Fatalf("%s has the hash %d alone, and %d in a batch", key, alone, batched)
		}
	}
	for _, other := range [][]Range{nil, {{0, Hashes - 1}}, buckets[1:], {{0, 5}, {5, Hashes - 1}}} {
		if err := o.Join(&consumer{}, "e", other); !errors.Is(err, refusal.ErrConsumerAssign) {
			t.Errorf("%v: %v", other, err)
		}
	}
}
