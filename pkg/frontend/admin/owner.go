package admin

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"time"

	"geminga/pkg/broker/catalog"
	"geminga/pkg/broker/ownership"
	"geminga/pkg/messaging/naming"
)

// peers says how this broker calls the REST API of others.
type peers struct {
	client       *http.Client
	tls          bool          // never by plain HTTP
	checkTimeout time.Duration // of a call that must leave time for something else
}

// forwarder gets a request to the owner of its topic, by a redirect or by a call of its own.
//
// A broker that does not own the topic answers 307, as Pulsar does, and clients repeat the request with method and body.
// A redirect to a broker that should take the topic has authoritative=true, so there are at most two.
type forwarder struct {
	peers
	defaultListener string // Options.Listener
	authenticates   bool

	lookups   Lookups
	listeners Listeners
	catalog   Catalog
}

var errNoWebURL = errors.New(
	"the broker that serves the topic has no HTTP address, or no webServicePortTls for a request by https")

const (
	queryAuthoritative = "authoritative"
	queryAutoCreation  = "checkAllowAutoCreation"
	headerListener     = "X-Pulsar-ListenerName"
)

func authoritative(r *http.Request) bool { return r.URL.Query().Get(queryAuthoritative) == "true" }

func (f *forwarder) serveOrRedirect(w http.ResponseWriter, r *http.Request, name naming.TopicName, local func() error) error {
	at, err := f.lookups.Locate(r.Context(), name, authoritative(r))
	switch {
	case err != nil:
		return err
	case at.Here:
		return local()
	}
	return f.redirect(w, r, at)
}

// plainOrPartitioned calls plain on the owner of a topic without partitions, and partitioned on any broker.
func (f *forwarder) plainOrPartitioned(
	w http.ResponseWriter, r *http.Request, name naming.TopicName, plain func() error, partitioned func(n int) error,
) error {
	switch n, err := f.catalog.Partitions(r.Context(), name); {
	case err != nil:
		return err
	case n > 0:
		return partitioned(n)
	}
	return f.serveOrRedirect(w, r, name, plain)
}

// redirect sends a request to where its topic is, or takes it there if the caller asks for that.
func (f *forwarder) redirect(w http.ResponseWriter, r *http.Request, at ownership.Location) error {
	if wantsForwarding(r) {
		return f.forward(w, r, at)
	}
	web, err := f.clientWebURLs(r, at.Web())
	if err != nil {
		return err
	}
	target, err := url.Parse(web.For(r.TLS != nil))
	if err != nil || target.Host == "" {
		return fmt.Errorf("%w: %s", errNoWebURL, at.Service().Any())
	}
	to := *r.URL
	to.Scheme, to.Host, to.RawQuery = target.Scheme, target.Host, queryAt(r, at)
	w.Header().Set("Location", to.String())
	w.WriteHeader(http.StatusTemporaryRedirect)
	return nil
}

// queryAt returns the query with which a request is repeated at another broker.
func queryAt(r *http.Request, at ownership.Location) string {
	query := r.URL.Query()
	query.Del(queryAuthoritative)
	if !at.Owned {
		query.Set(queryAuthoritative, "true")
	}
	return query.Encode()
}

// peerError is the error that another broker answered.
type peerError struct {
	code   int
	reason string
}

func (e *peerError) Error() string { return e.reason }

// Is takes a 404 of the other broker for a missing topic, unless that broker does not know the path.
func (e *peerError) Is(target error) bool {
	return target == catalog.ErrNoSuchTopic && e.code == http.StatusNotFound && !unknownPath(e)
}

// peerCall is a request to another broker.
type peerCall struct {
	method, subpath string
	path            string // takes the place of the topic's own path
	force           bool
	query           url.Values
	body, answer    any // JSON; nil: none
}

// atOwner calls here if this broker owns the topic, and else sends c to the owner.
func (f *forwarder) atOwner(ctx context.Context, name naming.TopicName, c peerCall, local func() error) error {
	at, err := f.lookups.Locate(ctx, name, false)
	switch {
	case err != nil:
		return err
	case at.Here:
		return local()
	}
	webURL, err := f.peerURL(at)
	if err != nil {
		return err
	}
	target := fmt.Sprintf("%s%s%s?force=%t&%s=%t", webURL, cmp.Or(c.path, topicPath(name)), c.subpath, c.force,
		queryAuthoritative, !at.Owned)
	if len(c.query) > 0 {
		target += "&" + c.query.Encode()
	}
	if err := c.send(ctx, f.client, target); err != nil {
		return fmt.Errorf("%s at %s: %w", name, webURL, err)
	}
	return nil
}

// peerURL is where this broker calls another.
func (f *forwarder) peerURL(at ownership.Location) (string, error) {
	if webURL := at.Web().For(f.tls); webURL != "" {
		return webURL, nil
	}
	return "", fmt.Errorf("%w: %s", errNoWebURL, at.Service().Any())
}

func (c peerCall) send(ctx context.Context, client *http.Client, target string) (err error) {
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
		return &peerError{http.StatusServiceUnavailable, err.Error()}
	}
	defer resp.Body.Close()
	switch {
	case resp.StatusCode/100 != 2:
		reason, _ := io.ReadAll(io.LimitReader(resp.Body, maxBody))
		return &peerError{resp.StatusCode, reasonIn(reason)}
	case c.answer != nil:
		return json.NewDecoder(resp.Body).Decode(c.answer)
	}
	return nil
}

// listener returns the listener that a request names, or else that of the port.
func (f *forwarder) listener(r *http.Request) string {
	return cmp.Or(r.URL.Query().Get("listenerName"), r.Header.Get(headerListener), f.defaultListener)
}

// clientWebURLs returns the addresses at which the sender of r reaches a broker's HTTP ports.
func (f *forwarder) clientWebURLs(r *http.Request, web ownership.Endpoints) (ownership.Endpoints, error) {
	return f.listeners.ListenerWebURLs(r.Context(), web, f.listener(r))
}
