package admin

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"maps"
	"net/http"
	"strings"
	"time"

	"geminga/pkg/broker/ownership"
	"geminga/pkg/sys/textfile"
)

// headerForward asks a broker to call the owner itself instead of redirecting. It is for callers that reach only one broker, such
// as a page in a browser.
const headerForward = "Geminga-Forward"

func wantsForwarding(r *http.Request) bool {
	return strings.EqualFold(r.Header.Get(headerForward), "true")
}

type bodyKey struct{}

// withBody keeps the body for forward, since a handler may have read it before it learns that the topic is elsewhere.
func withBody(r *http.Request, body *textfile.Body) *http.Request {
	r = r.WithContext(context.WithValue(r.Context(), bodyKey{}, body))
	r.Body = body
	return r
}

// forward repeats a request at the owner, and passes the answer on. The caller's permission has been checked here; the owner sees
// this broker's role, as it does for the partitions of a topic. So a caller with a certificate is served too, and no caller's
// token travels between brokers.
func (f *forwarder) forward(w http.ResponseWriter, r *http.Request, at ownership.Location) error {
	webURL, err := f.peerURL(at)
	if err != nil {
		return err
	}
	body, err := r.Context().Value(bodyKey{}).(*textfile.Body).All()
	if err != nil {
		return err
	}
	call, err := http.NewRequestWithContext(r.Context(), r.Method, webURL+r.URL.EscapedPath()+"?"+queryAt(r, at),
		bytes.NewReader(body))
	if err != nil {
		return err
	}
	if listener := f.listener(r); listener != "" && strings.HasPrefix(r.URL.Path, "/lookup/") {
		call.Header.Set(headerListener, listener)
	}
	answer, err := f.client.Do(call)
	if err != nil {
		return &peerError{http.StatusServiceUnavailable, fmt.Sprintf("the owner at %s does not answer: %v", webURL, err)}
	}
	defer answer.Body.Close()
	maps.Copy(w.Header(), answer.Header)
	w.WriteHeader(answer.StatusCode)
	if _, err := io.Copy(w, answer.Body); err != nil {
		// This breaks the connection. Else the caller would take a part of the answer for all of it.
		_ = http.NewResponseController(w).SetWriteDeadline(time.Unix(1, 0))
	}
	return nil
}
