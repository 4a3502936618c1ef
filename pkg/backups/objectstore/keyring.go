package objectstore

import (
	"context"
	"fmt"
	"net/http"
	"strings"
	"sync"
	"time"

	"github.com/minio/minio-go/v7/pkg/credentials"
)

const (
	// rereadAfter is the time until the sources are read again after a failure, or for a key that does not say when it expires.
	rereadAfter = time.Second
	// refreshWait is how long a refresh may delay requests that have a valid key. That key may just have been replaced.
	refreshWait = time.Second
	// refreshTime is less than the deadline of a request, so that the request fails with the cause.
	refreshTime = 15 * time.Second
)

// keyring holds the key of a bucket. It refreshes the key when four fifths of its life have passed. If that fails, it keeps the
// key until it expires.
type keyring struct {
	sources []source
	client  *http.Client

	mu         sync.Mutex
	key        credentials.Value
	from       string // the name of the key's source; empty if there is no key
	problem    error  // of the last refresh
	kept       bool   // the last refresh has not given this key
	refreshAt  time.Time
	refreshing chan struct{} // closed at the end of the refresh that runs; nil if none does
	began      time.Time
}

// prepare fails with the cause if there is no key to sign with. It succeeds without a key if no source has one and none has failed.
func (k *keyring) prepare(ctx context.Context) error {
	late := false
	if refreshed, until := k.refreshIfDue(); refreshed != nil {
		select {
		case <-refreshed:
		case <-time.After(time.Until(until)):
			late = true
		case <-ctx.Done():
			return fmt.Errorf("wait for credentials: %w", ctx.Err())
		}
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	switch {
	case k.valid():
		return nil
	case late:
		return fmt.Errorf("no credentials: one of these does not answer: %s", k.sourceNames())
	case k.from != "" && !k.kept: // during an outage, Amazon hands out expired keys and accepts them
		return nil
	case k.from != "":
		return fmt.Errorf("the credentials expired at %s and cannot be refreshed: %w",
			k.key.Expiration.UTC().Format(time.RFC3339), k.problem)
	case k.problem != nil:
		return fmt.Errorf("no credentials: %w", k.problem)
	}
	return nil
}

func (k *keyring) valid() bool {
	return k.from != "" && (k.key.Expiration.IsZero() || time.Now().Before(k.key.Expiration))
}

// refreshIfDue returns the end of the refresh that runs, if one does, and until when to wait for it.
func (k *keyring) refreshIfDue() (refreshed <-chan struct{}, until time.Time) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if now := time.Now(); k.refreshing == nil && !now.Before(k.refreshAt) {
		k.refreshing, k.began = make(chan struct{}), now
		go k.refresh()
	}
	if k.valid() {
		return k.refreshing, k.began.Add(refreshWait)
	}
	return k.refreshing, k.began.Add(refreshTime + refreshWait) // a file or a credential_process cannot be interrupted
}

func (k *keyring) refresh() {
	key, from, problem := k.readSources()
	k.mu.Lock()
	defer k.mu.Unlock()
	now := time.Now().Round(0) // a key expires by the wall clock, also while the machine is suspended
	if k.from != "" && from == "" && problem == nil {
		problem = fmt.Errorf("%s: the key is gone", k.from)
	}
	k.problem, k.refreshAt = problem, time.Now().Add(rereadAfter)
	k.kept = from == "" || problem != nil && from != k.from && k.valid() // a passing fault must not change who the broker is
	if !k.kept {
		k.key, k.from = key, from
		if key.Expiration.After(k.refreshAt) {
			k.refreshAt = now.Add(key.Expiration.Sub(now) / 5 * 4)
		}
	}
	close(k.refreshing)
	k.refreshing = nil
}

// readSources returns the first key, and what is wrong with the sources before it.
func (k *keyring) readSources() (_ credentials.Value, from string, problem error) {
	ctx, cancel := context.WithTimeout(context.Background(), refreshTime)
	defer cancel()
	for _, s := range k.sources {
		key, err := s.key(&credentials.CredContext{Client: k.client, Context: ctx})
		switch {
		case key.AccessKeyID != "":
			return key, s.name, problem
		case err != nil && problem != nil:
			problem = fmt.Errorf("%w; %w", problem, err)
		case err != nil:
			problem = err
		}
	}
	return credentials.Value{}, "", problem
}

func (k *keyring) sourceNames() string {
	var names []string
	for _, s := range k.sources {
		names = append(names, s.name)
	}
	return strings.Join(names, "; ")
}

// describe says how requests are signed, to explain a refusal.
func (k *keyring) describe() string {
	k.mu.Lock()
	defer k.mu.Unlock()
	switch {
	case k.from == "":
		return "the request was not signed, because no credentials were found in: " + k.sourceNames()
	case k.problem != nil:
		return fmt.Sprintf("signed with the key from %s; %v", k.from, k.problem)
	}
	return "signed with the key from " + k.from
}

func (k *keyring) lastProblem() error {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.problem
}

// RetrieveWithCredContext gives the library the key for one request. The library holds a lock meanwhile, and passes no deadline.
// So this does not wait for a refresh, as prepare has done before; it only starts one, for the later pages of a long listing.
func (k *keyring) RetrieveWithCredContext(*credentials.CredContext) (credentials.Value, error) {
	k.refreshIfDue()
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.from == "" {
		return credentials.Value{SignerType: credentials.SignatureAnonymous}, nil
	}
	return k.key, nil
}

// Retrieve implements credentials.Provider.
func (k *keyring) Retrieve() (credentials.Value, error) { return k.RetrieveWithCredContext(nil) }

// IsExpired keeps the library from caching the key.
func (k *keyring) IsExpired() bool { return true }
