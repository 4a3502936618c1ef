package idempotence

import (
	"encoding/binary"
	"errors"
	"maps"
	"slices"
)

// ErrBadSnapshot says that bytes are not from Encode.
var ErrBadSnapshot = errors.New("damaged snapshot of idempotent producers")

// Encode returns the stored batches, by producer and then in order. Each is six varints: the differences of its fields from those
// of the batch before.
func (s *State) Encode() (out []byte) {
	var previous [6]int64
	for _, id := range slices.Sorted(maps.Keys(s.producers)) {
		stored := &s.producers[id].stored
		for _, b := range stored.batches[:stored.n] {
			fields := [6]int64{b.Producer, int64(b.Epoch), int64(b.Sequence), int64(b.Records), b.Offset, b.Time}
			for i, v := range fields {
				out = binary.AppendVarint(out, v-previous[i])
			}
			previous = fields
		}
	}
	return out
}

// Decode is the reverse of Encode.
func Decode(b []byte) (s State, _ error) {
	var f [6]int64
	for len(b) > 0 {
		for i := range f {
			difference, n := binary.Varint(b)
			if n <= 0 {
				return State{}, ErrBadSnapshot
			}
			f[i], b = f[i]+difference, b[n:]
		}
		s.Stored(Batch{Producer: f[0], Epoch: int16(f[1]), Sequence: int32(f[2]), Records: int32(f[3]), Offset: f[4], Time: f[5]})
	}
	return s, nil
}
