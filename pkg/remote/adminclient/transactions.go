package adminclient

import (
	"context"
	"fmt"
	"net/http"

	"geminga/pkg/messaging/naming"
)

// Transaction is one of either protocol.
type Transaction struct {
	Coordinator     uint64 `json:"coordinator"`
	Sequence        uint64 `json:"sequence"`
	Status          string `json:"status"`
	EndedBy         string `json:"endedBy,omitempty"`
	Owner           string `json:"owner,omitempty"`
	TransactionalID string `json:"transactionalId,omitempty"`
	Opened          int64  `json:"openTimestamp"` // Unix milliseconds; 0 once it has finished
	TimeoutMillis   int64  `json:"timeoutAt"`

	Produced map[string]struct {
		Start string `json:"startPosition,omitempty"`
	} `json:"producedPartitions"`
	Acked map[string]map[string]struct {
		Cumulative string `json:"cumulativeAckPosition,omitempty"`
	} `json:"ackedPartitions"` // by topic and subscription
	Groups []string `json:"groups,omitempty"`
}

// TransactionList has the oldest of the transactions that are open or ending.
type TransactionList struct {
	Now          int64         `json:"now"` // by the broker's clock
	Total        int           `json:"total"`
	Transactions []Transaction `json:"transactions"`
}

// Transactions lists those of the cluster.
func (c *Client) Transactions(ctx context.Context) (TransactionList, error) {
	return get[TransactionList](ctx, c, "/admin/geminga/v1/transactions")
}

// Transaction returns one with its positions in its topics.
func (c *Client) Transaction(ctx context.Context, coordinator, sequence uint64) (Transaction, error) {
	return get[Transaction](ctx, c, fmt.Sprintf("/admin/v3/transactions/transactionMetadata/%d/%d", coordinator, sequence))
}

// AbortTransaction returns when all participants have ended it.
func (c *Client) AbortTransaction(ctx context.Context, coordinator, sequence uint64) error {
	return c.Do(ctx, http.MethodPost, fmt.Sprintf("/admin/v3/transactions/abortTransaction/%d/%d", coordinator, sequence), nil, nil)
}

// OpenTransactionsIn counts those that have published to a partition, and have not ended.
func (c *Client) OpenTransactionsIn(ctx context.Context, t naming.TopicName) (int, error) {
	path := "/admin/v3/transactions/transactionBufferStats/" + namespaceSegments(t.NamespaceName()) + "/" + escape(t.Local)
	answer, err := get[struct{ OngoingTxnSize int }](ctx, c, path)
	return answer.OngoingTxnSize, err
}
