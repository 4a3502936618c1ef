package dedup

import (
	"cmp"
	"encoding/binary"
	"slices"
	"strings"
)

// sendsOutOfOrder reports a client that numbers a message before it queues it, so that a message of one goroutine can arrive
// after one with a higher sequence id. The other clients keep the order, and their users count on a lower id being dropped.
func sendsOutOfOrder(clientVersion string) bool {
	return strings.HasPrefix(clientVersion, "Pulsar-Go") || strings.HasPrefix(clientVersion, "Pulsar Go")
}

const (
	// maxSkipped is more than the goroutines that can be between numbering and queueing: a Go producer has 1,000 places by default.
	maxSkipped = 1024
	// snapshotSkipped is how many of a producer's ranges a snapshot holds.
	snapshotSkipped = 64
	skippedPrefix   = "\xffs"
)

type idRange struct{ first, last int64 }

// skippedIDs are the latest sequence ids below a producer's highest that no stored entry has.
type skippedIDs struct {
	ranges   []idRange // ascending
	inFlight []int64   // those of them that begin an entry which is not stored yet
}

func (s *skippedIDs) add(r idRange) {
	if n := len(s.ranges); r.first > r.last || n > 0 && r.first <= s.ranges[n-1].last {
		return
	}
	if len(s.ranges) >= maxSkipped {
		s.ranges = slices.Delete(s.ranges, 0, len(s.ranges)-maxSkipped+1)
	}
	s.ranges = append(s.ranges, r)
}

// find returns the first range that ends at id or later, and whether it has id.
func (s *skippedIDs) find(id int64) (int, bool) {
	i, _ := slices.BinarySearchFunc(s.ranges, id, func(r idRange, id int64) int { return cmp.Compare(r.last, id) })
	return i, i < len(s.ranges) && s.ranges[i].first <= id
}

// missing reports an id that is neither stored nor in flight.
func (s *skippedIDs) missing(id int64) bool {
	_, found := s.find(id)
	return found && !slices.Contains(s.inFlight, id)
}

// stored removes the ids of an entry.
func (s *skippedIDs) stored(ids idRange) {
	if i := slices.Index(s.inFlight, ids.first); i >= 0 {
		s.inFlight = slices.Delete(s.inFlight, i, i+1)
	}
	for i, _ := s.find(ids.first); i < len(s.ranges) && s.ranges[i].first <= ids.last; {
		r := s.ranges[i]
		s.ranges = slices.Delete(s.ranges, i, i+1)
		for _, rest := range [...]idRange{{r.first, ids.first - 1}, {min(ids.last, r.last) + 1, r.last}} {
			if rest.first <= rest.last {
				s.ranges = slices.Insert(s.ranges, i, rest)
				i++
			}
		}
	}
}

// skippedRecords returns the skipped ids of the producers in the form of further producers.
func skippedRecords(producers []*Producer) (records []*Producer) {
	for _, p := range producers {
		end, _ := p.skipped.find(p.persisted.sequence) // later ones were skipped by entries in flight
		if end == 0 {
			continue
		}
		latest := p.skipped.ranges[max(0, end-snapshotSkipped):end]
		name := append([]byte(skippedPrefix), byte(len(latest)))
		for _, r := range latest {
			name = binary.AppendVarint(binary.AppendVarint(name, r.first), r.last)
		}
		records = append(records, &Producer{name: string(name) + p.name, connected: p.connected, active: p.active})
	}
	return records
}

// takeSkipped gives the records of skippedRecords back to their producers.
func (d *state) takeSkipped() {
	for name := range d.producers {
		record, ok := strings.CutPrefix(name, skippedPrefix)
		if !ok || record == "" {
			continue
		}
		delete(d.producers, name)
		var s skippedIDs
		r := varints{b: []byte(record[1:])}
		for range record[0] {
			s.add(idRange{r.signed(), r.signed()})
		}
		if p := d.producers[string(r.b)]; p != nil && !r.bad {
			p.skipped = s
		}
	}
}
