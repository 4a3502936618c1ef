package fault

import (
	"errors"
	"sync"
)

// Health reports whether a replica may still speak. Once it has failed it stays failed: its store takes no writes, its
// machine applies nothing, and no answer or request of it leaves the process any more.
//
// The last point is what makes it safe that the store of a failed replica lies to raft, which panics when it cannot
// persist its term and when it cannot read an entry that it applies:
//
//	raft's main loop                      transport
//	SetUint64(term) fails
//	  Health.Fail (before it returns)
//	  returns nil: raft goes on
//	Respond(vote granted)
//	                                      Health.Err() != nil: the answer is dropped
type Health struct {
	mu     sync.Mutex
	cause  error
	Failed chan struct{}
	onFail func(error) // called once, on a goroutine that must not block
}

// NewHealth returns a Health that calls onFail, if not nil, with the first cause.
func NewHealth(onFail func(error)) *Health {
	return &Health{Failed: make(chan struct{}), onFail: onFail}
}

// Fail records the first cause. A replica that is being closed has only stopped: nobody has to hear of it.
func (h *Health) Fail(cause error) {
	h.mu.Lock()
	first := h.cause == nil
	if first {
		h.cause = cause
		close(h.Failed)
	}
	h.mu.Unlock()
	if first && h.onFail != nil && !errors.Is(cause, ErrStopped) {
		h.onFail(cause)
	}
}

// OK is the cheap question.
func (h *Health) OK() bool {
	select {
	case <-h.Failed:
		return false
	default:
		return true
	}
}

// Err returns the cause, or nil.
func (h *Health) Err() error {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.cause
}
