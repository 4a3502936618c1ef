package pendingack

import (
	"errors"
	"fmt"
	"maps"
	"slices"

	"geminga/pkg/storage/ledger"
	"geminga/pkg/transactions/txn"
)

// The limits of a subscription. They keep Encode below 2.5 MiB.
const (
	MaxTransactions = 10_000
	// MaxWeight counts 1 for each entry of each transaction, and 1 for every 64 messages of a batch that is pending in part.
	MaxWeight = 100_000
)

// Errors of Add.
var (
	ErrConflict = errors.New("the message is acknowledged already")
	ErrTooMany  = errors.New("too many acknowledgements are pending in transactions")
)

// Ack acknowledges an entry, or some messages of a batch.
type Ack struct {
	At   ledger.Position
	Left Left
	Size int32 // of the batch; 0: not known. It is not kept
}

func (a *Ack) weight() int { return 1 + len(a.Left) }

// claim is what one transaction has of an entry.
type claim struct {
	id   txn.ID
	left Left
}

// State is the pending acknowledgements of a subscription. The zero value has none.
type State struct {
	entries    map[ledger.Position][]claim
	positions  map[txn.ID][]ledger.Position // has every transaction, also one with only a cumulative acknowledgement
	cumulative Ack
	holder     txn.ID // of cumulative; zero: there is none
	weight     int
}

// Len returns the number of transactions.
func (s *State) Len() int { return len(s.positions) }

// IDs returns the transactions, sorted.
func (s *State) IDs() []txn.ID { return slices.SortedFunc(maps.Keys(s.positions), txn.ID.Compare) }

// Add makes individual acknowledgements pending, all or none. It keeps no slice.
func (s *State) Add(id txn.ID, acks []Ack) (note []byte, _ error) {
	weight := 0
	for _, a := range acks {
		if other, ok := s.conflict(id, a); ok {
			return nil, conflictWith(other, a.At)
		}
		if !slices.ContainsFunc(s.entries[a.At], func(c claim) bool { return c.id == id }) {
			weight += a.weight()
		}
	}
	if err := s.checkRoom(id, weight); err != nil {
		return nil, err
	}
	s.join(id)
	for _, a := range acks {
		s.add(id, a)
	}
	return appendAcks(nil, noteIndividual, id, acks), nil
}

func conflictWith(other txn.ID, at ledger.Position) error {
	return fmt.Errorf("%s: %w, in the open transaction %s", at, ErrConflict, other)
}

func (s *State) conflict(id txn.ID, a Ack) (txn.ID, bool) {
	if c := &s.cumulative; s.holder != (txn.ID{}) && s.holder != id && c.covers(a) {
		return s.holder, true
	}
	for _, c := range s.entries[a.At] {
		if c.id != id && c.left.Overlaps(a.Left, a.Size) {
			return c.id, true
		}
	}
	return txn.ID{}, false
}

// covers reports that a cumulative acknowledgement has a message in common with an individual one.
func (a *Ack) covers(o Ack) bool {
	return o.At.Less(a.At) || o.At == a.At && a.Left.Overlaps(o.Left, max(a.Size, o.Size))
}

func (s *State) checkRoom(id txn.ID, weight int) error {
	if _, known := s.positions[id]; !known && len(s.positions) >= MaxTransactions {
		return fmt.Errorf("%w: the subscription has %d transactions", ErrTooMany, MaxTransactions)
	}
	if s.weight+weight > MaxWeight {
		return fmt.Errorf("%w: the limit is %d", ErrTooMany, MaxWeight)
	}
	return nil
}

func (s *State) join(id txn.ID) {
	if s.positions == nil {
		s.entries, s.positions = map[ledger.Position][]claim{}, map[txn.ID][]ledger.Position{}
	}
	if _, known := s.positions[id]; !known {
		s.positions[id] = nil
	}
}

func (s *State) add(id txn.ID, a Ack) {
	claims := s.entries[a.At]
	if i := slices.IndexFunc(claims, func(c claim) bool { return c.id == id }); i >= 0 {
		left := claims[i].left.and(a.Left)
		s.weight -= len(claims[i].left) - len(left)
		claims[i].left = left
		return
	}
	a.Left = slices.Clone(a.Left.trimmed())
	s.entries[a.At], s.positions[id] = append(claims, claim{id, a.Left}), append(s.positions[id], a.At)
	s.weight += a.weight()
}

// AddCumulative makes an acknowledgement of everything up to a message pending. One transaction at a time can have one.
func (s *State) AddCumulative(id txn.ID, a Ack) (note []byte, _ error) {
	if s.holder != (txn.ID{}) && s.holder != id {
		return nil, conflictWith(s.holder, s.cumulative.At)
	}
	for other, positions := range s.positions {
		if other == id {
			continue
		}
		for _, p := range positions {
			if a.covers(s.ackOf(other, p)) {
				return nil, conflictWith(other, p)
			}
		}
	}
	if err := s.checkRoom(id, len(a.Left)); err != nil {
		return nil, err
	}
	s.join(id)
	s.addCumulative(id, a)
	return appendAcks(nil, noteCumulative, id, []Ack{a}), nil
}

func (s *State) addCumulative(id txn.ID, a Ack) {
	c := &s.cumulative
	s.weight -= len(c.Left)
	switch {
	case s.holder != id || c.At.Less(a.At):
		s.holder, *c = id, Ack{At: a.At, Left: slices.Clone(a.Left.trimmed())}
	case c.At == a.At:
		c.Left = c.Left.and(a.Left)
	}
	s.weight += len(c.Left)
}

func (s *State) ackOf(id txn.ID, p ledger.Position) Ack {
	claims := s.entries[p]
	return Ack{At: p, Left: claims[slices.IndexFunc(claims, func(c claim) bool { return c.id == id })].left}
}

// Of returns the individual acknowledgements of a transaction, in the order of the log.
func (s *State) Of(id txn.ID) []Ack {
	acks := make([]Ack, len(s.positions[id]))
	for i, p := range s.positions[id] {
		acks[i] = s.ackOf(id, p)
	}
	slices.SortFunc(acks, func(a, b Ack) int { return a.At.Compare(b.At) })
	return acks
}

// Cumulative returns the pending cumulative acknowledgement and its transaction, or the zero ID.
func (s *State) Cumulative() (txn.ID, Ack) { return s.holder, s.cumulative }

// Deliverable takes the individually pending messages out of unacked, which is nil for a whole entry. It returns false if none
// is left.
func (s *State) Deliverable(p ledger.Position, unacked Left) (Left, bool) {
	for _, c := range s.entries[p] {
		if unacked == nil {
			unacked = c.left
		} else {
			unacked = unacked.and(c.left)
		}
		if len(unacked) == 0 {
			return nil, false
		}
	}
	return unacked, true
}

// End forgets a transaction, known or not.
func (s *State) End(id txn.ID) (note []byte) {
	for _, p := range s.positions[id] {
		s.weight -= 1 + len(s.ackOf(id, p).Left)
		s.entries[p] = slices.DeleteFunc(s.entries[p], func(c claim) bool { return c.id == id })
		if len(s.entries[p]) == 0 {
			delete(s.entries, p)
		}
	}
	delete(s.positions, id)
	if s.holder == id {
		s.weight -= len(s.cumulative.Left)
		s.holder, s.cumulative = txn.ID{}, Ack{}
	}
	return appendAcks(nil, noteEnd, id, nil)
}
