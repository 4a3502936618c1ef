package registrycopy

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"net/http"
	"strconv"
	"sync"
	"time"

	"geminga/pkg/migration"
)

const (
	maxAnswer      = 1 << 30
	requestTimeout = time.Minute
	// minBackoff is the wait after a 429 that names no time, or one that has passed.
	minBackoff = time.Second
)

// throttle is a transport that obeys a registry's rate limit. After one request has been told to wait, all requests wait. The
// refused request is then sent again, so that a long series of requests does not have to start over.
type throttle struct {
	next     http.RoundTripper
	patience time.Duration // the longest that one request waits in all

	mu        sync.Mutex
	notBefore time.Time
}

// RoundTrip implements http.RoundTripper.
func (t *throttle) RoundTrip(req *http.Request) (*http.Response, error) {
	for deadline := time.Now().Add(t.patience); ; {
		if until := t.delay(0); time.Now().Before(until) {
			if until.After(deadline) {
				return nil, fmt.Errorf("its rate limit allows no request for %v", time.Until(until).Round(time.Second))
			}
			if err := migration.Sleep(req.Context(), time.Until(until)); err != nil {
				return nil, err
			}
			continue // another request may have been told to wait longer
		}
		resp, err := t.send(req)
		if err != nil {
			return nil, err
		}
		wait, limited := retryAfter(resp)
		if !limited {
			return resp, nil
		}
		t.delay(wait)
	}
}

// delay holds all requests back for at least so long, and returns when they may go on.
func (t *throttle) delay(wait time.Duration) time.Time {
	t.mu.Lock()
	defer t.mu.Unlock()
	if until := time.Now().Add(wait); wait > 0 && until.After(t.notBefore) {
		t.notBefore = until
	}
	return t.notBefore
}

// send makes one attempt, and reads the whole answer.
func (t *throttle) send(req *http.Request) (_ *http.Response, err error) {
	ctx, cancel := context.WithTimeout(req.Context(), requestTimeout)
	defer cancel()
	attempt := req.Clone(ctx)
	if req.GetBody != nil {
		attempt.Body, err = req.GetBody()
		if err != nil {
			return nil, err
		}
	}
	resp, err := t.next.RoundTrip(attempt)
	if err != nil {
		return nil, err
	}
	body, err := io.ReadAll(io.LimitReader(resp.Body, maxAnswer))
	_ = resp.Body.Close()
	resp.Body = io.NopCloser(bytes.NewReader(body))
	return resp, err
}

// retryAfter reads both forms of the header: seconds, and a date.
func retryAfter(resp *http.Response) (wait time.Duration, limited bool) {
	header := resp.Header.Get("Retry-After")
	if resp.StatusCode != http.StatusTooManyRequests && (resp.StatusCode != http.StatusServiceUnavailable || header == "") {
		return 0, false
	}
	if seconds, err := strconv.ParseInt(header, 10, 32); err == nil {
		wait = time.Duration(seconds) * time.Second
	} else if date, err := http.ParseTime(header); err == nil {
		wait = time.Until(date)
	}
	return max(wait, minBackoff), true
}
