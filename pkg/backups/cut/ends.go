package cut

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"geminga/pkg/keyspace"
	"geminga/pkg/log/ledgerlist"
	"geminga/pkg/storage/ledger"
	"geminga/pkg/sys/jobs"
)

// callsAtOnce share their requests to the bookies.
const callsAtOnce = 512

// each makes many calls at a time, and begins no more after the first has failed.
func each[T any](ctx context.Context, all []T, do func(context.Context, T) error) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	jobs.Some(len(all), callsAtOnce, func(i int) {
		if ctx.Err() == nil {
			if err := do(ctx, all[i]); err != nil {
				cancel(err)
			}
		}
	})
	return context.Cause(ctx)
}

func (c *Cutter) lastEntry(ctx context.Context, ref ledger.Ref) (ledger.EntryID, error) {
	last, err := jobs.Await(ctx, "the end of "+ref.String(), func(done func(ledger.EntryID, error)) { c.LastEntry(ref, done) })
	return last, ChangedIfGone(err)
}

// ChangedIfGone turns the error for entries that the bookies have deleted or discarded since the cut into ErrChanged.
func ChangedIfGone(err error) error {
	if errors.Is(err, ledger.ErrNoLedger) || errors.Is(err, ledger.ErrNoEntry) {
		return fmt.Errorf("%w: %w", ErrChanged, err)
	}
	return err
}

// closedLists returns the lists below some prefixes with their open ledgers closed at the entries that those have now.
func (c *Cutter) closedLists(ctx context.Context, m Metadata, prefixes ...string) (map[string]*ledgerlist.Info, error) {
	lists, err := m.Lists(prefixes...)
	if err != nil {
		return nil, err
	}
	return lists, each(ctx, slices.Collect(maps.Keys(lists)), func(ctx context.Context, key string) error {
		return c.closeList(ctx, key, lists[key])
	})
}

// closeList asks for the newest ledger first. If that has entries, the one before it has all that it will ever get.
func (c *Cutter) closeList(ctx context.Context, key string, list *ledgerlist.Info) error {
	var filled []ledger.ID // newest first
	for i := len(list.Ledgers) - 1; i >= 0 && !list.Ledgers[i].Closed; i-- {
		ref := list.Ledgers[i].Ref()
		last, err := c.lastEntry(ctx, ref)
		if err != nil {
			return err
		}
		if !list.CloseAt(ref.ID, last, 0) {
			filled = append(filled, ref.ID)
		}
	}
	// Such a topic stores the gap of its restore before any entry, so the list is older than those.
	if len(filled) > 0 && list.ResumeAt != 0 && list.Offsets.FirstLedger != 0 && !list.Offsets.Imported {
		return fmt.Errorf("%w: %s has been opened for the first time after its restore", ErrChanged, key)
	}
	list.Epoch, list.Deleting, list.Compacting, list.Summary, list.Pages = 0, nil, ledgerlist.DeletingLedger{}, nil, nil
	list.DateClosed()
	if len(filled) < 2 {
		return nil
	}
	return c.leaveOutResent(ctx, key, list, filled[1:])
}

// leaveOutResent shortens a ledger that a failover has closed meanwhile. Its last entries were sent again to the next ledger, and
// would be there twice.
func (c *Cutter) leaveOutResent(ctx context.Context, key string, list *ledgerlist.Info, earlier []ledger.ID) error {
	item, err := c.Metadata.Get(ctx, key)
	if err != nil || item.Version == 0 {
		return cmp.Or(err, fmt.Errorf("%w: %s is deleted", ErrChanged, key))
	}
	now, err := ledgerlist.Decode(item.Value)
	if err != nil {
		return err
	}
	for _, id := range earlier {
		switch l := now.Find(id); {
		case l == nil:
			return fmt.Errorf("%w: ledger %d has left %s", ErrChanged, id, key)
		case l.Closed:
			list.Find(id).Entries = min(list.Find(id).Entries, l.Entries)
		}
	}
	return nil
}

// coordinatorLogs returns the logs of the transaction coordinators as they are now. They are too short to have pages.
func (c *Cutter) coordinatorLogs(ctx context.Context) (map[string]*ledgerlist.Info, error) {
	m, prefixes := Metadata{}, c.listsOf(keyspace.Decisions)
	for _, prefix := range prefixes {
		items, err := c.Metadata.List(ctx, prefix)
		if err != nil {
			return nil, err
		}
		for _, item := range items {
			m[item.Key] = item
		}
	}
	return c.closedLists(ctx, m, prefixes...)
}

func endOf(list *ledgerlist.Info) ledger.Position {
	if list == nil || len(list.Ledgers) == 0 {
		return ledger.Earliest
	}
	last := &list.Ledgers[len(list.Ledgers)-1]
	return ledger.Position{Ledger: last.ID, Entry: ledger.EntryID(last.Entries - 1)}
}

// checkUndecided returns ErrChanged if a coordinator has written to its log since before was taken.
func (c *Cutter) checkUndecided(ctx context.Context, before map[string]*ledgerlist.Info) error {
	now, err := c.coordinatorLogs(ctx)
	for key, list := range now {
		if err == nil && endOf(list) != endOf(before[key]) {
			err = fmt.Errorf("%w: transactions went on in %s", ErrChanged, key)
		}
	}
	return err
}

// checkUntrimmed returns ErrChanged if a topic of Kafka's clients has lost its first ledger since the groups' offsets were taken.
// A consumer whose offset is before the start may jump to the end.
func checkUntrimmed(before Metadata, topics map[string]*ledgerlist.Info, after Metadata) error {
	for key, list := range topics {
		if !list.OffsetsInUse() || before[key].Version == after[key].Version || before[key].Version == 0 {
			continue
		}
		was, err := ledgerlist.Decode(before[key].Value)
		if err == nil {
			err = was.AddPages(key, func(page string) []byte { return before[page].Value })
		}
		if err != nil {
			return err
		}
		if len(was.Ledgers) > 0 && was.Ledgers[0].Closed && list.Find(was.Ledgers[0].ID) == nil {
			return fmt.Errorf("%w: %s was trimmed", ErrChanged, key)
		}
	}
	return nil
}
