package migration

import (
	"context"
	"time"
)

// Retry says when a failed step is tried again. It gives up once both Timeout and MinAttempts are used up.
type Retry struct {
	Retryable   func(error) bool
	Interval    time.Duration // between two attempts
	Timeout     time.Duration // counted from the first failure
	MinAttempts int
}

// Do runs a step until it succeeds, and otherwise returns its last error, or that of ctx.
func (r Retry) Do(ctx context.Context, step func() error) error {
	var firstFailure time.Time
	for attempt := 1; ; attempt++ {
		err := step()
		if attempt == 1 {
			firstFailure = time.Now()
		}
		switch {
		case err == nil:
			return nil
		case ctx.Err() != nil:
			return ctx.Err()
		case !r.Retryable(err), attempt >= r.MinAttempts && time.Since(firstFailure) >= r.Timeout:
			return err
		}
		if err := Sleep(ctx, r.Interval); err != nil {
			return err
		}
	}
}

// Sleep returns early, with the error of ctx, if that ends.
func Sleep(ctx context.Context, d time.Duration) error {
	select {
	case <-time.After(d):
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}
