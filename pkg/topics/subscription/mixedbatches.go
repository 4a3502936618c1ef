package subscription

import (
	"iter"
	"slices"

	"geminga/pkg/storage/ledger"
	"geminga/pkg/topics/keyshared"
)

// mixedBatch is a batch with several keys that a Key_Shared subscription has read, and that is not wholly acknowledged. It is
// either pending at one consumer as a whole, or split. Then each of its unacknowledged messages is pending, waiting, being
// replayed or withheld under its own split id.
type mixedBatch struct {
	at   ledger.Position
	size int32
	// unacked has no message that the cursor's ack set lacks. It has fewer if the cursor does not store parts of batches.
	unacked ackSet
	hashes  []keyshared.Hash // by index while it is pending as a whole, else empty
}

func (b *mixedBatch) whole() bool { return len(b.hashes) > 0 }

func (b *mixedBatch) id(index int32) ledger.Position { return keyshared.SplitID(b.at, index, b.size) }

// mixedBatches holds the mixed batches of a subscription in the order of the log. The zero value is empty.
type mixedBatches struct {
	slots []mixedSlot // ascending
	n     int         // slots that have a batch
	last  int         // the slot that was last used; may be out of range
	spare []*mixedBatch
}

type mixedSlot struct {
	at    ledger.Position
	batch *mixedBatch // nil: removed
}

const (
	maxSpareBatches   = 256
	maxSpareBatchSize = 1024 // messages
)

func (s *mixedBatches) len() int { return s.n }

// search returns the first slot at or after p, and whether that is at p.
func (s *mixedBatches) search(p ledger.Position) (int, bool) {
	if s.last < len(s.slots) && s.slots[s.last].at == p {
		return s.last, true
	}
	i, found := slices.BinarySearchFunc(s.slots, p, func(slot mixedSlot, p ledger.Position) int { return slot.at.Compare(p) })
	s.last = i
	return i, found
}

// get returns nil unless a mixed batch is at p.
func (s *mixedBatches) get(p ledger.Position) *mixedBatch {
	if i, found := s.search(p); found {
		return s.slots[i].batch
	}
	return nil
}

// add returns a new batch in which no message is unacknowledged yet.
func (s *mixedBatches) add(p ledger.Position, size int32) *mixedBatch {
	var b *mixedBatch
	if n := len(s.spare); n > 0 {
		b, s.spare = s.spare[n-1], s.spare[:n-1]
	} else {
		b = &mixedBatch{}
	}
	words := ackSetWords(size)
	*b = mixedBatch{at: p, size: size, unacked: slices.Grow(b.unacked[:0], words)[:words], hashes: b.hashes[:0]}
	clear(b.unacked)
	if i, found := s.search(p); found {
		s.slots[i].batch = b
	} else {
		s.slots = slices.Insert(s.slots, i, mixedSlot{p, b})
	}
	s.n++
	return b
}

// remove forgets a batch, which must not be used afterwards.
func (s *mixedBatches) remove(b *mixedBatch) {
	i, _ := s.search(b.at)
	s.slots[i].batch = nil
	s.n--
	if s.n <= len(s.slots)/2 {
		s.slots = slices.DeleteFunc(s.slots, func(slot mixedSlot) bool { return slot.batch == nil })
	}
	if len(s.spare) < maxSpareBatches && b.size <= maxSpareBatchSize {
		s.spare = append(s.spare, b)
	}
}

// from yields the batches from a position on. None must be added or removed meanwhile.
func (s *mixedBatches) from(p ledger.Position) iter.Seq[*mixedBatch] {
	return func(yield func(*mixedBatch) bool) {
		i, _ := s.search(p)
		for _, slot := range s.slots[i:] {
			if slot.batch != nil && !yield(slot.batch) {
				return
			}
		}
	}
}
