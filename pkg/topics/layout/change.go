package layout

import (
	"cmp"
	"fmt"
	"slices"
)

// Kind says what a change does.
type Kind string

// The kinds of changes.
const (
	Split     Kind = "split"
	Merge     Kind = "merge"
	Rebucket  Kind = "rebucket"
	Migration Kind = "migration"
)

// Change replaces active segments by new ones that have the same hashes.
type Change struct {
	Kind     Kind      `json:"kind"`
	Parents  []int64   `json:"parents"`
	Children []Segment `json:"children"`
}

// Split halves a segment's range and its buckets.
func (g *Graph) Split(id int64) (*Change, error) {
	s, err := g.active(id)
	if err != nil {
		return nil, err
	}
	if s.Start == s.End {
		return nil, fmt.Errorf("%w: segment %d has a single hash", ErrRefused, id)
	}
	middle, buckets := s.Start+(s.End-s.Start)/2, max(1, s.Buckets/2)
	return g.change(Split, []int64{id},
		Segment{Start: s.Start, End: middle, Buckets: buckets},
		Segment{Start: middle + 1, End: s.End, Buckets: buckets})
}

// Merge joins two neighbours, with their buckets.
func (g *Graph) Merge(one, other int64) (*Change, error) {
	low, badLow := g.active(one)
	high, badHigh := g.active(other)
	if err := cmp.Or(badLow, badHigh); err != nil {
		return nil, err
	}
	if high.Start < low.Start {
		low, high = high, low
	}
	if low.End+1 != high.Start {
		return nil, fmt.Errorf("%w: segments %d and %d are not neighbours", ErrRefused, one, other)
	}
	return g.change(Merge, []int64{low.ID, high.ID}, Segment{
		Start: low.Start, End: high.End, Buckets: min(low.Buckets+high.Buckets, MaxBuckets),
	})
}

// Rebucket replaces a segment by one with another number of buckets.
func (g *Graph) Rebucket(id int64, buckets int) (*Change, error) {
	s, err := g.active(id)
	if err != nil {
		return nil, err
	}
	if buckets < 1 || buckets > MaxBuckets || buckets == s.Buckets {
		return nil, fmt.Errorf("%w: segment %d has %d buckets, and can get another number from 1 to %d", ErrRefused, id, s.Buckets,
			MaxBuckets)
	}
	return g.change(Rebucket, []int64{id}, Segment{Start: s.Start, End: s.End, Buckets: buckets})
}

// Migration replaces the partitions of a GraphOfPartitions by as many segments. A key's partition says nothing of its segment, so
// each partition is a parent of all.
func (g *Graph) Migration(buckets int) (*Change, error) {
	const most = 256 // the graph has a link for each pair
	if len(g.Segments) > most {
		return nil, fmt.Errorf("%w: only a topic of at most %d partitions can become one", ErrRefused, most)
	}
	var parents []int64
	for _, s := range g.Segments {
		parents = append(parents, s.ID)
	}
	return g.change(Migration, parents, evenSegments(0, len(parents), buckets, 0)...)
}

func (g *Graph) active(id int64) (*Segment, error) {
	switch s := g.Segment(id); {
	case s == nil:
		return nil, fmt.Errorf("segment %d: %w", id, ErrNoSegment)
	case s.Sealed():
		return nil, fmt.Errorf("segment %d: %w", id, ErrSealed)
	default:
		return s, nil
	}
}

func (g *Graph) change(kind Kind, parents []int64, children ...Segment) (*Change, error) {
	if len(g.Segments)+len(children) > MaxSegments {
		return nil, fmt.Errorf("%w: it has at most %d segments, including the sealed ones that backlogs or retention keep",
			ErrRefused, MaxSegments)
	}
	for i := range children {
		children[i].ID, children[i].Parents = g.NextID+int64(i), parents
	}
	return &Change{kind, parents, children}, nil
}

// After returns the graph that follows a change.
func (g *Graph) After(c *Change, now int64) Graph {
	next := Graph{Epoch: g.Epoch + 1, NextID: g.NextID + int64(len(c.Children)), Segments: slices.Clone(g.Segments)}
	var children []int64
	for _, child := range c.Children {
		child.CreatedEpoch, child.CreatedAt = next.Epoch, now
		next.Segments, children = append(next.Segments, child), append(children, child.ID)
	}
	for _, id := range c.Parents {
		parent := next.Segment(id)
		parent.Children, parent.SealedEpoch, parent.SealedAt = children, next.Epoch, now
		if parent.Legacy {
			parent.Start, parent.End = 0, Hashes-1
		}
	}
	return next
}
