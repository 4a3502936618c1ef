package model

import (
	"fmt"
	"slices"
	"time"
)

// ReaderKind says what makes a topic keep records for a reader.
type ReaderKind string

// The kinds.
const (
	Subscription ReaderKind = "subscription"
	Group        ReaderKind = "group"          // its members subscribe
	Assigned     ReaderKind = "assigned group" // its clients choose partitions, and commit
	ShareGroup   ReaderKind = "share group"
	OwnOffsets   ReaderKind = "reader that stores its own offsets"
	Table        ReaderKind = "table" // it stores its own offsets, and also commits them as an assigned group does
)

// Reader is an application that runs now and then, and goes on where it has stopped.
type Reader struct {
	Kind   ReaderKind
	Name   string
	Places []*Place // by partition
	// Active is when a group last had a member or a commit, and zero if it has had neither.
	Active time.Time

	Fails bool // it is a share group whose workers fail on some records
	ByKey bool // it is a Key_Shared subscription

	Stream  bool             // it reads a scalable topic in order
	Reached map[string]int32 // by key: the last segment from which such a reader has got it
}

// Place is a reader in one partition.
type Place struct {
	Next   int              // the number of the first record that it has not finished with
	Holds  bool             // the topic keeps new records for it
	Held   map[*Record]bool // and has to keep these
	Offset int64            // that it has committed or stored; -1: none
	// Fetched is when a reader that stores its own offsets last ran. The topic keeps its place for Model.FetchHold.
	Fetched time.Time

	Finished map[*Record]bool // by a share group or a Key_Shared subscription, which leave Next at 0
}

// AddReader adds one that has never run.
func (t *Topic) AddReader(kind ReaderKind) *Reader {
	r := &Reader{Kind: kind, Name: fmt.Sprint(t.Name.Local, "-reader-", len(t.Readers)), Reached: map[string]int32{}}
	for range t.Partitions {
		r.Places = append(r.Places, &Place{Held: map[*Record]bool{}, Offset: -1, Finished: map[*Record]bool{}})
	}
	t.Readers = append(t.Readers, r)
	return r
}

// Searcher returns a reader that is owed all that a new one is, from the first such record on that a search has to find.
func Searcher(kind ReaderKind, p *Partition, wanted func(*Record) bool) *Reader {
	r := (&Topic{Name: p.Topic.Name, Partitions: p.Topic.Partitions}).AddReader(kind)
	r.Name = "that has searched by time"
	at := r.Places[p.Index]
	at.BeginHolding(p, nil)
	at.Next = slices.IndexFunc(p.Records, func(record *Record) bool { return wanted(record) && r.IsOwed(p, record) })
	if at.Next < 0 || slices.ContainsFunc(p.Records[:at.Next], func(record *Record) bool { return record.Is(Open) }) {
		at.Next = len(p.Records)
	}
	return r
}

// IsOwed reports that a reader must get a record, unless it has finished with it.
func (r *Reader) IsOwed(p *Partition, record *Record) bool {
	return record.Is(Committed) && r.isOwedIfCommitted(p, record)
}

func (r *Reader) isOwedIfCommitted(p *Partition, record *Record) bool {
	held := r.Places[p.Index].Held[record]
	switch {
	case r.Kind == Subscription:
		return held
	case r.Kind == ShareGroup && r.Places[p.Index].Holds:
		return held && !record.Hidden
	}
	return !record.Hidden && (held || record.Retained || p.Topic.Compacts)
}

// Due returns the records that a reader must get if it reads a partition to its end now.
func (r *Reader) Due(p *Partition) (due []*Record) {
	at := r.Places[p.Index]
	for _, record := range p.Records[at.Next:] {
		if record.Is(Open) {
			break
		}
		if r.IsOwed(p, record) && !at.Finished[record] {
			due = append(due, record)
		}
	}
	return due
}

// BeginHolding makes the topic keep for a reader what it is known to have now, and all that comes.
func (at *Place) BeginHolding(p *Partition, seen []*Record) {
	at.Holds = true
	for _, r := range p.Records[at.Next:] {
		if r.Retained || slices.Contains(seen, r) && r.Number >= p.CompactedBefore {
			at.Held[r] = true
		}
	}
}

// BeginSharing is BeginHolding for a share group. It does nothing unless the group is new there.
func (at *Place) BeginSharing(p *Partition, got []*Record) {
	if at.Holds {
		return
	}
	at.Holds = true
	for _, r := range p.Records {
		at.Held[r] = r.Retained || slices.Contains(got, r) && r.Number >= p.CompactedBefore || p.Topic.Compacts
	}
}
