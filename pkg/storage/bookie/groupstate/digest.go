package groupstate

import (
	"context"
	"errors"
	"hash/crc64"
	"slices"

	"geminga/pkg/storage/ledger"
)

var errPassed = errors.New("the replica is already past that log index")

type stateWaiter struct {
	index uint64
	got   chan *State // capacity 1; nil if the index has been passed
}

// At waits until a log index is applied, and returns a copy of the state there. It returns errPassed if it is too late.
func (f *FSM) At(ctx context.Context, index uint64) (*State, error) {
	m := stateWaiter{index: index, got: make(chan *State, 1)}
	f.mu.Lock()
	f.waiters = append(f.waiters, m)
	f.reachedLocked(f.applied.Load())
	f.mu.Unlock()
	select {
	case s := <-m.got:
		if s == nil {
			return nil, errPassed
		}
		return s, nil
	case <-ctx.Done():
		f.mu.Lock()
		defer f.mu.Unlock()
		f.waiters = slices.DeleteFunc(f.waiters, func(o stateWaiter) bool { return o.got == m.got })
		return nil, ctx.Err()
	}
}

// reachedLocked answers the waiters up to the index just applied.
func (f *FSM) reachedLocked(applied uint64) { f.serveLocked(applied, applied+1) }

// serveLocked gives the current state to the waiters for indexes in [from, to), and fails the earlier ones.
func (f *FSM) serveLocked(from, to uint64) {
	var s *State
	f.waiters = slices.DeleteFunc(f.waiters, func(m stateWaiter) bool {
		switch {
		case m.index < from:
			m.got <- nil
		case m.index < to:
			if s == nil {
				s = f.stateLocked()
			}
			m.got <- s
		default:
			return false
		}
		return true
	})
}

// LedgerSum is the digest of one ledger's state.
type LedgerSum struct {
	ID  ledger.ID
	Sum uint64
}

// Sums returns the digest of each ledger, by id, and of the whole state. They are computed afresh, so they reveal
// corruption in memory. They do not cover the index; package repair's running checksums do.
func (s *State) Sums() (all []LedgerSum, digest uint64) {
	table := crc64.MakeTable(crc64.ECMA)
	all = make([]LedgerSum, 0, s.Machine.Len())
	var b []byte
	for id, st := range s.Machine.Ledgers() {
		b = st.AppendTo(b[:0], id)
		all = append(all, LedgerSum{id, crc64.Checksum(b, table)})
		digest = crc64.Update(digest, table, b)
	}
	return all, digest
}

// Differing returns the ledgers that differ between two lists, sorted.
func Differing(a, b []LedgerSum) (out []ledger.ID) {
	lists := map[LedgerSum]int{}
	for _, s := range slices.Concat(a, b) {
		lists[s]++
	}
	for s, n := range lists {
		if n == 1 {
			out = append(out, s.ID)
		}
	}
	slices.Sort(out)
	return slices.Compact(out)
}
