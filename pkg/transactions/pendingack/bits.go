package pendingack

import (
	"math/bits"
	"slices"
)

// Left says which messages of a batch an acknowledgement leaves out, as Pulsar's ack_set does: bit i of the little-endian words
// is message i, and missing words are zeros. So an empty one stands for the whole entry. Values are immutable.
type Left []int64

// trimmed returns l without trailing zero words.
func (l Left) trimmed() Left {
	for len(l) > 0 && l[len(l)-1] == 0 {
		l = l[:len(l)-1]
	}
	return l
}

// and returns what both leave out, in new memory.
func (l Left) and(o Left) Left {
	out := slices.Clone(l[:min(len(l), len(o))])
	for i := range out {
		out[i] &= o[i]
	}
	return out.trimmed()
}

func (l Left) word(i int) uint64 {
	if i < len(l) {
		return uint64(l[i])
	}
	return 0
}

// span is the least size that the batch can have.
func (l Left) span() int {
	if l = l.trimmed(); len(l) == 0 {
		return 0
	}
	return 64*(len(l)-1) + bits.Len64(uint64(l[len(l)-1]))
}

// Overlaps reports that two acknowledgements have a message in common. If the size of the batch is not known, and 0, that cannot
// be told of its last messages.
func (l Left) Overlaps(o Left, size int32) bool {
	if l.span() == 0 || o.span() == 0 {
		return true
	}
	n := max(l.span(), o.span(), int(size))
	for i := 0; 64*i < n; i++ {
		both := ^(l.word(i) | o.word(i))
		if rest := n - 64*i; rest < 64 {
			both &= 1<<rest - 1
		}
		if both != 0 {
			return true
		}
	}
	return false
}

// LeavesOut reports that l acknowledges none of the messages that o leaves out.
func (l Left) LeavesOut(o Left) bool { return slices.Equal(l.and(o), o.trimmed()) }
