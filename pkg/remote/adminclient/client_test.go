package adminclient

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"geminga/pkg/messaging/naming"
)

// broker notes the requests that it gets.
type broker struct {
	*httptest.Server
	requests atomic.Int32
	last     atomic.Value
}

func serve(t *testing.T, secure bool, answer http.HandlerFunc) *broker {
	b := &broker{}
	b.Server = httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		b.requests.Add(1)
		b.last.Store(fmt.Sprint(r.Method, " ", r.RequestURI, " ", r.Header.Get("Authorization"), " ", string(body)))
		answer(w, r)
	}))
	t.Cleanup(b.Close)
	if secure {
		b.StartTLS()
	} else {
		b.Start()
	}
	return b
}

func answer(status int, body string) http.HandlerFunc {
	return func(w http.ResponseWriter, _ *http.Request) {
		w.WriteHeader(status)
		io.WriteString(w, body)
	}
}

// redirect names the other broker by another host, to which net/http would send no credentials.
func redirect(status int, to *broker) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Location", strings.Replace(to.URL, "127.0.0.1", "localhost", 1)+r.RequestURI)
		w.WriteHeader(status)
	}
}

func clientOf(t *testing.T, brokers ...*broker) *Client {
	o := Options{
		TLS: &tls.Config{RootCAs: x509.NewCertPool(), ServerName: "127.0.0.1"}, Authorization: func() (string, error) {
			return "Bearer t", nil
		},
	}
	for _, b := range brokers {
		o.URLs = append(o.URLs, b.URL)
		if b.TLS != nil {
			o.TLS.RootCAs.AddCert(b.Certificate())
		}
	}
	c := New(o)
	t.Cleanup(c.Close)
	return c
}

var topic, _ = naming.ParseTopicName("a+b c")

func TestARedirectKeepsMethodBodyAndCredentials(t *testing.T) {
	for _, secure := range []bool{false, true} {
		owner := serve(t, secure, answer(204, ""))
		err := clientOf(t, serve(t, secure, redirect(307, owner))).CreateSubscription(t.Context(), topic, "s+", Earliest)
		const want = `PUT /admin/v2/persistent/public/default/a%2Bb%20c/subscription/s%252B Bearer t {"ledgerId":-1,"entryId":-1,"batchIndex":-1}`
		if got := owner.last.Load(); err != nil || got != want {
			t.Errorf("the owner got %v: %v", got, err)
		}
	}
}

func TestRedirectsThatAreNotFollowed(t *testing.T) {
	plain := serve(t, false, answer(200, ""))
	for first, want := range map[*broker]error{
		serve(t, true, redirect(307, plain)): ErrDowngrade, serve(t, false, redirect(302, plain)): ErrBadAnswer,
	} {
		err := clientOf(t, first).DeleteTopic(t.Context(), Topic{Name: topic}, false)
		if !errors.Is(err, want) || plain.requests.Load() > 0 {
			t.Errorf("got %v, want %v; %d requests were passed on", err, want, plain.requests.Load())
		}
	}
}

func TestOnlyWhatCannotActTwiceIsRepeated(t *testing.T) {
	var busy atomic.Int32
	b := serve(t, false, func(w http.ResponseWriter, r *http.Request) {
		if r.Method != http.MethodHead && busy.Add(-1) >= 0 {
			answer(503, `{"reason":"moving"}`)(w, r)
		}
	})
	gone := serve(t, false, answer(500, ""))
	gone.Close()
	c := clientOf(t, gone, b)
	busy.Store(1)
	if err := c.Skip(t.Context(), topic, "s", 1); StatusOf(err) != 503 || err.Error() != "moving" || b.requests.Load() != 2 { // with the probe
		t.Errorf("a skip: %v, after %d requests", err, b.requests.Load())
	}
	busy.Store(1)
	if _, err := c.Tenants(t.Context()); err != nil {
		t.Errorf("a list: %v", err)
	}
	if _, err := clientOf(t, gone).Tenants(t.Context()); !errors.Is(err, ErrUnreachable) {
		t.Errorf("without a broker: %v", err)
	}
}

func TestAnswersOfOtherServers(t *testing.T) {
	if _, err := clientOf(t, serve(t, false, answer(401, "<html>…</html>"))).Tenants(t.Context()); StatusOf(err) != 401 ||
		err.Error() != "401 Unauthorized" {
		t.Errorf("a page of HTML: %v", err)
	}
	if _, err := clientOf(t, serve(t, false, answer(200, "<html>"))).Tenants(t.Context()); !errors.Is(err, ErrBadAnswer) {
		t.Errorf("no JSON: %v", err)
	}
}

func TestARateLimitIsWaitedOut(t *testing.T) {
	var refusals atomic.Int32
	b := serve(t, false, func(w http.ResponseWriter, r *http.Request) {
		if refusals.Add(-1) >= 0 {
			answer(429, "")(w, r)
		}
	})
	refusals.Store(2)
	if err := clientOf(t, b).Skip(t.Context(), topic, "s", 1); err != nil || b.requests.Load() != 3 {
		t.Errorf("%v, after %d requests", err, b.requests.Load())
	}
	refusals.Store(1000)
	impatient := New(Options{URLs: []string{b.URL}, Timeout: 50 * time.Millisecond})
	if _, err := impatient.Tenants(t.Context()); err == nil {
		t.Error("the timeout does not end the call")
	}
	told := refusal(&http.Response{StatusCode: 429, Header: http.Header{"Retry-After": {"7"}}}, nil)
	if pause := pauseAfter(told, 0); pause < 7*time.Second || pause > 9*time.Second {
		t.Error("Retry-After: 7 gives a pause of", pause)
	}
}

func TestAnIdempotentClientOutlastsARestart(t *testing.T) {
	for name, fail := range map[string]http.HandlerFunc{
		"500": answer(500, ""), "502": answer(502, ""), "503": answer(503, ""), "504": answer(504, ""),
		"no answer": func(w http.ResponseWriter, _ *http.Request) {
			conn, _, _ := http.NewResponseController(w).Hijack()
			conn.Close()
		},
	} {
		var requests atomic.Int32
		b := serve(t, false, func(w http.ResponseWriter, r *http.Request) {
			if requests.Add(1) == 2 {
				fail(w, r)
			}
		})
		c := New(Options{URLs: []string{b.URL}, Idempotent: true})
		for range 2 {
			if err := c.UnloadTopic(t.Context(), topic); err != nil {
				t.Errorf("%s: %v", name, err)
			}
		}
		c.Close()
	}
}

func TestSchemaRoutesAreEncodedAsTheBrokerDecodesThem(t *testing.T) {
	for status, decodings := range map[int]int{http.StatusOK: 1, http.StatusNotFound: 2} {
		b := serve(t, false, func(w http.ResponseWriter, r *http.Request) {
			if strings.HasSuffix(r.URL.Path, "/session") {
				w.WriteHeader(status)
				return
			}
			name := strings.Split(r.RequestURI, "/")[6]
			for range decodings {
				name, _ = url.QueryUnescape(name)
			}
			fmt.Fprintf(w, `{"data":%q}`, name)
		})
		c := clientOf(t, b)
		for _, name := range []string{"plain", "a+b", "50%off", "a b", "a%20b", "a%2Fb", "ä?#"} {
			if s, err := c.Schema(t.Context(), topic.WithLocal(name), 0); err != nil || s.Data != name {
				t.Errorf("a broker that decodes %d times reads %q as %q: %v", decodings, name, s.Data, err)
			}
		}
	}
}

func TestACursorKnowsWhatIsAcknowledgedBehindItsPosition(t *testing.T) {
	c, err := parseCursor("3:0", "[(3:1..3:3],(3:5..3:6],(4:-1..4:0]]")
	var got []string
	for _, p := range []Position{{3, 0, 0}, {3, 1, 0}, {3, 2, 0}, {3, 3, 0}, {3, 4, 0}, {3, 5, 0}, {3, 6, 0}, {3, 7, 0}, {4, 0, 0},
		{4, 1, 0}} {
		if c.HasAcknowledged(p) {
			got = append(got, p.String())
		}
	}
	if want := "3:0 3:2 3:3 3:6 4:0"; err != nil || strings.Join(got, " ") != want {
		t.Errorf("%v: %v, want %s", got, err, want)
	}
}
