package origin

import (
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"slices"
	"strings"
)

// ErrForeign is wrapped by every refusal.
var ErrForeign = errors.New("refused for a page of another origin")

// Guard knows the trusted origins. A nil Guard trusts no other origin.
type Guard struct {
	protection http.CrossOriginProtection
	hosts      []string // the names under which a browser may reach a port on loopback
}

// New returns a guard that trusts origins such as https://app.example.com. ownHosts are the names of this server.
func New(trusted []string, ownHosts ...string) (*Guard, error) {
	g := &Guard{}
	for _, host := range ownHosts {
		g.hosts = append(g.hosts, hostName(host))
	}
	for _, text := range trusted {
		u, err := url.Parse(strings.ToLower(strings.TrimSuffix(text, "/")))
		if err != nil || u.Hostname() == "" || u.User != nil || strings.Contains(u.Host, "*") {
			return nil, notAnOrigin(text)
		}
		// Browsers leave the default port out.
		u.Host = strings.TrimSuffix(u.Host, map[string]string{"http": ":80", "https": ":443"}[u.Scheme])
		if g.protection.AddTrustedOrigin(u.String()) != nil {
			return nil, notAnOrigin(text)
		}
		g.hosts = append(g.hosts, hostName(u.Host))
	}
	return g, nil
}

func notAnOrigin(text string) error {
	return fmt.Errorf("%.200q is not an origin such as https://app.example.com or http://localhost:3000", text)
}

// Check refuses a request of a foreign page, whatever its method. A browser does not always name the page of a GET: see CheckGet.
func (g *Guard) Check(r *http.Request) error {
	if g == nil {
		g = &Guard{}
	}
	if err := g.CheckHost(r); err != nil {
		return err
	}
	asPost := *r
	asPost.Method = http.MethodPost
	if g.protection.Check(&asPost) == nil {
		return nil
	}
	if page := r.Header.Get("Origin"); page != "" {
		return fmt.Errorf("%w: %.200q is not in webServiceTrustedOrigins", ErrForeign, page)
	}
	return ErrForeign
}

// CheckGet is Check for a GET that changes something. Over plain HTTP to another machine, browsers say nothing of the page that
// loads an image or follows a link, so such a request of a browser is refused too.
func (g *Guard) CheckGet(r *http.Request) error {
	if isBrowser(r) && r.Header.Get("Origin") == "" && r.Header.Get("Sec-Fetch-Site") == "" {
		return fmt.Errorf("%w: this request changes something, and the browser does not say which page has made it", ErrForeign)
	}
	return g.Check(r)
}

// CheckHost refuses only DNS rebinding. It is enough for a GET that changes nothing, since browsers hide its answer from foreign
// pages.
func (g *Guard) CheckHost(r *http.Request) error {
	local, _ := r.Context().Value(http.LocalAddrContextKey).(*net.TCPAddr)
	if r.TLS != nil || local == nil || !local.IP.IsLoopback() || !isBrowser(r) {
		return nil
	}
	host := hostName(r.Host)
	if _, err := netip.ParseAddr(host); err == nil || !strings.Contains(host, ".") || strings.HasSuffix(host, ".localhost") ||
		g != nil && slices.Contains(g.hosts, host) {
		return nil
	}
	return fmt.Errorf("%w: the browser has reached this machine's loopback as %.200q; use localhost, or add the address to "+
		"webServiceTrustedOrigins", ErrForeign, r.Host)
}

// isBrowser does not go by the user agent alone, because PowerShell calls itself Mozilla too.
func isBrowser(r *http.Request) bool {
	_, hasLanguages := r.Header["Accept-Language"]
	return r.Header.Get("Sec-Fetch-Site") != "" ||
		hasLanguages && (r.Header.Get("Origin") != "" || strings.HasPrefix(r.UserAgent(), "Mozilla/"))
}

func hostName(hostPort string) string {
	return strings.TrimSuffix(strings.ToLower((&url.URL{Host: hostPort}).Hostname()), ".")
}
