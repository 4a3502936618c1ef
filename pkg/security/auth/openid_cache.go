package auth

import (
	"context"
	"fmt"
	"sync"
	"time"
)

// retryFetch is the pause after a fetch that failed.
const retryFetch = 2 * time.Second

var errNoKeys = fmt.Errorf("%w: the broker could not fetch the issuer's keys, and has logged why", ErrUnavailable)

// keyCache keeps the keys of one issuer. One fetch runs at a time, and clients cannot make it run more often than the options
// say.
type keyCache struct {
	opts  *OpenIDOptions
	fetch func(context.Context) (*keySet, error) // ends by its own timeouts

	mu              sync.Mutex
	set             *keySet
	fetched, failed time.Time // failed is zero after a success
	fetching        chan struct{}
}

// get returns the keys, which may lack the one with this id. It waits only if a fetch might bring that one.
func (c *keyCache) get(ctx context.Context, id string) (*keySet, error) {
	set, fetching := c.lookUp(id)
	switch {
	case set != nil:
		return set, nil
	case fetching == nil:
		return nil, errNoKeys
	}
	select {
	case <-fetching:
	case <-ctx.Done():
		return nil, fmt.Errorf("%w: the issuer has not sent its keys yet", ErrUnavailable)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.failed.IsZero() {
		return nil, errNoKeys
	}
	return c.set, nil
}

// lookUp starts a fetch if one is due. It returns the keys if they are good enough, or else the fetch under way, if any.
func (c *keyCache) lookUp(id string) (*keySet, <-chan struct{}) {
	c.mu.Lock()
	defer c.mu.Unlock()
	age := time.Since(c.fetched)
	good := c.set != nil && age < c.opts.CacheExpiration && (c.set.byID[id] != nil || age < c.opts.KeyIDMissRefresh)
	if (!good || age >= c.opts.CacheRefresh) && c.fetching == nil && time.Since(c.failed) >= retryFetch {
		c.fetching = make(chan struct{})
		go c.refresh()
	}
	if good {
		return c.set, nil
	}
	return nil, c.fetching
}

func (c *keyCache) refresh() {
	set, err := c.fetch(context.Background())
	if err != nil {
		c.opts.Logger.Warn("cannot fetch the keys of an OpenID issuer", "error", err)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if err != nil {
		c.failed = time.Now()
	} else {
		c.set, c.fetched, c.failed = set, time.Now(), time.Time{}
	}
	close(c.fetching)
	c.fetching = nil
}
