package subscription

import (
	"fmt"
	"slices"
	"time"

	"geminga/pkg/messaging/refusal"
	"geminga/pkg/storage/ledger"
	"geminga/pkg/topics/keyshared"
	"geminga/pkg/transactions/txn"
)

// AckType says what an acknowledgement covers, numbered as in the protocol.
type AckType uint8

// The types of acknowledgements.
const (
	AckIndividual AckType = iota
	AckCumulative         // everything up to the position; not on shared subscriptions
)

// AckRequest acknowledges entries, or messages of batches.
type AckRequest struct {
	Type      AckType
	Positions []ledger.Position // of entries; an individual acknowledgement may also have split ids
	// AckSets, if not nil, has an element for each position: nil for the whole entry, else the messages of the batch
	// that are not acknowledged as set bits.
	AckSets [][]int64
	// Txn, unless it is zero, is the transaction whose commit makes the acknowledgement count. For that, BatchSizes has the number
	// of messages in each batch, or 0, and RepeatsEarlier says that AckSets repeat the client's earlier acknowledgements.
	Txn            txn.ID
	BatchSizes     []int32
	RepeatsEarlier bool
	// Done is called once, when the acknowledgement is durable, on the subscription's executor. It may be nil.
	Done func(error)
}

func (r *AckRequest) set(i int) []int64 {
	if i < len(r.AckSets) {
		return r.AckSets[i]
	}
	return nil
}

func (r *AckRequest) answer(err error) {
	if r.Done != nil {
		r.Done(err)
	}
}

// Ack acknowledges. It does not keep the request's slices.
func (c *Consumer) Ack(r AckRequest) {
	s := c.sub
	s.exec.AssertCurrent()
	split := slices.ContainsFunc(r.Positions, keyshared.IsSplitID)
	if split && r.Type == AckIndividual {
		s.joiner.join(s, &r)
	}
	switch {
	case s.ended || c.closed: // after a seek it would acknowledge what is to be delivered again
		r.answer(fmt.Errorf("acknowledge on %q: %w", s.name, refusal.ErrConsumerClosed))
		return
	case r.Type == AckIndividual && r.Txn != txn.ID{}:
		s.ackInTxn(c, &r)
	case r.Type == AckIndividual:
		s.ackIndividual(c, &r)
	case r.Type != AckCumulative:
		r.answer(fmt.Errorf("acknowledgement type %d: %w", r.Type, refusal.ErrBadRequest))
		return
	case !s.dispatcher.singleActive():
		r.answer(fmt.Errorf("cumulative acknowledgement on a %s subscription: %w", s.dispatcher.kind, refusal.ErrNotAllowed))
		return
	case split:
		r.answer(fmt.Errorf("cumulative acknowledgement of an id from a Key_Shared subscription: %w", refusal.ErrNotAllowed))
		return
	case len(r.Positions) != 1:
		r.answer(fmt.Errorf("cumulative acknowledgement of %d positions: %w", len(r.Positions), refusal.ErrBadRequest))
		return
	case r.Txn != txn.ID{}:
		s.ackInTxn(c, &r)
	default:
		s.ackCumulative(c, r.Positions[0], &r)
	}
	s.dispatcher.readMoreEntries()
}

func (s *Subscription) ackIndividual(c *Consumer, r *AckRequest) {
	s.deletes = s.deletes[:0]
	var messages int64
	var failed error
	last, beyond := s.lastConfirmed(), 0
	for i, p := range r.Positions {
		if last.Less(p) || p.Entry < 0 {
			beyond++
			continue
		}
		if set := r.set(i); len(set) > 0 {
			left, n, err := s.ackPart(c, p, set)
			messages += n
			if err != nil {
				failed = err
			}
			if left {
				continue
			}
		}
		messages += s.dispatcher.removeAcked(c, p)
		s.deletes = append(s.deletes, p)
	}
	s.countAcked(c, messages)
	switch {
	case beyond > 0 && beyond == len(r.Positions):
		r.answer(fmt.Errorf("acknowledgement of messages that do not exist, the last is %s: %w", last, refusal.ErrBadRequest))
	case failed != nil:
		s.cursor.Delete(s.deletes, nil)
		r.answer(failed)
	default:
		s.cursor.Delete(s.deletes, r.Done)
	}
}

// ackPart acknowledges messages of a batch. It reports whether unacknowledged ones are left, and by how many messages the
// consumer's unacknowledged count fell.
func (s *Subscription) ackPart(c *Consumer, p ledger.Position, set ackSet) (left bool, n int64, err error) {
	if b := s.dispatcher.mixedAt(p); b != nil {
		return s.ackPartOfMixed(c, b, set)
	}
	switch {
	case s.cursor.IsDeleted(p): // any other counts, even if not delivered here: the previous owner may have delivered it
		return true, 0, nil
	case s.opts.WholeBatchesOnly:
		return !set.empty(), 0, nil
	}
	next, err := s.cursor.DeleteBatchIndexes(p, set)
	if err != nil || len(next) == 0 {
		return err != nil, 0, err
	}
	if owner, had := s.dispatcher.ownerOf(c, p); owner != nil {
		n := had.messages - min(had.messages, ackSet(next).left(1<<30))
		had.messages -= n
		owner.pending.set(p, had)
		s.dispatcher.unacked.subtract(owner, int64(n))
		return true, int64(n), nil
	}
	return true, 0, nil
}

func (s *Subscription) countAcked(c *Consumer, messages int64) {
	now := time.Now()
	c.counts.acknowledged(now, messages)
	s.counts.acknowledged(now, messages)
	if !s.replicator {
		s.metrics.Acked.Add(messages)
	}
}

// ackCumulative acknowledges everything up to p, or up to the entry before p and a part of p. The Java client sends entry -1
// for the position before a ledger's first batch.
func (s *Subscription) ackCumulative(c *Consumer, p ledger.Position, r *AckRequest) {
	if last := s.lastConfirmed(); last.Less(p) || p.Entry < ledger.NoEntry {
		r.answer(fmt.Errorf("acknowledgement of %s, the last message is %s: %w", p, last, refusal.ErrBadRequest))
		return
	}
	to := p
	var failed error
	if set := r.set(0); !ackSet(set).empty() && p.Entry >= 0 && !s.cursor.IsDeleted(p) {
		var left bool
		if left, _, failed = s.ackPart(c, p, set); left {
			to.Entry--
		}
	}
	s.dispatcher.removeAckedTo(to)
	s.countAcked(c, 1)
	if failed != nil {
		s.cursor.MarkDelete(to, nil)
		r.answer(failed)
		return
	}
	s.cursor.MarkDelete(to, r.Done)
}

// removeAcked forgets an entry that c, which may be nil, has acknowledged, and returns how many messages that acknowledges.
func (d *dispatcher) removeAcked(c *Consumer, p ledger.Position) int64 {
	d.redeliveries.remove(p)
	if d.singleActive() {
		d.replay.remove(p)
		return 1
	}
	if b := d.mixedAt(p); b != nil {
		return d.removeMixed(c, b)
	}
	owner, e, ok := c, pendingEntry{}, false
	if c != nil {
		e, ok = c.pending.remove(p)
	}
	if !ok {
		if owner, e = d.ownerOf(c, p); owner == nil { // it may wait for redelivery
			d.redeliveries.advance(keyshared.EntryOf(p)) // or be in a read, if an earlier owner of the topic has delivered it
			d.replay.remove(p)
			if d.keys != nil {
				d.keys.remove(p)
			}
			return 1
		}
		owner.pending.remove(p)
	}
	d.unacked.subtract(owner, int64(e.messages))
	if d.keys != nil {
		d.keys.release(e.hash)
	}
	return int64(e.messages)
}

// removeAckedTo forgets the entries up to p after a cumulative acknowledgement.
func (d *dispatcher) removeAckedTo(p ledger.Position) {
	d.replay.removeTo(p)
	d.redeliveries.removeTo(p)
}

// ownerOf returns the consumer at which an entry is pending, or nil. Usually that is c, which acknowledges it; c may be nil.
func (d *dispatcher) ownerOf(c *Consumer, p ledger.Position) (*Consumer, pendingEntry) {
	if d.singleActive() {
		return nil, pendingEntry{}
	}
	if c != nil {
		if e, ok := c.pending.get(p); ok {
			return c, e
		}
	}
	for _, o := range d.consumers {
		if e, ok := o.pending.get(p); ok {
			return o, e
		}
	}
	return nil, pendingEntry{}
}

// Acknowledged is the mark-delete position, or the log's end if only trimmed ledgers lie between the two.
func (s *Subscription) Acknowledged() ledger.Position {
	last, mark := s.lastConfirmed(), s.cursor.MarkDeleted()
	if mark.Less(last) && s.cursor.Backlog() == 0 {
		return last
	}
	return mark
}

// Acknowledged returns the position up to which the consumer's subscription has acknowledged everything.
func (c *Consumer) Acknowledged() ledger.Position { return c.sub.Acknowledged() }
