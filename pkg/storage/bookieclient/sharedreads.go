package bookieclient

import (
	"sync"

	"geminga/pkg/storage/ledger"
)

type readKey struct {
	ref              ledger.Ref
	first, confirmed ledger.EntryID
	max              ledger.Limits
}

// sharedReads lets equal reads wait for one answer: after a change of owner, a topic's subscriptions often ask for the same
// entries.
type sharedReads struct {
	mu      sync.Mutex
	waiting map[readKey][]func([]ledger.Entry, error)
}

func (s *sharedReads) join(key readKey, done func([]ledger.Entry, error)) (first bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.waiting == nil {
		s.waiting = map[readKey][]func([]ledger.Entry, error){}
	}
	s.waiting[key] = append(s.waiting[key], done)
	return len(s.waiting[key]) == 1
}

func (s *sharedReads) answer(key readKey, entries []ledger.Entry, err error) {
	s.mu.Lock()
	all := s.waiting[key]
	delete(s.waiting, key)
	s.mu.Unlock()
	for _, done := range all[1:] {
		for _, e := range entries {
			e.Payload.Retain()
		}
		done(append([]ledger.Entry(nil), entries...), err)
	}
	all[0](entries, err)
}
