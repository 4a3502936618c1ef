package subscription

import (
	"slices"

	"geminga/pkg/storage/ledger"
)

// deliverable reports that a consumer can take a waiting entry.
func (k *keyDispatcher) deliverable(cs []*Consumer) bool {
	for _, c := range cs {
		if k.nextQueue(c) != nil && c.ready() {
			return true
		}
	}
	return false
}

// takeForReplay starts a replay of up to limit waiting entries that consumers can take. It appends their positions to dst,
// in order.
func (k *keyDispatcher) takeForReplay(dst []ledger.Position, cs []*Consumer, limit int) []ledger.Position {
	k.replaying = k.replaying[:0]
	for i := range cs {
		c := cs[(k.nextConsumer+i)%len(cs)]
		if k.nextQueue(c) == nil || !c.ready() {
			continue
		}
		most := min(limit, len(k.replaying)+int(c.perEntry.entries(c.budget())))
		for len(k.replaying) < most {
			q := k.nextQueue(c)
			if q == nil {
				break
			}
			c.keyQueues.Pop()
			k.takeFrom(q, min(most-len(k.replaying), entriesPerKeyTurn))
			if q.waiting > 0 {
				c.keyQueues.Push(q)
			} else {
				q.scheduled = false
			}
		}
	}
	k.nextConsumer++
	slices.SortFunc(k.replaying, func(a, b replayEntry) int { return a.at.Compare(b.at) })
	for _, e := range k.replaying {
		dst = append(dst, e.at)
	}
	return dst
}

func (k *keyDispatcher) takeFrom(q *keyQueue, n int) {
	for ; n > 0 && q.waiting > 0; n-- {
		p := k.oldest(q)
		q.heap.pop()
		info, _ := k.waiting.Remove(p)
		q.waiting--
		q.replaying++
		k.replaying = append(k.replaying, replayEntry{p, info})
	}
}

// endReplay returns the entries of the replay that has ended, which now count as neither waiting nor being read. The
// slice is valid until the next replay starts.
func (k *keyDispatcher) endReplay() []replayEntry {
	ended := k.replaying
	k.replaying = k.replaying[:0]
	for _, e := range ended {
		q := k.states.Get(e.Hash).Queue
		q.replaying--
		k.freeIfEmpty(q)
	}
	return ended
}

// lookAheadFull reports that too many entries wait to read new ones.
func (k *keyDispatcher) lookAheadFull(consumers int) bool {
	limit := lookAheadLimit(k.opts, consumers)
	return limit > 0 && k.waiting.Len() >= limit
}

// lookAheadLimit is how many entries may wait; 0: any number.
func lookAheadLimit(o *Options, consumers int) int {
	limit := minLimit(o.KeySharedLookAheadMsgInReplayThresholdPerConsumer*consumers,
		o.KeySharedLookAheadMsgInReplayThresholdPerSubscription)
	if limit == 0 {
		limit = minLimit(o.MaxUnackedMessagesPerConsumer*consumers, o.MaxUnackedMessagesPerSubscription)
	}
	return limit
}

// minLimit returns the smaller of two limits; below 1 means no limit.
func minLimit(a, b int) int {
	switch {
	case a <= 0:
		return max(0, b)
	case b <= 0:
		return a
	}
	return min(a, b)
}
