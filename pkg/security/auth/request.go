package auth

import (
	"errors"
	"net/http"
	"slices"
	"strings"
)

const (
	headerMethod   = "X-Pulsar-Auth-Method-Name"
	headerOriginal = "X-Original-Principal"
)

// Request authenticates an HTTP request. As in Pulsar, one that names its method must pass by that method, and any other
// that no provider accepts has the anonymous role, if there is one.
func (a *Authenticator) Request(r *http.Request) (Identity, error) {
	shown, method := credentialsOf(r), r.Header.Get(headerMethod)
	if method != "" {
		shown = slices.DeleteFunc(shown, func(c Credentials) bool { return c.Method != method })
	}
	id, err := a.verify(r.Context(), shown...)
	if err != nil {
		if method != "" || a.opts.AnonymousRole == "" || errors.Is(err, ErrUnavailable) {
			return Identity{}, err
		}
		id = a.anonymous()
	}
	// A proxy that passes on its client's Authorization header names the client as well.
	if original := r.Header.Get(headerOriginal); original != id.Role {
		id.Original = original
	}
	return a.checkProxy(id.From(r.RemoteAddr))
}

func credentialsOf(r *http.Request) (shown []Credentials) {
	if r.TLS != nil && len(r.TLS.VerifiedChains) > 0 {
		shown = append(shown, Credentials{Method: MethodTLS, Certificate: r.TLS.VerifiedChains[0][0]})
	}
	if user, password, ok := r.BasicAuth(); ok {
		shown = append(shown, Credentials{Method: MethodBasic, Data: user + ":" + password})
	}
	if scheme, token, _ := strings.Cut(r.Header.Get("Authorization"), " "); strings.EqualFold(scheme, "Bearer") {
		shown = append(shown, Credentials{Method: MethodToken, Data: token})
	}
	return shown
}

// Methods returns the names of the methods by which a client can authenticate, sorted.
func (a *Authenticator) Methods() (methods []string) {
	for _, p := range a.opts.Providers {
		methods = append(methods, p.Method())
	}
	if users := a.users.Load(); users != nil && users.HasUsers() {
		methods = append(methods, MethodBasic)
	}
	slices.Sort(methods)
	return slices.Compact(methods)
}

// Schemes returns the values of WWW-Authenticate for a request that is refused.
func (a *Authenticator) Schemes() (schemes []string) {
	for _, method := range a.Methods() {
		switch method {
		case MethodToken:
			schemes = append(schemes, "Bearer")
		case MethodBasic:
			schemes = append(schemes, `Basic realm="pulsar"`)
		}
	}
	slices.Sort(schemes)
	return slices.Compact(schemes)
}
