package objectstore

import (
	"context"
	"fmt"
	"sync"
)

// maxStuck is how many calls may be stuck in one directory before further ones are refused. Each holds a thread.
const maxStuck = 64

// fsCalls runs calls to a file system on goroutines of their own, because a call to a hard NFS mount cannot be interrupted. A
// call is stuck from the moment when its caller gives up until it returns.
type fsCalls struct {
	mu    sync.Mutex
	stuck map[*fsCall]struct{}
}

type fsCall struct {
	do func() error
	// changes is the path that do writes or removes, if any.
	changes string
	// abandoned runs after do if the caller has given up. It may be nil.
	abandoned func()

	done     chan struct{}
	returned bool // guarded by fsCalls.mu
}

// run returns when the call does, or when the context ends. After an error, the caller must not read what the call writes.
func (c *fsCalls) run(ctx context.Context, call *fsCall) error {
	for {
		earlier, err := c.admit(call)
		switch {
		case ctx.Err() != nil:
			return ctx.Err()
		case err != nil:
			return err
		case earlier == nil:
			return c.await(ctx, call)
		}
		select {
		case <-earlier.done:
		case <-ctx.Done():
		}
	}
}

// admit returns a stuck call that changes the same file. It must end first, or else it could undo the new one.
func (c *fsCalls) admit(call *fsCall) (earlier *fsCall, _ error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if len(c.stuck) >= maxStuck {
		return nil, fmt.Errorf("the file system hangs: %d earlier calls have not returned", len(c.stuck))
	}
	for other := range c.stuck {
		if call.changes != "" && call.changes == other.changes {
			earlier = other
		}
	}
	return earlier, nil
}

// await is run for a call that must be made in any case.
func (c *fsCalls) await(ctx context.Context, call *fsCall) error {
	var err error
	call.done = make(chan struct{})
	go func() {
		defer close(call.done)
		err = call.do()
		if c.noteReturn(call) && call.abandoned != nil {
			call.abandoned()
		}
		c.mu.Lock()
		defer c.mu.Unlock()
		delete(c.stuck, call)
	}()
	select {
	case <-call.done:
	case <-ctx.Done():
		if c.giveUp(call) {
			return fmt.Errorf("the file system has not answered: %w", ctx.Err())
		}
	}
	return err
}

func (c *fsCalls) noteReturn(call *fsCall) (wasStuck bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	call.returned = true
	_, wasStuck = c.stuck[call]
	return wasStuck
}

// giveUp returns false if the call has just returned.
func (c *fsCalls) giveUp(call *fsCall) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if call.returned {
		return false
	}
	if c.stuck == nil {
		c.stuck = map[*fsCall]struct{}{}
	}
	c.stuck[call] = struct{}{}
	return true
}
