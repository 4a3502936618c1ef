package admin

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"regexp"
	"strings"
	"testing"

	"geminga/pkg/security/auth"
	"geminga/pkg/testkit/authtest"
)

func withHeaders(h http.Handler, method, path, body string, headers ...string) *httptest.ResponseRecorder {
	w, r := httptest.NewRecorder(), httptest.NewRequest(method, path, strings.NewReader(body))
	for i := 0; i < len(headers); i += 2 {
		r.Header.Set(headers[i], headers[i+1])
	}
	h.ServeHTTP(w, r)
	return w
}

func TestForwardingInsteadOfARedirect(t *testing.T) {
	p, h := newPlaced(t)
	owner := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		w.Header().Set("X-Pulsar-Sequence-Id", "7")
		w.WriteHeader(http.StatusConflict)
		fmt.Fprintf(w, "%s %s %s%s", r.Method, r.URL, body, r.Header.Get("Authorization"))
	}))
	defer owner.Close()
	p.other = owner.URL
	const root = "/admin/v2/persistent/public/default/"
	for _, c := range []struct{ method, path, body, query string }{
		{"GET", "there%2Fa%2Bb/stats?excludeConsumers=true", "", ""},
		{"PUT", "free", `{"read":"before the owner is known"}`, "?authoritative=true"},
		{"POST", "there/subscription/a%252Bb/resetcursor", `{"ledgerId":1,"entryId":2}`, "?"},
	} {
		w := withHeaders(h, c.method, root+c.path, c.body, headerForward, "true", "Authorization", "Bearer secret")
		want := c.method + " " + root + c.path + c.query + " " + c.body
		if w.Code != http.StatusConflict || w.Body.String() != want || w.Header().Get("X-Pulsar-Sequence-Id") != "7" {
			t.Errorf("%d %s %v\nwant %s", w.Code, w.Body, w.Header(), want)
		}
	}
	owner.Close()
	if w := withHeaders(h, "GET", root+"there/stats", "", headerForward, "true"); w.Code != 503 ||
		!strings.Contains(w.Body.String(), owner.URL) {
		t.Errorf("the owner is gone: %d %s", w.Code, w.Body)
	}
}

func TestAnAnswerThatBreaksOffIsNotPassedOnAsWhole(t *testing.T) {
	p, h := newPlaced(t)
	owner := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		_, _ = w.Write(make([]byte, 64<<10))
		panic(http.ErrAbortHandler)
	}))
	defer owner.Close()
	p.other = owner.URL
	server := httptest.NewServer(h)
	defer server.Close()
	r, _ := http.NewRequestWithContext(t.Context(), "GET",
		server.URL+"/admin/v2/persistent/public/default/there/ledger/1/entry/2", nil)
	r.Header.Set(headerForward, "true")
	if answer, err := server.Client().Do(r); err == nil {
		defer answer.Body.Close()
		if body, err := io.ReadAll(answer.Body); err == nil {
			t.Errorf("%d with %d bytes", answer.StatusCode, len(body))
		}
	}
}

func TestNoForeignPageChangesAnything(t *testing.T) {
	g := newGuardedPort(t)
	values := regexp.MustCompile(`\{\w+\}|\*`)
	if w := withHeaders(g.h, "GET", pathAdmin+"/persistent/acme/n/new/partitions?checkAllowAutoCreation=true", "",
		"Authorization", "Bearer root", "Sec-Fetch-Site", "cross-site"); w.Code != http.StatusForbidden {
		t.Errorf("an image that creates a topic: %d %s", w.Code, w.Body)
	}
	for _, s := range allRoutes() {
		for _, r := range s.routes {
			path := values.ReplaceAllString(strings.Replace(r.path, anyDomain, "persistent", 1), "1")
			w := withHeaders(g.h, strings.Replace(r.method, "*", "POST", 1), path, "", "Authorization", "Bearer root",
				"Content-Type", "text/plain", "Sec-Fetch-Site", "cross-site", "Origin", "https://example.org")
			changes := r.method != "GET" || strings.Contains(path, "/position/") || strings.HasSuffix(path, "-check")
			refused := w.Code == http.StatusForbidden && strings.Contains(w.Body.String(), "webServiceTrustedOrigins")
			if refused != changes {
				t.Errorf("%s %s: %d %s", r.method, r.path, w.Code, w.Body)
			}
		}
	}
}

func TestRebindingReadsNothing(t *testing.T) {
	_, h := newPlaced(t)
	server := httptest.NewServer(h)
	defer server.Close()
	for host, want := range map[string]int{"localhost": 200, "rebound.example.org": 403} {
		r, _ := http.NewRequestWithContext(t.Context(), "GET", server.URL+"/admin/v2/tenants", nil)
		r.Host, r.Header = host, http.Header{"User-Agent": {"Mozilla/5.0"}, "Accept-Language": {"en"}}
		answer, err := server.Client().Do(r)
		if err != nil {
			t.Fatal(err)
		}
		answer.Body.Close()
		if answer.StatusCode != want {
			t.Errorf("%s: %d", host, answer.StatusCode)
		}
	}
}

func TestSession(t *testing.T) {
	g := newGuardedPort(t)
	for role, want := range map[string]string{
		"nobody":   `{"standalone":false,"webSocket":false,"authentication":{"enabled":true,"methods":["token"]},"authorization":true,"authenticated":false,"reason":`,
		"consumer": `"authenticated":true,"role":"consumer","method":"token","superuser":false}`,
		"root":     `"superuser":true}`,
	} {
		if w := g.call(role, "GET", pathSession, ""); w.Code != 200 || !strings.Contains(w.Body.String(), want) {
			t.Errorf("%s: %d %s", role, w.Code, w.Body)
		}
	}
}

type passwords struct{ authtest.RoleAsToken }

func (passwords) Method() string { return auth.MethodBasic }

func TestTheConsoleGetsNoBasicChallenge(t *testing.T) {
	o := brokerOptions(&keeper{})
	o.Authenticator, _ = auth.New(auth.Options{Providers: []auth.Provider{passwords{}}})
	h := newHandler(t, o)
	for forward, want := range map[string]string{"": `Basic realm="pulsar"`, "true": "Bearer"} {
		w := withHeaders(h, "GET", "/admin/v2/tenants", "", headerForward, forward)
		if got := strings.Join(w.Header().Values("WWW-Authenticate"), ","); w.Code != 401 || got != want {
			t.Errorf("%s %q: %d %s", headerForward, forward, w.Code, got)
		}
	}
}

func TestMounts(t *testing.T) {
	o := brokerOptions(&keeper{})
	teapot := http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusTeapot) })
	o.Mounts = []Mount{{"/", teapot}, {"/pages/", teapot}, {"/icon", teapot}}
	h := newHandler(t, o)
	for path, want := range map[string]int{"/": 418, "/pages/a/b": 418, "/icon": 418, "/icons": 404, "/healthz": 200} {
		if code, _ := do(h, "GET", path, ""); code != want {
			t.Errorf("%s: %d", path, code)
		}
	}
}
