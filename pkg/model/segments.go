package model

import (
	"fmt"
	"slices"

	"geminga/pkg/topics/layout"
)

// To the rules a segment is a partition whose index is its id. None of them knows that it is sealed or pruned, so neither may
// take anything from a subscription.

const scalableKeys = 8

// SetSegment gives a segment of a scalable topic its range of hashes. The client routes keys, so any fixed hash will do. Each
// subscription holds a new segment from its start.
func (t *Topic) SetSegment(id int64, start, end int) *Partition {
	for i := int64(len(t.Partitions)); i <= id; i++ {
		t.Partitions = append(t.Partitions, &Partition{Topic: t, Index: int32(i), Name: t.Name.WithSegment(0, 0, i)})
		for _, r := range t.Readers {
			r.Places = append(r.Places, &Place{Holds: true, Held: map[*Record]bool{}, Finished: map[*Record]bool{}})
		}
	}
	p := t.Partitions[id]
	p.Name, p.Keys = t.Name.WithSegment(start, end, id), []string{""}
	for key := range scalableKeys {
		if hash := key * layout.Hashes / scalableKeys; start <= hash && hash <= end {
			p.Keys = append(p.Keys, fmt.Sprint("k", key))
		}
	}
	return p
}

// CheckOrderOfKeys checks what a stream consumer has got from a segment, and reports whether it has followed a key there from
// another. It relies on children having higher ids than their parents.
func (m *Model) CheckOrderOfKeys(r *Reader, p *Partition, got []*Record) (followed bool) {
	m.Test.Helper()
	for _, record := range got {
		if record.Key == "" {
			continue
		}
		last, known := r.Reached[record.Key]
		if last > p.Index {
			m.Test.Fatalf("%s got %v from segment %d after that key from segment %d", r.Name, record, p.Index, last)
		}
		for _, earlier := range p.Topic.Partitions[:p.Index] {
			if due := r.Due(earlier); slices.ContainsFunc(due, func(other *Record) bool { return other.Key == record.Key }) {
				m.Test.Fatalf("%s got %v from segment %d before %v of segment %d", r.Name, record, p.Index, due, earlier.Index)
			}
		}
		r.Reached[record.Key], followed = p.Index, followed || known && last < p.Index
	}
	return followed
}
