package subscription

import (
	"geminga/pkg/storage/ledger"
	"geminga/pkg/topics/keyshared"
)

// Redeliver asks for the consumer's unacknowledged entries again: the given ones, or all for nil. To keep the order,
// Exclusive and Failover subscriptions always restart from the first unacknowledged entry.
func (c *Consumer) Redeliver(positions []ledger.Position) {
	d := c.dispatcher
	d.exec.AssertCurrent()
	switch {
	case c.closed || d.closed:
		return
	case d.singleActive():
		if c == d.active.receiver() {
			d.rewind()
		}
	default:
		if positions == nil {
			positions = c.pending.positions()
		}
		for _, p := range positions {
			if e, ok := c.pending.remove(p); ok {
				d.unacked.subtract(c, int64(e.messages))
				d.requeue(p, e)
				d.redeliveries.increment(p)
			}
		}
	}
	d.readMoreEntries()
}

// requeue queues an entry for replay that is no longer pending at its consumer.
func (d *dispatcher) requeue(p ledger.Position, e pendingEntry) {
	if b := d.mixedAt(p); b != nil {
		d.keys.takeApart(b, d.keys.add)
		return
	}
	d.addToReplay(p, keyshared.ReplayInfo{Hash: e.hash})
	if d.keys != nil {
		d.keys.release(e.hash)
	}
}

// redeliveryTracker knows how often consumers asked for each entry again, and which entries may have been delivered before.
type redeliveryTracker struct {
	counts  map[ledger.Position]uint32
	highest ledger.Position // delivered or skipped so far
}

func newRedeliveryTracker() redeliveryTracker {
	return redeliveryTracker{counts: make(map[ledger.Position]uint32), highest: ledger.Earliest}
}

// advance records that p was delivered or skipped.
func (t *redeliveryTracker) advance(p ledger.Position) {
	if t.highest.Less(p) {
		t.highest = p
	}
}

// mayBeAcked reports that an entry may have been acknowledged while it was being read, so dispatch has to ask the cursor.
func (t *redeliveryTracker) mayBeAcked(p ledger.Position) bool { return !t.highest.Less(p) }

func (t *redeliveryTracker) increment(p ledger.Position) { t.counts[p]++ }

func (t *redeliveryTracker) count(p ledger.Position) uint32 {
	if len(t.counts) == 0 {
		return 0
	}
	return t.counts[p]
}

func (t *redeliveryTracker) remove(p ledger.Position) {
	if len(t.counts) > 0 {
		delete(t.counts, p)
	}
}

func (t *redeliveryTracker) removeTo(p ledger.Position) {
	for q := range t.counts {
		if !p.Less(q) {
			delete(t.counts, q)
		}
	}
}
