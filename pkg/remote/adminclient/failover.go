package adminclient

import (
	"context"
	"errors"
	"net"
	"net/http"
	"strings"
	"time"
)

// probeAfter is how long a broker may take to answer a probe before the next one is asked too.
const probeAfter = 500 * time.Millisecond

// askAny sends a request to one of the brokers. A broker that accepts connections and then hangs may act on a request later, so the
// request is sent only to one that has answered a probe, and is never sent to two.
func (c *Client) askAny(ctx context.Context, method, path string, content []byte) (text []byte, err error) {
	if len(c.opts.URLs) > 1 && time.Since(time.Unix(0, c.answeredAt.Load())) > time.Second {
		c.working.Store(int32(c.firstToAnswer(ctx)))
	}
	first := int(c.working.Load())
	for i := range c.opts.URLs {
		at := (first + i) % len(c.opts.URLs)
		text, err = c.ask(ctx, method, c.urlAt(at)+path, content)
		if op, ok := errors.AsType[*net.OpError](err); !ok || op.Op != "dial" {
			c.working.Store(int32(at))
			break
		}
	}
	if !errors.Is(err, ErrUnreachable) {
		c.answeredAt.Store(time.Now().UnixNano())
	}
	return text, err
}

func (c *Client) urlAt(i int) string { return strings.TrimSuffix(c.opts.URLs[i], "/") }

// firstToAnswer returns the index of a broker that answers, beginning with the last one that did. If none does, it returns that
// one, whose error the request then gets.
func (c *Client) firstToAnswer(ctx context.Context) int {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	first, count := int(c.working.Load()), len(c.opts.URLs)
	results := make(chan int, count) // -1: the probe has failed
	for started, failed := 0, 0; failed < count; {
		if started < count {
			at := (first + started) % count
			started++
			go func() { results <- c.probe(ctx, at) }()
		}
		select {
		case at := <-results:
			if at >= 0 {
				return at
			}
			failed++
		case <-time.After(probeAfter):
		case <-ctx.Done():
			return first
		}
	}
	return first
}

// probe takes any answer, since Pulsar and proxies have other paths than Geminga. It sends no credentials.
func (c *Client) probe(ctx context.Context, at int) int {
	req, err := http.NewRequestWithContext(ctx, http.MethodHead, c.urlAt(at)+"/status.html", nil)
	if err != nil {
		return -1
	}
	resp, err := c.http.Transport.RoundTrip(req)
	if err != nil {
		return -1
	}
	resp.Body.Close()
	return at
}
