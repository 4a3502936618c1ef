package adminclient

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"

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
	if t.Cleanup(b.Close); secure {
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
	o := Options{TLS: &tls.Config{RootCAs: x509.NewCertPool(), ServerName: "127.0.0.1"}, Authorization: func() (string, error) { return "Bearer t", nil }}
	for _, b := range brokers {
		if o.URLs = append(o.URLs, b.URL); b.TLS != nil {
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
	for first, want := range map[*broker]error{serve(t, true, redirect(307, plain)): ErrDowngrade, serve(t, false, redirect(302, plain)): ErrBadAnswer} {
		if err := clientOf(t, first).DeleteTopic(t.Context(), Topic{Name: topic}, false); !errors.Is(err, want) || plain.requests.Load() > 0 {
			t.Errorf("got %v, want %v; %d requests were passed on", err, want, plain.requests.Load())
		}
	}
}

func TestOnlyWhatCannotActTwiceIsRepeated(t *testing.T) {
	var busy atomic.Int32
	b := serve(t, false, func(w http.ResponseWriter, r *http.Request) {
		if busy.Add(-1) >= 0 {
			answer(503, `{"reason":"moving"}`)(w, r)
		}
	})
	gone := serve(t, false, answer(500, ""))
	gone.Close()
	c := clientOf(t, gone, b)
	busy.Store(1)
	if err := c.Skip(t.Context(), topic, "s", 1); StatusOf(err) != 503 || err.Error() != "moving" || b.requests.Load() != 1 {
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
	if _, err := clientOf(t, serve(t, false, answer(401, "<html>…</html>"))).Tenants(t.Context()); StatusOf(err) != 401 || err.Error() != "401 Unauthorized" {
		t.Errorf("a page of HTML: %v", err)
	}
	if _, err := clientOf(t, serve(t, false, answer(200, "<html>"))).Tenants(t.Context()); !errors.Is(err, ErrBadAnswer) {
		t.Errorf("no JSON: %v", err)
	}
}
