package admin

import (
	"net/http"
	"net/http/httptest"
	"testing"

	"geminga/pkg/messaging/naming"
)

// A broker calls another as a superuser and follows redirects, so the path must name the topic that was authorized.
func TestForwardedPathKeepsNamesOfDots(t *testing.T) {
	for _, text := range []string{"acme/shop/.", "acme/shop/..", "acme/../other", "../shop/orders", "a:b=c/shop/a.b"} {
		name, err := naming.ParseTopicName(text)
		if err != nil {
			t.Fatal(err)
		}
		var got naming.TopicName
		serve := func(_ http.ResponseWriter, r *http.Request) { got, err = topicOf(r) }
		rt := newRouter([]section{
			{routes: []route{{method: "PUT", path: pathSubscription, serve: serve}, {method: "PUT", path: pathTopic, serve: serve}}},
		})
		w, r := httptest.NewRecorder(), httptest.NewRequestWithContext(t.Context(), http.MethodPut,
			topicPath(name)+subscriptionPath("s"), nil)
		normalize(r.URL)
		rt.serve(w, r)
		if err != nil || got != name {
			t.Errorf("%s arrives as %s, error %v, redirect to %q", name, got, err, w.Header().Get("Location"))
		}
	}
}
