package bookieclient

import (
	"context"
	"errors"
	"fmt"
	"math"
	"time"

	"geminga/pkg/storage/ledger"
)

// Create makes a ledger in a healthy group, preferably not in avoid (0 for none). Ledger ids increase across all brokers.
func (c *Client) Create(epoch ledger.Epoch, avoid ledger.GroupID, done func(ledger.Ref, error)) {
	c.queues.add(callCreate, ledger.MetadataGroup, func() {
		began := time.Now()
		ref, err := c.create(epoch, avoid)
		known, _ := c.outages.ofCreating()
		c.outages.created(began, err)
		if err != nil {
			c.metrics.createFailed()
			err = c.outages.explain(known, err)
		} else {
			c.metrics.created()
			if s := c.streams.getOrStart(ref.Group); s != nil {
				s.ledgerCreated(ref.ID, c.gathers(began))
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
	for attempt := 0; !c.outages.staysFull(began, last) && c.pause(ctx, attempt); attempt++ {
		if id == 0 {
			fresh, err := c.ids.next(ctx)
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
			c.discovery.pollOnce()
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
	found, err := c.sender.execute(ctx, ref, &ledger.Command{Op: ledger.OpCreate, Ledger: ref.ID, Epoch: epoch})
	if err == nil && found.Last != ledger.NoEntry {
		err = fmt.Errorf("%w: %v has entries up to %d", ledger.ErrExists, ref, found.Last)
	}
	return err
}

// Fence raises the epoch of a ledger and returns its last entry and its size. It may be repeated.
func (c *Client) Fence(ref ledger.Ref, epoch ledger.Epoch, done func(ledger.Extent, error)) {
	c.queues.add(callFence, ref.Group, func() {
		found, err := c.sender.executeBounded(ref, &ledger.Command{Op: ledger.OpFence, Ledger: ref.ID, Epoch: epoch})
		done(found, c.orShutdown(err))
	})
}

// Close closes a ledger at last, retrying until it is answered or Shutdown. It needs no epoch, because the caller has fixed
// last by a compare-and-set of the topic's ledger list.
func (c *Client) Close(ref ledger.Ref, last ledger.EntryID, done func(error)) {
	c.async(func() {
		cmd := &ledger.Command{Op: ledger.OpClose, Ledger: ref.ID, Last: last}
		_, err := c.sender.execute(c.ctx, ref, cmd)
		c.streams.ledgerEnded(ref)
		done(c.orShutdown(err))
	})
}

// LastEntry returns the last entry that a quorum has of a ledger, without fencing its writer. It asks to close the ledger beyond
// any end, which every bookie refuses with the last entry.
func (c *Client) LastEntry(ref ledger.Ref, done func(ledger.EntryID, error)) {
	c.queues.add(callFence, ref.Group, func() {
		found, err := c.sender.executeBounded(ref, &ledger.Command{Op: ledger.OpClose, Ledger: ref.ID, Last: math.MaxInt64})
		if errors.Is(err, ledger.ErrNotNext) || errors.Is(err, ledger.ErrClosed) {
			err = nil
		}
		done(found.Last, c.orShutdown(err))
	})
}

// Delete removes a ledger. It may be repeated.
func (c *Client) Delete(ref ledger.Ref, done func(error)) {
	c.queues.add(callDelete, ref.Group, func() {
		c.streams.ledgerEnded(ref)
		_, err := c.sender.executeBounded(ref, &ledger.Command{Op: ledger.OpDelete, Ledger: ref.ID})
		done(c.orShutdown(err))
	})
}
