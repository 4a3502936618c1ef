package migration

import (
	"errors"
	"io"
	"testing"
	"time"

	"geminga/pkg/testkit/bubble"
)

func TestRetry(t *testing.T) {
	for name, c := range map[string]struct {
		retry    Retry
		failures int
		cause    error
		attempts int
		want     error
	}{
		"success":                {Retry{Timeout: time.Minute}, 3, io.EOF, 4, nil},
		"a permanent error":      {Retry{Timeout: time.Minute}, 3, io.ErrClosedPipe, 1, io.ErrClosedPipe},
		"the timeout runs out":   {Retry{Timeout: 10 * time.Second}, 99, io.EOF, 11, io.EOF},
		"the attempts run out":   {Retry{MinAttempts: 5}, 99, io.EOF, 5, io.EOF},
		"attempts beyond a time": {Retry{MinAttempts: 5, Timeout: time.Second}, 99, io.EOF, 5, io.EOF},
	} {
		bubble.Test(t, func(t *testing.T) {
			c.retry.Interval = time.Second
			c.retry.Retryable = func(err error) bool { return errors.Is(err, io.EOF) }
			attempts := 0
			err := c.retry.Do(t.Context(), func() error {
				attempts++
				if attempts > c.failures {
					return nil
				}
				return c.cause
			})
			if !errors.Is(err, c.want) || attempts != c.attempts {
				t.Errorf("%s: %v after %d attempts", name, err, attempts)
			}
		})
	}
}
