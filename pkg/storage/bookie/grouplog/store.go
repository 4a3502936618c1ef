package grouplog

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"geminga/pkg/storage/bookie/fault"
	"geminga/pkg/storage/bookie/groupstate"
	"geminga/pkg/storage/bookie/raftnode"
	"geminga/pkg/storage/bookie/runindex"
	"geminga/pkg/storage/journal"
)

// Store is a group's Raft log and stable store in the journal. A write returns when it is durable or the journal's deadline
// has passed. Compacted records stay in the journal as kept records, since they hold the ledgers' entries.
type Store struct {
	Group     *journal.Group
	recent    *tailCache
	snapshots *groupstate.SnapshotStore
	committed func() uint64
	Clearing  func() (done func(whole bool)) // called before the log is emptied, and done after it
	Lagging   *raftnode.Lagging
}

// NewStore returns the log of a group, with up to recentBytes of its end cached.
func NewStore(g *journal.Group, recentBytes int, snaps *groupstate.SnapshotStore, committed func() uint64) Store {
	return Store{
		Group: g, recent: &tailCache{limit: recentBytes}, snapshots: snaps, committed: committed, Clearing: groupstate.IgnoreReplacing,
		Lagging: &raftnode.Lagging{},
	}
}

var _ raftnode.Store = Store{}

// FirstIndex implements raft.LogStore.
func (s Store) FirstIndex() (uint64, error) { return s.Group.FirstIndex(), nil }

// LastIndex implements raft.LogStore.
func (s Store) LastIndex() (uint64, error) { return s.Group.LastIndex(), nil }

// GetLog implements raft.LogStore. It returns raft.ErrLogNotFound unwrapped, because raft compares with ==.
func (s Store) GetLog(index uint64, log *raft.Log) error {
	if s.recent.get(index, log) {
		return nil
	}
	var rec journal.Record
	if err := s.Group.Get(index, &rec); err != nil {
		if errors.Is(err, journal.ErrNotFound) {
			return raft.ErrLogNotFound
		}
		return err
	}
	*log = raft.Log{Index: rec.Index, Term: rec.Term, Type: raft.LogType(rec.Type), Data: rec.Data, Extensions: rec.Extra}
	if rec.Stamp != 0 {
		log.AppendedAt = time.Unix(0, rec.Stamp)
	}
	return nil
}

// Size implements raftnode.sizedLog.
func (s Store) Size(index uint64) (int, bool) {
	p, err := s.Group.Place(index)
	return int(p.Length), err == nil
}

// Body returns the framed entries of a run, whether its record is still in the log or kept. The error is
// journal.ErrNotFound when the bytes are not here, and journal.ErrCorrupt when they are damaged.
func (s Store) Body(r runindex.Run) ([]byte, error) {
	if s.outdated(r.Index) {
		return nil, journal.ErrNotFound
	}
	var rec raft.Log
	if s.recent.get(r.Index, &rec) && uint64(r.Offset)+uint64(r.Length) <= uint64(len(rec.Data)) {
		return rec.Data[r.Offset : r.Offset+r.Length], nil
	}
	return s.Group.ReadPiece(r.Index, r.Piece(), nil)
}

// outdated reports whether a log record may differ from the committed one: a newer snapshot was installed, and the log is
// not cleared yet. On a full disk that can last.
func (s Store) outdated(index uint64) bool {
	if index <= s.committed() {
		return false
	}
	newest, _ := s.snapshots.Newest() // read first: the snapshot is stored before its state becomes visible
	first, last := s.Group.FirstIndex(), s.Group.LastIndex()
	return first != 0 && index >= first && index <= last && last < newest.Index
}

// StoreLog implements raft.LogStore.
func (s Store) StoreLog(log *raft.Log) error { return s.StoreLogs([]*raft.Log{log}) }

// StoreLogs implements raft.LogStore.
func (s Store) StoreLogs(logs []*raft.Log) error {
	recs := make([]journal.Record, len(logs))
	for i, l := range logs {
		recs[i] = journal.Record{Index: l.Index, Term: l.Term, Type: uint8(l.Type), Data: l.Data, Extra: l.Extensions}
		if !l.AppendedAt.IsZero() {
			recs[i].Stamp = l.AppendedAt.UnixNano()
		}
	}
	// After installing a snapshot raft appends without deleting the older log, and the journal takes no gaps.
	if last := s.Group.LastIndex(); last != 0 && recs[0].Index > last+1 {
		if err := s.Clear(s.committed()); err != nil {
			return err
		}
	}
	if err := s.Group.Append(recs); err != nil {
		return err
	}
	s.recent.stored(logs)
	return nil
}

// ClearIfBehind empties a log that ends before the newest snapshot, as a full disk leaves it: fetched entries cannot be stored
// until then. If the state machine has not reached the snapshot, restoring failed and raft still uses the log.
func (s Store) ClearIfBehind(applied uint64) error {
	newest, _ := s.snapshots.Newest()
	if last := s.Group.LastIndex(); last == 0 || last >= newest.Index || applied < newest.Index {
		return nil
	}
	return s.ClearShort(s.committed(), newest.Index)
}

// Clear empties the log. It keeps the records up to committed, or up to a snapshot that the log matches, since this may be
// their last copy. It deletes nothing while the log cannot be read.
func (s Store) Clear(committed uint64) error { return s.ClearShort(committed, math.MaxUint64) }

// ClearShort is Clear, but does not truncate a log that has reached end.
func (s Store) ClearShort(committed, end uint64) error {
	agreed, err := s.snapshots.MatchedIndex(s)
	if err != nil {
		return err
	}
	committed = min(max(committed, agreed), end-1)
	defer s.Clearing()(false) // the dropped records may have been counted as present
	s.recent.reset()
	if err := s.Group.TruncateShort(committed+1, end); err != nil {
		return err
	}
	return s.Group.CompactPrefix(committed)
}

// Trailing returns how many entries at the end of the log fit into limit bytes.
func (s Store) Trailing(limit int64) uint64 {
	first, last := s.Group.FirstIndex(), s.Group.LastIndex()
	n := uint64(0)
	for i := last; i >= first && i > 0; i-- {
		p, err := s.Group.Place(i)
		limit -= int64(p.Length)
		if err != nil || limit < 0 {
			break
		}
		n++
	}
	return n
}

// DeleteRange implements raft.LogStore. It compacts a prefix only as far as the older snapshot and lagging followers allow.
// Raft never deletes from the middle.
func (s Store) DeleteRange(lo, hi uint64) error {
	first, last := s.Group.FirstIndex(), s.Group.LastIndex()
	newest, _ := s.snapshots.Newest()
	switch {
	case last == 0 || lo > last || hi < first || lo > hi:
		return nil
	case lo <= first && last < newest.Index:
		// Clear it now, or later entries cannot be kept. The call may be late: raft may already append behind a newer snapshot.
		return s.ClearShort(s.committed(), newest.Index)
	case lo <= first && hi <= newest.Index:
		hi = s.Lagging.Limit(min(hi, s.snapshots.Floor()))
		s.recent.compacted(hi) // first, so that the cache serves no compacted entry
		return s.Group.CompactPrefix(hi)
	case hi >= last:
		s.recent.reset()
		return s.Group.TruncateSuffix(max(lo, first))
	}
	return fmt.Errorf("cannot delete [%d, %d] from the middle of [%d, %d]", lo, hi, first, last)
}

// CompactTo compacts the log up to an index that only the newest snapshot covers: an idle group gets no second one.
func (s Store) CompactTo(index uint64) error {
	newest, _ := s.snapshots.Newest()
	if first := s.Group.FirstIndex(); first == 0 || first > index {
		return nil
	} else if index > newest.Index {
		return fmt.Errorf("entry %d is damaged and cannot leave the log: the newest snapshot is of %d", index, newest.Index)
	}
	s.recent.compacted(index)
	return s.Group.CompactPrefix(index)
}

// Set implements raft.StableStore.
func (s Store) Set(key, val []byte) error { return s.Group.SetStable(key, val) }

// Get implements raft.StableStore: nothing for a key that was never set.
func (s Store) Get(key []byte) ([]byte, error) {
	v, err := s.Group.GetStable(key)
	if errors.Is(err, journal.ErrNotFound) {
		return nil, nil
	}
	return v, err
}

// SetUint64 implements raft.StableStore.
func (s Store) SetUint64(key []byte, val uint64) error {
	return s.Set(key, binary.BigEndian.AppendUint64(nil, val))
}

// GetUint64 implements raft.StableStore: 0 for a key that was never set.
func (s Store) GetUint64(key []byte) (uint64, error) {
	v, err := s.Get(key)
	if err != nil || len(v) == 0 {
		return 0, err
	}
	return DecodeUint64(string(key), v)
}

// DecodeUint64 decodes a stable value; a wrong length is damage.
func DecodeUint64(key string, v []byte) (uint64, error) {
	if len(v) != 8 {
		return 0, fmt.Errorf("%w: stable value %q has %d bytes", fault.ErrDamaged, key, len(v))
	}
	return binary.BigEndian.Uint64(v), nil
}

// tailCache caches the end of a group's log, which replication, apply and tailing readers ask for right after it is stored. It
// shares the entries' data, which never changes.
//
// INVARIANT: logs is empty or a suffix of the log.
type tailCache struct {
	limit int

	mu    sync.Mutex
	logs  []raft.Log
	bytes int
}

func (r *tailCache) stored(logs []*raft.Log) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, l := range logs {
		if n := len(r.logs); n > 0 && r.logs[n-1].Index+1 != l.Index {
			r.dropLocked(n)
		}
		r.logs = append(r.logs, *l)
		r.bytes += len(l.Data)
	}
	n, over := 0, r.bytes-r.limit
	for ; over > 0 && n < len(r.logs); n++ {
		over -= len(r.logs[n].Data)
	}
	r.dropLocked(n)
}

// dropLocked evicts the n oldest entries.
func (r *tailCache) dropLocked(n int) {
	for i := range r.logs[:n] {
		r.bytes -= len(r.logs[i].Data)
		r.logs[i] = raft.Log{}
	}
	r.logs = r.logs[n:]
}

func (r *tailCache) get(index uint64, log *raft.Log) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	if len(r.logs) == 0 || index < r.logs[0].Index || index-r.logs[0].Index >= uint64(len(r.logs)) {
		return false
	}
	*log = r.logs[index-r.logs[0].Index]
	return true
}

// compacted drops the entries up to and including an index.
func (r *tailCache) compacted(to uint64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	n := 0
	for n < len(r.logs) && r.logs[n].Index <= to {
		n++
	}
	r.dropLocked(n)
}

func (r *tailCache) reset() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.dropLocked(len(r.logs))
}
