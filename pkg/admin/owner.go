package admin

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"

	"geminga/pkg/broker"
	"geminga/pkg/protocol"
)

// A request about one topic is served by the broker that serves the topic. Any other answers as Pulsar does, with 307 and
// the place: clients repeat the request there, method and body included. To a broker that does not own the topic yet the
// redirect says that it should (authoritative=true), so there are at most two.

var errNoWebURL = errors.New("the broker that serves the topic has no HTTP address, or no webServicePortTls for a request by https")

const queryAuthoritative = "authoritative"

func authoritative(r *http.Request) bool { return r.URL.Query().Get(queryAuthoritative) == "true" }

// withOwned is withTopic on the broker that serves the topic.
func (h *handler) withOwned(w http.ResponseWriter, r *http.Request, serve func(context.Context, protocol.TopicName) error) {
	h.withTopic(w, r, func(ctx context.Context, name protocol.TopicName) error {
		return h.hereOrRedirect(w, r.WithContext(ctx), name, func() error { return serve(ctx, name) })
	})
}

func (h *handler) hereOrRedirect(w http.ResponseWriter, r *http.Request, name protocol.TopicName, here func() error) error {
	at, err := h.locate(r.Context(), name, authoritative(r))
	switch {
	case err != nil:
		return err
	case at.Here:
		return here()
	}
	return h.redirect(w, r, at)
}

// plainOrPartitioned serves a topic without partitions on its owner, and a partitioned one on any broker.
func (h *handler) plainOrPartitioned(w http.ResponseWriter, r *http.Request, name protocol.TopicName, plain func() error, partitioned func(n int) error) error {
	if c, ok := h.opts.Broker.(Counter); ok {
		switch n, err := c.Partitions(r.Context(), name); {
		case err != nil:
			return err
		case n > 0:
			return partitioned(n)
		}
	}
	return h.hereOrRedirect(w, r, name, plain)
}

func (h *handler) locate(ctx context.Context, name protocol.TopicName, authoritative bool) (broker.Location, error) {
	if l, ok := h.opts.Broker.(Locator); ok {
		return l.Locate(ctx, name, authoritative)
	}
	return broker.Location{Here: true, Owned: true}, nil
}

// redirect sends a request to where its topic is.
func (h *handler) redirect(w http.ResponseWriter, r *http.Request, at broker.Location) error {
	web, err := h.clientWebURLs(r, at.Web())
	if err != nil {
		return err
	}
	target, err := url.Parse(web.For(r.TLS != nil))
	if err != nil || target.Host == "" {
		return fmt.Errorf("%w: %s", errNoWebURL, at.Service().Any())
	}
	to := *r.URL
	to.Scheme, to.Host = target.Scheme, target.Host
	query := to.Query()
	query.Del(queryAuthoritative)
	if !at.Owned {
		query.Set(queryAuthoritative, "true")
	}
	to.RawQuery = query.Encode()
	w.Header().Set("Location", to.String())
	w.WriteHeader(http.StatusTemporaryRedirect)
	return nil
}

// elsewhereError is how another broker answered.
type elsewhereError struct {
	code   int
	reason string
}

func (e *elsewhereError) Error() string { return e.reason }

// Is takes whatever the other broker has not found for a missing topic.
func (e *elsewhereError) Is(target error) bool {
	return target == broker.ErrNoSuchTopic && e.code == http.StatusNotFound && !unknownPath(e)
}

// call is a request for another broker.
type call struct {
	method, below string
	force         bool
	query         url.Values
	body, answer  any // JSON; nil: none
}

// atOwner calls here if this broker serves the topic, and else makes the call to the broker that does.
func (h *handler) atOwner(ctx context.Context, name protocol.TopicName, c call, here func() error) error {
	at, err := h.locate(ctx, name, false)
	webURL := at.Web().For(h.opts.PeerTLS)
	switch {
	case err != nil:
		return err
	case at.Here:
		return here()
	case webURL == "":
		return fmt.Errorf("%w: %s", errNoWebURL, at.Service().Any())
	}
	target := fmt.Sprintf("%s%s%s?force=%t&%s=%t", webURL, topicPath(name), c.below, c.force, queryAuthoritative, !at.Owned)
	if len(c.query) > 0 {
		target += "&" + c.query.Encode()
	}
	if err := c.send(ctx, h.opts.Client, target); err != nil {
		return fmt.Errorf("%s at %s: %w", name, webURL, err)
	}
	return nil
}

func (c call) send(ctx context.Context, client *http.Client, target string) (err error) {
	var body []byte
	if c.body != nil {
		if body, err = json.Marshal(c.body); err != nil {
			return err
		}
	}
	req, err := http.NewRequestWithContext(ctx, c.method, target, bytes.NewReader(body))
	if err != nil {
		return err
	}
	resp, err := client.Do(req)
	if err != nil {
		return &elsewhereError{http.StatusServiceUnavailable, err.Error()}
	}
	defer resp.Body.Close()
	switch {
	case resp.StatusCode/100 != 2:
		reason, _ := io.ReadAll(io.LimitReader(resp.Body, maxBody))
		return &elsewhereError{resp.StatusCode, reasonIn(reason)}
	case c.answer != nil:
		return json.NewDecoder(resp.Body).Decode(c.answer)
	}
	return nil
}
