package sharestate

import (
	"encoding/binary"
	"errors"
	"math"
)

// A state is stored as numbers, all uvarint:
//
//	end │ count of runs │ for each: distance from the last one, length, deliveries

// ErrCorrupt says that a stored state is damaged.
var ErrCorrupt = errors.New("the state of a share group cannot be read")

// Append encodes the state.
func (s *State) Append(b []byte) []byte {
	b = binary.AppendUvarint(b, uint64(s.end))
	b = binary.AppendUvarint(b, uint64(len(s.runs)))
	var at int64
	for _, r := range s.runs {
		if r.holder != 0 {
			r.deliveries--
		}
		b = binary.AppendUvarint(b, uint64(r.first-at))
		b = binary.AppendUvarint(b, uint64(r.next-r.first))
		b = binary.AppendUvarint(b, uint64(r.deliveries))
		at = r.next
	}
	return b
}

// Decode reads what Append has appended, and returns what follows it.
func Decode(b []byte) (s State, rest []byte, _ error) {
	bad := false
	number := func(most int64) int64 {
		v, n := binary.Uvarint(b)
		if n <= 0 || v > uint64(most) {
			bad = true
			return 0
		}
		b = b[n:]
		return int64(v)
	}
	s.end = number(math.MaxInt64)
	var at int64
	for n := number(int64(len(b))); n > 0 && !bad; n-- {
		first := at + number(s.end-at)
		at = first + number(s.end-first)
		s.add(run{first, at, condition{deliveries: int16(number(math.MaxInt16 - 1))}})
		bad = bad || first == at
	}
	if bad {
		return State{}, nil, ErrCorrupt
	}
	return s, b, nil
}
