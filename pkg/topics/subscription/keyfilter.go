package subscription

import (
	"slices"

	"geminga/pkg/storage/ledger"
	"geminga/pkg/topics/keyshared"
)

// keyFilter holds the hash ranges that an Exclusive consumer, usually a reader, asked for. Messages with other keys are
// skipped without being acknowledged.
type keyFilter struct{ ranges []keyshared.Range }

func newKeyFilter(r *Request) *keyFilter {
	if r.Type != Exclusive || !r.Keys.Sticky || len(r.KeyRanges) == 0 {
		return nil
	}
	return &keyFilter{ranges: r.KeyRanges}
}

func (f *keyFilter) accepts(h keyshared.Hash) bool {
	return slices.ContainsFunc(f.ranges, func(r keyshared.Range) bool { return r.Start <= int32(h) && int32(h) <= r.End })
}

// addFilteredDelivery is addDelivery for a consumer with a filter. A mixed batch keeps its id, because a reader finds its place by
// that, and an ack set hides the messages with other keys.
func (d *dispatcher) addFilteredDelivery(c *Consumer, e *ledger.Entry, info entryInfo) {
	u := d.borrowUnpacker()
	keys := u.inspectEntry(e.Payload.Data)
	unacked, wanted := d.deliverable(e.Position), c.filter.accepts(keys.hash)
	if keys.mixed {
		chosen := make(ackSet, ackSetWords(u.Size()))
		for _, m := range u.messages {
			if c.filter.accepts(m.hash) && (unacked == nil || unacked.has(m.index)) {
				chosen.add(m.index)
			}
		}
		wanted = !chosen.empty()
		if chosen.left(u.Size()) < u.Size() {
			unacked = chosen
		}
	}
	if !wanted {
		e.Payload.Release()
		return
	}
	d.addDeliveryOf(c, e, info, unacked)
	d.redeliveries.advance(e.Position)
}
