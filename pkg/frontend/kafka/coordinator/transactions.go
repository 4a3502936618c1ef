package coordinator

import (
	"context"
	"time"

	"geminga/pkg/broker/statelog"
	"geminga/pkg/frontend/kafka/group"
)

// confirmPatience is well within the time for which the groups remember a transaction that has ended.
const confirmPatience = 20 * time.Second

// CommitIn stores offsets that count when a transaction commits. It calls confirm for the transaction, which must be open and
// have the group as a participant. An end that comes in between reaches the same partition, which then refuses the offsets.
func (c *Coordinator) CommitIn(
	ctx context.Context, who Caller, r group.Commit, confirm func(context.Context) (group.Transaction, error),
) (group.Code, error) {
	ctx, cancel := context.WithTimeout(ctx, confirmPatience)
	defer cancel()
	p, err := c.logs.Partition(ctx, partitionOf(r.Group))
	if err != nil {
		return 0, err
	}
	t, err := confirm(ctx)
	if err != nil {
		return 0, err
	}
	return onPartition(ctx, c, groupAt{p, r.Group}, who.committing(), func(p *partition, now time.Time, answer func(group.Code)) {
		answer(p.Machine.CommitIn(now, t, r))
	})
}

// End commits or drops the offsets of a transaction, for its coordinator.
func (c *Coordinator) End(ctx context.Context, groupID string, t group.Transaction, commit bool) error {
	_, err := onGroup(ctx, c, Caller{}, groupID, func(p *partition, now time.Time, answer func(bool)) {
		p.Confirm() // a successor may have taken the offsets
		p.Machine.End(now, groupID, t, commit)
		answer(true)
	})
	return err
}

// sweepTransactions drops the offsets of transactions that were confirmed by a coordinator which had been replaced.
func (c *Coordinator) sweepTransactions(p *partition) {
	if c.env.Abandoned == nil {
		return
	}
	ctx, cancel := context.WithTimeout(p.Context(), time.Minute)
	defer cancel()
	overdue, _ := statelog.Ask(ctx, p, func(now time.Time, answer func(map[string][]group.Transaction)) {
		answer(p.Machine.Overdue(now))
	})
	for id, transactions := range overdue {
		for _, t := range transactions {
			if c.env.Abandoned(ctx, id, t) {
				p.Post(func(now time.Time) { p.Machine.End(now, id, t, false) })
			}
		}
	}
}
