package admin

import (
	"context"
	"net/http"
	"strings"

	"geminga/pkg/auth"
	"geminga/pkg/authz"
)

// Authorizer decides what a caller may do. Unlike the other parts of a Broker, one that lacks it allows everything.
type Authorizer interface {
	Authorizes() bool
	Authorize(ctx context.Context, id auth.Identity, r authz.Request) error
}

func (h *handler) authorizer() (Authorizer, bool) {
	a, ok := h.opts.Broker.(Authorizer)
	return a, ok && a.Authorizes()
}

func (h *handler) authorize(r *http.Request, request authz.Request) error {
	if a, on := h.authorizer(); on {
		return a.Authorize(r.Context(), auth.FromContext(r.Context()), request)
	}
	return nil
}

// public reports whether a path is served without credentials: probes cannot show any.
func (h *handler) public(r *http.Request) bool {
	switch r.URL.EscapedPath() {
	case "/healthz", "/readyz", "/status.html":
		return true
	case "/metrics", "/metrics/":
		return !h.opts.AuthenticateMetrics
	}
	return false
}

// guarded serves only callers who meet a need for what the path names.
func (h *handler) guarded(need authz.Need, serve http.HandlerFunc) http.HandlerFunc {
	if _, on := h.authorizer(); !on {
		return serve
	}
	return func(w http.ResponseWriter, r *http.Request) {
		request, err := requestOf(need, r)
		if err == nil {
			err = h.authorize(r, request)
		}
		if err != nil {
			h.fail(w, r, err)
			return
		}
		serve(w, r)
	}
}

// requestOf must read the names in a path exactly as the handlers do.
func requestOf(need authz.Need, r *http.Request) (request authz.Request, err error) {
	request.Need = need
	switch {
	case strings.Contains(r.Pattern, "{topic}"):
		name, err := topicOf(r)
		return authz.OnTopic(need, name, subscriptionOf(r)), err
	case strings.Contains(r.Pattern, "{namespace}"):
		request.Subscription = r.PathValue("subscription")
		request.Namespace, err = namespaceOf(r)
	default:
		request.Namespace.Tenant = r.PathValue("tenant")
	}
	return request, err
}
