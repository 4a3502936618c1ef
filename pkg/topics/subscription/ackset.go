package subscription

import (
	"iter"
	"math/bits"
)

// ackSet tells which messages of a batch are not acknowledged yet: bit i of the little-endian words is message i, 1 means
// still unacknowledged, missing words are zeros. The cursor keeps them (managedledger.Cursor.DeleteBatchIndexes). Those of the
// cursor and of deliveries are immutable, because deliveries carry them to other executors.
type ackSet []int64

// left counts the unacknowledged messages among the first n.
func (s ackSet) left(n int32) int32 {
	var sum int32
	for i, w := range s {
		rest := n - int32(i)*64
		if rest <= 0 {
			break
		}
		word := uint64(w)
		if rest < 64 {
			word &= 1<<rest - 1
		}
		sum += int32(bits.OnesCount64(word))
	}
	return sum
}

// empty reports that all messages are acknowledged.
func (s ackSet) empty() bool {
	for _, w := range s {
		if w != 0 {
			return false
		}
	}
	return true
}

// has reports that message i is unacknowledged.
func (s ackSet) has(i int32) bool { return s.word(int(i/64))&(1<<(i%64)) != 0 }

func (s ackSet) add(i int32) { s[i/64] |= 1 << (i % 64) }

func (s ackSet) remove(i int32) { s[i/64] &^= 1 << (i % 64) }

func (s ackSet) word(i int) uint64 {
	if i < len(s) {
		return uint64(s[i])
	}
	return 0
}

// intersects reports that both sets have a message in common.
func (s ackSet) intersects(other ackSet) bool {
	for i, w := range s {
		if uint64(w)&other.word(i) != 0 {
			return true
		}
	}
	return false
}

// without yields, in order, the messages of s that other does not have. The caller may remove the one that it is given.
func (s ackSet) without(other ackSet) iter.Seq[int32] {
	return func(yield func(int32) bool) {
		for i, w := range s {
			for word := uint64(w) &^ other.word(i); word != 0; word &= word - 1 {
				if !yield(int32(64*i + bits.TrailingZeros64(word))) {
					return
				}
			}
		}
	}
}

func ackSetWords(messages int32) int { return (int(messages) + 63) / 64 }

// appendFullAckSet appends the words of a set that has all messages of a batch.
func appendFullAckSet(dst []int64, messages int32) []int64 {
	for ; messages > 0; messages -= 64 {
		dst = append(dst, int64(^uint64(0)>>max(0, 64-messages)))
	}
	return dst
}
