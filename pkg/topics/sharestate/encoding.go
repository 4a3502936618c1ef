package sharestate

import (
	"encoding/binary"
	"errors"
	"math"
)

// A state is stored as numbers, all uvarint:
//
//	end │ count of runs │ for each: distance from the last one, length, deliveries
//
// In version 2, each run also has its Cause, or 0.

// Version is that of an encoded state. It is stored beside it.
type Version int

// The versions. Builds without dead-letter topics read only the first.
const (
	Plain Version = 1 + iota
	WithDeadLetters
)

// Version returns the lowest one that can hold the state.
func (s *State) Version() Version {
	if s.CountDeadLetters() > 0 {
		return WithDeadLetters
	}
	return Plain
}

// ErrCorrupt says that a stored state is damaged.
var ErrCorrupt = errors.New("the state of a share group cannot be read")

// Append encodes the state in the version that Version returns.
func (s *State) Append(b []byte) []byte {
	b = binary.AppendUvarint(b, uint64(s.end))
	b = binary.AppendUvarint(b, uint64(len(s.runs)))
	var at int64
	version := s.Version()
	for _, r := range s.runs {
		if r.holder != 0 {
			r.deliveries--
		}
		b = binary.AppendUvarint(b, uint64(r.first-at))
		b = binary.AppendUvarint(b, uint64(r.next-r.first))
		b = binary.AppendUvarint(b, uint64(r.deliveries))
		if version == WithDeadLetters {
			b = binary.AppendUvarint(b, uint64(r.cause))
		}
		at = r.next
	}
	return b
}

// Decode reads what Append has appended, and returns what follows it.
func Decode(b []byte, version Version) (s State, rest []byte, _ error) {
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
		c := condition{deliveries: int16(number(math.MaxInt16 - 1))}
		if version == WithDeadLetters {
			c.cause = Cause(number(int64(LimitReached)))
		}
		s.add(run{first, at, c})
		bad = bad || first == at
	}
	if bad {
		return State{}, nil, ErrCorrupt
	}
	return s, b, nil
}
