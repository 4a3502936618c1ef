package keyshared

import (
	"geminga/pkg/sys/invariant"
)

// Key_Shared looks up the hash of every message several times, and its position if it has to wait. With maps of tens of
// thousands of elements, cache misses make that a quarter of the subscription's cost. Hashes are few and positions are close
// together, so both are kept in pages.

// State is the state of one hash; zero if it has neither pending nor waiting entries.
type State[C, Q any] struct {
	Holding[C]
	Queue *Q
}

// Holding is the consumer that has unacknowledged entries of a hash, and their number.
type Holding[C any] struct {
	Holder  *C
	Pending int32
}

const keysInPage = 256

// States holds the states of all hashes. C is the type of consumers, and Q that of a hash's waiting entries. Pages are allocated
// on first use and kept.
type States[C, Q any] struct {
	pages [Hashes / keysInPage]*statePage[C, Q]
	known [Hashes / keysInPage]int16 // states that are not zero, by page
}

type statePage[C, Q any] struct {
	states [keysInPage]State[C, Q]
}

// Get returns the state of a hash.
func (t *States[C, Q]) Get(h Hash) State[C, Q] {
	if page := t.pages[h/keysInPage]; page != nil {
		return page.states[h%keysInPage]
	}
	return State[C, Q]{}
}

// Set replaces it.
func (t *States[C, Q]) Set(h Hash, s State[C, Q]) {
	at := &t.pages[h/keysInPage]
	if *at == nil {
		*at = new(statePage[C, Q])
	}
	old := &(*at).states[h%keysInPage]
	if *old == (State[C, Q]{}) {
		t.known[h/keysInPage]++
	}
	if s == (State[C, Q]{}) {
		t.known[h/keysInPage]--
	}
	*old = s
}

// Hold counts one more pending entry of a hash. It and release run for every message, so they update the state in place.
func (t *States[C, Q]) Hold(h Hash, c *C) {
	page := t.pages[h/keysInPage]
	if page == nil {
		page = new(statePage[C, Q])
		t.pages[h/keysInPage] = page
	}
	s := &page.states[h%keysInPage]
	if s.Pending == 0 && s.Queue == nil {
		t.known[h/keysInPage]++
	}
	s.Holder = c
	s.Pending++
}

// Release undoes hold. If that was the last pending entry of a hash with a queue, it returns the holder and the queue.
func (t *States[C, Q]) Release(h Hash) (holder *C, q *Q) {
	s := &t.pages[h/keysInPage].states[h%keysInPage]
	invariant.Assert(s.Pending > 0, "release of a hash without pending entries")
	s.Pending--
	if s.Pending > 0 {
		return nil, nil
	}
	if s.Queue == nil {
		t.known[h/keysInPage]--
	}
	holder, s.Holder = s.Holder, nil
	return holder, s.Queue
}

// Each calls f for every state that is not zero. f may set the state of that hash.
func (t *States[C, Q]) Each(f func(h Hash, s State[C, Q])) {
	for i, page := range t.pages {
		if t.known[i] == 0 {
			continue
		}
		for j, s := range page.states {
			if s != (State[C, Q]{}) {
				f(Hash(i*keysInPage+j), s)
			}
		}
	}
}
