package bookieclient

import (
	"cmp"
	"context"
	"fmt"
	"sync"

	"geminga/pkg/bookierpc"
	"geminga/pkg/ledger"
	"geminga/pkg/metadata"
)

// ids allocates ledger ids from a counter in the metadata, with one commit for all waiting callers. It never allocates
// ahead: a topic's next ledger must have a higher id than its last, whichever broker created that.
type ids struct {
	mu      sync.Mutex
	drawing bool
	waiting []chan<- drawn
}

type drawn struct {
	id  ledger.ID
	err error
}

// nextID allocates a ledger id. Retries may skip ids, which is harmless.
func (c *Client) nextID(ctx context.Context) (ledger.ID, error) {
	answer := make(chan drawn, 1)
	c.ids.mu.Lock()
	c.ids.waiting = append(c.ids.waiting, answer)
	first := !c.ids.drawing
	c.ids.drawing = true
	c.ids.mu.Unlock()
	if first {
		c.async(c.drawIDs)
	}
	select {
	case d := <-answer:
		return d.id, d.err
	case <-ctx.Done():
		return 0, fmt.Errorf("next ledger id: %w: %w", ledger.ErrNotLeader, ctx.Err())
	}
}

// drawIDs serves the waiting callers until there are none.
func (c *Client) drawIDs() {
	for {
		c.ids.mu.Lock()
		waiting := c.ids.waiting
		c.ids.waiting = nil
		c.ids.drawing = len(waiting) > 0
		c.ids.mu.Unlock()
		if len(waiting) == 0 {
			return
		}
		last, err := c.addIDs(len(waiting))
		for i, answer := range waiting {
			answer <- drawn{last - ledger.ID(len(waiting)-1-i), err}
		}
	}
}

// addIDs takes n ids and returns the last of them.
func (c *Client) addIDs(n int) (ledger.ID, error) {
	ctx, cancel := context.WithTimeout(c.ctx, c.opts.CallTimeout)
	defer cancel()
	out, err := c.meta.Commit(ctx, metadata.Txn{}.Then(metadata.Add(metadata.LedgerCounterKey, int64(n))), true)
	if err = cmp.Or(err, out.Err); err != nil {
		return 0, fmt.Errorf("next ledger id: %w", err)
	}
	if len(out.Versions) != 1 || out.Versions[0] < int64(n) {
		return 0, fmt.Errorf("next ledger id: %w: counter is %v", bookierpc.ErrProtocol, out.Versions)
	}
	return ledger.ID(out.Versions[0]), nil
}
