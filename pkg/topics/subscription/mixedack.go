package subscription

import (
	"geminga/pkg/storage/ledger"
	"geminga/pkg/topics/keyshared"
)

// ackJoiner turns the split ids of an acknowledgement into the positions of their batches with ack sets. So the cursor and
// transactions know only batch indexes, and a subscription of any type understands the ids. It has only scratch memory.
type ackJoiner struct {
	positions []ledger.Position
	sets      [][]int64
	sizes     []int32
	words     []int64
	batches   map[ledger.Position]int // the index of each in the slices
}

// maxJoinedWords bounds the memory for the ack sets of batches that the subscription has not read, whose sizes only the client
// vouches for. Their further messages are delivered again.
const maxJoinedWords = 1 << 20

// maxKeptJoined is the number of positions or words beyond which the scratch memory is not kept.
const maxKeptJoined = 1 << 14

// join changes a request. Its slices are then valid until the next call.
func (j *ackJoiner) join(s *Subscription, r *AckRequest) {
	if j.batches == nil || cap(j.positions) > maxKeptJoined || cap(j.words) > maxKeptJoined {
		*j = ackJoiner{batches: map[ledger.Position]int{}}
	}
	j.positions, j.sets, j.sizes, j.words = j.positions[:0], j.sets[:0], j.sizes[:0], j.words[:0]
	clear(j.batches)
	for i, p := range r.Positions {
		if keyshared.IsSplitID(p) {
			j.addMessage(&s.dispatcher, p)
			continue
		}
		var size int32
		if i < len(r.BatchSizes) {
			size = r.BatchSizes[i]
		}
		j.add(p, r.set(i), size)
	}
	r.Positions, r.AckSets, r.BatchSizes = j.positions, j.sets, j.sizes
}

func (j *ackJoiner) add(p ledger.Position, set []int64, size int32) {
	j.positions, j.sets, j.sizes = append(j.positions, p), append(j.sets, set), append(j.sizes, size)
}

// addMessage leaves out a message whose batch has an unknown size.
func (j *ackJoiner) addMessage(d *dispatcher, id ledger.Position) {
	p, index, size := keyshared.ParseSplitID(id)
	at, known := j.batches[p]
	if !known {
		if b := d.mixedAt(p); b != nil {
			size = b.size
		} else if len(j.words) > maxJoinedWords {
			return
		}
		if index >= size {
			return
		}
		from := len(j.words)
		j.words = appendFullAckSet(j.words, size)
		at = len(j.positions)
		j.batches[p] = at
		j.add(p, j.words[from:], size)
	}
	if index < j.sizes[at] {
		ackSet(j.sets[at]).remove(index)
	}
}

// ackPartOfMixed is ackPart for a mixed batch. The batch knows what is left of it even if the cursor does not store that, so its
// consumers are never blocked.
func (s *Subscription) ackPartOfMixed(c *Consumer, b *mixedBatch, set ackSet) (left bool, n int64, err error) {
	switch {
	case !b.unacked.intersects(set):
		return false, 0, nil
	case s.opts.WholeBatchesOnly && b.whole():
		return true, 0, nil
	}
	n = s.dispatcher.removeMessages(c, b, set)
	if !s.opts.WholeBatchesOnly {
		_, err = s.cursor.DeleteBatchIndexes(b.at, b.unacked)
	}
	return true, n, err
}

// keepOnly follows a commit that has left only some messages of a batch in the cursor. It reports whether any is unacknowledged.
func (d *dispatcher) keepOnly(p ledger.Position, left ackSet) bool {
	b := d.mixedAt(p)
	if b == nil {
		return len(left) > 0
	}
	d.removeMessages(nil, b, left)
	return !b.unacked.empty()
}

// removeMessages is removeAcked for the messages of a mixed batch that are not in left.
func (d *dispatcher) removeMessages(c *Consumer, b *mixedBatch, left ackSet) (messages int64) {
	for i := range b.unacked.without(left) {
		b.unacked.remove(i)
		messages++
		if b.whole() {
			d.redeliveries.remove(b.id(i))
			d.keys.release(b.hashes[i])
			continue
		}
		d.removeAcked(c, b.id(i))
		if d.txns != nil {
			delete(d.txns.withheld, b.id(i))
		}
	}
	if b.whole() {
		owner, had := d.ownerOf(c, b.at)
		fewer := had.messages - min(had.messages, b.unacked.left(b.size))
		had.messages -= fewer
		owner.pending.set(b.at, had)
		d.unacked.subtract(owner, int64(fewer))
	}
	return messages
}

// removeMixed is removeAcked for all that is left of a mixed batch.
func (d *dispatcher) removeMixed(c *Consumer, b *mixedBatch) (messages int64) {
	messages = d.removeMessages(c, b, nil)
	if b.whole() {
		owner, _ := d.ownerOf(c, b.at)
		owner.pending.remove(b.at)
	}
	d.keys.mixed.remove(b)
	return messages
}

// removeMixedTo is removeMixed for the batches up to p.
func (d *dispatcher) removeMixedTo(p ledger.Position) {
	var skipped []*mixedBatch
	for b := range d.keys.mixed.from(ledger.Earliest) {
		if p.Less(b.at) {
			break
		}
		skipped = append(skipped, b)
	}
	for _, b := range skipped {
		d.removeMixed(nil, b)
	}
}
