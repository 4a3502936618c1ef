package subscription

import (
	"geminga/pkg/storage/ledger"
	"geminga/pkg/topics/keyshared"
)

// replaySet holds the positions that have to be read again, and returns them in order.
//
// members is authoritative. heap orders it and may also contain removed positions and duplicates, which are skipped when
// they reach the top. It is rebuilt when most of it is such garbage.
type replaySet struct {
	members map[ledger.Position]struct{}
	heap    positionHeap
}

func (s *replaySet) len() int { return len(s.members) }

func (s *replaySet) has(p ledger.Position) bool {
	_, ok := s.members[p]
	return ok
}

// hasBefore reports that the set has a position before p. s may be nil.
func (s *replaySet) hasBefore(p ledger.Position) bool {
	if s == nil || len(s.members) == 0 {
		return false
	}
	for !s.has(s.heap[0]) {
		s.heap.pop()
	}
	return s.heap[0].Less(p)
}

func (s *replaySet) add(p ledger.Position) {
	if s.members == nil {
		s.members = make(map[ledger.Position]struct{})
	}
	if _, ok := s.members[p]; ok {
		return
	}
	s.members[p] = struct{}{}
	s.heap.push(p)
}

func (s *replaySet) remove(p ledger.Position) {
	if len(s.members) == 0 {
		return
	}
	delete(s.members, p)
	if len(s.heap) > 64 && len(s.heap) > 4*len(s.members) {
		s.rebuild()
	}
}

// removeTo removes all positions up to and including p.
func (s *replaySet) removeTo(p ledger.Position) {
	for len(s.heap) > 0 && !p.Less(s.heap[0]) {
		delete(s.members, s.heap.pop())
	}
}

// take moves the n smallest positions to dst.
func (s *replaySet) take(dst []ledger.Position, n int) []ledger.Position {
	for n > 0 && len(s.members) > 0 {
		p := s.heap.pop()
		if _, ok := s.members[p]; ok {
			delete(s.members, p)
			dst = append(dst, p)
			n--
		}
	}
	if len(s.members) == 0 {
		s.heap = s.heap[:0]
	}
	return dst
}

func (s *replaySet) clear() {
	clear(s.members)
	s.heap = s.heap[:0]
}

func (s *replaySet) rebuild() {
	s.heap = s.heap[:0]
	for p := range s.members {
		s.heap = append(s.heap, p)
	}
	s.heap.order()
}

// positionHeap is a min-heap, in the order of the log. It may have split ids.
type positionHeap []ledger.Position

func (h *positionHeap) push(p ledger.Position) {
	s := append(*h, p)
	*h = s
	for i := len(s) - 1; i > 0; {
		up := (i - 1) / 2
		if !keyshared.Before(s[i], s[up]) {
			break
		}
		s[i], s[up] = s[up], s[i]
		i = up
	}
}

// pop returns the least position; the heap must not be empty.
func (h *positionHeap) pop() ledger.Position {
	s := *h
	p := s[0]
	last := len(s) - 1
	s[0] = s[last]
	*h = s[:last]
	h.sink(0)
	return p
}

func (h positionHeap) sink(i int) {
	for {
		down := 2*i + 1
		if down >= len(h) {
			return
		}
		if r := down + 1; r < len(h) && keyshared.Before(h[r], h[down]) {
			down = r
		}
		if !keyshared.Before(h[down], h[i]) {
			return
		}
		h[i], h[down] = h[down], h[i]
		i = down
	}
}

// order establishes the heap property.
func (h positionHeap) order() {
	for i := len(h)/2 - 1; i >= 0; i-- {
		h.sink(i)
	}
}
