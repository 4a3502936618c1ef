package adminclient

import (
	"errors"
	"math/rand/v2"
	"net/http"
	"time"
)

const (
	busyRetries        = 5
	minPause, maxPause = 100 * time.Millisecond, 2 * time.Second
)

// repeats reports whether a request that has failed is sent again, for as long as Options.Timeout allows.
func (c *Client) repeats(method string, err error, attempt int) bool {
	switch StatusOf(err) {
	case http.StatusTooManyRequests: // a rate limit refuses a request before it acts
		return true
	case http.StatusServiceUnavailable:
		return (method == http.MethodGet || c.opts.Idempotent) && attempt < busyRetries
	case http.StatusInternalServerError: // Pulsar's answer also while a topic loads or moves
		return c.opts.Idempotent && attempt < busyRetries
	case http.StatusBadGateway, http.StatusGatewayTimeout:
		return c.opts.Idempotent
	}
	// An address that has never answered is more likely wrong than restarting.
	return c.opts.Idempotent && c.reached.Load() && errors.Is(err, ErrUnreachable)
}

// pauseAfter is random, so that requests which were refused together do not come back together.
func pauseAfter(err error, attempt int) time.Duration {
	pause := min(minPause<<min(attempt, 8), maxPause)
	if refused, ok := errors.AsType[*Error](err); ok {
		pause = max(pause, refused.retryAfter)
	}
	return pause + rand.N(pause/4)
}
