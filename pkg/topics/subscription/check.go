package subscription

import (
	"geminga/pkg/storage/ledger"
	"geminga/pkg/sys/invariant"
	"geminga/pkg/topics/keyshared"
)

// check asserts the dispatcher's invariants, in invariants builds.
func (d *dispatcher) check() {
	if !invariant.Enabled {
		return
	}
	var unacked int64
	for _, c := range d.consumers {
		var sum int64
		for p, e := range c.pending.all() {
			sum += int64(e.messages)
			invariant.Assert(!d.replay.has(p), "%v is pending and in the replay set", p)
		}
		invariant.Assert(sum == c.unacked, "consumer %q: %d unacknowledged, its entries have %d", c.Name, c.unacked, sum)
		invariant.Assert(len(c.out) == 0, "consumer %q: %d deliveries not handed over", c.Name, len(c.out))
		unacked += sum
	}
	invariant.Assert(unacked == d.unacked.total, "%d unacknowledged, consumers have %d", d.unacked.total, unacked)
	if d.keys != nil {
		d.keys.check(d.consumers)
	}
	invariant.Assert(!d.stalled(), "subscription %q stalls", d.name)
}

// stalled reports that a read is wanted, but none is in flight or scheduled. A Sink that has become writable since it was
// last asked does not count, because its Resume is on its way.
func (d *dispatcher) stalled() bool {
	full := countFullSinks(d.consumers)
	return !d.stopped && !d.readPending() && d.blockedReason() == "" && countFullSinks(d.consumers) >= full
}

func countFullSinks(consumers []*Consumer) (n int) {
	for _, c := range consumers {
		if c.sinkFull {
			n++
		}
	}
	return n
}

// readPending reports that a read is in flight or scheduled.
func (d *dispatcher) readPending() bool {
	return d.reader.ahead || d.reader.replayInFlight() || d.reader.retry.Running() || d.loop.yielded || d.rates.waiting()
}

// check compares the holders and queues with what the consumers have.
func (k *keyDispatcher) check(cs []*Consumer) {
	held := map[keyshared.Hash]hashHolding{}
	for _, c := range cs {
		for p, e := range c.pending.all() {
			invariant.Assert(!k.waits(p), "%v is pending and waits", p)
			if k.policy.OutOfOrder {
				continue
			}
			for _, h := range k.heldBy(p, e) {
				state, ok := held[h]
				invariant.Assert(!ok || state.Holder == c, "hash %d is unacknowledged at two consumers", h)
				held[h] = hashHolding{Holder: c, Pending: state.Pending + 1}
			}
		}
	}
	holders, sum := 0, 0
	k.states.Each(func(h keyshared.Hash, state hashState) {
		if state.Pending > 0 {
			holders++
			invariant.Assert(state.Holding == held[h], "hash %d has %d entries unacknowledged, %d are known", h,
				held[h].Pending, state.Pending)
		}
		q := state.Queue
		if q == nil {
			return
		}
		sum += q.waiting
		owner := k.owners.Of(h)
		invariant.Assert(q.owner == owner, "hash %d has another owner than its queue", h)
		free := q.waiting > 0 && owner != nil && (state.Pending == 0 || state.Holder == owner)
		invariant.Assert(!free || q.scheduled || k.drainTimer.Running(), "hash %d could be delivered and is not scheduled", h)
		invariant.Assert(!q.scheduled || owner != nil, "hash %d is scheduled without an owner", h)
	})
	invariant.Assert(len(held) == holders, "%d hashes have holders, %d are known", len(held), holders)
	invariant.Assert(sum == k.waiting.Len() && k.waiting.Check(), "%d entries wait, queues have %d", k.waiting.Len(), sum)
}

// heldBy returns the hashes that a pending entry holds.
func (k *keyDispatcher) heldBy(p ledger.Position, e pendingEntry) (hashes []keyshared.Hash) {
	b := k.mixed.get(keyshared.EntryOf(p))
	if keyshared.IsSplitID(p) {
		_, index, _ := keyshared.ParseSplitID(p)
		invariant.Assert(b != nil && !b.whole() && b.unacked.has(index), "message %v is pending, and its batch does not know", p)
	}
	if b == nil || b.at != p {
		return []keyshared.Hash{e.hash}
	}
	invariant.Assert(b.whole(), "%v is pending as a whole and is split", p)
	for i := range b.unacked.without(nil) {
		hashes = append(hashes, b.hashes[i])
	}
	return hashes
}
