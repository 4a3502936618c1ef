package model

import (
	"fmt"
	"slices"
	"time"

	"geminga/pkg/messaging/naming"
)

// Topic is one with its policies and its readers.
type Topic struct {
	Name       naming.TopicName
	Partitions []*Partition
	Readers    []*Reader

	ByKafka   bool          // a Kafka client has made it
	Retention time.Duration // by retention.ms for such a topic, else by Pulsar's policy; 0: not set
	Compacts  bool          // cleanup.policy=compact
	Segment   time.Duration // its segment.ms
	TTL       time.Duration // 0: none; a quota that evicts by age acts the same
}

// AddPartition adds an empty one, to which producers send a few keys. The topic must have no readers yet.
func (t *Topic) AddPartition() {
	i := len(t.Partitions)
	t.Partitions = append(t.Partitions, &Partition{
		Topic: t, Index: int32(i), Name: t.Name.WithPartition(i), Keys: []string{"a", "b", "c"}, ByOffset: map[int64]*Record{},
	})
}

// Partition has all records that it was ever sent, also those that a rule has removed.
type Partition struct {
	// CompactedBefore is the number of the first record after the last compaction. One before it that no rule retains may be left
	// only in the compacted ledger, from which the next compaction can take it.
	CompactedBefore int

	Topic    *Topic
	Index    int32
	Name     naming.TopicName
	Keys     []string  // that producers send to it
	Records  []*Record // in the order in which readers get them
	ByOffset map[int64]*Record
}

// Record is a message of either protocol.
type Record struct {
	Key, Value string // the value is unique; an empty key is none
	Number     int    // in its partition
	// Stored is the earliest time at which a broker can have stored it.
	Stored  time.Time
	Offset  int64 // -1 until a client has seen it
	Txn     *Transaction
	Chunked bool

	Timestamp int64 // that Kafka's clients see, in ms
	Published int64 // the publish time that Pulsar's clients see, or less

	Retained bool // the topic's retention has kept it so far, so even a new reader gets it
	Hidden   bool // a rule has taken it from Kafka's readers
}

func (r *Record) String() string {
	return fmt.Sprintf("%.12s (key %q, offset %d)", r.Value, r.Key, r.Offset)
}

func (r *Record) olderThan(d time.Duration) bool { return time.Since(r.Stored) >= d-Early }

// Outcome is that of a transaction.
type Outcome int

// The outcomes.
const (
	Open Outcome = iota
	Committed
	Aborted
	// Unknown is the outcome of a transaction that has ended, but whose client got no answer. The first reader that can tell decides
	// it for all others.
	Unknown
)

// Transaction is one of either protocol. A record that got no receipt has one of its own, with the outcome Unknown.
type Transaction struct {
	Name    string
	Outcome Outcome
	End     func(commit bool)
}

// Is reports whether the record's transaction has an outcome. A record without one counts as committed.
func (r *Record) Is(o Outcome) bool {
	return r.Txn == nil && o == Committed || r.Txn != nil && r.Txn.Outcome == o
}

// mayBeInClosedSegment reports that a segment which has run out of time can hold a record. Any earlier record may have begun one.
func (p *Partition) mayBeInClosedSegment(r *Record) bool {
	segment := p.Topic.Segment
	return slices.ContainsFunc(p.Records[:r.Number+1], func(first *Record) bool {
		return first.olderThan(segment) && r.Stored.Sub(first.Stored) <= segment+Early
	})
}

// Compact hides the records that are due, and may have a later one with their key.
func (p *Partition) Compact(due func(*Record) bool) {
	latest := map[string]*Record{}
	for _, r := range p.Records {
		if r.Is(Open) || r.Is(Aborted) || r.Key == "" {
			continue
		}
		if earlier := latest[r.Key]; earlier != nil && due(earlier) {
			earlier.Hidden = true
		}
		latest[r.Key] = r
	}
}

// Remove is what an administrator's deletion does to the records before a number. DeleteRecords leaves subscriptions their
// backlog.
func (p *Partition) Remove(before int, fromSubscriptions bool) {
	for _, record := range p.Records[:before] {
		record.Retained, record.Hidden = false, true
		for _, r := range p.Topic.Readers {
			if fromSubscriptions || r.Kind != Subscription {
				delete(r.Places[p.Index].Held, record)
			}
		}
	}
}
