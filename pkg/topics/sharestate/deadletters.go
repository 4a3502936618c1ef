package sharestate

// Cause says why a group has given a record up.
type Cause uint8

// The causes. Their numbers are stored.
const (
	Rejected Cause = 1 + iota
	LimitReached
)

// DeadLetter is a record that waits to be written to the dead-letter topic.
type DeadLetter struct {
	Offset     int64
	Deliveries int16
	Cause      Cause
}

// keepAsDeadLetter reports whether records that are given up stay unfinished.
func (s *State) keepAsDeadLetter(r *run, cause Cause, o *Outcome) bool {
	if s.UsesDeadLetters {
		o.DeadLetters += r.next - r.first
		r.condition = condition{deliveries: r.deliveries, cause: cause}
	}
	return s.UsesDeadLetters
}

// CountDeadLetters returns how many records wait for the dead-letter topic.
func (s *State) CountDeadLetters() (n int64) {
	for _, r := range s.runs {
		if r.cause != 0 {
			n += r.next - r.first
		}
	}
	return n
}

// DeadLetters returns the first of those records from an offset on.
func (s *State) DeadLetters(from int64, most int) (letters []DeadLetter) {
	for _, r := range s.from(from) {
		for offset := max(from, r.first); r.cause != 0 && offset < r.next && len(letters) < most; offset++ {
			letters = append(letters, DeadLetter{offset, r.deliveries, r.cause})
		}
	}
	return letters
}

// FinishDeadLetters finishes those of the given records that still wait for the dead-letter topic. The offsets must
// ascend. written says that the topic has them; otherwise they are dropped as if the group had none.
func (s *State) FinishDeadLetters(offsets []int64, written bool) (o Outcome) {
	spans := make([]span, 0, len(offsets))
	for _, offset := range offsets {
		spans = append(spans, span{first: offset, next: offset + 1})
	}
	s.rewrite(spans, func(r *run, _ span) bool {
		switch {
		case r.cause != 0 && written:
			o.DeadLettersWritten += r.next - r.first
		case r.cause == LimitReached:
			o.drop(r)
		}
		return r.cause == 0
	})
	return o
}
