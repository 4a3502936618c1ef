package subscription

import (
	"geminga/pkg/log/managedledger"
	"geminga/pkg/storage/ledger"
	"geminga/pkg/sys/executor"
)

// maxOffered bounds the entries on their way to a subscription that does not keep up.
const maxOffered = 10_000

// Offer sends the entries of a non-persistent topic to the subscription, which delivers them at once or drops them. It runs on
// the topic's executor.
func (s *Subscription) Offer(ops []managedledger.Op, at ledger.Position) {
	if s.connected.Load() == 0 {
		return
	}
	if s.offered.Load() > maxOffered {
		var messages int64
		for i := range ops {
			messages += int64(ops[i].Messages)
		}
		s.dropped.Add(messages)
		return
	}
	o, ok := s.env.offers.Get().(*offer)
	if !ok {
		o = &offer{}
	}
	o.to = s
	for i := range ops {
		ops[i].Payload.Retain()
		o.entries = append(o.entries, ledger.Entry{Position: at, Payload: ops[i].Payload})
		at.Entry++
	}
	s.offered.Add(int32(len(o.entries)))
	s.exec.Post(o)
}

// offer is the pooled task that carries entries to a subscription's executor.
type offer struct {
	to      *Subscription
	entries []ledger.Entry
}

var _ executor.Task = (*offer)(nil)

// Run implements executor.Task.
func (o *offer) Run() {
	s := o.to
	s.offered.Add(-int32(len(o.entries)))
	s.countDropped(s.dispatcher.dispatchOrDrop(o.entries))
	clear(o.entries)
	o.to, o.entries = nil, o.entries[:0]
	s.env.offers.Put(o)
}

// dispatchOrDrop delivers entries to the consumers that can take them now, releases the others, and returns how many
// messages those had.
func (d *dispatcher) dispatchOrDrop(entries []ledger.Entry) (dropped int64) {
	d.exec.AssertCurrent()
	d.turns.endTurn()
	for i := range entries {
		e := &entries[i]
		info := d.inspect(e.Payload.Data)
		if info.mixed && !d.keys.ownedByOne() {
			dropped += d.splitOrDrop(e)
			continue
		}
		c := d.choose(e.Position, info.hash)
		if c != nil && !c.ready() { // it has permits, but its connection is full
			d.turns.endTurn()
			c = d.choose(e.Position, info.hash)
		}
		if c == nil || !c.ready() {
			dropped += int64(info.messages)
			e.Payload.Release()
			continue
		}
		d.addDelivery(c, e, info)
	}
	d.returnUnpacker()
	d.flushDeliveries()
	d.check()
	return dropped
}

// splitOrDrop is dispatchOrDrop for the messages of a mixed batch.
func (d *dispatcher) splitOrDrop(e *ledger.Entry) (dropped int64) {
	for _, m := range d.unpacker.list(e.Position) {
		if c := d.keys.choose(m.at, m.Hash); c != nil {
			d.addSplitDelivery(c, m)
		} else {
			dropped++
		}
	}
	e.Payload.Release()
	return dropped
}

// emptyCursor is the cursor of a non-persistent subscription: every entry counts as deleted, and reads never complete.
type emptyCursor struct {
	last   func() ledger.Position
	parked bool
}

func (n *emptyCursor) Read(ledger.Limits, func([]ledger.Entry, error)) { n.parked = true }

func (n *emptyCursor) CancelRead() bool {
	was := n.parked
	n.parked = false
	return was
}

func (n *emptyCursor) WillReadAt([]ledger.Position) {}

func (n *emptyCursor) ReadAt(_ []ledger.Position, done func([]ledger.Entry, error)) { done(nil, nil) }

func (n *emptyCursor) MarkDelete(_ ledger.Position, done func(error)) { call(done) }

func (n *emptyCursor) Delete(_ []ledger.Position, done func(error)) { call(done) }

func (n *emptyCursor) BatchAckSet(ledger.Position) []int64 { return nil }

func (n *emptyCursor) DeleteBatchIndexes(ledger.Position, []int64) ([]int64, error) { return nil, nil }

func (n *emptyCursor) MarkDeleted() ledger.Position { return n.last() }

func (n *emptyCursor) ReadPosition() ledger.Position { return n.last() }

func (n *emptyCursor) IsDeleted(ledger.Position) bool { return true }

func (n *emptyCursor) Rewind() {}

func (n *emptyCursor) Seek(_ ledger.Position, done func(error)) { call(done) }

func (n *emptyCursor) Backlog() int64 { return 0 }

func (n *emptyCursor) Close(done func(error)) { call(done) }

func call(done func(error)) {
	if done != nil {
		done(nil)
	}
}
