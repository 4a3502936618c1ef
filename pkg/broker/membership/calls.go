package membership

import (
	"context"
	"errors"
	"io"
	"net/http"
	"sync"
)

var errZoneLost = errors.New("the broker has gone silent together with its zone")

// calls ends the HTTP requests to brokers that are lost with their zone. Each would otherwise wait for its timeout, and a
// transaction for that long, although another broker has taken over.
type calls struct {
	mu      sync.Mutex
	lost    map[string]bool // by the origin of a web URL
	running map[*call]struct{}
}

type call struct {
	origin string
	cancel context.CancelCauseFunc
}

// setLost marks the origins of one broker.
func (c *calls) setLost(lost bool, origins ...string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, origin := range origins {
		delete(c.lost, origin)
		if lost && origin != "" {
			if c.lost == nil {
				c.lost = map[string]bool{}
			}
			c.lost[origin] = true
		}
	}
	for r := range c.running {
		if c.lost[r.origin] {
			r.cancel(errZoneLost)
		}
	}
}

func (c *calls) forgetLost() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.lost = nil
}

func (c *calls) begin(r *call) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.lost[r.origin] {
		r.cancel(errZoneLost)
	}
	if c.running == nil {
		c.running = map[*call]struct{}{}
	}
	c.running[r] = struct{}{}
}

func (c *calls) end(r *call) {
	r.cancel(nil)
	c.mu.Lock()
	defer c.mu.Unlock()
	delete(c.running, r)
}

// Transport makes the requests to a broker fail when that broker is lost with its zone.
func (m *Members) Transport(next http.RoundTripper) http.RoundTripper {
	return callTransport{&m.calls, next}
}

type callTransport struct {
	calls *calls
	next  http.RoundTripper
}

func (t callTransport) RoundTrip(req *http.Request) (*http.Response, error) {
	ctx, cancel := context.WithCancelCause(req.Context())
	r := &call{req.URL.Scheme + "://" + req.URL.Host, cancel}
	t.calls.begin(r)
	resp, err := t.next.RoundTrip(req.WithContext(ctx))
	if err != nil || resp.StatusCode == http.StatusSwitchingProtocols { // that body is a connection, which outlives the request
		t.calls.end(r)
		return resp, err
	}
	resp.Body = callBody{resp.Body, t.calls, r}
	return resp, nil
}

type callBody struct {
	io.ReadCloser
	calls *calls
	call  *call
}

func (b callBody) Close() error {
	defer b.calls.end(b.call)
	return b.ReadCloser.Close()
}
