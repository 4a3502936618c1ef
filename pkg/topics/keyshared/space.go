package keyshared

// Range is a range of hashes of keys, both ends included.
type Range struct{ Start, End int32 }

// Policy says how the consumers of a Key_Shared subscription share the keys. It is the same for all of them.
type Policy struct {
	Sticky     bool // each consumer names its ranges; else the broker assigns them
	OutOfOrder bool // a key may move to another consumer while messages of it are unacknowledged
	// Buckets says that all consumers name the same ranges, and that the broker deals those out whole.
	Buckets bool
}

// span assigns the hashes after the previous span, up to end, to a consumer, or to none (nil).
type span[C any] struct {
	end   int32 // included
	owner *C
}

// space maps every hash to its owner. Its spans are sorted and start at hash 0.
type space[C any] []span[C]

func (k space[C]) owner(h Hash) *C {
	low, high := 0, len(k)
	for low < high {
		if mid := (low + high) / 2; k[mid].end < int32(h) {
			low = mid + 1
		} else {
			high = mid
		}
	}
	if low == len(k) {
		return nil
	}
	return k[low].owner
}

// index narrows the search in a keySpace to a step or two. Consistent hashing makes a hundred spans per consumer, and a
// binary search of all is the largest cost of dispatch. Element i is the first span that reaches hash i × keysInPart.
type index[C any] [Hashes/keysInPart + 1]int32

const keysInPart = 64

func (x *index[C]) build(k space[C]) {
	at := 0
	for i := range x {
		for at < len(k) && int(k[at].end) < i*keysInPart {
			at++
		}
		x[i] = int32(at)
	}
}

func (x *index[C]) owner(k space[C], h Hash) *C {
	i := h / keysInPart
	return k[x[i]:min(len(k), int(x[i+1])+1)].owner(h)
}

// add appends a span. It skips an empty one, and merges one into the last if both have the same owner.
func (k space[C]) add(end int32, owner *C) space[C] {
	switch n := len(k); {
	case n > 0 && end <= k[n-1].end, end < 0:
		return k
	case n > 0 && k[n-1].owner == owner:
		k[n-1].end = end
		return k
	}
	return append(k, span[C]{end, owner})
}

// each calls f with the ranges of one consumer.
func (k space[C]) each(owner *C, f func(Range)) {
	start := int32(0)
	for _, s := range k {
		if s.owner == owner {
			f(Range{start, s.end})
		}
		start = s.end + 1
	}
}
