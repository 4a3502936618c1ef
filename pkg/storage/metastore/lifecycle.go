package metastore

import (
	"context"
	"errors"
	"sync/atomic"

	"geminga/pkg/storage/ledger"
)

// Lifecycle is how far the broker has come in shutting down. Any goroutine.
type Lifecycle struct {
	Context context.Context // ends when the broker has closed its topics
	Leaving atomic.Bool     // it gives its bundles to other brokers, and serves the rest meanwhile
	Closing atomic.Bool     // it takes no bundle and opens no topic any more
}

// ErrShuttingDown refuses work that another broker has to do.
var ErrShuttingDown = NewRetryable("broker is shutting down")

type retryableError struct {
	text  string
	local bool
}

func (e *retryableError) Error() string { return e.text }

var (
	errRetryable        = errors.New("retryable")
	errRetryableLocally = errors.New("retryable on this broker")
)

func (e *retryableError) Is(target error) bool {
	return target == errRetryable || e.local && target == errRetryableLocally
}

// NewRetryable returns an error for which Retryable is true.
func NewRetryable(text string) error { return &retryableError{text: text} }

// NewRetryableLocally returns an error for which both Retryable and RetryableLocally are true.
func NewRetryableLocally(text string) error { return &retryableError{text: text, local: true} }

// Retryable reports that nothing is wrong with a request: the topic is moving, this broker is shutting down, or the metadata or
// the bookies do not answer. The same request may succeed a moment later, possibly on another broker. A front end answers such an
// error with the code on which its clients retry.
func Retryable(err error) bool {
	return errors.Is(err, errRetryable) || errors.Is(err, ledger.ErrOutage)
}

// RetryableLocally reports whether the same request may succeed on this broker a moment later.
func RetryableLocally(err error) bool { return errors.Is(err, errRetryableLocally) }
