package bookieclient

import (
	"context"
	"errors"
	"fmt"
	"time"

	"geminga/pkg/bookierpc"
	"geminga/pkg/ledger"
	"geminga/rpc/bookiepb"
)

// Create makes a ledger in a healthy group, preferably not in avoid (0 for none). Ledger ids increase across all brokers.
func (c *Client) Create(epoch ledger.Epoch, avoid ledger.GroupID, done func(ledger.Ref, error)) {
	c.queued(callCreate, ledger.MetadataGroup, func() {
		began := time.Now()
		ref, err := c.create(epoch, avoid)
		known, _ := c.outages.ofCreating()
		c.outages.created(began, err)
		if err != nil {
			c.metrics.createFailed()
			err = c.explain(known, err)
		} else {
			c.metrics.created()
			if s := c.stream(ref.Group); s != nil {
				s.opened(ref.ID)
			}
		}
		done(ref, c.orShutdown(err))
	})
}

func (c *Client) create(epoch ledger.Epoch, avoid ledger.GroupID) (ledger.Ref, error) {
	ctx, cancel := context.WithTimeout(c.ctx, c.opts.CallTimeout)
	defer cancel()
	var id ledger.ID
	last, began := ledger.ErrNoBookies, time.Now()
	for attempt := 0; !c.staysFull(began, last) && c.pause(ctx, attempt); attempt++ {
		if id == 0 {
			fresh, err := c.nextID(ctx)
			if err != nil && ctx.Err() != nil && errors.Is(last, ledger.ErrReadOnly) {
				break
			}
			if err != nil {
				return ledger.Ref{}, err
			}
			id = fresh
		}
		groups := c.place(id, avoid)
		if len(groups) == 0 {
			c.pollOnce()
			continue
		}
		ref := ledger.Ref{ID: id, Group: groups[attempt%len(groups)]}
		err := c.createIn(ctx, ref, epoch)
		if err == nil {
			return ref, nil
		}
		if ctx.Err() == nil || !errors.Is(last, ledger.ErrReadOnly) { // do not let the deadline hide the real cause
			last = err
		}
		c.log.Debug("cannot create a ledger", "group", ref.Group, "error", err)
		switch {
		case errors.Is(err, ledger.ErrExists):
			id = 0 // the id belongs to another writer
		case errors.Is(err, ledger.ErrUnknown):
			// The ledger may exist. An id must be in one group only, so delete it there and take a new id.
			c.Delete(ref, func(error) {})
			id = 0
		}
	}
	return ledger.Ref{}, fmt.Errorf("%w: %w", ledger.ErrNoBookies, last)
}

// createIn tries one group briefly. A ledger that already has entries is another writer's, even with the same epoch.
func (c *Client) createIn(ctx context.Context, ref ledger.Ref, epoch ledger.Epoch) error {
	ctx, cancel := context.WithTimeout(ctx, min(c.opts.TryTimeout, time.Second))
	defer cancel()
	last, err := c.execute(ctx, ref, &ledger.Command{Op: ledger.OpCreate, Ledger: ref.ID, Epoch: epoch})
	if err == nil && last != ledger.NoEntry {
		err = fmt.Errorf("%w: %v has entries up to %d", ledger.ErrExists, ref, last)
	}
	return err
}

// Fence raises the epoch of a ledger and returns its last entry. It may be repeated.
func (c *Client) Fence(ref ledger.Ref, epoch ledger.Epoch, done func(ledger.EntryID, error)) {
	c.queued(callFence, ref.Group, func() {
		last, err := c.executeBounded(ref, &ledger.Command{Op: ledger.OpFence, Ledger: ref.ID, Epoch: epoch})
		done(last, c.orShutdown(err))
	})
}

// closeRetryMax is a long backoff: a group without a quorum may have many closes pending, and none is urgent.
const closeRetryMax = 30 * time.Second

// Close closes a ledger at last, retrying until it is answered or Shutdown. It needs no epoch, because the caller has fixed
// last by a compare-and-set of the topic's ledger list.
func (c *Client) Close(ref ledger.Ref, last ledger.EntryID, done func(error)) {
	c.async(func() {
		cmd := &ledger.Command{Op: ledger.OpClose, Ledger: ref.ID, Last: last}
		_, err := c.execute(c.ctx, ref, cmd)
		c.ended(ref)
		done(c.orShutdown(err))
	})
}

// Delete removes a ledger. It may be repeated.
func (c *Client) Delete(ref ledger.Ref, done func(error)) {
	c.queued(callDelete, ref.Group, func() {
		c.ended(ref)
		_, err := c.executeBounded(ref, &ledger.Command{Op: ledger.OpDelete, Ledger: ref.ID})
		done(c.orShutdown(err))
	})
}

func (c *Client) executeBounded(ref ledger.Ref, cmd *ledger.Command) (ledger.EntryID, error) {
	ctx, cancel := context.WithTimeout(c.ctx, c.opts.CallTimeout)
	defer cancel()
	return c.execute(ctx, ref, cmd)
}

// execute sends an idempotent command to the group's leader until it is settled or ctx ends.
func (c *Client) execute(ctx context.Context, ref ledger.Ref, cmd *ledger.Command) (ledger.EntryID, error) {
	last, unknown := ledger.ErrNotLeader, false
	most := c.opts.RetryMax
	if cmd.Op == ledger.OpClose {
		most = max(most, closeRetryMax)
	}
	for attempt := 0; c.pauseUpTo(ctx, attempt, most); attempt++ {
		address := c.topology.pick(ref.Group, attempt)
		r, err := c.executeAt(ctx, address, ref.Group, cmd)
		if err != nil {
			c.topology.notLeader(ref.Group, address)
			unknown = unknown || !errors.Is(err, bookierpc.ErrNotSent)
			last = err
			continue
		}
		switch v := bookierpc.OutcomeOf(r.Code).Verdict; {
		case v == bookierpc.Settled:
			c.topology.setLeader(ref.Group, address)
			return ledger.EntryID(r.Last), bookierpc.Describe(r)
		case r.Code == bookiepb.Code_READ_ONLY && cmd.Op == ledger.OpCreate && !unknown:
			return ledger.NoEntry, fmt.Errorf("%s of %v: %w", cmd.Op, ref, bookierpc.Describe(r)) // another group may have room
		case v == bookierpc.NotHere:
			c.topology.notLeader(ref.Group, address)
			c.topology.setLeader(ref.Group, r.Leader)
		case v == bookierpc.Maybe:
			unknown = true
		}
		last = bookierpc.Describe(r)
	}
	if cmd.Op != ledger.OpCreate { // Create tries other groups first
		last = c.explain(c.outages.ofGroup(ref.Group), last)
	}
	if unknown {
		return ledger.NoEntry, fmt.Errorf("%w: %s of %v: %w", ledger.ErrUnknown, cmd.Op, ref, last)
	}
	return ledger.NoEntry, fmt.Errorf("%s of %v: %w", cmd.Op, ref, last)
}

// ended stops counting a ledger toward its group's load.
func (c *Client) ended(ref ledger.Ref) {
	if s := c.streams.get(ref.Group); s != nil {
		s.closed(ref.ID)
	}
}

// orShutdown wraps an error in ledger.ErrShutdown if the client is shut down.
func (c *Client) orShutdown(err error) error {
	if err != nil && c.ctx.Err() != nil {
		return fmt.Errorf("%w: %w", ledger.ErrShutdown, err)
	}
	return err
}
