package topic

import (
	"slices"

	"geminga/pkg/executor"
	"geminga/pkg/ledger"
)

// keyDispatcher is the state of a Key_Shared dispatcher. The assignment gives each hash of keys an owner, who alone is given new
// messages of it. What it promises, besides what subscription does:
//
//  1. Entries of one hash are unacknowledged at one consumer at a time: its holder. When the owner changes while there is
//     a holder, the hash drains: its entries wait until the holder has acknowledged, given back or left.
//  2. An entry is not delivered while an earlier one of its hash waits or is being read again. So each hash is a queue of
//     its own, and neither a read ahead nor a replay overtakes within it.
//  3. A queue that could be delivered (it has entries, and no holder other than the owner) is lined up at its owner, or a
//     timer is running that will line it up. So a hash that is stuck costs nothing while it waits, and holds back no other.
//
// Holders are counted for every hash at all times, not only for those that drain: then a join or leave does not walk
// through what is unacknowledged, and there is no state in which a hash can be forgotten.
//
// Entries that wait are bounded by the look-ahead limit: from there on nothing new is read until some can be delivered.
//
// With KeyPolicy.OutOfOrder 1 and 2 do not hold, and nobody counts holders.
type keyDispatcher struct {
	opts     *Options
	policy   KeyPolicy
	selector consumerSelector
	spans    keySpace
	index    keyIndex // of spans
	hasher   keyHasher

	states       keyStates
	waiting      waitingSet // entries that wait, not those that are being read again
	spare        []*keyQueue
	replaying    []replayEntry // the replay read that is under way
	nextConsumer int           // consumer that the next replay begins with

	drained    []keyHash // have queues that may be lined up, and wait for the timer
	drainTimer oneShot
	cleared    int64 // hashes with entries that waited until they had drained
}

type replayEntry struct {
	at ledger.Position
	replayInfo
}

// keyQueue is the entries of one hash that wait. As in replaySet the heap may hold positions that wait no more.
type keyQueue struct {
	hash      keyHash
	owner     *Consumer // as spans say; nil: nobody
	heap      positionHeap
	waiting   int // entries that wait
	replaying int // entries that are being read again
	scheduled bool
}

// entriesPerKeyTurn is how many entries of a hash are taken before the next hash has its turn.
const entriesPerKeyTurn = 20

// newKeyDispatcher takes the function to call when hashes have drained and their entries can be replayed.
func newKeyDispatcher(o *Options, exec *executor.Executor, readMore func()) *keyDispatcher {
	k := &keyDispatcher{opts: o}
	k.drainTimer = oneShot{exec: exec, fire: func() {
		k.scheduleDrained()
		readMore()
	}}
	return k
}

// setPolicy begins with a policy. Nobody is connected.
func (k *keyDispatcher) setPolicy(p KeyPolicy) {
	k.policy, k.selector = p, newConsumerSelector(k.opts, p)
}

// join gives a new consumer its share; others are those that are there.
func (k *keyDispatcher) join(c *Consumer, ranges []KeyRange) error {
	if err := k.selector.join(c, ranges); err != nil {
		return err
	}
	k.reassign()
	return nil
}

func (k *keyDispatcher) leave(c *Consumer) {
	k.selector.leave(c)
	c.keyQueues.clear()
	k.reassign()
}

// leaveAll is a leave of all consumers, who take what they hold with them.
func (k *keyDispatcher) leaveAll() {
	k.setPolicy(k.policy)
	k.states.each(func(h keyHash, s keyState) { k.states.set(h, keyState{queue: s.queue}) })
	k.reassign()
}

// reassign brings everything in line with owners that have changed: the oldest entries first.
func (k *keyDispatcher) reassign() {
	for _, s := range k.spans {
		if s.owner != nil {
			s.owner.keyQueues.clear()
		}
	}
	k.spans = k.selector.spans(k.spans[:0])
	k.index.build(k.spans)
	k.stopDrainTimer()
	var waiting []replayEntry
	k.states.each(func(h keyHash, s keyState) {
		q := s.queue
		if q == nil {
			return
		}
		q.scheduled, q.owner = false, k.spans.owner(h)
		if q.waiting > 0 {
			waiting = append(waiting, replayEntry{k.oldest(q), replayInfo{hash: h}})
		} else {
			k.freeIfEmpty(q)
		}
	})
	slices.SortFunc(waiting, func(a, b replayEntry) int { return a.at.Compare(b.at) })
	for _, w := range waiting {
		k.schedule(k.states.get(w.hash).queue)
	}
}

// clear forgets the entries that wait.
func (k *keyDispatcher) clear() {
	for _, s := range k.spans {
		if s.owner != nil {
			s.owner.keyQueues.clear()
		}
	}
	k.waiting.clear()
	k.states.each(func(h keyHash, s keyState) { k.states.set(h, keyState{holding: s.holding}) })
	k.replaying = k.replaying[:0]
	k.stopDrainTimer()
}

// stopDrainTimer stops waiting with hashes that have drained; the caller sees to them.
func (k *keyDispatcher) stopDrainTimer() {
	k.drained = k.drained[:0]
	k.drainTimer.stop()
}

// choose returns who is to be given an entry now; nil: it has to wait.
func (k *keyDispatcher) choose(p ledger.Position, h keyHash) *Consumer {
	has := k.states.get(h)
	q := has.queue
	var c *Consumer
	if q != nil {
		c = q.owner
	} else {
		c = k.index.owner(k.spans, h)
	}
	if c == nil || !c.ready() {
		return nil
	}
	if k.policy.OutOfOrder {
		return c
	}
	if has.pending > 0 && has.holder != c {
		return nil
	}
	if q != nil && (q.replaying > 0 || q.waiting > 0 && k.oldest(q).Less(p)) {
		return nil
	}
	return c
}

// hold notes that an entry has been given to a consumer.
func (k *keyDispatcher) hold(c *Consumer, h keyHash) {
	if !k.policy.OutOfOrder {
		has := k.states.get(h)
		has.holder, has.pending = c, has.pending+1
		k.states.set(h, has)
	}
}

// release notes that a consumer has an entry no more. Queues of hashes that are free thereby are lined up a little later,
// so that one read serves many.
func (k *keyDispatcher) release(h keyHash) {
	if k.policy.OutOfOrder {
		return
	}
	has := k.states.get(h)
	if has.pending > 1 {
		has.pending--
		k.states.set(h, has)
		return
	}
	k.states.set(h, keyState{queue: has.queue})
	if q := has.queue; q == nil || q.waiting == 0 || q.scheduled {
		return
	}
	k.cleared++
	if has.holder != nil {
		has.holder.counts.drained++
	}
	k.drained = append(k.drained, h)
	if k.opts.KeySharedUnblockingInterval <= 0 {
		k.scheduleDrained()
	} else if !k.drainTimer.running() {
		k.drainTimer.start(k.opts.KeySharedUnblockingInterval)
	}
}

func (k *keyDispatcher) scheduleDrained() {
	for _, h := range k.drained {
		if q := k.states.get(h).queue; q != nil {
			k.schedule(q)
		}
	}
	k.drained = k.drained[:0]
}

// add lets an entry wait.
func (k *keyDispatcher) add(p ledger.Position, it replayInfo) {
	if !k.waiting.add(p, it) {
		return
	}
	q := k.states.get(it.hash).queue
	if q == nil {
		q = k.newQueue(it.hash)
	}
	q.heap.push(p)
	q.waiting++
	k.schedule(q)
}

// remove takes an entry away that need not be delivered any more.
func (k *keyDispatcher) remove(p ledger.Position) {
	it, ok := k.waiting.remove(p)
	if !ok {
		return
	}
	q := k.states.get(it.hash).queue
	q.waiting--
	if len(q.heap) > 64 && len(q.heap) > 4*q.waiting {
		q.heap = slices.DeleteFunc(q.heap, func(p ledger.Position) bool { return !k.waits(p) })
		slices.SortFunc(q.heap, ledger.Position.Compare) // sorted is a heap
		q.heap = slices.Compact(q.heap)
	}
	k.freeIfEmpty(q)
}

func (k *keyDispatcher) waits(p ledger.Position) bool {
	_, ok := k.waiting.get(p)
	return ok
}

func (k *keyDispatcher) newQueue(h keyHash) *keyQueue {
	var q *keyQueue
	if n := len(k.spare); n > 0 {
		q, k.spare = k.spare[n-1], k.spare[:n-1]
	} else {
		q = &keyQueue{}
	}
	q.hash, q.owner = h, k.spans.owner(h)
	k.states.set(h, keyState{k.states.get(h).holding, q})
	return q
}

// freeIfEmpty lets an empty queue go. One that is lined up is let go when its turn comes.
func (k *keyDispatcher) freeIfEmpty(q *keyQueue) {
	if q.waiting > 0 || q.replaying > 0 || q.scheduled {
		return
	}
	k.states.set(q.hash, keyState{holding: k.states.get(q.hash).holding})
	if cap(q.heap) <= 1024 && len(k.spare) < 1024 {
		q.heap, q.owner = q.heap[:0], nil
		k.spare = append(k.spare, q)
	}
}

// oldest returns the first entry of a queue that has one.
func (k *keyDispatcher) oldest(q *keyQueue) ledger.Position {
	for len(q.heap) > q.waiting && !k.waits(q.heap[0]) { // as many as wait: it is those that do
		q.heap.pop()
	}
	return q.heap[0]
}

// schedule puts a queue at the end of its owner's line, if it has entries that the owner may have.
func (k *keyDispatcher) schedule(q *keyQueue) {
	if q.scheduled || q.waiting == 0 {
		return
	}
	c := q.owner
	if has := k.states.get(q.hash); c == nil || has.pending > 0 && has.holder != c {
		return
	}
	q.scheduled = true
	c.keyQueues.push(q)
}

// nextQueue returns the queue whose turn it is at a consumer; nil: there is nothing for it.
func (k *keyDispatcher) nextQueue(c *Consumer) *keyQueue {
	for c.keyQueues.len() > 0 {
		q := c.keyQueues.peek()
		if q.waiting > 0 {
			return q
		}
		c.keyQueues.pop()
		q.scheduled = false
		k.freeIfEmpty(q)
	}
	return nil
}

func (k *keyDispatcher) removeTo(p ledger.Position) {
	k.states.each(func(_ keyHash, has keyState) {
		for q := has.queue; q != nil && q.waiting > 0 && !p.Less(k.oldest(q)); {
			k.remove(k.oldest(q))
		}
	})
}
