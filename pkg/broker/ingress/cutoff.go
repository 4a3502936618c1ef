package ingress

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
)

var errCutOff = errors.New("the broker is cut off from the bookies")

// cutOffState says whether the broker is cut off from the bookies. The zero value is not.
type cutOffState struct {
	atomic.Bool

	mu      sync.Mutex // guards serving, and is held while the value changes
	serving map[context.Context]context.CancelCauseFunc
}

// SetCutOff marks the broker as cut off from the bookies, or no longer. While it is, it closes all client connections, new ones
// too: clients would stay for as long as it answers their pings, even after another broker has taken their topics.
func (s *Server) SetCutOff(cutOff bool) {
	c := &s.cutOff
	c.mu.Lock()
	defer c.mu.Unlock()
	c.Store(cutOff)
	if cutOff {
		for _, end := range c.serving {
			end(errCutOff)
		}
	}
}

// UntilCutOff is for those who serve clients on connections of their own. The context ends when the broker closes its clients
// because it is cut off, which may be at once. The caller must call stop.
func (s *Server) UntilCutOff(ctx context.Context) (_ context.Context, stop func()) {
	c := &s.cutOff
	ctx, end := context.WithCancelCause(ctx)
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.Load() {
		end(errCutOff)
	}
	if c.serving == nil {
		c.serving = map[context.Context]context.CancelCauseFunc{}
	}
	c.serving[ctx] = end
	return ctx, func() {
		end(nil)
		c.mu.Lock()
		defer c.mu.Unlock()
		delete(c.serving, ctx)
	}
}
