package layout

import (
	"encoding/json"
	"errors"
	"fmt"
	"slices"

	"geminga/pkg/messaging/naming"
)

// format is the version of a stored Record.
const format = 1

// MaxSubscriptions bounds those of one topic: a new segment is created with all of them.
const MaxSubscriptions = 2000

// ErrUnreadable says that a record is damaged, or of a later build.
var ErrUnreadable = errors.New("the record of a scalable topic cannot be read")

// Record is what the metadata has of a scalable topic. Whatever takes several steps is written here before the first, so that any
// broker can take the others.
type Record struct {
	Format int `json:"format"`
	Graph
	CreatedAt  int64             `json:"createdAt"` // Unix milliseconds
	Properties map[string]string `json:"properties,omitempty"`
	// Partitions is how many the topic had before its migration.
	Partitions int `json:"partitions,omitempty"`

	Subscriptions map[string]Subscription `json:"subscriptions,omitempty"`
	Generations   int64                   `json:"generations,omitempty"` // the last Subscription.Generation
	// ChangedAt has the time of the last change of each kind.
	ChangedAt map[Kind]int64 `json:"changedAt,omitempty"`

	// Pending is not in the graph yet. Its children may exist, and its parents may be sealed.
	Pending *Change `json:"pending,omitempty"`
	// Pruned have left the graph, and are still to be deleted.
	Pruned   []Segment `json:"pruned,omitempty"`
	Deleting bool      `json:"deleting,omitempty"`
}

// Subscription is a durable subscription, which has a cursor in each segment.
type Subscription struct {
	State SubscriptionState `json:"state,omitempty"`
	// Latest says where it begins in the segments that had messages when it was created.
	Latest bool `json:"latest,omitempty"`
	Queue  bool `json:"queue,omitempty"` // it was created as one; this is only shown
	// Compacted says that a consumer has read compacted. Only one consumer at a time can do that, so no segment is shared.
	Compacted bool `json:"compacted,omitempty"`
	// Generation changes when its cursors may have moved back, and differs from that of an earlier one of the same name.
	Generation int64 `json:"generation"`
}

// SubscriptionState says whether a subscription's cursors are being created or deleted.
type SubscriptionState string

// The states of a subscription.
const (
	Complete SubscriptionState = ""
	Creating SubscriptionState = "creating"
	Deleting SubscriptionState = "deleting"
)

// Decode reads a stored record.
func Decode(b []byte) (*Record, error) {
	var r Record
	if err := json.Unmarshal(b, &r); err != nil {
		return nil, fmt.Errorf("%w: %w", ErrUnreadable, err)
	}
	if r.Format != format {
		return nil, fmt.Errorf("%w: it has format %d, and this build knows %d", ErrUnreadable, r.Format, format)
	}
	return &r, nil
}

// Encode returns what Decode reads.
func (r *Record) Encode() []byte {
	stored := *r
	stored.Format = format
	b, _ := json.Marshal(stored) // texts and numbers
	return b
}

// RecordOfPartitions is the record that a topic which is not scalable would have.
func RecordOfPartitions(partitions int) *Record {
	return &Record{Graph: GraphOfPartitions(partitions), Partitions: partitions}
}

// NameOf returns the topic that holds a segment's messages.
func (r *Record) NameOf(topic naming.TopicName, s Segment) naming.TopicName {
	switch {
	case !s.Legacy:
		return topic.WithSegment(s.Start, s.End, s.ID)
	case r.Partitions > 0:
		return topic.WithPartition(int(s.ID))
	}
	return topic
}

// Live returns the segments of the graph, and the children of a pending change.
func (r *Record) Live() []Segment {
	if r.Pending == nil {
		return r.Segments
	}
	return slices.Concat(r.Segments, r.Pending.Children)
}

// Find returns the one of Live that has a name.
func (r *Record) Find(name naming.TopicName) (Segment, bool) {
	id := int64(max(0, name.Partition))
	if name.IsSegment() {
		id = name.SegmentID()
	}
	for _, s := range r.Live() {
		if s.ID == id {
			return s, r.NameOf(name.Partitioned(), s) == name
		}
	}
	return Segment{}, false
}

// HasLegacy reports that some of the topic's messages are still in what it was before its migration.
func (r *Record) HasLegacy() bool {
	legacy := func(s Segment) bool { return s.Legacy }
	return slices.ContainsFunc(r.Segments, legacy) || slices.ContainsFunc(r.Pruned, legacy)
}

// Unfinished reports that something has been begun.
func (r *Record) Unfinished() bool {
	for _, s := range r.Subscriptions {
		if s.State != Complete {
			return true
		}
	}
	return r.Pending != nil || len(r.Pruned) > 0 || r.Deleting
}

// Publish puts the pending change into the graph.
func (r *Record) Publish(now int64) {
	if r.ChangedAt == nil {
		r.ChangedAt = map[Kind]int64{}
	}
	r.ChangedAt[r.Pending.Kind] = now
	r.Graph, r.Pending = r.After(r.Pending, now), nil
}

// Renew stores a subscription under a new generation.
func (r *Record) Renew(name string, s Subscription) {
	if r.Subscriptions == nil {
		r.Subscriptions = map[string]Subscription{}
	}
	r.Generations++
	s.Generation = r.Generations
	r.Subscriptions[name] = s
}
