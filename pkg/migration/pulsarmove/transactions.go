package pulsarmove

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"geminga/pkg/messaging/naming"
	"geminga/pkg/remote/adminclient"
)

// openTransaction is Pulsar's TransactionMetadata.
type openTransaction struct {
	ID            string              `json:"txnId"`
	Opened        int64               `json:"openTimestamp"`
	TimeoutMillis int64               `json:"timeoutAt"`
	Produced      map[string]struct{} `json:"producedPartitions"`
}

func (t openTransaction) String() string {
	opened := time.UnixMilli(t.Opened).UTC().Format(time.RFC3339)
	return fmt.Sprintf("%s, opened %s with a timeout of %v", t.ID, opened, time.Duration(t.TimeoutMillis)*time.Millisecond)
}

// findTransactions notes which transactions hold partitions of Pulsar's back.
func (sv *surveyor) findTransactions(ctx context.Context, parts []*partition) error {
	all := sync.OnceValue(func() []openTransaction { return sv.pulsar.openTransactions(ctx) })
	return each(ctx, sv.activity, "Looking for open transactions", parts, func(ctx context.Context, p *partition) error {
		p.heldBy = nil
		if p.from.internal.Entries == 0 {
			return nil
		}
		open, err := sv.pulsar.transactionsIn(ctx, p.name)
		if open > 0 {
			p.heldBy = holdersOf(p.name, all())
		}
		return err
	})
}

// holdersOf describes the transactions that have published to a partition in which one is open.
func holdersOf(partition naming.TopicName, all []openTransaction) (holders []string) {
	for _, t := range all {
		for text := range t.Produced {
			if name, err := naming.ParseTopicName(text); err == nil && name == partition { // the Go client registers short names
				holders = append(holders, t.String())
			}
		}
	}
	if len(holders) == 0 {
		return []string{"no coordinator that is loaded knows its id"}
	}
	return holders
}

// transactionsIn counts those that are open in a partition. A broker that refuses to tell has none.
func (c *cluster) transactionsIn(ctx context.Context, name naming.TopicName) (int, error) {
	if !c.settings.on("transactionCoordinatorEnabled") {
		return 0, nil
	}
	n, err := c.OpenTransactionsIn(ctx, name)
	if adminclient.StatusOf(err) != 0 {
		return 0, nil
	}
	return n, c.failed(name, err)
}

// openTransactions asks each coordinator by itself, because one that is not loaded fails the question for all. It leaves out
// those that do not answer: the ids only explain a wait.
func (c *cluster) openTransactions(ctx context.Context) []openTransaction {
	all := map[string]openTransaction{}
	assign, _ := naming.ParseTopicName("pulsar/system/transaction_coordinator_assign") // it is valid
	coordinators, _ := c.partitions(ctx, assign)
	for i := range coordinators {
		_ = c.get(ctx, fmt.Sprint("/admin/v3/transactions/slowTransactions/0?coordinatorId=", i), &all)
	}
	return slices.SortedFunc(maps.Values(all), func(a, b openTransaction) int { return int(a.Opened - b.Opened) })
}
