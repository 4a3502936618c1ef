package raftnode

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"sync"

	"github.com/hashicorp/raft"

	"geminga/pkg/storage/bookie/fault"
)

// LockedSnapshots keeps raft from reaping old snapshots while it lists or opens them.
type LockedSnapshots struct {
	raft.SnapshotStore
	Log       raft.LogStore
	Diverged  func(error)
	RetryRead func(read func() error) error // retries transient read errors; may be nil
	mu        sync.Mutex
	opened    bool  // an Open has succeeded
	openErr   error // error of the last failed Open
}

// List implements raft.SnapshotStore.
func (s *LockedSnapshots) List() ([]*raft.SnapshotMeta, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.SnapshotStore.List()
}

// Open implements raft.SnapshotStore. Raft calls it after installing a snapshot, so it also checks for a diverged log.
func (s *LockedSnapshots) Open(id string) (meta *raft.SnapshotMeta, r io.ReadCloser, err error) {
	if s.RetryRead == nil {
		return s.open(id)
	}
	err = s.RetryRead(func() (err error) {
		meta, r, err = s.open(id)
		return err
	})
	return meta, r, err
}

func (s *LockedSnapshots) open(id string) (*raft.SnapshotMeta, io.ReadCloser, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	meta, r, err := s.SnapshotStore.Open(id)
	if err != nil {
		s.openErr = err
		return nil, nil, err
	}
	if err := s.checkFallback(meta); err != nil {
		s.openErr = cmp.Or(s.openErr, err)
		return nil, nil, errors.Join(err, r.Close())
	}
	differs, err := Disagrees(s.Log, meta)
	if err != nil {
		return nil, nil, errors.Join(err, r.Close())
	}
	if differs {
		s.Diverged(fault.ErrLogDiverged)
	}
	s.opened = true
	return meta, r, nil
}

// checkFallback refuses to fall back on an older snapshot if the log does not reach the newest: entries would be lost.
func (s *LockedSnapshots) checkFallback(meta *raft.SnapshotMeta) error {
	all, err := s.SnapshotStore.List()
	if err != nil || len(all) == 0 || all[0].Index <= meta.Index {
		return err
	}
	if last, err := s.Log.LastIndex(); err != nil || last >= all[0].Index {
		return err
	}
	return fmt.Errorf("%w: only the snapshot of index %d has what was acknowledged", fault.ErrDamaged, all[0].Index)
}

// markTransient marks a failure to restore at the start as transient: the snapshots were just verified, and will be again.
func (s *LockedSnapshots) markTransient(err error) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.openErr != nil || s.opened && !errors.Is(err, fault.ErrDamaged) {
		return fmt.Errorf("%w: %w", fault.ErrLogUnavailable, errors.Join(err, s.openErr))
	}
	return err
}

// Disagrees reports whether the log has a different term at a snapshot's last index. A damaged entry does not count; raft
// meets it later. The error is fault.ErrLogUnavailable.
func Disagrees(log raft.LogStore, meta *raft.SnapshotMeta) (bool, error) {
	var at raft.Log
	err := log.GetLog(meta.Index, &at)
	return err == nil && at.Term != meta.Term, fault.AsUnavailable(err)
}

// HealLog deletes a log that contradicts the newest snapshot. It must run before raft starts.
//
// After installing a snapshot, raft keeps a conflicting entry at its last index, rejects the next append, and is sent the
// snapshot again, for ever. Deleting is safe: earlier entries are in the snapshot, and later ones were never committed.
func HealLog(store raft.LogStore, snapshots raft.SnapshotStore, log *slog.Logger) error {
	metas, err := snapshots.List()
	if err != nil || len(metas) == 0 {
		return err
	}
	if differs, err := Disagrees(store, metas[0]); err != nil || !differs {
		return err
	}
	first, firstErr := store.FirstIndex()
	last, lastErr := store.LastIndex()
	if err := cmp.Or(firstErr, lastErr); err != nil {
		return err
	}
	log.Warn("deleting metadata log entries that were never committed", "snapshot", metas[0].Index, "first", first, "last", last)
	if err := store.DeleteRange(first, last); err != nil {
		return fmt.Errorf("deleting [%d, %d]: %w", first, last, err)
	}
	return nil
}

// Create implements raft.SnapshotStore.
//
//nolint:revive // the library's signature
func (s *LockedSnapshots) Create(
	v raft.SnapshotVersion, index, term uint64, c raft.Configuration, ci uint64, t raft.Transport,
) (raft.SnapshotSink, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	sink, err := s.SnapshotStore.Create(v, index, term, c, ci, t)
	if err != nil {
		return nil, err
	}
	return &lockedSink{sink, s, index}, nil
}

// lockedSink takes the lock for Close, which reaps old snapshots.
type lockedSink struct {
	raft.SnapshotSink
	store *LockedSnapshots
	index uint64
}

// errSuperseded: a newer snapshot was installed while this one was written. Raft would take the late one for the newest, and as a
// leader send snapshots to a lagging follower for ever.
var errSuperseded = errors.New("a newer snapshot was installed meanwhile")

func (s *lockedSink) Close() error {
	s.store.mu.Lock()
	defer s.store.mu.Unlock()
	if all, err := s.store.SnapshotStore.List(); err != nil || len(all) > 0 && all[0].Index > s.index {
		return errors.Join(cmp.Or(err, errSuperseded), s.SnapshotSink.Cancel())
	}
	return s.SnapshotSink.Close()
}
