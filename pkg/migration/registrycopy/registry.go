package registrycopy

import (
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"time"

	"github.com/twmb/franz-go/pkg/sr"
)

// Errors of requests.
var (
	ErrUnreachable = errors.New("no answer")
	ErrDenied      = errors.New("not authorized")
	errNotFound    = errors.New("not found")
	errRefused     = errors.New("refused")
)

const (
	requestsAtOnce = 8

	importMode    = "IMPORT"
	readWriteMode = "READWRITE"
)

// Options say where a registry is.
type Options struct {
	Name          string // of its cluster, for errors
	URL           string
	TLS           *tls.Config
	Authorization string        // the value of that header
	Patience      time.Duration // how long a request waits for the rate limit
}

// Registry is a client of one schema registry. It uses sr for the requests, and its own types for their bodies, because sr's
// types drop the fields of metadata and rules that they do not know.
type Registry struct {
	name      string
	client    *sr.Client
	transport http.RoundTripper
	lister    lister
}

// New connects to nothing yet. The caller closes the registry.
func New(o Options) (*Registry, error) {
	return newRegistry(o, &http.Transport{Proxy: http.ProxyFromEnvironment, TLSClientConfig: o.TLS, MaxIdleConnsPerHost: requestsAtOnce})
}

func newRegistry(o Options, transport http.RoundTripper) (_ *Registry, err error) {
	r := &Registry{name: o.Name + "'s schema registry", transport: transport}
	r.lister.registry = r
	if _, err := url.Parse(o.URL); err != nil {
		return nil, fmt.Errorf("the URL of %s is malformed", r.name) // err may show a password
	}
	authorize := func(req *http.Request) error {
		if o.Authorization != "" {
			req.Header.Set("Authorization", o.Authorization)
		}
		return nil
	}
	r.client, err = sr.NewClient(sr.URLs(o.URL), sr.UserAgent("geminga-migrate"), sr.PreReq(authorize),
		sr.HTTPClient(&http.Client{Transport: &throttle{next: r.transport, patience: o.Patience}}))
	return r, err
}

// Close closes the idle connections.
func (r *Registry) Close() { (&http.Client{Transport: r.transport}).CloseIdleConnections() }

// Ping returns nil if the registry answers.
func (r *Registry) Ping(ctx context.Context) error { return r.get(ctx, "/config", new(config)) }

// do takes a path with or without a query.
func (r *Registry) do(ctx context.Context, method, target string, body, answer any) error {
	u, err := url.Parse(target)
	if err != nil {
		return err
	}
	var text []byte
	err = r.client.Do(sr.WithParams(ctx, sr.RawParams(u.Query())), method, u.EscapedPath(), body, &text)
	if refusal, ok := errors.AsType[*sr.ResponseError](err); ok {
		message := refusal.Message
		if message == "" { // a proxy answers with a page
			message = http.StatusText(refusal.StatusCode)
		}
		return fmt.Errorf("%s %s on %s: %w: %.500s", method, target, r.name, errorOf(refusal.StatusCode), message)
	}
	if err != nil {
		return fmt.Errorf("%w from %s: %w", ErrUnreachable, r.name, err)
	}
	if answer != nil && json.Unmarshal(text, answer) != nil {
		return fmt.Errorf("%s does not answer %s as a schema registry does", r.name, target)
	}
	return nil
}

func errorOf(status int) error {
	switch {
	case status == http.StatusNotFound || status == http.StatusMethodNotAllowed || status == http.StatusNotImplemented:
		return errNotFound
	case status == http.StatusUnauthorized || status == http.StatusForbidden:
		return ErrDenied
	case status >= http.StatusInternalServerError || status == http.StatusRequestTimeout:
		return ErrUnreachable
	}
	return errRefused
}

func isRefusal(err error) bool { return errors.Is(err, errRefused) || errors.Is(err, errNotFound) }

func (r *Registry) get(ctx context.Context, path string, answer any) error {
	return r.do(ctx, http.MethodGet, path, nil, answer)
}

// getIfSet leaves answer alone if there is no such thing.
func (r *Registry) getIfSet(ctx context.Context, path string, answer any) error {
	if err := r.get(ctx, path, answer); !errors.Is(err, errNotFound) {
		return err
	}
	return nil
}

// mode returns the mode that a subject sets, or with "" that of the registry. It is empty if the subject sets none.
func (r *Registry) mode(ctx context.Context, subject string) (string, error) {
	var answer struct{ Mode string }
	err := r.getIfSet(ctx, "/mode"+segment(subject), &answer)
	return answer.Mode, err
}

// setMode removes a subject's mode if mode is empty.
func (r *Registry) setMode(ctx context.Context, subject, mode string) error {
	if mode != "" {
		return r.do(ctx, http.MethodPut, "/mode"+segment(subject)+"?force=true", map[string]string{"mode": mode}, nil)
	}
	if err := r.do(ctx, http.MethodDelete, "/mode"+segment(subject), nil, nil); !errors.Is(err, errNotFound) {
		return err
	}
	return nil
}

// register stores a version under its own number and id, which needs the mode IMPORT.
func (r *Registry) register(ctx context.Context, v version) error {
	path := "/subjects" + segment(v.Subject) + "/versions"
	v.Subject = ""
	return r.do(ctx, http.MethodPost, path, v, nil)
}

// segment is empty for the empty subject, which stands for the whole registry.
func segment(subject string) string {
	if subject == "" {
		return ""
	}
	return "/" + url.PathEscape(subject)
}

// key names a version of a subject.
type key struct {
	Subject string `json:"subject,omitempty"`
	Version int    `json:"version"`
}

func (k key) String() string { return fmt.Sprintf("%s version %d", k.Subject, k.Version) }

func (k key) path() string {
	return fmt.Sprintf("/subjects%s/versions/%d", segment(k.Subject), k.Version)
}

type reference struct {
	Name string `json:"name"`
	key
}

type version struct {
	key
	ID         int             `json:"id"`
	GUID       string          `json:"guid,omitempty"`
	Type       string          `json:"schemaType,omitempty"`
	Schema     string          `json:"schema"`
	References []reference     `json:"references,omitempty"`
	Metadata   json.RawMessage `json:"metadata,omitempty"`
	RuleSet    json.RawMessage `json:"ruleSet,omitempty"`

	deleted bool
}
