package inventory

import (
	"context"
	"sync"
	"time"
)

const (
	// keepFactor is how many times as long as it took to make a snapshot is kept.
	keepFactor = 100
	// maxKeep holds even if the making was slow, which on a busy machine or with a silent broker is mostly waiting.
	maxKeep = 15 * time.Second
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

// refresh begins a snapshot if one is needed and none is being made.
func (c *cache) refresh(fresh bool) (last *Snapshot, making chan struct{}, begunHere bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.making != nil || !fresh && time.Now().Before(c.expires) {
		return c.last, c.making, false
	}
	c.making = make(chan struct{})
	go func() { // ends within the timeouts of what it asks
		began := time.Now()
		s := c.take()
		c.mu.Lock()
		defer c.mu.Unlock()
		close(c.making)
		c.last, c.expires, c.making = s, time.Now().Add(min(keepFactor*time.Since(began), maxKeep)), nil
	}()
	return c.last, c.making, true
}
