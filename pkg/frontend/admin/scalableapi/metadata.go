package scalableapi

import (
	"geminga/pkg/messaging/naming"
	"geminga/pkg/topics/layout"
)

// Metadata is Pulsar's ScalableTopicMetadata.
type Metadata struct {
	Epoch           int64             `json:"epoch"`
	NextSegmentID   int64             `json:"nextSegmentId"`
	Segments        map[int64]Segment `json:"segments"`
	Properties      map[string]string `json:"properties"`
	AutoScalePolicy map[string]any    `json:"autoScalePolicy,omitempty"`
	Deleted         bool              `json:"deleted"`
}

// Segment is one of Metadata. The fields about sealing are -1 while it is active.
type Segment struct {
	SegmentID int64 `json:"segmentId"`
	Links
	CreatedAtEpoch    int64  `json:"createdAtEpoch"`
	SealedAtEpoch     int64  `json:"sealedAtEpoch"`
	CreatedAtMs       int64  `json:"createdAtMs"`
	SealedAtMs        int64  `json:"sealedAtMs"`
	LegacyTopicName   string `json:"legacyTopicName,omitempty"`
	EntryBucketSplits []int  `json:"entryBucketSplits"`
	Active            bool   `json:"active"`
	Sealed            bool   `json:"sealed"`
	Root              bool   `json:"root"`
	Leaf              bool   `json:"leaf"`
	Legacy            bool   `json:"legacy"`
}

// Links is a segment's place in the graph.
type Links struct {
	HashRange HashRange `json:"hashRange"`
	State     string    `json:"state"`
	ParentIDs []int64   `json:"parentIds"`
	ChildIDs  []int64   `json:"childIds"`
}

// HashRange includes both ends.
type HashRange struct {
	Start int `json:"start"`
	End   int `json:"end"`
}

func linksOf(s *layout.Segment) Links {
	l := Links{HashRange{s.Start, s.End}, "ACTIVE", append([]int64{}, s.Parents...), append([]int64{}, s.Children...)}
	if s.Sealed() {
		l.State = "SEALED"
	}
	return l
}

// MetadataOf describes a record. policy is the topic's own.
func MetadataOf(name naming.TopicName, r *layout.Record, policy map[string]any) *Metadata {
	m := &Metadata{r.Epoch, r.NextID, map[int64]Segment{}, r.Properties, policy, r.Deleting}
	if m.Properties == nil {
		m.Properties = map[string]string{}
	}
	for _, s := range r.Segments {
		out := Segment{
			SegmentID: s.ID, Links: linksOf(&s), CreatedAtEpoch: s.CreatedEpoch, CreatedAtMs: s.CreatedAt, SealedAtEpoch: -1,
			SealedAtMs: -1, EntryBucketSplits: []int{},
			Active: !s.Sealed(), Sealed: s.Sealed(), Root: len(s.Parents) == 0, Leaf: !s.Sealed(), Legacy: s.Legacy,
		}
		if s.Sealed() {
			out.SealedAtEpoch, out.SealedAtMs = s.SealedEpoch, s.SealedAt
		}
		if s.Legacy {
			out.LegacyTopicName = r.NameOf(name, s).String()
		}
		for i := 1; i < s.Buckets; i++ {
			out.EntryBucketSplits = append(out.EntryBucketSplits, s.BucketStart(i))
		}
		m.Segments[s.ID] = out
	}
	return m
}
