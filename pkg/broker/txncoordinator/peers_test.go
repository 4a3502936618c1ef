package txncoordinator

import (
	"context"
	"errors"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"geminga/pkg/transactions/txn"
	"geminga/pkg/transactions/txnstate"
)

// peerWith returns a function that ends a transaction in a group of another broker, which does that with end.
func peerWith(t *testing.T, end GroupEnder) (send func(group string, e txn.End) error, requests *atomic.Int64) {
	var other Service
	other.ServeGroups(end)
	requests = &atomic.Int64{}
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		requests.Add(1)
		r.Body = http.MaxBytesReader(w, r.Body, 64<<10) // as the admin API does
		if err := other.ServeCalls(w, r); err != nil {
			http.Error(w, err.Error(), http.StatusBadRequest)
		}
	}))
	t.Cleanup(server.Close)
	ps := &peers{life: t.Context(), client: server.Client()}
	ps.mu.queues = map[string]*queue{}
	return func(group string, e txn.End) error {
		c := &call{
			kind: endCall, participant: txnstate.Participant{Kind: txnstate.Group, Name: group}, id: e.ID,
			producer: e.Producer, commit: e.Commit,
		}
		_, err := ps.send(t.Context(), server.URL, c)
		return err
	}, requests
}

func TestEachCallGetsItsOwnAnswer(t *testing.T) {
	name := "\xff\xfe" + strings.Repeat("g", 1000)
	send, requests := peerWith(t, func(_ context.Context, group string, e txn.End) error {
		if group != name || e.Producer.ID != -int64(e.ID.Least) {
			t.Errorf("%.10q and %+v have arrived", group, e)
		}
		if !e.Commit {
			return errors.New(e.ID.String())
		}
		return nil
	})
	const calls = 1000
	var all sync.WaitGroup
	for n := range uint64(calls) {
		all.Go(func() {
			e := txn.End{ID: txn.ID{Most: 3, Least: n}, Producer: txn.Producer{Kafka: true, ID: -int64(n)}, Commit: n%2 == 0}
			if err := send(name, e); e.Commit != (err == nil) || err != nil && err.Error() != e.ID.String() {
				t.Errorf("%+v: %v", e, err)
			}
		})
	}
	all.Wait()
	if requests.Load() >= calls {
		t.Error("no two calls have shared a request")
	}
}

func TestSlowCallsDelayNoOther(t *testing.T) {
	var arrived, all sync.WaitGroup
	release := make(chan struct{})
	send, _ := peerWith(t, func(_ context.Context, group string, _ txn.End) error {
		if group == "slow" {
			arrived.Done()
			<-release
		}
		return nil
	})
	var quick sync.WaitGroup
	for range 5 * batchesInFlight {
		arrived.Add(1)
		for group, wait := range map[string]*sync.WaitGroup{"slow": &all, "quick": &quick} {
			wait.Go(func() {
				if err := send(group, txn.End{}); err != nil {
					t.Error(err)
				}
			})
		}
	}
	arrived.Wait()
	quick.Wait()
	close(release)
	all.Wait()
}

func TestBadCallsAreRefused(t *testing.T) {
	for _, body := range []string{"", "{}", `["!"]`, `[""]`, `["AgA="]`, `["fgAAAAAAAAAAAAAA"]`} {
		if _, err := readCalls(strings.NewReader(body)); !errors.Is(err, ErrBadCall) {
			t.Errorf("%s: %v", body, err)
		}
	}
}
