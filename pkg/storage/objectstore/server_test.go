package objectstore

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
)

var testKey = Credentials{KeyID: "tester", Secret: "hush"}

// server is a mock of S3 on loopback, which records the requests.
type server struct {
	url string

	mu       sync.Mutex
	requests []*http.Request
}

// newServer answers with success wherever handle writes nothing. handle may be nil.
func newServer(t *testing.T, handle http.HandlerFunc) *server {
	s := &server{}
	listener := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		_, _ = io.Copy(io.Discard, r.Body)
		s.mu.Lock()
		s.requests = append(s.requests, r)
		s.mu.Unlock()
		answer := httptest.NewRecorder()
		if handle != nil {
			handle(answer, r)
		}
		if answer.Code == http.StatusOK && answer.Body.Len() == 0 {
			succeed(answer, r)
		}
		w.Header().Set("Last-Modified", "Mon, 02 Jan 2006 15:04:05 GMT")
		for name, values := range answer.Header() {
			w.Header()[name] = values
		}
		w.WriteHeader(answer.Code)
		_, _ = answer.Body.WriteTo(w)
	}))
	t.Cleanup(listener.Close)
	s.url = listener.URL
	return s
}

func succeed(w http.ResponseWriter, r *http.Request) {
	query := r.URL.Query()
	switch {
	case r.Method == http.MethodDelete:
		w.WriteHeader(http.StatusNoContent)
	case query.Has("delete"):
		fmt.Fprint(w, "<DeleteResult/>")
	case query.Has("location"):
		fmt.Fprint(w, "<LocationConstraint/>")
	case query.Has("versioning"):
		fmt.Fprint(w, "<VersioningConfiguration/>")
	case query.Has("list-type"):
		fmt.Fprint(w, "<ListBucketResult/>")
	}
}

func refuse(w http.ResponseWriter, status int, code string, more ...string) {
	w.WriteHeader(status)
	fmt.Fprintf(w, "<Error><Code>%s</Code>%s</Error>", code, strings.Join(more, ""))
}

// open returns a bucket of the server. The parameters begin with &.
func (s *server) open(t *testing.T, parameters string, c Credentials) Store {
	t.Helper()
	address, err := ParseAddress("s3://bucket/prefix?endpoint=" + s.url + parameters)
	if err != nil {
		t.Fatal(err)
	}
	store, err := Open(address, c)
	if err != nil {
		t.Fatal(err)
	}
	return store
}
