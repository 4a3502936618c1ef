package subscription

import (
	"slices"

	"geminga/pkg/storage/ledger"
	"geminga/pkg/topics/keyshared"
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
		if c := cs[(k.nextConsumer+i)%len(cs)]; k.nextQueue(c) != nil && c.ready() {
			limit -= k.takeFor(c, limit)
		}
	}
	k.nextConsumer++
	slices.SortFunc(k.replaying, func(a, b replayEntry) int { return keyshared.Compare(a.at, b.at) })
	for _, e := range k.replaying {
		if p := keyshared.EntryOf(e.at); len(dst) == 0 || dst[len(dst)-1] != p {
			dst = append(dst, p)
		}
	}
	return dst
}

// maxSplitTurns is how many queues that begin with a message of a mixed batch are passed in search of whole entries.
const maxSplitTurns = 64

// takeFor adds up to limit entries for one consumer to the replay, and returns their number. Its hashes take turns, except that
// the messages of mixed batches are taken batch by batch.
func (k *keyDispatcher) takeFor(c *Consumer, limit int) (entries int) {
	most, passed := min(limit, int(c.perEntry.entries(c.budget()))), 0
	for entries < most && passed < min(maxSplitTurns, c.keyQueues.Len()) {
		q := k.nextQueue(c)
		if q == nil {
			break
		}
		c.keyQueues.Pop()
		before := entries
		for last := min(most, entries+entriesPerKeyTurn); entries < last && q.waiting > 0 && !keyshared.IsSplitID(k.oldest(q)); {
			k.takeOldest(q)
			entries++
		}
		if entries == before {
			passed++
		}
		if q.waiting > 0 {
			c.keyQueues.Push(q)
		} else {
			q.scheduled = false
		}
	}
	if passed > 0 {
		entries += k.takeSplit(c, limit-entries, max(1, c.budget()-int64(entries)))
	}
	return entries
}

// takeSplit adds waiting messages of mixed batches for one consumer to the replay, up to a budget, and returns how many entries
// that reads, at most limit. It goes in the order of the log, so that a batch is read and unpacked once for many messages.
//
// The only consumer of a subscription gets all that waits of a batch, so that the batch need not be split.
func (k *keyDispatcher) takeSplit(c *Consumer, limit int, budget int64) (entries int) {
	for b := range k.mixed.from(c.splitFrom) {
		c.splitFrom = b.at
		if budget <= 0 || entries >= limit {
			return entries
		}
		messages := k.waitingFor(c, b)
		for _, m := range messages {
			for q := k.states.Get(m.Hash).Queue; keyshared.Before(k.oldest(q), b.at); {
				k.takeOldest(q)
				entries, budget = entries+1, budget-1
				if budget <= 0 || entries >= limit {
					return entries
				}
			}
		}
		if len(messages) > 0 {
			entries++
		}
		for _, m := range messages {
			if budget <= 0 && len(k.owners.Consumers()) > 1 {
				return entries
			}
			k.takeOldest(k.states.Get(m.Hash).Queue)
			budget--
		}
	}
	c.splitFrom = ledger.Latest
	return entries
}

// waitingFor returns the waiting messages of a batch that a consumer may get, in order. They are valid until the next call.
func (k *keyDispatcher) waitingFor(c *Consumer, b *mixedBatch) []replayEntry {
	k.candidates = k.candidates[:0]
	k.waiting.EachOfBatch(b.at, b.size, func(id ledger.Position, info keyshared.ReplayInfo) {
		if q := k.states.Get(info.Hash).Queue; q.scheduled && q.owner == c {
			k.candidates = append(k.candidates, replayEntry{id, info})
		}
	})
	return k.candidates
}

// mayGetSplitFrom notes that one of the consumer's scheduled queues has a waiting entry or message at p.
func (c *Consumer) mayGetSplitFrom(p ledger.Position) {
	if p = keyshared.EntryOf(p); p.Less(c.splitFrom) {
		c.splitFrom = p
	}
}

// takeOldest moves the first entry of a queue into the replay.
func (k *keyDispatcher) takeOldest(q *keyQueue) {
	p := k.oldest(q)
	q.heap.pop()
	info, _ := k.waiting.Remove(p)
	q.waiting--
	q.replaying++
	k.replaying = append(k.replaying, replayEntry{p, info})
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
