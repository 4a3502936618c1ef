package auth

import (
	"errors"
	"fmt"
	"net/http"
)

// Transport adds the credentials to the requests of base, which must verify the hosts of https:// URLs. It sends nothing, after
// a redirect either, unless isBroker knows the request's scheme://host:port. A refusal of the credentials becomes an error:
// passed on as 401, it would blame the user whose request the broker is serving.
func (c Client) Transport(base http.RoundTripper, isBroker func(origin string) bool) http.RoundTripper {
	return &transport{c, base, "broker", isBroker}
}

// WorkerTransport is Transport for the workers of functions. The one that is configured names the others in its redirects.
func (c Client) WorkerTransport(base http.RoundTripper) http.RoundTripper {
	return &transport{c, base, "worker", func(string) bool { return true }}
}

type transport struct {
	Client
	base     http.RoundTripper
	peer     string // what errors call the other side
	isBroker func(string) bool
}

func (t *transport) RoundTrip(r *http.Request) (*http.Response, error) {
	r = r.Clone(r.Context())
	if err := t.addCredentials(r); err != nil {
		if r.Body != nil {
			r.Body.Close()
		}
		return nil, err
	}
	resp, err := t.base.RoundTrip(r)
	if err != nil || resp.StatusCode != http.StatusUnauthorized && resp.StatusCode != http.StatusForbidden {
		return resp, err
	}
	resp.Body.Close()
	if t.method == "" {
		return nil, fmt.Errorf("that %s wants credentials of this broker: set brokerClientAuthenticationPlugin and "+
			"brokerClientAuthenticationParameters", t.peer)
	}
	if t.forget != nil {
		t.forget()
	}
	return nil, fmt.Errorf("that %s answers this broker with %d: brokerClientAuthenticationParameters must be valid credentials "+
		"of a role in superUserRoles", t.peer, resp.StatusCode)
}

func (t *transport) addCredentials(r *http.Request) error {
	if t.method == "" {
		return nil
	}
	if !t.isBroker(r.URL.Scheme + "://" + r.URL.Host) {
		return errors.New("no live broker of this cluster has that address, so it gets no credentials")
	}
	if err := t.SetHeaders(r); err != nil {
		return fmt.Errorf("brokerClientAuthenticationParameters: %w", err)
	}
	return nil
}

// SetHeaders adds the credentials to a request, whatever its host.
func (c Client) SetHeaders(r *http.Request) error {
	if c.method != "" {
		r.Header.Set(headerMethod, c.method)
	}
	if c.header != nil {
		header, err := c.header(r.Context())
		if err != nil {
			return err
		}
		r.Header.Set("Authorization", header)
	}
	return nil
}
