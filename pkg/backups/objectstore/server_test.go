package objectstore

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
)

var testKey = Credentials{KeyID: "tester", Secret: "hush"}

// server is a mock of S3, and of every other host. It takes the place of the network, so no request leaves the process.
type server struct {
	handle http.HandlerFunc // the answer is a success wherever this writes nothing

	mu       sync.Mutex
	requests []*http.Request
}

func newServer(handle http.HandlerFunc) *server { return &server{handle: handle} }

func (s *server) RoundTrip(r *http.Request) (*http.Response, error) {
	if r.Body != nil {
		_, _ = io.Copy(io.Discard, r.Body)
	}
	s.mu.Lock()
	s.requests = append(s.requests, r)
	s.mu.Unlock()
	answer := httptest.NewRecorder()
	answer.Header().Set("Last-Modified", "Mon, 02 Jan 2006 15:04:05 GMT")
	if s.handle != nil {
		s.handle(answer, r)
	}
	if answer.Code == http.StatusOK && answer.Body.Len() == 0 {
		succeed(answer, r)
	}
	if err := r.Context().Err(); err != nil {
		return nil, err
	}
	return answer.Result(), nil
}

// taken returns the requests since the last call.
func (s *server) taken() []*http.Request {
	s.mu.Lock()
	defer s.mu.Unlock()
	requests := s.requests
	s.requests = nil
	return requests
}

// signer returns the access key and the region of a request's signature, or empty strings.
func signer(r *http.Request) (keyID, region string) {
	_, scope, _ := strings.Cut(r.Header.Get("Authorization"), "Credential=")
	if parts := strings.Split(scope, "/"); len(parts) > 2 {
		return parts[0], parts[2]
	}
	return "", ""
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

// open returns a bucket. Unless the parameters name an endpoint, it has one that is not Amazon's.
func (s *server) open(t *testing.T, parameters string, c Credentials) Store {
	t.Helper()
	address, err := ParseAddress("s3://bucket/prefix?" + parameters + "&endpoint=https://store.test")
	if err != nil {
		t.Fatal(err)
	}
	store, err := openS3(address, c, s)
	if err != nil {
		t.Fatal(err)
	}
	return store
}

// everyCall are the calls of a Store.
var everyCall = map[string]func(context.Context, Store) error{
	"put":    func(ctx context.Context, s Store) error { return s.Put(ctx, "a/b", []byte("data")) },
	"delete": func(ctx context.Context, s Store) error { return s.Delete(ctx, "a/b") },
	"get": func(ctx context.Context, s Store) error {
		_, err := ReadAll(ctx, s, "a/b")
		return err
	},
	"list": func(ctx context.Context, s Store) error {
		_, err := s.List(ctx, "a/")
		return err
	},
}

func wantError(t *testing.T, err error, parts ...string) {
	t.Helper()
	for _, part := range parts {
		if err == nil || !strings.Contains(err.Error(), part) || strings.Contains(err.Error(), "hush") {
			t.Errorf("the error is %v; it should say %q, and no secret", err, part)
		}
	}
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
