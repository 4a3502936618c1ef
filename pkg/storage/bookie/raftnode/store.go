package raftnode

import (
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"geminga/pkg/storage/bookie/datadir"
	"geminga/pkg/storage/bookie/fault"
	"geminga/pkg/storage/journal"
	"geminga/pkg/storage/vfs"
)

// Store is what raft needs of a disk.
type Store interface {
	raft.LogStore
	raft.StableStore
}

// TermKey is the library's key of the current term.
const TermKey = "CurrentTerm"

// GuardedStore shields raft from store errors, on which it would panic or keep campaigning. The first error fails the
// replica before raft sees a result: see fault.Health.
//
// A full disk is not a failure. A refused append makes a leader step down. A term or a vote releases the reserve and waits
// for space. So do entries that replace a truncated suffix, or raft would keep a wrong last index and reject every leader.
type GuardedStore struct {
	Store
	Health      *fault.Health
	Reserve     *datadir.Reserve // may be nil
	Stop        <-chan struct{}  // the replica is closing
	truncatedAt atomic.Uint64    // start of the last deleted range, until the next append
}

// GetLog implements raft.LogStore. A damaged entry fails the replica and reads as a no-op, which is never applied.
func (s *GuardedStore) GetLog(index uint64, log *raft.Log) error {
	err := s.RetryRead(func() error { return s.Store.GetLog(index, log) })
	if err == nil || err == raft.ErrLogNotFound { //nolint:errorlint // the library compares so, too
		return err
	}
	s.Health.Fail(fmt.Errorf("%w: entry %d: %w", fault.ErrDamaged, index, err))
	*log = raft.Log{Index: index, Type: raft.LogNoop}
	return nil
}

// RetryRead repeats a read while the process has too many files open.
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
			s.truncatedAt.Store(0)
		}
		if !errors.Is(err, journal.ErrNoSpace) || len(logs) == 0 || logs[0].Index != s.truncatedAt.Load() {
			return err
		}
		s.awaitSpace(err)
	}
}

// DeleteRange implements raft.LogStore.
func (s *GuardedStore) DeleteRange(lo, hi uint64) error {
	err := s.write(func() error { return s.Store.DeleteRange(lo, hi) })
	if err == nil {
		// Keep the higher index: compaction may run concurrently, and only a truncated suffix is rewritten.
		for was := s.truncatedAt.Load(); lo > was; was = s.truncatedAt.Load() {
			if s.truncatedAt.CompareAndSwap(was, lo) {
				break
			}
		}
	}
	return err
}

// Set implements raft.StableStore.
func (s *GuardedStore) Set(key, val []byte) error {
	return s.persist(func() error { return s.Store.Set(key, val) })
}

// SetUint64 implements raft.StableStore. It clears the candidate before it stores the term of a vote: after a crash between
// raft's two writes, the previous candidate would get this term's vote whatever its log lacks.
func (s *GuardedStore) SetUint64(key []byte, val uint64) error {
	if string(key) == voteTermKey {
		if err := s.Set([]byte(voteKey), []byte{}); err != nil {
			return err
		}
	}
	return s.persist(func() error { return s.Store.SetUint64(key, val) })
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

// persist retries a write until there is space. It returns nil even on failure: see fault.Health.
func (s *GuardedStore) persist(f func() error) error {
	for err := s.write(f); errors.Is(err, journal.ErrNoSpace) && s.Health.OK(); err = s.write(f) {
		s.awaitSpace(err)
	}
	return nil
}

func (s *GuardedStore) awaitSpace(err error) {
	if s.Reserve != nil && !errors.Is(err, vfs.ErrTooManyOpen) && s.Reserve.Release() {
		return
	}
	s.pause(err)
}

func (s *GuardedStore) pause(err error) {
	select {
	case <-time.After(100 * time.Millisecond):
	case <-s.Health.Failed():
	case <-s.Stop:
		s.Health.Fail(fmt.Errorf("%w: %w", fault.ErrStopped, err)) // the operation is abandoned, so silence the replica
	}
}

// The library's keys of the last vote, in the order in which it writes them.
const (
	voteTermKey = "LastVoteTerm"
	voteKey     = "LastVoteCand"
)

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

// WithDeadline fails a write that takes too long, unless keepWaiting grants it the time again. It may still land, so a
// GuardedStore above must refuse all later ones.
func WithDeadline(s Store, timeout time.Duration, keepWaiting func() bool) Store {
	return wrappedStore{s, func(f func() error) error {
		done := make(chan error, 1)
		go func() { done <- f() }()
		step := time.Tick(timeout / deadlineSteps)
		for n := 1; ; n++ {
			select {
			case err := <-done:
				return err
			case <-step:
			}
			if n%deadlineSteps == 0 && !keepWaiting() {
				return fmt.Errorf("a write to the metadata log did not return within %s; journalWriteTimeoutSeconds can allow more", timeout)
			}
		}
	}}
}

// deadlineSteps splits a deadline into ticks, so that a paused process does not mistake the pause for a hung disk.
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
