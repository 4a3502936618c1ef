package keyshared

import (
	"cmp"
	"fmt"
	"slices"
	"sort"

	"geminga/pkg/messaging/entryformat"
	"geminga/pkg/messaging/refusal"
)

// bucketDealer deals out the buckets of a scalable topic's segment. The first consumer says what they are.
type bucketDealer[C any] struct {
	buckets []Range
	members []bucketMember[C] // by name
}

type bucketMember[C any] struct {
	name  string
	owner *C
}

func (b *bucketDealer[C]) Join(c *C, name string, ranges []Range) error {
	ranges = slices.SortedFunc(slices.Values(ranges), func(x, y Range) int { return cmp.Compare(x.Start, y.Start) })
	switch {
	case !coverAllHashes(ranges):
		return fmt.Errorf("the buckets of consumer %q do not have each hash once: %w", name, refusal.ErrConsumerAssign)
	case b.buckets != nil && !slices.Equal(b.buckets, ranges):
		return fmt.Errorf("consumer %q has other buckets than the others: %w", name, refusal.ErrConsumerAssign)
	}
	at := sort.Search(len(b.members), func(i int) bool { return b.members[i].name > name })
	b.buckets, b.members = ranges, slices.Insert(b.members, at, bucketMember[C]{name, c})
	return nil
}

func coverAllHashes(sorted []Range) bool {
	next := int32(0)
	for _, r := range sorted {
		if r.Start != next || r.End < r.Start || r.End >= Hashes {
			return false
		}
		next = r.End + 1
	}
	return next == Hashes
}

func (b *bucketDealer[C]) Leave(c *C) {
	b.members = slices.DeleteFunc(b.members, func(m bucketMember[C]) bool { return m.owner == c })
}

func (b *bucketDealer[C]) Spans(dst space[C]) space[C] {
	for i, m := range b.members {
		if end := (i + 1) * len(b.buckets) / len(b.members); end > 0 {
			dst = dst.add(b.buckets[end-1].End, m.owner)
		}
	}
	return dst
}

// HashOfEntry is Hasher.Hash, except that all entries of a bucket have the same hash. A batch has many keys of its bucket, so a
// bucket may move to another consumer only as a whole.
func (o *Owners[C]) HashOfEntry(h *Hasher, md *entryformat.Metadata) Hash {
	if o.buckets == nil || o.buckets.buckets == nil {
		return h.Hash(md)
	}
	hash, all := Hash(md.LeastHash), o.buckets.buckets
	if !md.HasLeastHash {
		hash = h.Hash(md)
	}
	return Hash(all[sort.Search(len(all), func(i int) bool { return all[i].End >= int32(hash) })].Start)
}
