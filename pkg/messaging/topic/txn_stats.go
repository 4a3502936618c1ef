package topic

import (
	"fmt"
	"time"

	"geminga/pkg/messaging/txn"
	"geminga/pkg/storage/ledger"
)

// TransactionStats describe the transactions of a topic and its subscriptions.
type TransactionStats struct {
	MaxReadPosition ledger.Position
	Aborted         int64                    // about those that are still in the log
	Open            []OpenTransaction        // the oldest first
	PendingAcks     map[string][]PendingAcks // has every subscription
}

// OpenTransaction has written to the topic. After a recovery it has no Details until its coordinator has answered.
type OpenTransaction struct {
	ID          txn.ID
	Producer    txn.Producer
	First       ledger.Position
	FirstOffset int64
	txn.Details
}

// PendingAcks are the acknowledgements of one transaction on one subscription.
type PendingAcks struct {
	ID txn.ID
	txn.Details
	Positions  []ledger.Position // sorted
	Cumulative *ledger.Position
}

// BlockingTransaction is the transaction that a subscription waits for. Until its coordinator has answered, only the id is known.
type BlockingTransaction struct {
	TxnID           string `json:"txnId"`
	Coordinator     uint64 `json:"coordinator"`
	Sequence        uint64 `json:"sequence"`
	Role            string `json:"role"`
	TransactionalID string `json:"transactionalId,omitempty"`
	AgeSeconds      int64  `json:"ageSeconds"`
	TimeoutAt       int64  `json:"timeoutAt"`
}

func blockingTransaction(id txn.ID, d txn.Details, now time.Time) *BlockingTransaction {
	b := &BlockingTransaction{
		TxnID: id.String(), Coordinator: id.Most, Sequence: id.Least, Role: d.Role, TransactionalID: d.TransactionalID, TimeoutAt: millis(d.Deadline),
	}
	if !d.Began.IsZero() {
		b.AgeSeconds = int64(max(0, now.Sub(d.Began)) / time.Second)
	}
	return b
}

// String names the transaction, its owner and its age.
func (b *BlockingTransaction) String() string {
	text := "transaction " + b.TxnID
	if b.TransactionalID != "" {
		text += fmt.Sprintf(" of transactional id %q", b.TransactionalID)
	}
	if b.Role != "" {
		text += fmt.Sprintf(" of role %q", b.Role)
	}
	if b.TimeoutAt != 0 {
		text += fmt.Sprintf(", open for %s", time.Duration(b.AgeSeconds)*time.Second)
	}
	return text
}

func (st *SubscriptionStats) setBlocking(b *BlockingTransaction) {
	if st.BlockedByTransaction = b; b != nil && st.WhyIdle != "" {
		st.WhyIdle = "messages wait for the end of " + b.String()
	}
}

// oldest returns the transaction that holds the topic's readers back, or nil.
func (x *txnTracker) oldest(now time.Time) *BlockingTransaction {
	if x.buffer == nil || len(x.buffer.Open()) == 0 {
		return nil
	}
	id := x.buffer.Open()[0].ID
	return blockingTransaction(id, x.participant.details(id), now)
}

func (x *txnTracker) stats(st *Stats, now time.Time) {
	if x.buffer != nil {
		st.OngoingTxnCount, st.CommittedTxnCount, st.AbortedTxnCount = int64(len(x.buffer.Open())), x.commits, x.aborts
		st.OldestTransaction = x.oldest(now)
	}
}

// oldest returns the transaction whose acknowledgements have been pending longest, or that of the cumulative one.
func (a *txnAcks) oldest(now time.Time) *BlockingTransaction {
	oldest, _ := a.state.Cumulative()
	if oldest == (txn.ID{}) {
		for i, id := range a.state.IDs() {
			if i == 0 || a.participant.details(id).Began.Before(a.participant.details(oldest).Began) {
				oldest = id
			}
		}
	}
	return blockingTransaction(oldest, a.participant.details(oldest), now)
}

func (a *txnAcks) list() (all []PendingAcks) {
	if a == nil {
		return nil
	}
	holder, cumulative := a.state.Cumulative()
	for _, id := range a.state.IDs() {
		p := PendingAcks{ID: id, Details: a.participant.details(id)}
		for _, ack := range a.state.Of(id) {
			p.Positions = append(p.Positions, ack.At)
		}
		if id == holder {
			p.Cumulative = &cumulative.At
		}
		all = append(all, p)
	}
	return all
}

// TransactionStats collects them. done runs on the topic's executor.
func (t *Topic) TransactionStats(done func(*TransactionStats, error)) {
	m, err := t.managedLedger()
	if err != nil {
		done(nil, err)
		return
	}
	st := &TransactionStats{MaxReadPosition: m.LastReadable(), PendingAcks: map[string][]PendingAcks{}}
	if b := t.txns.buffer; b != nil {
		b.Trim(m.First().Ledger)
		st.Aborted = b.Aborted().Len()
		for _, o := range b.Open() {
			st.Open = append(st.Open, OpenTransaction{o.ID, o.Producer, o.First, o.FirstOffset, t.txns.participant.details(o.ID)})
		}
	}
	list := func(s *subscription, done func([]PendingAcks, error)) { done(s.dispatcher.txns.list(), nil) }
	collect(&t.subs, t.subs.list(true), list, func(all map[*subscription][]PendingAcks, err error) {
		for s, acks := range all {
			st.PendingAcks[s.name] = acks
		}
		done(st, err)
	})
}
