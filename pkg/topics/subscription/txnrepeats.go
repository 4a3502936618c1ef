package subscription

import (
	"fmt"

	"geminga/pkg/messaging/refusal"
	"geminga/pkg/transactions/pendingack"
	"geminga/pkg/transactions/txn"
)

// A V5 stream consumer acknowledges cumulatively in all its segments at once, and so repeats its last position in each segment
// that has had no new message. Such a repetition is no conflict. A transaction that has only repetitions is one, because its
// message was delivered twice. Only the coordinator sees all segments, so it is told of each repetition, and refuses the commit.

// isRepetition reports that a cumulative acknowledgement covers only what is acknowledged for good.
func (a *txnAcks) isRepetition(c *Consumer, r *AckRequest) bool {
	if !c.repeatsAcks || r.Type != AckCumulative {
		return false
	}
	ack := pendingack.Ack{At: r.Positions[0], Left: r.set(0)}
	return a.sub.cursor.IsDeleted(ack.At) || a.repeatsCursor(r, ack)
}

// repeat answers a repetition once the coordinator has heard from this subscription.
func (a *txnAcks) repeat(c *Consumer, r *AckRequest) {
	id, request := r.Txn, AckRequest{Done: r.Done}
	if a.repeatedIn == id || a.participant.Has(id) {
		request.answer(nil)
		return
	}
	a.participant.Verify(&txn.Inquiry{
		Question: txn.Question{ID: id, Repeats: true},
		Wanted:   func() bool { return !c.closed },
		Failed: func() {
			request.answer(fmt.Errorf("acknowledge on %q in %s: %w", a.sub.name, id, refusal.ErrConsumerClosed))
		},
		Done: func(answer txn.Answer) {
			if answer.State != txn.Open {
				request.answer(fmt.Errorf("acknowledge on %q in %s: %w", a.sub.name, id, ErrTxnNotOpen))
				return
			}
			a.repeatedIn = id
			request.answer(nil)
		},
	})
}
