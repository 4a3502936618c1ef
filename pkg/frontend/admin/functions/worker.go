package functions

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strings"
)

// Errors of Worker.Forward.
var (
	ErrNoWorker    = errors.New("functions and connectors need a worker: set functionWorkerWebServiceURL")
	ErrUnreachable = errors.New("the worker of functions cannot be asked")
)

// Worker is how a broker reaches Pulsar's worker.
type Worker struct {
	URL    string       // without a slash at the end; empty: there is none
	Client *http.Client // adds the broker's credentials, and follows a worker's redirect to the one that runs an instance
	// AllowTenantCode lets others than superusers bring code. Code runs with the worker's role, which is a superuser.
	AllowTenantCode bool
}

// Forward repeats a request at the worker, and passes the answer on. The worker sees the broker's role, and nothing of the
// caller's credentials.
func (k Worker) Forward(w http.ResponseWriter, r *http.Request) error {
	if k.URL == "" {
		return ErrNoWorker
	}
	if err := checkPath(r.URL.EscapedPath()); err != nil {
		return err
	}
	ctx, cancel := withTransferTime(w, r)
	defer cancel()
	query := r.URL.Query()
	query.Del("token")
	query.Del("access_token")
	call, err := http.NewRequestWithContext(ctx, r.Method, k.URL+r.URL.EscapedPath(), nil)
	if err != nil {
		return err
	}
	call.URL.RawQuery = query.Encode()
	if r.ContentLength != 0 {
		call.Body, call.ContentLength = r.Body, r.ContentLength
	}
	copyHeaders(call.Header, r.Header, "Content-Type", "Accept")
	answer, err := k.Client.Do(call)
	if err != nil {
		return fmt.Errorf("%w: %w", ErrUnreachable, err)
	}
	defer answer.Body.Close()
	copyHeaders(w.Header(), answer.Header, "Content-Type", "Content-Length")
	w.Header().Set("Content-Security-Policy", "sandbox") // a function's output must not run as a page of the console's origin
	w.WriteHeader(answer.StatusCode)
	if _, err := io.Copy(w, answer.Body); err != nil {
		breakAnswer(w)
	}
	return nil
}

// checkPath refuses what the worker's server could take for another path than the one whose permission was checked.
func checkPath(escaped string) error {
	for part := range strings.SplitSeq(escaped, "/") {
		name, err := url.PathUnescape(part)
		if err != nil || name == "." || name == ".." || strings.ContainsAny(name, `/\;%`) {
			return fmt.Errorf(`%w: %.80q cannot be passed on to the worker: it is only dots, or has /, \, ; or %%`, ErrBadRequest, name)
		}
	}
	return nil
}

func copyHeaders(to, from http.Header, names ...string) {
	for _, name := range names {
		if values := from.Values(name); len(values) > 0 {
			to[name] = values
		}
	}
}
