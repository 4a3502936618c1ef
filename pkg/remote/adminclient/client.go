package adminclient

import (
	"bytes"
	"cmp"
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"strings"
	"sync/atomic"
	"time"
)

const (
	maxRedirects = 10
	maxAnswer    = 256 << 20
	dialTimeout  = 5 * time.Second
)

// Options say where the brokers are, and who asks them.
type Options struct {
	// URLs are those of one cluster's brokers, such as https://broker:8443. There is at least one.
	URLs []string
	TLS  *tls.Config
	// Authorization returns the header of that name for each request; nil: there is none.
	Authorization func() (string, error)
	// Timeout bounds a call with its redirects and repetitions. The default is a minute.
	Timeout   time.Duration
	UserAgent string
	// Warn gets the text of each Warning header in the answer to a change.
	Warn func(text string)
	// Idempotent promises that no request does harm when it acts twice. A call then outlasts a broker or a proxy that restarts.
	Idempotent bool
	// Transport, if set, takes the place of TLS and of the environment's proxy.
	Transport http.RoundTripper
}

// Client calls one cluster.
type Client struct {
	opts       Options
	http       http.Client
	working    atomic.Int32 // the index of the URL that answered last
	answeredAt atomic.Int64 // when that was, in Unix nanoseconds
	reached    atomic.Bool  // a broker has answered

	isPulsar atomic.Pointer[bool] // nil: not asked yet
}

// New connects to nothing yet.
func New(o Options) *Client {
	o.Timeout = cmp.Or(o.Timeout, time.Minute)
	c := &Client{opts: o}
	c.http.Transport = &http.Transport{
		Proxy: http.ProxyFromEnvironment, DialContext: (&net.Dialer{Timeout: dialTimeout}).DialContext,
		TLSClientConfig: o.TLS, MaxIdleConnsPerHost: 16, IdleConnTimeout: 20 * time.Second,
	}
	if o.Transport != nil {
		c.http.Transport = o.Transport
	}
	c.http.CheckRedirect = checkRedirect
	return c
}

// Close closes the idle connections.
func (c *Client) Close() { c.http.CloseIdleConnections() }

// checkRedirect puts back the credentials that net/http drops on the way to another host.
func checkRedirect(next *http.Request, via []*http.Request) error {
	switch last := via[len(via)-1]; {
	case last.URL.Scheme == "https" && next.URL.Scheme != "https":
		return fmt.Errorf("%w, to %s", ErrDowngrade, next.URL.Host)
	case next.Response.StatusCode != http.StatusTemporaryRedirect && next.Response.StatusCode != http.StatusPermanentRedirect:
		// Brokers send no other. After one a DELETE would go on as a GET, and seem to have succeeded.
		return fmt.Errorf("%w: %s to %s", ErrBadAnswer, next.Response.Status, next.URL.Host)
	case len(via) > maxRedirects:
		return fmt.Errorf("%w: more than %d redirects", ErrBadAnswer, maxRedirects)
	}
	if value := via[0].Header.Get("Authorization"); value != "" {
		next.Header.Set("Authorization", value)
	}
	return nil
}

// Do calls any route. The path is escaped, and may have a query. A body that is not nil is sent as JSON. The answer is decoded
// into answer unless that is nil or the answer is empty; a *string gets the text as it came.
func (c *Client) Do(ctx context.Context, method, path string, body, answer any) error {
	var content []byte
	if body != nil {
		var err error
		if content, err = json.Marshal(body); err != nil {
			return err
		}
	}
	ctx, cancel := context.WithTimeout(ctx, c.opts.Timeout)
	defer cancel()
	for attempt := 0; ; attempt++ {
		text, err := c.askAny(ctx, method, path, content)
		if err == nil {
			return decode(text, answer)
		}
		if !c.repeats(method, err, attempt) {
			return err
		}
		select {
		case <-time.After(pauseAfter(err, attempt)):
		case <-ctx.Done():
			return err
		}
	}
}

func decode(text []byte, answer any) error {
	if s, ok := answer.(*string); ok {
		*s = string(text)
		return nil
	}
	if answer == nil || len(text) == 0 {
		return nil
	}
	if err := json.Unmarshal(text, answer); err != nil {
		return fmt.Errorf("%w: %w", ErrBadAnswer, err)
	}
	return nil
}

func (c *Client) ask(ctx context.Context, method, target string, content []byte) ([]byte, error) {
	req, err := c.newRequest(ctx, method, target, content)
	if err != nil {
		return nil, err
	}
	resp, err := c.http.Do(req)
	if err != nil {
		return nil, withoutPath(err)
	}
	defer resp.Body.Close()
	c.reached.Store(true)
	text, err := io.ReadAll(io.LimitReader(resp.Body, maxAnswer+1))
	switch {
	case err != nil:
		return nil, fmt.Errorf("%w from %s: %w", ErrUnreachable, resp.Request.URL.Host, err)
	case len(text) > maxAnswer:
		return nil, fmt.Errorf("%w: it is longer than %d MiB", ErrBadAnswer, maxAnswer>>20)
	case resp.StatusCode >= http.StatusMultipleChoices:
		return nil, refusal(resp, text)
	}
	if method != http.MethodGet && c.opts.Warn != nil {
		for _, w := range resp.Header.Values("Warning") {
			c.opts.Warn(strings.Trim(strings.TrimPrefix(w, "299 - "), `"`))
		}
	}
	return text, nil
}

func (c *Client) newRequest(ctx context.Context, method, target string, content []byte) (*http.Request, error) {
	req, err := http.NewRequestWithContext(ctx, method, target, bytes.NewReader(content))
	if err != nil {
		return nil, err
	}
	req.Header.Set("User-Agent", c.opts.UserAgent)
	// A Geminga then asks the owner itself, so one address that can be reached is enough. Others ignore the header, and redirect.
	req.Header.Set("Geminga-Forward", "true")
	if method != http.MethodGet {
		req.Header.Set("Content-Type", "application/json")
	}
	if c.opts.Authorization != nil {
		value, err := c.opts.Authorization()
		if err != nil {
			return nil, err
		}
		req.Header.Set("Authorization", value)
	}
	return req, nil
}

// withoutPath names the broker in place of the whole request.
func withoutPath(err error) error {
	failed, ok := errors.AsType[*url.Error](err)
	if !ok {
		return err
	}
	to, _ := url.Parse(failed.URL)
	if to == nil || errors.Is(err, ErrDowngrade) || errors.Is(err, ErrBadAnswer) {
		return failed.Err
	}
	return fmt.Errorf("%w from %s://%s: %w", ErrUnreachable, to.Scheme, to.Host, failed.Err)
}

func get[T any](ctx context.Context, c *Client, path string) (answer T, err error) {
	err = c.Do(ctx, http.MethodGet, path, nil, &answer)
	return answer, err
}
