package layout

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
)

// Limits of a graph.
const (
	// Hashes is how many hashes of keys there are for choosing a segment, and as many for choosing a bucket in it.
	Hashes = 1 << 16
	// MaxSegments includes the sealed ones. Each client gets the whole graph at each change.
	MaxSegments = 2000
	MaxBuckets  = 1024
)

// Reasons to refuse a graph or a change.
var (
	ErrNoSegment = errors.New("the topic has no such segment")
	ErrSealed    = errors.New("the segment is sealed")
	ErrRefused   = errors.New("a scalable topic cannot be laid out so")
)

// Segment is a topic of its own that has the keys of a range of hashes. Times are Unix milliseconds.
type Segment struct {
	ID      int64 `json:"id"`
	Start   int   `json:"start"`
	End     int   `json:"end"` // included
	Buckets int   `json:"buckets"`
	// Legacy says that it is the partition with the index ID, or a topic without partitions.
	Legacy bool `json:"legacy,omitempty"`

	Parents  []int64 `json:"parents,omitempty"` // as far as they are not pruned
	Children []int64 `json:"children,omitempty"`

	CreatedEpoch int64 `json:"createdEpoch"`
	CreatedAt    int64 `json:"createdAt"`
	SealedEpoch  int64 `json:"sealedEpoch,omitempty"`
	SealedAt     int64 `json:"sealedAt,omitempty"`
}

// Sealed reports that its children take its keys.
func (s *Segment) Sealed() bool { return len(s.Children) > 0 }

// BucketStart returns the first hash of a bucket, and Hashes for the one after the last.
func (s *Segment) BucketStart(i int) int { return i * Hashes / s.Buckets }

// Graph is the segments of a topic. Its methods do not change it.
type Graph struct {
	Epoch    int64     `json:"epoch"`
	NextID   int64     `json:"nextId"`
	Segments []Segment `json:"segments"` // by ID, so parents come before their children
}

// NewGraph returns n active segments that share a number of buckets.
func NewGraph(n, buckets int, now int64) (Graph, error) {
	if n < 1 || n > MaxSegments/2 {
		return Graph{}, fmt.Errorf("%w: it begins with 1 to %d segments, not %d", ErrRefused, MaxSegments/2, n)
	}
	return Graph{NextID: int64(n), Segments: evenSegments(0, n, buckets, now)}, nil
}

// GraphOfPartitions presents a topic that is not scalable as one. partitions is 0 for a topic without.
func GraphOfPartitions(partitions int) Graph {
	n := max(1, partitions)
	g := Graph{NextID: int64(n), Segments: evenSegments(0, n, 1, 0)}
	for i := range g.Segments {
		g.Segments[i].Legacy = true
	}
	return g
}

func evenSegments(firstID int64, n, buckets int, now int64) []Segment {
	all, width := make([]Segment, n), Hashes/n
	for i := range all {
		all[i] = Segment{ID: firstID + int64(i), Start: i * width, End: (i+1)*width - 1, Buckets: max(1, buckets/n), CreatedAt: now}
	}
	all[n-1].End = Hashes - 1
	return all
}

// Segment returns the one with an id, or nil.
func (g *Graph) Segment(id int64) *Segment {
	i, found := slices.BinarySearchFunc(g.Segments, id, func(s Segment, id int64) int { return cmp.Compare(s.ID, id) })
	if !found {
		return nil
	}
	return &g.Segments[i]
}

// Active returns the segments that take messages, by range.
func (g *Graph) Active() []Segment {
	return byRange(slices.DeleteFunc(slices.Clone(g.Segments), func(s Segment) bool { return s.Sealed() }))
}

// Readable returns the segments that a stream subscription may read now, by range. drained has the sealed segments in which it
// has no backlog.
func (g *Graph) Readable(drained map[int64]bool) (readable []Segment) {
	passed := make(map[int64]bool, len(drained))
	for _, s := range g.Segments {
		switch {
		case slices.ContainsFunc(s.Parents, func(parent int64) bool { return !passed[parent] }):
		case s.Sealed() && drained[s.ID]:
			passed[s.ID] = true
		default:
			readable = append(readable, s)
		}
	}
	return byRange(readable)
}

func byRange(segments []Segment) []Segment {
	slices.SortStableFunc(segments, func(a, b Segment) int { return cmp.Compare(a.Start, b.Start) })
	return segments
}

// Prunable returns the sealed segments without parents. Only those may go, so that no path between the others is cut.
func (g *Graph) Prunable() []Segment {
	return slices.DeleteFunc(slices.Clone(g.Segments), func(s Segment) bool { return !s.Sealed() || len(s.Parents) > 0 })
}

// Without returns the graph after a segment of Prunable has gone.
func (g *Graph) Without(id int64) Graph {
	next := Graph{Epoch: g.Epoch + 1, NextID: g.NextID}
	for _, s := range g.Segments {
		if s.ID != id {
			s.Parents = slices.DeleteFunc(slices.Clone(s.Parents), func(parent int64) bool { return parent == id })
			next.Segments = append(next.Segments, s)
		}
	}
	return next
}
