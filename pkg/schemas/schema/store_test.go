package schema

import (
	"runtime"
	"sync"
	"testing"

	"geminga/pkg/storage/metadata"
)

var topic = ID{"public", "default", "users"}

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// testStore is the metadata machine with counters.
type testStore struct {
	mu      sync.Mutex
	machine *metadata.Machine
	cost
}

type cost struct{ reads, bytesRead, commits int }

func newStore() *testStore { return &testStore{machine: metadata.NewMachine()} }

// enter lets other goroutines come between any two calls.
func (s *testStore) enter() {
	runtime.Gosched()
	s.mu.Lock()
}

func (s *testStore) Get(key string, done func(metadata.Item, error)) {
	s.enter()
	defer s.mu.Unlock()
	item, _ := s.machine.Get(key)
	s.reads++
	s.bytesRead += len(item.Value)
	done(item, nil)
}

func (s *testStore) List(prefix string, done func([]metadata.Item, error)) {
	s.enter()
	defer s.mu.Unlock()
	items, _ := s.machine.List(prefix, "", 0)
	s.reads += 1 + len(items)
	done(items, nil)
}

func (s *testStore) Commit(txn metadata.Txn, done func(metadata.Outcome, error)) {
	s.enter()
	defer s.mu.Unlock()
	s.commits++
	outcome, _ := s.machine.Apply(txn)
	done(outcome, nil)
}
