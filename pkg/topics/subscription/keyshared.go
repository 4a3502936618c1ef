package subscription

import (
	"slices"

	"geminga/pkg/storage/ledger"
	"geminga/pkg/sys/executor"
	"geminga/pkg/topics/keyshared"
)

// keyDispatcher is the Key_Shared part of a dispatcher. Each key hash has an owner, the only consumer that
// gets new messages of that hash. In addition to the dispatcher's invariants:
//
//  1. Only one consumer at a time, the holder, has unacknowledged entries of a hash. If the owner changes meanwhile, the
//     hash is draining: its entries wait until the holder has acknowledged all, asked for redelivery, or left.
//  2. An entry is not delivered while an earlier one of its hash waits or is being replayed. Each hash has its own
//     queue, which neither a read ahead nor a replay overtakes.
//  3. A queue that has entries, and no holder other than its owner, is scheduled in the owner's keyQueues, or
//     drainTimer will schedule it. So a stuck hash costs nothing while it waits, and holds back no other.
//
// Holders are counted for all hashes at all times, not only for draining ones. So a join or leave need not walk through the
// unacknowledged entries, and no hash can be missed.
//
// A batch with several keys is split into its messages (mixed.go). Each of those counts as an entry here, under its split id.
//
// When the waiting entries reach the look-ahead limit, nothing new is read until some are delivered.
//
// With KeyPolicy.OutOfOrder, 1 and 2 do not hold and holders are not counted.
type keyDispatcher struct {
	opts   *Options
	policy keyshared.Policy
	owners keyshared.Owners[Consumer]
	hasher keyshared.Hasher

	states       keyshared.States[Consumer, keyQueue]
	waiting      keyshared.WaitingSet // the entries in all queues, without those being replayed
	mixed        mixedBatches
	spare        []*keyQueue
	replaying    []replayEntry // the replay in flight
	candidates   []replayEntry // scratch
	nextConsumer int           // the next replay starts with this one, for fairness

	drained    []keyshared.Hash // their queues wait for drainTimer to schedule them
	drainTimer executor.OneShot
	cleared    int64 // hashes that drained while entries waited
}

type (
	hashState   = keyshared.State[Consumer, keyQueue]
	hashHolding = keyshared.Holding[Consumer]
)

type replayEntry struct {
	at ledger.Position
	keyshared.ReplayInfo
}

// keyQueue holds the waiting entries of one hash. As in replaySet, the heap may also contain removed positions.
type keyQueue struct {
	hash      keyshared.Hash
	owner     *Consumer // cached from keyDispatcher.owners; nil: none
	heap      positionHeap
	waiting   int  // entries that wait
	replaying int  // entries in the replay in flight
	scheduled bool // it is in owner.keyQueues
}

// entriesPerKeyTurn is how many entries of a hash are taken before the next hash has its turn.
const entriesPerKeyTurn = 20

// newKeyDispatcher takes the function to call when hashes have drained and their entries can be replayed.
func newKeyDispatcher(o *Options, exec *executor.Executor, readMore func()) *keyDispatcher {
	k := &keyDispatcher{opts: o}
	k.drainTimer = executor.NewOneShot(exec, func() {
		k.scheduleDrained()
		readMore()
	})
	return k
}

// setPolicy starts over with another assignment. No consumer is connected.
func (k *keyDispatcher) setPolicy(p keyshared.Policy) {
	k.policy = p
	k.owners.Reset(keyshared.Assignment{
		Buckets:     p.Buckets,
		Sticky:      p.Sticky,
		SplitRanges: k.opts.SubscriptionKeySharedHashRanges,
		RingPoints:  k.opts.SubscriptionKeySharedConsistentHashingReplicaPoints,
	})
}

func (k *keyDispatcher) join(c *Consumer, ranges []keyshared.Range) error {
	if err := k.owners.Join(c, c.Name, ranges); err != nil {
		return err
	}
	k.reassign()
	return nil
}

func (k *keyDispatcher) leave(c *Consumer) {
	k.owners.Leave(c)
	c.keyQueues.Clear()
	k.reassign()
}

// leaveAll removes all consumers, without queueing what they hold.
func (k *keyDispatcher) leaveAll() {
	k.setPolicy(k.policy)
	k.states.Each(func(h keyshared.Hash, s hashState) { k.states.Set(h, hashState{Queue: s.Queue}) })
	k.reassign()
}

// reassign schedules the queues again after a join or leave, the one with the oldest entry first.
func (k *keyDispatcher) reassign() {
	for _, c := range k.owners.Consumers() {
		c.keyQueues.Clear()
	}
	k.stopDrainTimer()
	var waiting []replayEntry
	k.states.Each(func(h keyshared.Hash, s hashState) {
		q := s.Queue
		if q == nil {
			return
		}
		q.scheduled, q.owner = false, k.owners.Of(h)
		if q.waiting > 0 {
			waiting = append(waiting, replayEntry{k.oldest(q), keyshared.ReplayInfo{Hash: h}})
		} else {
			k.freeIfEmpty(q)
		}
	})
	slices.SortFunc(waiting, func(a, b replayEntry) int { return keyshared.Compare(a.at, b.at) })
	for _, w := range waiting {
		k.schedule(k.states.Get(w.Hash).Queue)
	}
}

// clear forgets the entries that wait.
func (k *keyDispatcher) clear() {
	for _, c := range k.owners.Consumers() {
		c.keyQueues.Clear()
	}
	k.waiting.Clear()
	k.mixed = mixedBatches{}
	k.states.Each(func(h keyshared.Hash, s hashState) { k.states.Set(h, hashState{Holding: s.Holding}) })
	k.replaying = k.replaying[:0]
	k.stopDrainTimer()
}

// stopDrainTimer forgets the drained hashes; the caller schedules or clears their queues.
func (k *keyDispatcher) stopDrainTimer() {
	k.drained = k.drained[:0]
	k.drainTimer.Stop()
}

// choose returns the consumer for an entry, or nil if the entry has to wait.
func (k *keyDispatcher) choose(p ledger.Position, h keyshared.Hash) *Consumer {
	state := k.states.Get(h)
	q := state.Queue
	var c *Consumer
	if q != nil {
		c = q.owner
	} else {
		c = k.owners.Of(h)
	}
	if c == nil || !c.ready() {
		return nil
	}
	if k.policy.OutOfOrder {
		return c
	}
	if state.Pending > 0 && state.Holder != c {
		return nil
	}
	if q != nil && k.overtakes(q, p) {
		return nil
	}
	return c
}

// overtakes reports that an entry of a queue's hash may have an earlier one that waits or is being replayed.
func (k *keyDispatcher) overtakes(q *keyQueue, p ledger.Position) bool {
	return q.replaying > 0 || q.waiting > 0 && keyshared.Before(k.oldest(q), p)
}

// hold counts an entry as pending at a consumer.
func (k *keyDispatcher) hold(c *Consumer, h keyshared.Hash) {
	if !k.policy.OutOfOrder {
		k.states.Hold(h, c)
	}
}

// release undoes hold. The queue of a hash that has drained is scheduled after keySharedUnblockingInterval, so that one
// read serves many hashes.
func (k *keyDispatcher) release(h keyshared.Hash) {
	if k.policy.OutOfOrder {
		return
	}
	holder, q := k.states.Release(h)
	if q == nil || q.waiting == 0 || q.scheduled {
		return
	}
	k.cleared++
	holder.counts.drained++
	k.drained = append(k.drained, h)
	if k.opts.KeySharedUnblockingInterval <= 0 {
		k.scheduleDrained()
	} else if !k.drainTimer.Running() {
		k.drainTimer.Start(k.opts.KeySharedUnblockingInterval)
	}
}

func (k *keyDispatcher) scheduleDrained() {
	for _, h := range k.drained {
		if q := k.states.Get(h).Queue; q != nil {
			k.schedule(q)
		}
	}
	k.drained = k.drained[:0]
}

// add queues an entry under its hash.
func (k *keyDispatcher) add(p ledger.Position, info keyshared.ReplayInfo) {
	if !k.waiting.Add(p, info) {
		return
	}
	q := k.states.Get(info.Hash).Queue
	if q == nil {
		q = k.newQueue(info.Hash)
	}
	q.heap.push(p)
	q.waiting++
	k.schedule(q)
	if q.scheduled && keyshared.IsSplitID(p) {
		q.owner.mayGetSplitFrom(p)
	}
}

// remove drops a waiting entry that was acknowledged or skipped.
func (k *keyDispatcher) remove(p ledger.Position) {
	info, ok := k.waiting.Remove(p)
	if !ok {
		return
	}
	q := k.states.Get(info.Hash).Queue
	q.waiting--
	if len(q.heap) > 64 && len(q.heap) > 4*q.waiting {
		q.heap = slices.DeleteFunc(q.heap, func(p ledger.Position) bool { return !k.waits(p) })
		slices.SortFunc(q.heap, keyshared.Compare) // a sorted slice is a valid heap
		q.heap = slices.Compact(q.heap)
	}
	k.freeIfEmpty(q)
}

func (k *keyDispatcher) waits(p ledger.Position) bool {
	_, ok := k.waiting.Get(p)
	return ok
}

func (k *keyDispatcher) newQueue(h keyshared.Hash) *keyQueue {
	var q *keyQueue
	if n := len(k.spare); n > 0 {
		q, k.spare = k.spare[n-1], k.spare[:n-1]
	} else {
		q = &keyQueue{}
	}
	q.hash, q.owner = h, k.owners.Of(h)
	k.states.Set(h, hashState{Holding: k.states.Get(h).Holding, Queue: q})
	return q
}

// freeIfEmpty recycles an empty queue. One that is scheduled is freed later, by nextQueue.
func (k *keyDispatcher) freeIfEmpty(q *keyQueue) {
	if q.waiting > 0 || q.replaying > 0 || q.scheduled {
		return
	}
	k.states.Set(q.hash, hashState{Holding: k.states.Get(q.hash).Holding})
	if cap(q.heap) <= 1024 && len(k.spare) < 1024 {
		q.heap, q.owner = q.heap[:0], nil
		k.spare = append(k.spare, q)
	}
}

// oldest returns the first entry of a queue, which must not be empty.
func (k *keyDispatcher) oldest(q *keyQueue) ledger.Position {
	for len(q.heap) > q.waiting && !k.waits(q.heap[0]) { // if the counts are equal, no position is stale
		q.heap.pop()
	}
	return q.heap[0]
}

// schedule appends a queue to its owner's keyQueues, if it has entries that the owner may get.
func (k *keyDispatcher) schedule(q *keyQueue) {
	if q.scheduled || q.waiting == 0 {
		return
	}
	c := q.owner
	if state := k.states.Get(q.hash); c == nil || state.Pending > 0 && state.Holder != c {
		return
	}
	q.scheduled = true
	c.keyQueues.Push(q)
	if k.mixed.len() > 0 {
		c.mayGetSplitFrom(k.oldest(q))
	}
}

// nextQueue returns the consumer's first scheduled queue that has entries, or nil.
func (k *keyDispatcher) nextQueue(c *Consumer) *keyQueue {
	for c.keyQueues.Len() > 0 {
		q := c.keyQueues.Peek()
		if q.waiting > 0 {
			return q
		}
		c.keyQueues.Pop()
		q.scheduled = false
		k.freeIfEmpty(q)
	}
	return nil
}

// removeTo drops the waiting entries up to p, among which there must be no mixed batch.
func (k *keyDispatcher) removeTo(p ledger.Position) {
	k.states.Each(func(_ keyshared.Hash, state hashState) {
		for q := state.Queue; q != nil && q.waiting > 0 && !p.Less(k.oldest(q)); {
			k.remove(k.oldest(q))
		}
	})
}
