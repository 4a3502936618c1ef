package origin

import (
	"context"
	"errors"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
)

const browser = "User-Agent: Mozilla/5.0|Accept-Language: en|"

// request makes a GET that has reached the local address under a host name, with headers separated by |.
func request(local, host, headers string) *http.Request {
	ctx := context.WithValue(context.Background(), http.LocalAddrContextKey, &net.TCPAddr{IP: net.ParseIP(local)})
	r := httptest.NewRequestWithContext(ctx, http.MethodGet, "http://"+host+"/", nil)
	for line := range strings.SplitSeq(headers, "|") {
		if name, value, ok := strings.Cut(line, ": "); ok {
			r.Header.Set(name, value)
		}
	}
	return r
}

func TestWhoIsRefused(t *testing.T) {
	g, err := New([]string{"HTTPS://App.example.com:443/", "http://proxy.example.com:81"}, "broker.example.com")
	if err != nil {
		t.Fatal(err)
	}
	const loopback, network = "127.0.0.1", "192.0.2.7"
	for _, c := range []struct{ what, local, host, headers, refusedBy string }{
		{"curl", loopback, "any.example.org:8080", "", ""},
		{"PowerShell", loopback, "any.example.org", "User-Agent: Mozilla/5.0 PowerShell/7", ""},
		{"Node's fetch", loopback, "any.example.org", "User-Agent: node|Accept-Language: *|Sec-Fetch-Mode: cors", ""},
		{"a WebSocket library that names the server as its origin", loopback, "any.example.org", "Origin: http://any.example.org", ""},
		{"the console", loopback, "localhost:8080", browser + "Sec-Fetch-Site: same-origin", ""},
		{"the console by address", "::1", "[::1]:8080", browser + "Sec-Fetch-Site: same-origin", ""},
		{"the address bar", loopback, "localhost:8080", browser + "Sec-Fetch-Site: none", ""},
		{"the console over plain HTTP", network, "b.example.org", browser + "Origin: http://b.example.org", ""},
		{"the broker's own name", loopback, "Broker.example.com.:8080", browser + "Origin: http://Broker.example.com.:8080", ""},
		{"a trusted proxy on this machine", loopback, "proxy.example.com:81", browser + "Origin: http://proxy.example.com:81", ""},
		{"a trusted page", loopback, "localhost", browser + "Sec-Fetch-Site: cross-site|Origin: https://app.example.com", ""},
		{"a foreign page", loopback, "localhost", browser + "Sec-Fetch-Site: cross-site|Origin: https://example.org", "Check CheckGet"},
		{
			"another port", loopback, "localhost:8080",
			browser + "Sec-Fetch-Site: same-site|Origin: http://localhost:3000", "Check CheckGet",
		},
		{"a sandboxed page", network, "b", browser + "Origin: null", "Check CheckGet"},
		{"an image", loopback, "localhost", browser + "Sec-Fetch-Site: cross-site", "Check CheckGet"},
		{"an image over plain HTTP", network, "b", browser, "CheckGet"},
		{
			"rebinding, a POST", loopback, "example.org:8080", "Accept-Language: en|Origin: http://example.org:8080",
			"Check CheckGet CheckHost",
		},
		{"rebinding, a GET", loopback, "localhost.example.org:8080", browser, "Check CheckGet CheckHost"},
	} {
		r := request(c.local, c.host, c.headers)
		var refusedBy []string
		for i, err := range []error{g.Check(r), g.CheckGet(r), g.CheckHost(r)} {
			if errors.Is(err, ErrForeign) {
				refusedBy = append(refusedBy, []string{"Check", "CheckGet", "CheckHost"}[i])
			}
		}
		if got := strings.Join(refusedBy, " "); got != c.refusedBy {
			t.Errorf("%s is refused by %q, want %q", c.what, got, c.refusedBy)
		}
	}
	if err := (*Guard)(nil).Check(request(network, "b", "Origin: https://app.example.com")); err == nil {
		t.Error("a nil guard trusts another origin")
	}
}

func TestWhatIsNoOrigin(t *testing.T) {
	for _, text := range []string{
		"*", "example.com", "localhost:3000", "https://*.example.com", "https://example.com/app", "https://u@example.com", "null",
	} {
		if _, err := New([]string{text}); err == nil || !strings.Contains(err.Error(), text) {
			t.Errorf("%s: %v", text, err)
		}
	}
}
