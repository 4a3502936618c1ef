package inventory

import (
	"context"
	"sync"
	"time"
)

const (
	// A snapshot is kept for about a hundred times the CPU time that it takes. That goes by its size, since the time on the clock is
	// mostly waiting when a machine is busy or a broker is silent.
	keepAtLeast = 500 * time.Millisecond
	keepPerItem = 1500 * time.Microsecond
	// patience is how long a poll waits for a new snapshot before it takes the old one.
	patience = 500 * time.Millisecond
)

// cache makes one snapshot at a time, and only while somebody asks.
type cache struct {
	take func() *Snapshot

	mu      sync.Mutex
	last    *Snapshot
	expires time.Time
	making  chan struct{} // closed when done; nil: none is being made
}

// get returns a recent snapshot, or with fresh one that was begun after the call.
func (c *cache) get(ctx context.Context, fresh bool) (*Snapshot, error) {
	for joined := false; ; joined = true {
		last, making, begunHere := c.refresh(fresh)
		if making == nil {
			return last, nil
		}
		var impatient <-chan time.Time
		if last != nil && !fresh {
			impatient = time.After(patience)
		}
		select {
		case <-making:
		case <-impatient:
			return last, nil
		case <-ctx.Done():
			return nil, ctx.Err()
		}
		if !fresh || begunHere || joined {
			c.mu.Lock()
			defer c.mu.Unlock()
			return c.last, nil
		}
	}
}

// peek returns the last snapshot, if there is one, and whether get would return that at once.
func (c *cache) peek() (last *Snapshot, recent bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.last, c.making == nil && time.Now().Before(c.expires)
}

// refresh begins a snapshot if one is needed and none is being made.
func (c *cache) refresh(fresh bool) (last *Snapshot, making chan struct{}, begunHere bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.making != nil || !fresh && time.Now().Before(c.expires) {
		return c.last, c.making, false
	}
	c.making = make(chan struct{})
	go func() { // ends within the timeouts of what it asks
		s := c.take()
		c.mu.Lock()
		defer c.mu.Unlock()
		close(c.making)
		c.last, c.expires, c.making = s, time.Now().Add(max(keepAtLeast, keepPerItem*time.Duration(s.items))), nil
	}()
	return c.last, c.making, true
}
