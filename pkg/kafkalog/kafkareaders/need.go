package kafkareaders

import (
	"math"
	"time"

	"geminga/pkg/storage/ledger"
)

// returnTime is how long the fetchers of an earlier owner have to come back.
const returnTime = time.Minute

// nobody is the lowest offset of no readers.
const nobody = math.MaxInt64

// Claim is what the groups of a partition ask for. While it stays the same, only time releases further messages.
type Claim struct {
	Any    bool  `json:"any,omitempty"`
	Lowest int64 `json:"lowest,omitempty"` // of the committed offsets, or nobody
	// Uncommitted is for how long groups without an offset keep each message; 0: there are none.
	Uncommitted time.Duration `json:"uncommitted,omitempty"`
	Rules       Rules         `json:"rules,omitzero"`
}

// ClaimOf returns the zero Claim if the groups keep nothing. An offset beyond the end counts as none, because its consumer will
// be reset.
func ClaimOf(groups []Group, end int64, rules Rules) Claim {
	if len(groups) == 0 || rules.Ignored {
		return Claim{}
	}
	c := Claim{Any: true, Lowest: nobody, Rules: rules}
	for _, g := range groups {
		if g.Offset == NoOffset || g.Offset > end {
			c.Uncommitted = max(c.Uncommitted, g.Retention)
		} else {
			c.Lowest = min(c.Lowest, g.Offset)
		}
	}
	return c
}

func (s *Set) claim() Claim { return ClaimOf(s.groups(), s.end(), s.env.Rules()) }

func (s *Set) end() int64 {
	if s.log == nil {
		return nobody
	}
	return s.env.End()
}

// asksMoreThan reports that c may keep a message that other does not.
func (c Claim) asksMoreThan(other Claim) bool {
	return c.Any && (!other.Any || c.Lowest < other.Lowest || c.Uncommitted > other.Uncommitted || c.Rules != other.Rules)
}

// answer is how Need has judged the groups.
type answer struct {
	known     bool
	claim     Claim
	committed ledger.Position // the first entry that their offsets keep
}

// Need gives done the first entry that a reader needs, or ledger.Latest. If it cannot tell, it gives ledger.Earliest.
func (s *Set) Need(done func(first ledger.Position)) {
	switch {
	case s.env.Rules().Ignored:
		done(ledger.Latest)
	case time.Now().Before(s.returnBy):
		done(ledger.Earliest)
	case s.env.Groups == nil:
		s.needOfConfirmed(done)
	default:
		s.env.Groups.Confirm(func(err error) {
			s.env.Exec.PostFunc(func() {
				if err != nil {
					done(ledger.Earliest)
					return
				}
				s.needOfConfirmed(done)
			})
		})
	}
}

func (s *Set) needOfConfirmed(done func(ledger.Position)) {
	claim, fetched := s.claim(), s.Fetchers.firstHeld()
	if !claim.Any && fetched == nobody {
		s.last = answer{}
		done(ledger.Latest)
		return
	}
	lowest := int64(nobody)
	if claim.Any {
		lowest = claim.Lowest
	}
	s.release(func(released ledger.Position) {
		s.locate(lowest, func(committed ledger.Position) {
			s.locate(fetched, func(first ledger.Position) {
				if s.claim().asksMoreThan(claim) || s.Fetchers.firstHeld() < fetched { // a reader has come or gone back meanwhile
					done(ledger.Earliest)
					return
				}
				s.last = answer{true, claim, later(committed, released)}
				if claim.Uncommitted > 0 {
					first = earlier(first, s.storedSince(claim.Uncommitted))
				}
				done(later(earlier(first, committed), released))
			})
		})
	})
}

// locate gives done the first entry that a reader at an offset needs.
func (s *Set) locate(offset int64, done func(ledger.Position)) {
	if offset == nobody {
		done(ledger.Latest)
		return
	}
	if s.log == nil {
		done(ledger.Earliest)
		return
	}
	s.log.PositionOf(offset, func(p ledger.Position, err error) {
		s.env.Exec.PostFunc(func() {
			if err != nil {
				p = ledger.Earliest
			}
			done(s.Chunked.FirstNeeded(offset, p))
		})
	})
}

// storedSince returns the first entry that may be younger than age.
func (s *Set) storedSince(age time.Duration) ledger.Position {
	m := s.env.Managed
	return m.Next(m.StoredBy(time.Now().Add(-age)))
}

// release gives done the first entry that the rules let readers keep. As for subscriptions, they release nothing that an open
// transaction holds back.
func (s *Set) release(done func(ledger.Position)) {
	m, rules := s.env.Managed, s.env.Rules()
	first := ledger.Earliest
	if rules.MaxAge > 0 {
		first = s.storedSince(rules.MaxAge)
	}
	finish := func() { done(earlier(first, m.Next(m.LastReadable()))) }
	if rules.MaxBytes <= 0 {
		finish()
		return
	}
	m.PositionForBacklogSize(rules.MaxBytes, func(p ledger.Position, err error) {
		if err == nil {
			first = later(first, m.Next(p))
		}
		finish()
	})
}

func earlier(a, b ledger.Position) ledger.Position {
	if b.Less(a) {
		return b
	}
	return a
}

func later(a, b ledger.Position) ledger.Position {
	if a.Less(b) {
		return b
	}
	return a
}
