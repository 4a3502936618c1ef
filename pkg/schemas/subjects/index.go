package subjects

import (
	"iter"

	"github.com/google/btree"

	"geminga/pkg/messaging/schemaid"
)

// index is one of the orders in which a State has its records.
type index uint8

const (
	byKey index = iota
	schemasByName
	schemasByDigest
	schemasByReference
	versionsBySubject
	versionsByID
	versionsByTopic
	versionsByContextID
	unreadableRecords
)

// place is where a record is in an index. Places are sorted by their fields.
type place struct {
	index  index
	number int64
	text   string
	last   int32
}

func (s *Schema) places() []place {
	all := []place{
		{schemasByName, int64(schemaid.OfID(s.ID)), "", s.ID}, {schemasByName, int64(schemaid.OfGUID(s.GUID)), "", s.ID},
		{schemasByDigest, 0, s.Digest, s.ID},
	}
	for _, r := range s.References {
		all = append(all, place{schemasByReference, int64(r.Version), r.Subject, s.ID})
	}
	return all
}

func (v *Version) places() []place {
	all := []place{{versionsBySubject, 0, v.Subject, v.Number}, {versionsByID, int64(v.ID), v.Subject, v.Number}}
	if v.ContextID != 0 {
		all = append(all, place{versionsByContextID, int64(v.ContextID), v.Subject, v.Number})
	}
	if v.Topic != "" {
		all = append(all, place{versionsByTopic, 0, v.Topic + "\x00" + v.Subject, v.Number})
	}
	return all
}

func (*Settings) places() []place    { return nil }
func (u unreadable) places() []place { return []place{{index: unreadableRecords, text: string(u)}} }

type entry struct {
	place
	record record
}

func (a entry) less(b entry) bool {
	switch {
	case a.index != b.index:
		return a.index < b.index
	case a.number != b.number:
		return a.number < b.number
	case a.text != b.text:
		return a.text < b.text
	}
	return a.last < b.last
}

func newState() *State { return &State{tree: btree.NewG(16, entry.less)} }

// set replaces the record of a key, or with nil removes it. It is for a State that nobody else has yet.
func (s *State) set(key string, r record) {
	if old, ok := s.tree.Delete(entry{place: place{text: key}}); ok {
		s.count(old.record, -1)
		for _, p := range old.record.places() {
			s.tree.Delete(entry{place: p})
		}
	}
	if r != nil {
		s.count(r, 1)
		for _, p := range append(r.places(), place{text: key}) {
			s.tree.ReplaceOrInsert(entry{p, r})
		}
	}
}

func (s *State) count(r record, n int) {
	s.keys += n
	switch r := r.(type) {
	case *Schema:
		s.Size.Schemas += n
		s.Size.Bytes += n * r.size()
	case *Version:
		s.Size.Versions += n
		if r.ContextID != 0 {
			s.Size.ImportedInContexts += n
		}
	case *Settings:
		s.Size.Settings += n
	}
}

func at[R record](s *State, p place) R {
	e, _ := s.tree.Get(entry{place: p})
	r, _ := e.record.(R)
	return r
}

// from yields the records at a place and behind it that have its index and number, while their text matches its own.
func from[R record](s *State, p place, matches func(text, wanted string) bool) iter.Seq[R] {
	return func(yield func(R) bool) {
		s.tree.AscendGreaterOrEqual(entry{place: p}, func(e entry) bool {
			r, ok := e.record.(R)
			return e.index == p.index && e.number == p.number && matches(e.text, p.text) && (!ok || yield(r))
		})
	}
}

func equal(a, b string) bool { return a == b }

func first[R any](all iter.Seq[R]) (none R) {
	for r := range all {
		return r
	}
	return none
}
