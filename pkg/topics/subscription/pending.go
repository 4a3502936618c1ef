package subscription

import (
	"iter"
	"maps"
	"slices"

	"geminga/pkg/storage/ledger"
	"geminga/pkg/topics/keyshared"
)

// pendingSet holds a consumer's unacknowledged entries, Pulsar's pending acks. The zero value is empty.
//
// Most entries are delivered in order and acknowledged in about that order. They are kept in a sorted list, where consecutive
// operations touch neighbouring memory; in a map each would miss the CPU's caches.
type pendingSet struct {
	list   []pendingItem                    // ascending
	head   int                              // list[:head] is deleted
	listed int                              // items of list that are not deleted
	late   map[ledger.Position]pendingEntry // delivered after a later entry
}

type pendingItem struct {
	at ledger.Position
	pendingEntry
}

// pendingEntry is an entry that was delivered and is not acknowledged.
type pendingEntry struct {
	messages int32 // unacknowledged ones; -1: deleted
	hash     keyshared.Hash
}

func (i pendingItem) deleted() bool { return i.messages < 0 }

func (s *pendingSet) len() int { return s.listed + len(s.late) }

// find returns the item of p in the list, or nil.
func (s *pendingSet) find(p ledger.Position) *pendingItem {
	list := s.list[s.head:]
	if len(list) == 0 || p.Less(list[0].at) || list[len(list)-1].at.Less(p) {
		return nil
	}
	low := 0
	for high := len(list) - 1; low < high && list[low].at != p; {
		if mid := (low + high) / 2; list[mid].at.Less(p) {
			low = mid + 1
		} else {
			high = mid
		}
	}
	if item := &list[low]; item.at == p && !item.deleted() {
		return item
	}
	return nil
}

func (s *pendingSet) get(p ledger.Position) (pendingEntry, bool) {
	if item := s.find(p); item != nil {
		return item.pendingEntry, true
	}
	e, ok := s.late[p]
	return e, ok
}

func (s *pendingSet) set(p ledger.Position, e pendingEntry) {
	if n := len(s.list); n == 0 || s.list[n-1].at.Less(p) {
		if len(s.late) > 0 {
			delete(s.late, p)
		}
		s.list = append(s.list, pendingItem{p, e})
		s.listed++
	} else if item := s.find(p); item != nil {
		item.pendingEntry = e
	} else {
		if s.late == nil {
			s.late = make(map[ledger.Position]pendingEntry)
		}
		s.late[p] = e
	}
}

// remove returns the entry that it removes, if there is one.
func (s *pendingSet) remove(p ledger.Position) (e pendingEntry, ok bool) {
	item := s.find(p)
	if item == nil {
		if e, ok = s.late[p]; ok {
			delete(s.late, p)
		}
		return e, ok
	}
	e = item.pendingEntry
	item.messages = -1
	s.listed--
	for s.head < len(s.list) && s.list[s.head].deleted() {
		s.head++
	}
	if s.listed <= len(s.list)/3 {
		s.list, s.head = slices.DeleteFunc(s.list, pendingItem.deleted), 0
	}
	return e, true
}

func (s *pendingSet) clear() { *s = pendingSet{} }

// all yields the entries in any order. The set must not change meanwhile.
func (s *pendingSet) all() iter.Seq2[ledger.Position, pendingEntry] {
	return func(yield func(ledger.Position, pendingEntry) bool) {
		for _, item := range s.list[s.head:] {
			if !item.deleted() && !yield(item.at, item.pendingEntry) {
				return
			}
		}
		maps.All(s.late)(yield)
	}
}

// positions returns the positions of all entries, sorted.
func (s *pendingSet) positions() []ledger.Position {
	ps := make([]ledger.Position, 0, s.len())
	for p := range s.all() {
		ps = append(ps, p)
	}
	slices.SortFunc(ps, ledger.Position.Compare)
	return ps
}
