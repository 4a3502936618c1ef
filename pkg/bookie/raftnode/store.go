package raftnode

import (
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"geminga/pkg/bookie/datadir"
	"geminga/pkg/bookie/fault"
	"geminga/pkg/journal"
	"geminga/pkg/vfs"
)

// Store is what raft needs of a disk.
type Store interface {
	raft.LogStore
	raft.StableStore
}

// TermKey is the library's key of the current term.
const TermKey = "CurrentTerm"

// GuardedStore stands between raft and a store. Raft panics, and takes the process with it, when it cannot persist its
// term or cannot read what it applies, and it goes on as a candidate after a failed write. Here the first such fault
// fails the replica (see fault.Health) before raft gets its answer; from then on nothing is written, nothing true is said,
// and nothing raft says gets out.
//
// A full disk is different: nothing was written, and it may pass. A refused append makes a leader step down; a term
// that cannot be kept takes the reserve, and waits if that was not enough. So do entries that take the place of others, which
// are gone already: raft would believe that its log ends where it ended before, and take nothing more from any leader.
type GuardedStore struct {
	Store
	Health  *fault.Health
	Reserve *datadir.Reserve // for what raft cannot go on without; nil: none
	Stop    <-chan struct{}  // the replica is closing
	cut     atomic.Uint64    // the first index of the last range that was deleted and not written again
}

// GetLog implements raft.LogStore. A damaged entry reads as one that does nothing; the machine of a failed replica
// applies nothing, so the gap is never seen.
func (s *GuardedStore) GetLog(index uint64, log *raft.Log) error {
	err := s.RetryRead(func() error { return s.Store.GetLog(index, log) })
	if err == nil || err == raft.ErrLogNotFound { //nolint:errorlint // the library compares so, too
		return err
	}
	s.Health.Fail(fmt.Errorf("%w: entry %d: %w", fault.ErrDamaged, index, err))
	*log = raft.Log{Index: index, Type: raft.LogNoop}
	return nil
}

// RetryRead reads again as long as the process has too many files open: that says nothing about what is read.
func (s *GuardedStore) RetryRead(read func() error) error {
	err := read()
	for errors.Is(err, vfs.ErrTooManyOpen) && s.Health.OK() {
		s.pause(err)
		err = read()
	}
	return err
}

// StoreLog implements raft.LogStore.
func (s *GuardedStore) StoreLog(log *raft.Log) error { return s.StoreLogs([]*raft.Log{log}) }

// StoreLogs implements raft.LogStore.
func (s *GuardedStore) StoreLogs(logs []*raft.Log) error {
	for {
		err := s.write(func() error { return s.Store.StoreLogs(logs) })
		if err == nil {
			s.cut.Store(0)
		}
		if !errors.Is(err, journal.ErrNoSpace) || len(logs) == 0 || logs[0].Index != s.cut.Load() {
			return err
		}
		s.awaitSpace(err)
	}
}

// DeleteRange implements raft.LogStore.
func (s *GuardedStore) DeleteRange(lo, hi uint64) error {
	err := s.write(func() error { return s.Store.DeleteRange(lo, hi) })
	if err == nil {
		// The end of the log may be cut while the beginning is compacted, and only the former is written again.
		for was := s.cut.Load(); lo > was; was = s.cut.Load() {
			if s.cut.CompareAndSwap(was, lo) {
				break
			}
		}
	}
	return err
}

// Set implements raft.StableStore.
func (s *GuardedStore) Set(key, val []byte) error {
	return s.keep(func() error { return s.Store.Set(key, val) })
}

// SetUint64 implements raft.StableStore. It clears the candidate before it stores the term of a vote: after a crash between raft's
// two writes, the previous candidate would get this term's vote whatever its log lacks.
func (s *GuardedStore) SetUint64(key []byte, val uint64) error {
	if string(key) == voteTermKey {
		if err := s.Set([]byte(voteKey), []byte{}); err != nil {
			return err
		}
	}
	return s.keep(func() error { return s.Store.SetUint64(key, val) })
}

func (s *GuardedStore) write(f func() error) error {
	if err := s.Health.Err(); err != nil {
		return fmt.Errorf("%w: %w", fault.ErrStopped, err)
	}
	err := f()
	if err != nil && !errors.Is(err, journal.ErrNoSpace) && !errors.Is(err, fault.ErrLogUnavailable) {
		s.Health.Fail(fmt.Errorf("%w: %w", fault.ErrStore, err))
	}
	return err
}

// keep persists a value that raft cannot go on without. After a failure it says nil: see fault.Health.
func (s *GuardedStore) keep(f func() error) error {
	for s.Health.OK() {
		err := s.write(f)
		if !errors.Is(err, journal.ErrNoSpace) {
			return nil
		}
		s.awaitSpace(err)
	}
	return nil
}

// awaitSpace is between two tries of what raft cannot go on without.
func (s *GuardedStore) awaitSpace(err error) {
	if s.Reserve != nil && !errors.Is(err, vfs.ErrTooManyOpen) && s.Reserve.Release() {
		return
	}
	s.pause(err)
}

func (s *GuardedStore) pause(err error) {
	select {
	case <-time.After(100 * time.Millisecond):
	case <-s.Health.Failed:
	case <-s.Stop:
		s.Health.Fail(fmt.Errorf("%w: %w", fault.ErrStopped, err)) // closing: it is not to speak any more
	}
}

// The library's keys of the last vote, in the order in which it writes them.
const (
	voteTermKey = "LastVoteTerm"
	voteKey     = "LastVoteCand"
)

// wrappedStore passes every write through a function.
type wrappedStore struct {
	Store
	write func(func() error) error
}

func (s wrappedStore) StoreLog(log *raft.Log) error { return s.StoreLogs([]*raft.Log{log}) }

func (s wrappedStore) StoreLogs(logs []*raft.Log) error {
	return s.write(func() error { return s.Store.StoreLogs(logs) })
}

func (s wrappedStore) DeleteRange(lo, hi uint64) error {
	return s.write(func() error { return s.Store.DeleteRange(lo, hi) })
}

func (s wrappedStore) Set(key, val []byte) error {
	return s.write(func() error { return s.Store.Set(key, val) })
}

func (s wrappedStore) SetUint64(key []byte, val uint64) error {
	return s.write(func() error { return s.Store.SetUint64(key, val) })
}

// WithDeadline fails a write that takes too long. It may still land, so a GuardedStore above must refuse all later ones.
func WithDeadline(s Store, timeout time.Duration) Store {
	return wrappedStore{s, func(f func() error) error {
		done := make(chan error, 1)
		go func() { done <- f() }()
		step := time.NewTicker(timeout / deadlineSteps)
		defer step.Stop()
		for range deadlineSteps {
			select {
			case err := <-done:
				return err
			case <-step.C:
			}
		}
		return fmt.Errorf("a write did not return within %s", timeout)
	}}
}

// deadlineSteps is in how many steps a deadline is counted. A step counts as one however long it took, so that a
// process which was stopped does not take its own absence for a hung disk.
const deadlineSteps = 10

// WithReserve releases the reserve when a write to bbolt finds the disk full, and tries once more. Then it is journal.ErrNoSpace.
func WithReserve(s Store, reserve *datadir.Reserve) Store {
	return wrappedStore{s, func(f func() error) error {
		err := f()
		if fault.BoltNoSpace(err) && reserve.Release() {
			err = f()
		}
		if fault.BoltNoSpace(err) {
			return fmt.Errorf("%w: %w", journal.ErrNoSpace, err)
		}
		return err
	}}
}
