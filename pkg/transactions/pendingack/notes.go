package pendingack

import (
	"encoding/binary"
	"errors"

	"geminga/pkg/storage/ledger"
	"geminga/pkg/transactions/txn"
)

// ErrCorrupt says that bytes are not the notes of a State.
var ErrCorrupt = errors.New("damaged record of pending acknowledgements")

// A note; numbers are uvarints:
//
//	kind │ most │ least │ n │ n × (ledger │ entry+1 │ words m │ m × u64)
const (
	noteIndividual = iota + 1
	noteCumulative
	noteEnd
)

func appendAcks(b []byte, kind uint64, id txn.ID, acks []Ack) []byte {
	b = appendNumbers(b, kind, id.Most, id.Least, uint64(len(acks)))
	for _, a := range acks {
		b = appendNumbers(b, uint64(a.At.Ledger), uint64(a.At.Entry+1), uint64(len(a.Left)))
		for _, w := range a.Left {
			b = binary.LittleEndian.AppendUint64(b, uint64(w))
		}
	}
	return b
}

func appendNumbers(b []byte, numbers ...uint64) []byte {
	for _, n := range numbers {
		b = binary.AppendUvarint(b, n)
	}
	return b
}

// Encode returns the fewest notes that lead to the state.
func (s *State) Encode() (notes []byte) {
	for _, id := range s.IDs() {
		notes = appendAcks(notes, noteIndividual, id, s.Of(id))
	}
	if s.holder != (txn.ID{}) {
		notes = appendAcks(notes, noteCumulative, s.holder, []Ack{s.cumulative})
	}
	return notes
}

// Decode returns the state that notes lead to.
func Decode(notes []byte) (s State, _ error) {
	r := reader{b: notes}
	for len(r.b) > 0 {
		kind, id := r.number(), txn.ID{Most: r.number(), Least: r.number()}
		s.join(id)
		for n := r.number(); n > 0 && !r.bad; n-- {
			a := r.ack()
			if kind == noteCumulative {
				s.addCumulative(id, a)
			} else {
				s.add(id, a)
			}
		}
		if r.bad || kind < noteIndividual || kind > noteEnd {
			return State{}, ErrCorrupt
		}
		if kind == noteEnd {
			s.End(id)
		}
	}
	return s, nil
}

type reader struct {
	b   []byte
	bad bool
}

func (r *reader) number() uint64 {
	v, n := binary.Uvarint(r.b)
	if n <= 0 {
		r.b, r.bad = nil, true
		return 0
	}
	r.b = r.b[n:]
	return v
}

func (r *reader) ack() (a Ack) {
	a.At = ledger.Position{Ledger: ledger.ID(r.number()), Entry: ledger.EntryID(r.number()) - 1}
	words := r.number()
	r.bad = r.bad || words > uint64(len(r.b)/8)
	if r.bad {
		return a
	}
	for range words {
		a.Left, r.b = append(a.Left, int64(binary.LittleEndian.Uint64(r.b))), r.b[8:]
	}
	return a
}
