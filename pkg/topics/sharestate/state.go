package sharestate

import (
	"slices"
	"sort"
)

// Holder is a member that may hold records. The zero Holder is nobody.
type Holder uint64

// State is a share group's part in a partition. The zero State has delivered nothing, and begins at offset 0.
type State struct {
	// UsesDeadLetters says that a record which is given up stays unfinished until FinishDeadLetters. It is not stored.
	UsesDeadLetters bool

	end        int64
	runs       []run // the unfinished records before end, in order
	unfinished int64
	spare      []run
}

// run is consecutive records that are in the same condition.
type run struct {
	first, next int64
	condition
}

type condition struct {
	holder     Holder
	until      int64 // when the lock expires
	deliveries int16
	last       bool  // no delivery follows the present one
	cause      Cause // not 0: the record waits to be written to the dead-letter topic
}

func (c *condition) available() bool { return c.holder == 0 && c.cause == 0 }

// At returns a state that has finished everything before an offset.
func At(offset int64) State { return State{end: offset} }

// Start returns the first offset that is not finished.
func (s *State) Start() int64 {
	if len(s.runs) > 0 {
		return s.runs[0].first
	}
	return s.end
}

// End returns the first offset from which on nothing has been delivered.
func (s *State) End() int64 { return s.end }

// Unfinished counts the records before End that are acquired, available, or wait for the dead-letter topic.
func (s *State) Unfinished() int64 { return s.unfinished }

// Held counts the records of each holder.
func (s *State) Held() map[Holder]int64 {
	held := map[Holder]int64{}
	for _, r := range s.runs {
		if r.holder != 0 {
			held[r.holder] += r.next - r.first
		}
	}
	return held
}

// Holds reports whether a holder has any record.
func (s *State) Holds(h Holder) bool {
	return slices.ContainsFunc(s.runs, func(r run) bool { return r.holder == h })
}

// Pass finishes the offsets from first to before next, which have no record. It changes only those that are available. first
// must not lie beyond End.
func (s *State) Pass(first, next int64) {
	if first >= next {
		return
	}
	if s.overlaps(first, next) {
		s.rewrite([]span{{first: first, next: next}}, func(r *run, _ span) bool { return !r.available() })
	}
	s.end = max(s.end, next)
}

// Skip finishes everything before an offset, whoever holds it.
func (s *State) Skip(before int64) {
	s.rewrite([]span{{next: before}}, func(*run, span) bool { return false })
	s.end = max(s.end, before)
}

// AfterUnfinished returns the offset after the first n unfinished records from an offset on. If there are fewer before End, it
// returns where the records begin that have never been delivered, and how many of the n are left.
func (s *State) AfterUnfinished(from, n int64) (offset, left int64) {
	for _, r := range s.from(from) {
		first := max(from, r.first)
		if n <= r.next-first {
			return first + n, 0
		}
		n -= r.next - first
	}
	return max(from, s.end), n
}

// from returns the runs that have records at or after an offset.
func (s *State) from(offset int64) []run {
	return s.runs[sort.Search(len(s.runs), func(i int) bool { return s.runs[i].next > offset }):]
}

func (s *State) overlaps(first, next int64) bool {
	rest := s.from(first)
	return len(rest) > 0 && rest[0].first < next
}

// span is consecutive offsets to which the same is done.
type span struct {
	first, next int64
	kind        AckType
}

// rewrite calls change for the parts of runs that lie in spans, which are sorted and disjoint. It drops those for which change
// returns false. It takes one pass, however many spans there are.
func (s *State) rewrite(spans []span, change func(*run, span) bool) {
	old := s.runs
	s.runs, s.unfinished = s.spare[:0], 0
	var part run
	for _, r := range old {
		for r.first < r.next {
			for len(spans) > 0 && spans[0].next <= r.first {
				spans = spans[1:]
			}
			part = r
			keep := true
			switch {
			case len(spans) == 0:
			case r.first < spans[0].first:
				part.next = min(r.next, spans[0].first)
			default:
				part.next = min(r.next, spans[0].next)
				keep = change(&part, spans[0])
			}
			if keep {
				s.add(part)
			}
			r.first = part.next
		}
	}
	s.spare = old
}

func (s *State) add(r run) {
	s.unfinished += r.next - r.first
	if n := len(s.runs); n > 0 && s.runs[n-1].next == r.first && s.runs[n-1].condition == r.condition {
		s.runs[n-1].next = r.next
		return
	}
	s.runs = append(s.runs, r)
}
