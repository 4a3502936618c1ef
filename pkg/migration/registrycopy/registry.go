package registrycopy

import (
	"bytes"
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"time"

	"geminga/pkg/sys/jobs"
)

// Errors of requests.
var (
	ErrUnreachable = errors.New("no answer")
	ErrDenied      = errors.New("not authorized")
	errNotFound    = errors.New("not found")
	errRefused     = errors.New("refused")
)

const (
	pageSize       = 1000
	maxAnswer      = 1 << 30
	requestsAtOnce = 8
)

// Registry is a client of one.
type Registry struct {
	name, url, authorization string
	http                     http.Client
}

// New connects to nothing yet. name says in errors whose registry it is.
func New(name, address string, config *tls.Config, authorization string) *Registry {
	return &Registry{name + "'s schema registry", address, authorization, http.Client{
		Timeout:   time.Minute,
		Transport: &http.Transport{Proxy: http.ProxyFromEnvironment, TLSClientConfig: config, MaxIdleConnsPerHost: requestsAtOnce},
	}}
}

// Close closes the idle connections.
func (r *Registry) Close() { r.http.CloseIdleConnections() }

// Ping returns nil if the registry answers.
func (r *Registry) Ping(ctx context.Context) error {
	return r.do(ctx, http.MethodGet, "/config", nil, new(config))
}

func (r *Registry) do(ctx context.Context, method, path string, body, answer any) error {
	var content bytes.Buffer
	if body != nil {
		if err := json.NewEncoder(&content).Encode(body); err != nil {
			return err
		}
	}
	req, err := http.NewRequestWithContext(ctx, method, r.url+path, &content)
	if err != nil {
		return fmt.Errorf("the URL of %s is malformed", r.name) // it may hold a password
	}
	req.Header.Set("Content-Type", "application/vnd.schemaregistry.v1+json")
	if r.authorization != "" {
		req.Header.Set("Authorization", r.authorization)
	}
	resp, err := r.http.Do(req)
	if err != nil {
		return fmt.Errorf("%w from %s: %w", ErrUnreachable, r.name, err)
	}
	defer resp.Body.Close()
	text, err := io.ReadAll(io.LimitReader(resp.Body, maxAnswer))
	switch {
	case err != nil:
		return fmt.Errorf("%w from %s: %w", ErrUnreachable, r.name, err)
	case resp.StatusCode >= http.StatusMultipleChoices:
		refusal := struct{ Message string }{resp.Status}
		_ = json.Unmarshal(text, &refusal) // a proxy answers with a page
		return fmt.Errorf("%s %s on %s: %w: %.500s", method, path, r.name, errorOf(resp.StatusCode), refusal.Message)
	case answer != nil && json.Unmarshal(text, answer) != nil:
		return fmt.Errorf("%s does not answer %s as a schema registry does", r.name, path)
	}
	return nil
}

func errorOf(status int) error {
	switch {
	case status == http.StatusNotFound:
		return errNotFound
	case status == http.StatusUnauthorized || status == http.StatusForbidden:
		return ErrDenied
	case status >= http.StatusInternalServerError || status == http.StatusTooManyRequests || status == http.StatusRequestTimeout:
		return ErrUnreachable
	}
	return errRefused
}

// getIfSet leaves answer alone if there is no such thing.
func (r *Registry) getIfSet(ctx context.Context, path string, answer any) error {
	if err := r.do(ctx, http.MethodGet, path, nil, answer); !errors.Is(err, errNotFound) {
		return err
	}
	return nil
}

// key names a version of a subject.
type key struct {
	Subject string `json:"subject,omitempty"`
	Version int    `json:"version"`
}

func (k key) String() string { return fmt.Sprintf("%s version %d", k.Subject, k.Version) }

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

// list ends at a page with nothing new, since a registry may shorten pages or not page at all.
func (r *Registry) list(ctx context.Context, deleted bool) (map[key]version, error) {
	all := map[key]version{}
	for offset := 0; ; {
		var page []version
		path := fmt.Sprintf("/schemas?deleted=%t&offset=%d&limit=%d", deleted, offset, pageSize)
		if err := r.do(ctx, http.MethodGet, path, nil, &page); err != nil {
			return nil, err
		}
		before := len(all)
		for _, v := range page {
			all[v.key] = v
		}
		if len(all) == before {
			return all, nil
		}
		offset += len(page)
	}
}

func (r *Registry) versions(ctx context.Context) (map[key]version, error) {
	all, err := r.list(ctx, true)
	if err != nil {
		return nil, err
	}
	live, err := r.list(ctx, false)
	for k, v := range all {
		_, isLive := live[k]
		v.deleted = !isLive
		all[k] = v
	}
	return all, err
}

func (k key) path() string {
	return fmt.Sprintf("/subjects%s/versions/%d", segment(k.Subject), k.Version)
}

// segment is empty for the empty subject, which stands for the whole registry.
func segment(subject string) string {
	if subject == "" {
		return ""
	}
	return "/" + url.PathEscape(subject)
}

// config is what a subject or the registry sets.
type config map[string]any

// rules are the part of a config that is copied, as a PUT names it.
type rules struct {
	Level     string `json:"compatibility,omitempty"`
	Normalize bool   `json:"normalize,omitempty"`
}

// split also returns the names of the rest.
func (c config) split() (r rules, others []string) {
	for _, name := range slices.Sorted(maps.Keys(c)) {
		switch value := c[name]; {
		case name == "compatibilityLevel":
			r.Level, _ = value.(string)
		case name == "normalize":
			r.Normalize = value == true
		case value != nil && value != false:
			others = append(others, name)
		}
	}
	return r, others
}

func (r *Registry) configs(ctx context.Context, subjects []string) ([]config, error) {
	all, errs := make([]config, len(subjects)), make([]error, len(subjects))
	jobs.Some(len(subjects), requestsAtOnce, func(i int) { errs[i] = r.getIfSet(ctx, "/config"+segment(subjects[i]), &all[i]) })
	return all, jobs.JoinFirstErrors(errs)
}

// SetImporting puts the registry into the mode IMPORT, in which it gives out no ids of its own, or takes it out of that.
func (r *Registry) SetImporting(ctx context.Context, importing bool) error {
	var now struct{ Mode string }
	if err := r.do(ctx, http.MethodGet, "/mode", nil, &now); err != nil || (now.Mode == "IMPORT") == importing {
		return err
	}
	mode := "READWRITE"
	if importing {
		mode = "IMPORT"
	}
	return r.do(ctx, http.MethodPut, "/mode?force=true", map[string]string{"mode": mode}, nil)
}
