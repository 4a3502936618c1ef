package topic

import (
	"time"

	"geminga/pkg/storage/ledger"
	"geminga/pkg/topics/subscription"
	"geminga/pkg/topics/topicstats"
	"geminga/pkg/transactions/txn"
)

// TransactionStats describe the transactions of a topic and its subscriptions.
type TransactionStats struct {
	MaxReadPosition ledger.Position
	Aborted         int64                                 // about those that are still in the log
	Open            []OpenTransaction                     // the oldest first
	PendingAcks     map[string][]subscription.PendingAcks // has every subscription
}

// OpenTransaction has written to the topic. After a recovery it has no Details until its coordinator has answered.
type OpenTransaction struct {
	ID          txn.ID
	Producer    txn.Producer
	First       ledger.Position
	FirstOffset int64
	txn.Details
}

// oldest returns the transaction that holds the topic's readers back, or nil.
func (x *Transactions) oldest(now time.Time) *topicstats.BlockingTransaction {
	if x.buffer == nil || len(x.buffer.Open()) == 0 {
		return nil
	}
	id := x.buffer.Open()[0].ID
	return topicstats.NewBlockingTransaction(id, x.participant.Details(id), now)
}

func (x *Transactions) addStats(st *topicstats.Topic, now time.Time) {
	if x.buffer != nil {
		st.OngoingTxnCount, st.CommittedTxnCount, st.AbortedTxnCount = int64(len(x.buffer.Open())), x.commits, x.aborts
		st.OldestTransaction = x.oldest(now)
	}
}

// Stats collects the stats of transactions. done runs on the topic's executor.
func (x *Transactions) Stats(done func(*TransactionStats, error)) {
	m, err := x.managedLedger()
	if err != nil {
		done(nil, err)
		return
	}
	st := &TransactionStats{MaxReadPosition: m.LastReadable(), PendingAcks: map[string][]subscription.PendingAcks{}}
	if b := x.buffer; b != nil {
		b.Trim(m.First().Ledger)
		st.Aborted = b.Aborted().Len()
		for _, o := range b.Open() {
			st.Open = append(st.Open, OpenTransaction{o.ID, o.Producer, o.First, o.FirstOffset, x.participant.Details(o.ID)})
		}
	}
	list := func(s *subscription.Subscription, done func([]subscription.PendingAcks, error)) {
		done(s.PendingAcks(), nil)
	}
	collect(x.subs, x.subs.list(true), list, func(all map[*subscription.Subscription][]subscription.PendingAcks, err error) {
		for s, acks := range all {
			st.PendingAcks[s.Name()] = acks
		}
		done(st, err)
	})
}
