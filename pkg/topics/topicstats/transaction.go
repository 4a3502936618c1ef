package topicstats

import (
	"fmt"
	"time"

	"geminga/pkg/transactions/txn"
)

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

// NewBlockingTransaction describes a transaction.
func NewBlockingTransaction(id txn.ID, d txn.Details, now time.Time) *BlockingTransaction {
	b := &BlockingTransaction{
		TxnID: id.String(), Coordinator: id.Most, Sequence: id.Least, Role: d.Role, TransactionalID: d.TransactionalID,
		TimeoutAt: Millis(d.Deadline),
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

// SetBlocking names the transaction that the subscription waits for, if b is not nil.
func (st *Subscription) SetBlocking(b *BlockingTransaction) {
	st.BlockedByTransaction = b
	if b != nil && st.WhyIdle != "" {
		st.WhyIdle = "messages wait for the end of " + b.String()
	}
}
