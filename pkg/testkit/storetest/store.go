package storetest

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"geminga/pkg/backups/objectstore"
)

// Fault is what the store does with a request.
type Fault int

// The faults.
const (
	Works       Fault = iota
	Refuses           // as with a 403, or a full disk
	LosesAnswer       // a put or a delete acts, and then fails
	WrongBytes        // a put stores, and a get returns, one wrong bit
	Forgets           // a put succeeds and stores nothing
	Hangs             // until the caller gives up
)

// ErrFault is the error of a request that was told to fail.
var ErrFault = errors.New("403 AccessDenied: the test's store refuses")

// Store implements objectstore.Store. Its zero value is empty and works.
type Store struct {
	mu       sync.Mutex
	objects  map[string][]byte
	fault    func(operation, key string) Fault
	delay    time.Duration
	gate     <-chan struct{}
	requests map[string]int
}

// SetFaults has decide choose the fault of each request. The operations are put, get, list and delete. Nil ends all faults.
func (s *Store) SetFaults(decide func(operation, key string) Fault) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.fault = decide
}

// Always gives every request the same fault.
func (s *Store) Always(f Fault) { s.SetFaults(func(string, string) Fault { return f }) }

// SetDelay sets the time to the first byte of every answer.
func (s *Store) SetDelay(d time.Duration) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.delay = d
}

// SetGate makes requests wait until a channel is closed.
func (s *Store) SetGate(gate <-chan struct{}) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.gate = gate
}

// Requests returns how often an operation was asked for.
func (s *Store) Requests(operation string) int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.requests[operation]
}

// Keys returns the keys below a prefix, sorted.
func (s *Store) Keys(prefix string) []string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.DeleteFunc(slices.Sorted(maps.Keys(s.objects)), func(key string) bool { return !strings.HasPrefix(key, prefix) })
}

// Damage flips a bit in the last byte of a stored object.
func (s *Store) Damage(key string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.objects[key] = damaged(s.objects[key], 1)
}

func damaged(data []byte, bit byte) []byte {
	data = bytes.Clone(data)
	if len(data) > 0 {
		data[len(data)-1] ^= bit
	}
	return data
}

func (s *Store) begin(ctx context.Context, operation, key string) (Fault, error) {
	s.mu.Lock()
	if s.objects == nil {
		s.objects, s.requests = map[string][]byte{}, map[string]int{}
	}
	s.requests[operation]++
	fault, delay, gate := Works, s.delay, s.gate
	if s.fault != nil {
		fault = s.fault(operation, key)
	}
	s.mu.Unlock()
	if fault == Hangs {
		<-ctx.Done()
	}
	if gate != nil {
		select {
		case <-gate:
		case <-ctx.Done():
		}
	}
	if delay > 0 {
		select {
		case <-time.After(delay):
		case <-ctx.Done():
		}
	}
	if fault == Refuses {
		return fault, ErrFault
	}
	return fault, ctx.Err()
}

func answer(f Fault) error {
	if f == LosesAnswer {
		return io.ErrUnexpectedEOF
	}
	return nil
}

// Put implements objectstore.Store.
func (s *Store) Put(ctx context.Context, key string, data []byte) error {
	fault, err := s.begin(ctx, "put", key)
	if err != nil || fault == Forgets {
		return err
	}
	if fault == WrongBytes {
		data = damaged(data, 1)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.objects[key] = bytes.Clone(data)
	return answer(fault)
}

// Get implements objectstore.Store.
func (s *Store) Get(ctx context.Context, key string, offset, length int64) (io.ReadCloser, error) {
	fault, err := s.begin(ctx, "get", key)
	if err != nil {
		return nil, err
	}
	s.mu.Lock()
	data, found := s.objects[key]
	s.mu.Unlock()
	if !found {
		return nil, fmt.Errorf("%w: %s", objectstore.ErrNotFound, key)
	}
	size := int64(len(data))
	if length > 0 {
		data = data[min(offset, size):min(offset+length, size)]
	}
	if fault == WrongBytes {
		data = damaged(data, 2) // which does not undo what a put has done
	}
	return io.NopCloser(bytes.NewReader(data)), answer(fault)
}

// List implements objectstore.Store.
func (s *Store) List(ctx context.Context, prefix string) (all []objectstore.Object, _ error) {
	fault, err := s.begin(ctx, "list", prefix)
	if err != nil {
		return nil, err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	for key, data := range s.objects {
		if strings.HasPrefix(key, prefix) {
			all = append(all, objectstore.Object{Key: key, Size: int64(len(data))})
		}
	}
	return all, answer(fault)
}

// Delete implements objectstore.Store.
func (s *Store) Delete(ctx context.Context, keys ...string) error {
	fault, err := s.begin(ctx, "delete", strings.Join(keys, " "))
	if err != nil {
		return err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, key := range keys {
		delete(s.objects, key)
	}
	return answer(fault)
}
