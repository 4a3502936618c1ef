package subscription

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"time"

	"geminga/pkg/log/logerror"
	"geminga/pkg/messaging/refusal"
	"geminga/pkg/storage/ledger"
	"geminga/pkg/topics/keyshared"
	"geminga/pkg/transactions/pendingack"
	"geminga/pkg/transactions/txn"
)

// Errors of acknowledgements in a transaction.
var (
	ErrTxnConflict = pendingack.ErrConflict
	ErrTxnNotOpen  = errors.New("the transaction has ended, or the subscription was not added to it")
)

// txnAcks are the acknowledgements that open transactions have made on a subscription. Their state is in the cursor's notes. A
// subscription has none until its first such acknowledgement. They run on its executor.
type txnAcks struct {
	sub         *Subscription
	state       pendingack.State
	participant txn.Participant
	waiting     map[txn.ID][]waitingAck // for the coordinator

	// withheld are the entries of a Shared or Key_Shared subscription that were read, and are nowhere else in the dispatcher because
	// all their messages are pending here. Of a mixed batch it has the messages, by their split ids.
	withheld map[ledger.Position]keyshared.ReplayInfo
	// paused says that the cursor was rewound while a cumulative acknowledgement is pending. Nothing is read until its end: the
	// entries before it must not be delivered, and those after it would come too early if it is aborted.
	paused bool

	repeatedIn txn.ID     // see repeat
	aborted    abortedAck // the last one since the cursor was rewound
}

type waitingAck struct {
	consumer *Consumer
	request  AckRequest
}

func (s *Subscription) txnAcks() *txnAcks {
	if s.dispatcher.txns == nil {
		a := &txnAcks{sub: s, waiting: map[txn.ID][]waitingAck{}, withheld: map[ledger.Position]keyshared.ReplayInfo{}}
		a.participant.SetUp(txn.Env{
			Exec: s.exec, Topic: s.env.TopicName, Subscription: s.name, Verify: s.env.Verify, Logger: s.env.Logger,
			UseTransactions: s.env.Topic.UseTransactions, End: func(e txn.End) { a.end(e, func(error) {}) },
		})
		s.managed.RestateNotes(a.state.Encode)
		s.dispatcher.txns = a
	}
	return s.dispatcher.txns
}

// recoverTxnAcks reads them from the cursor's notes.
func (s *Subscription) recoverTxnAcks() error {
	notes := s.managed.Notes()
	if len(notes) == 0 {
		return nil
	}
	state, err := pendingack.Decode(notes)
	if err != nil {
		return fmt.Errorf("%w: %w", logerror.ErrCorrupt, err)
	}
	a := s.txnAcks()
	a.state = state
	a.rewound()
	for _, id := range state.IDs() {
		a.participant.Join(id, txn.Details{})
	}
	return nil
}

// endRestored ends the transactions whose acknowledgements a backup has caught pending, as the backup says.
func (s *Subscription) endRestored() {
	outcomes := s.managed.Restored()
	if outcomes == nil {
		return
	}
	if a := s.dispatcher.txns; a != nil {
		for _, id := range a.state.IDs() {
			a.end(txn.End{ID: id, Commit: outcomes.Commits(id.Most, id.Least)}, func(error) {})
		}
	}
	s.managed.ForgetRestored()
}

func (s *Subscription) ackInTxn(c *Consumer, r *AckRequest) {
	switch {
	case s.env.Verify == nil:
		r.answer(fmt.Errorf("%w: %w", refusal.ErrNotAllowed, refusal.NoTransactions))
	case s.managed == nil:
		r.answer(fmt.Errorf("%w: %w", refusal.ErrNotAllowed, refusal.NotPersistent))
	case s.txnAcks().isRepetition(c, r):
		s.txnAcks().repeat(c, r)
	case s.txnAcks().participant.Has(r.Txn):
		s.txnAcks().add(c, r)
	default:
		s.txnAcks().verify(c, r)
	}
}

func (a *txnAcks) verify(c *Consumer, r *AckRequest) {
	id, copied := r.Txn, *r
	copied.Positions, copied.BatchSizes, copied.AckSets = slices.Clone(r.Positions), slices.Clone(r.BatchSizes), nil
	for _, set := range r.AckSets {
		copied.AckSets = append(copied.AckSets, slices.Clone(set))
	}
	a.waiting[id] = append(a.waiting[id], waitingAck{c, copied})
	if len(a.waiting[id]) > 1 {
		return
	}
	finish := func(err error) {
		waiting := a.waiting[id]
		delete(a.waiting, id)
		for _, w := range waiting {
			if err != nil {
				w.request.answer(fmt.Errorf("acknowledge on %q in %s: %w", a.sub.name, id, err))
			} else {
				w.consumer.Ack(w.request)
			}
		}
	}
	a.participant.Verify(&txn.Inquiry{
		Question: txn.Question{ID: id},
		Wanted: func() bool {
			return slices.ContainsFunc(a.waiting[id], func(w waitingAck) bool { return !w.consumer.closed })
		},
		Failed: func() { finish(refusal.ErrConsumerClosed) },
		Done: func(answer txn.Answer) {
			if answer.State != txn.Open {
				finish(ErrTxnNotOpen)
				return
			}
			a.participant.Join(id, answer.Details)
			finish(nil)
		},
	})
}

// add makes a request pending, all of it or nothing.
func (a *txnAcks) add(c *Consumer, r *AckRequest) {
	s := a.sub
	acks, err := a.check(r)
	var note []byte
	switch {
	case err != nil:
	case r.Type == AckCumulative:
		note, err = a.state.AddCumulative(r.Txn, acks[0])
	default:
		note, err = a.state.Add(r.Txn, acks)
	}
	if errors.Is(err, pendingack.ErrTooMany) {
		err = fmt.Errorf("%w: %w", refusal.ErrNotAllowed, err)
	}
	if err != nil {
		r.answer(err)
		return
	}
	messages := int64(0)
	for _, ack := range acks {
		messages += a.takeFromConsumer(c, ack)
	}
	s.countAcked(c, messages)
	s.managed.AddNote(note, r.Done)
}

// check compares a request with the cursor.
func (a *txnAcks) check(r *AckRequest) ([]pendingack.Ack, error) {
	s := a.sub
	if s.managed.Overflows() { // a crash could undo the commit
		return nil, fmt.Errorf("%w: %q has more gaps between its acknowledgements than are stored", pendingack.ErrTooMany, s.name)
	}
	acks, last := make([]pendingack.Ack, len(r.Positions)), s.dispatcher.lastReadable()
	for i, p := range r.Positions {
		ack := pendingack.Ack{At: p, Left: r.set(i)}
		if i < len(r.BatchSizes) {
			ack.Size = r.BatchSizes[i]
		}
		beforeLedger := r.Type == AckCumulative && p.Entry == ledger.NoEntry
		if !beforeLedger && (last.Less(p) || p.Entry < 0) || len(ack.Left) > maxResetBatch/64 {
			return nil, fmt.Errorf("acknowledgement of %s, the last message is %s: %w", p, last, refusal.ErrBadRequest)
		}
		if s.cursor.IsDeleted(p) || a.repeatsCursor(r, ack) {
			return nil, fmt.Errorf("%s: %w", p, ErrTxnConflict)
		}
		acks[i] = ack
	}
	return acks, nil
}

// repeatsCursor reports that an acknowledgement within a batch is for messages that are acknowledged for good. If it also names
// earlier ones, as a cumulative one does, that must hold for all.
func (a *txnAcks) repeatsCursor(r *AckRequest, ack pendingack.Ack) bool {
	unacked := pendingack.Left(a.sub.cursor.BatchAckSet(ack.At))
	switch {
	case unacked == nil || ackSet(ack.Left).empty():
		return false
	case r.Type == AckCumulative || r.RepeatsEarlier:
		return ack.Left.LeavesOut(unacked)
	}
	return unacked.Overlaps(ack.Left, ack.Size)
}

// takeFromConsumer stops counting the pending messages of an entry as unacknowledged, and returns their number.
func (a *txnAcks) takeFromConsumer(c *Consumer, ack pendingack.Ack) int64 {
	d, p := &a.sub.dispatcher, ack.At
	b := d.mixedAt(p)
	if b != nil && !b.whole() {
		return a.takeSplitFromConsumers(c, b, ackSet(ack.Left))
	}
	owner, had := d.ownerOf(c, p)
	if owner == nil {
		return 1
	}
	left, deliverable := a.state.Deliverable(p, d.cursor.BatchAckSet(p))
	n := had.messages - min(had.messages, ackSet(left).left(1<<30))
	had.messages -= n
	switch {
	case deliverable:
		owner.pending.set(p, had)
	case b != nil:
		owner.pending.remove(p)
		d.keys.takeApart(b, func(id ledger.Position, info keyshared.ReplayInfo) { a.withheld[id] = info })
	default:
		a.withhold(owner, p, had)
	}
	d.unacked.subtract(owner, int64(n))
	return int64(n)
}

// takeSplitFromConsumers is takeFromConsumer for the messages of a split batch that are not in left. One that waits is withheld
// when it is replayed.
func (a *txnAcks) takeSplitFromConsumers(c *Consumer, b *mixedBatch, left ackSet) (messages int64) {
	d := &a.sub.dispatcher
	for i := range b.unacked.without(left) {
		if owner, had := d.ownerOf(c, b.id(i)); owner != nil {
			a.withhold(owner, b.id(i), had)
			d.unacked.subtract(owner, int64(had.messages))
			messages++
		}
	}
	return messages
}

// withhold takes an entry from the consumer at which it is pending.
func (a *txnAcks) withhold(owner *Consumer, p ledger.Position, had pendingEntry) {
	owner.pending.remove(p)
	a.withheld[p] = keyshared.ReplayInfo{Hash: had.hash}
	if keys := a.sub.dispatcher.keys; keys != nil {
		keys.release(had.hash)
	}
}

// withholds reports that all unacknowledged messages of an entry that was read are pending, and then keeps it for an abort.
func (a *txnAcks) withholds(p ledger.Position, info entryInfo) bool {
	d := &a.sub.dispatcher
	if _, deliverable := a.state.Deliverable(p, d.cursor.BatchAckSet(p)); deliverable {
		return false
	}
	if !d.singleActive() {
		a.withheld[p] = keyshared.ReplayInfo{Hash: info.hash}
	}
	return true
}

// rewound follows every rewind of the cursor. a may be nil.
func (a *txnAcks) rewound() {
	if a != nil {
		holder, _ := a.state.Cumulative()
		a.paused = holder != txn.ID{}
		a.aborted = abortedAck{}
		clear(a.withheld)
	}
}

// end applies an outcome, and calls done when that is durable.
func (a *txnAcks) end(e txn.End, done func(error)) {
	s, acks := a.sub, a.state.Of(e.ID)
	if e.Commit {
		if err := a.commit(e.ID, acks); err != nil { // all stays pending, and the coordinator tries again
			done(err)
			return
		}
	}
	if holder, ack := a.state.Cumulative(); holder == e.ID && !e.Commit && len(ack.Left) == 0 {
		a.aborted = abortedAck{ack.At, time.Now()}
	}
	a.participant.Ended(e)
	note := a.state.End(e.ID)
	if holder, _ := a.state.Cumulative(); holder == (txn.ID{}) {
		a.paused = false
	}
	for _, ack := range acks {
		switch b := s.dispatcher.mixedAt(ack.At); {
		case s.cursor.IsDeleted(ack.At):
			delete(a.withheld, ack.At)
		case e.Commit:
		case b != nil && !b.whole():
			for i := range b.unacked.without(ackSet(ack.Left)) {
				a.redeliver(b.id(i))
			}
		default:
			a.redeliver(ack.At)
		}
	}
	s.managed.AddNote(note, done)
	s.dispatcher.readMoreEntries()
}

// commit acknowledges for good. It can be repeated.
func (a *txnAcks) commit(id txn.ID, acks []pendingack.Ack) error {
	s, whole := a.sub, make([]ledger.Position, 0, len(acks))
	holder, cumulative := a.state.Cumulative()
	if holder == id {
		acks = append(slices.Clip(acks), cumulative)
		if s.cursor.MarkDeleted().Less(cumulative.At.Preceding()) {
			s.dispatcher.removeSkipped(cumulative.At.Preceding())
			s.cursor.MarkDelete(cumulative.At.Preceding(), nil)
		}
	}
	var failed error
	for _, ack := range acks {
		if len(ack.Left) > 0 {
			left, err := s.cursor.DeleteBatchIndexes(ack.At, ack.Left)
			failed = cmp.Or(failed, err)
			if err != nil || s.dispatcher.keepOnly(ack.At, left) {
				continue
			}
		}
		a.forget(ack.At)
		whole = append(whole, ack.At)
	}
	s.cursor.Delete(whole, nil)
	return failed
}

// forget takes an entry out of the dispatcher, wherever it is.
func (a *txnAcks) forget(p ledger.Position) {
	d := &a.sub.dispatcher
	if _, ok := a.withheld[p]; ok {
		d.redeliveries.remove(p)
		return
	}
	owner, _ := d.ownerOf(nil, p)
	d.removeAcked(owner, p)
}

// redeliver queues an entry for replay after an abort, unless it is going to be read anyway.
func (a *txnAcks) redeliver(p ledger.Position) {
	d := &a.sub.dispatcher
	if d.singleActive() {
		switch {
		case !p.Less(d.cursor.ReadPosition()) || slices.Contains(d.reader.replaying, p):
		case d.active.readsCompacted(): // a replay reads only the log
			d.rewind()
		default:
			d.replay.add(p)
		}
		return
	}
	if info, ok := a.withheld[p]; ok {
		delete(a.withheld, p)
		d.addToReplay(p, info)
		d.redeliveries.increment(p)
	} else if owner, e := d.ownerOf(nil, p); owner != nil {
		owner.pending.remove(p)
		d.unacked.subtract(owner, int64(e.messages))
		d.requeue(p, e)
		d.redeliveries.increment(p)
	}
}

// any reports that a transaction has pending acknowledgements. a may be nil.
func (a *txnAcks) any() bool { return a != nil && a.state.Len() > 0 }

// EndAcks applies the outcome of a transaction to its acknowledgements, and calls done when that is stored.
func (s *Subscription) EndAcks(e txn.End, done func(error)) {
	if s.ended {
		done(refusal.ErrNotReady)
		return
	}
	s.txnAcks().end(e, done)
}
