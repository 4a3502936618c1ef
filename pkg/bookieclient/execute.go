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

// Create makes an empty ledger with a fresh id in a healthy group, not in avoid unless there is no better one (0:
// avoid none). Ids grow over all brokers.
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
		if ctx.Err() == nil || !errors.Is(last, ledger.ErrReadOnly) { // the end cuts an attempt short: that is not why
			last = err
		}
		c.log.Debug("cannot create a ledger", "group", ref.Group, "error", err)
		switch {
		case errors.Is(err, ledger.ErrExists):
			id = 0 // somebody else's, who may need it
		case errors.Is(err, ledger.ErrUnknown):
			// It may exist there. An id lives in one group only: leave this one behind, and take it away when the group
			// is back.
			c.Delete(ref, func(error) {})
			id = 0
		}
	}
	return ledger.Ref{}, fmt.Errorf("%w: %w", ledger.ErrNoBookies, last)
}

// createIn gives one group a short time, because another may be well. A ledger that has entries is not the one that was to be made, though
// it may have the same epoch.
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

// closeRetryMax is between two tries of a Close. They go on for as long as a group has no quorum, for each ledger that was
// given up because of that, and nobody waits for them.
const closeRetryMax = 30 * time.Second

// Close closes a ledger at last; the client itself is ended by Shutdown. It is retried until it is answered or the
// client is shut down. It carries no epoch: the caller has decided on last by a compare-and-set of the topic's list of
// ledgers, so that there is one such decision.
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

// execute has the group's leader carry out a command until it is settled or ctx ends. All commands that come here may
// be repeated: the machine takes the second one as a retry.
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
	if cmd.Op != ledger.OpCreate { // which goes on to other groups
		last = c.explain(c.outages.ofGroup(ref.Group), last)
	}
	if unknown {
		return ledger.NoEntry, fmt.Errorf("%w: %s of %v: %w", ledger.ErrUnknown, cmd.Op, ref, last)
	}
	return ledger.NoEntry, fmt.Errorf("%s of %v: %w", cmd.Op, ref, last)
}

// ended takes a ledger off the load of its group.
func (c *Client) ended(ref ledger.Ref) {
	if s := c.streams.get(ref.Group); s != nil {
		s.closed(ref.ID)
	}
}

// orShutdown names the reason of whatever failed because the client was closed.
func (c *Client) orShutdown(err error) error {
	if err != nil && c.ctx.Err() != nil {
		return fmt.Errorf("%w: %w", ledger.ErrShutdown, err)
	}
	return err
}
