package keyshared

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"

	"geminga/pkg/messaging/refusal"
)

// selector assigns the hashes to consumers, as Pulsar's StickyKeyConsumerSelector does. Only a consumer that has
// joined leaves.
type selector[C any] interface {
	Join(c *C, name string, ranges []Range) error
	Leave(c *C)
	Spans(dst space[C]) space[C]
}

// splitRanges gives a new consumer the lower half of the largest range. The range of one that leaves goes to its neighbour.
// Shares can differ by powers of two.
type splitRanges[C any] struct{ ranges space[C] }

// The last range ends at keyHashes and not before, so that halves come out as clients expect: the first of two consumers
// keeps (32768, 65536].
func (s *splitRanges[C]) Join(c *C, _ string, _ []Range) error {
	if len(s.ranges) == 0 {
		s.ranges = space[C]{{Hashes, c}}
		return nil
	}
	at, size, start := 0, int32(0), int32(0)
	for i, r := range s.ranges {
		if n := r.end - start; n > size {
			at, size = i, n
		}
		start = r.end
	}
	if size < 2 {
		return fmt.Errorf("%d consumers have all hashes of keys: %w", len(s.ranges), refusal.ErrConsumerAssign)
	}
	end := s.ranges[at].end
	s.ranges = slices.Insert(s.ranges, at, span[C]{end - size + size/2, c})
	return nil
}

func (s *splitRanges[C]) Leave(c *C) {
	i := slices.IndexFunc(s.ranges, func(r span[C]) bool { return r.owner == c })
	switch {
	case i < 0:
		return
	case i == len(s.ranges)-1 && i > 0: // the previous range grows to the end
		s.ranges[i-1].end = Hashes
	}
	s.ranges = slices.Delete(s.ranges, i, i+1)
}

func (s *splitRanges[C]) Spans(dst space[C]) space[C] {
	for _, r := range s.ranges {
		dst = dst.add(r.end, r.owner)
	}
	return dst
}

// hashRing is consistent hashing: each consumer is at many points of a ring, and a hash belongs to the next point. Shares
// are about equal and a join or leave moves few keys.
type hashRing[C any] struct {
	replicas int
	points   []ringPoint[C]
	joins    uint64
}

type ringPoint[C any] struct {
	at     int32
	joined uint64 // if several consumers hash to one point, the oldest gets it
	index  int    // distinguishes consumers of one name
	owner  *C
	name   string
}

func (r *hashRing[C]) Join(c *C, name string, _ []Range) error {
	used := map[int]bool{}
	for _, p := range r.points {
		if p.name == name {
			used[p.index] = true
		}
	}
	index := 0
	for used[index] {
		index++
	}
	r.joins++
	var b []byte
	for i := range r.replicas {
		b = append(b[:0], name...)
		b = append(b, 0)
		b = strconv.AppendInt(b, int64(index), 10)
		b = append(b, 0)
		b = strconv.AppendInt(b, int64(i), 10)
		r.points = append(r.points, ringPoint[C]{int32(HashOf(b)), r.joins, index, c, name})
	}
	slices.SortFunc(r.points, func(a, b ringPoint[C]) int {
		return cmp.Or(cmp.Compare(a.at, b.at), cmp.Compare(a.joined, b.joined))
	})
	return nil
}

func (r *hashRing[C]) Leave(c *C) {
	r.points = slices.DeleteFunc(r.points, func(p ringPoint[C]) bool { return p.owner == c })
}

func (r *hashRing[C]) Spans(dst space[C]) space[C] {
	if len(r.points) == 0 {
		return dst
	}
	for _, p := range r.points {
		dst = dst.add(p.at, p.owner)
	}
	return dst.add(Hashes-1, r.points[0].owner)
}

// stickyRanges are the ranges that the consumers asked for. They do not overlap; entries outside all of them wait.
type stickyRanges[C any] struct{ ranges []stickyRange[C] }

type stickyRange[C any] struct {
	Range
	owner *C
	name  string
}

func (s *stickyRanges[C]) Join(c *C, name string, ranges []Range) error {
	if len(ranges) == 0 || len(ranges) > Hashes {
		return fmt.Errorf("consumer %q names %d ranges of hashes: %w", name, len(ranges), refusal.ErrConsumerAssign)
	}
	all := slices.Clone(s.ranges)
	for _, r := range ranges {
		if r.Start < 0 || r.End < r.Start || r.End >= Hashes {
			return fmt.Errorf("range of hashes [%d, %d]: %w", r.Start, r.End, refusal.ErrConsumerAssign)
		}
		all = append(all, stickyRange[C]{r, c, name})
	}
	slices.SortFunc(all, func(a, b stickyRange[C]) int { return cmp.Compare(a.Start, b.Start) })
	for i, r := range all[1:] {
		if o := all[i]; r.Start <= o.End {
			return fmt.Errorf("range of hashes [%d, %d] of %q overlaps [%d, %d] of %q: %w",
				r.Start, r.End, r.name, o.Start, o.End, o.name, refusal.ErrConsumerAssign)
		}
	}
	s.ranges = all
	return nil
}

func (s *stickyRanges[C]) Leave(c *C) {
	s.ranges = slices.DeleteFunc(s.ranges, func(r stickyRange[C]) bool { return r.owner == c })
}

func (s *stickyRanges[C]) Spans(dst space[C]) space[C] {
	for _, r := range s.ranges {
		dst = dst.add(r.Start-1, nil).add(r.End, r.owner)
	}
	return dst.add(Hashes-1, nil)
}
