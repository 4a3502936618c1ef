package fault

import (
	"errors"
	"sync"
)

// Health records a replica's first failure. From then on the replica writes, applies and sends nothing. Its store can
// therefore hide errors on which raft would panic:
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
	failed chan struct{}
	onFail func(error) // called once; must not block
}

// NewHealth returns a Health that calls onFail, if not nil, with the first cause.
func NewHealth(onFail func(error)) *Health {
	return &Health{failed: make(chan struct{}), onFail: onFail}
}

// Fail records the first cause. ErrStopped is a normal shutdown and does not call onFail.
func (h *Health) Fail(cause error) {
	h.mu.Lock()
	first := h.cause == nil
	if first {
		h.cause = cause
		close(h.failed)
	}
	h.mu.Unlock()
	if first && h.onFail != nil && !errors.Is(cause, ErrStopped) {
		h.onFail(cause)
	}
}

// Failed is closed when the replica fails.
func (h *Health) Failed() <-chan struct{} { return h.failed }

// OK reports whether the replica has not failed. It takes no lock.
func (h *Health) OK() bool {
	select {
	case <-h.failed:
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
