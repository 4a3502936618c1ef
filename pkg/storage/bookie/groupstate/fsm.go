package groupstate

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"geminga/pkg/storage/bookie/fault"
	"geminga/pkg/storage/bookie/runindex"
	"geminga/pkg/storage/ledger"
)

// FSM applies a ledger group's log to the ledger.Machine and the index, deterministically. A slow Apply would block raft's
// main loop, so it does no I/O, and neither do readers while they hold the lock.
type FSM struct {
	Health *fault.Health
	// called before a snapshot replaces the state, and done after it; must not block
	Replacing func() (done func(trusted bool))
	// reports whether all indexed entries are stored locally; may be nil
	Complete                        func() bool
	Files                           *SnapshotStore // stores the layers; nil: snapshots hold them inline
	applied, logged, applies, drops atomic.Uint64
	bytes                           atomic.Int64
	size                            atomic.Pointer[sizeSample]

	mu         sync.RWMutex
	machine    *ledger.Machine
	index      *runindex.Index
	generation int           // counts restores and rebuilds of the index
	waiters    []stateWaiter // see At
	nextApply  chan struct{} // nil: nobody waits; see NextApply
}

var _ raft.BatchingFSM = (*FSM)(nil)

// NewFSM returns an empty state machine, which stops applying when h fails.
func NewFSM(h *fault.Health) *FSM {
	return &FSM{Health: h, machine: ledger.NewMachine(), index: runindex.New(), Replacing: IgnoreReplacing}
}

// IgnoreReplacing is the default of FSM.Replacing; it does nothing.
func IgnoreReplacing() (done func(bool)) { return func(bool) {} }

// Applied is the index of the last command, applied or restored from a snapshot.
func (f *FSM) Applied() uint64 { return f.applied.Load() }

// Logged is the index of the last command applied from this replica's own log.
func (f *FSM) Logged() uint64 { return f.logged.Load() }

// Applies counts the proposals applied since the start.
func (f *FSM) Applies() uint64 { return f.applies.Load() }

// Drops counts the ledgers deleted or truncated since the start.
func (f *FSM) Drops() uint64 { return f.drops.Load() }

// Bytes is the size of the log applied since the last snapshot began.
func (f *FSM) Bytes() int64 { return f.bytes.Load() }

// SnapshotFailed adds a failed snapshot's Bytes back, so that another is due.
func (f *FSM) SnapshotFailed(bytes int64) { f.bytes.Add(bytes) }

// Apply implements raft.FSM.
func (f *FSM) Apply(log *raft.Log) any { return f.ApplyBatch([]*raft.Log{log})[0] }

// ApplyBatch implements raft.BatchingFSM. The answer to a proposal is a []ledger.Result, one for each command.
func (f *FSM) ApplyBatch(logs []*raft.Log) []any {
	out := make([]any, len(logs))
	f.mu.Lock()
	defer f.mu.Unlock()
	for i, log := range logs {
		if !f.Health.OK() {
			return out // the store of a failed replica returns placeholders
		}
		f.serveLocked(0, log.Index) // raft does not pass every index on
		if log.Type == raft.LogCommand {
			out[i] = f.applyLocked(log)
		}
		f.bytes.Add(int64(len(log.Data)))
		f.applied.Store(log.Index)
		f.logged.Store(log.Index)
	}
	f.reachedLocked(f.applied.Load())
	if f.nextApply != nil {
		close(f.nextApply)
		f.nextApply = nil
	}
	return out
}

// NextApply returns a channel that is closed when more of the log has been applied.
func (f *FSM) NextApply() <-chan struct{} {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.nextApply == nil {
		f.nextApply = make(chan struct{})
	}
	return f.nextApply
}

func (f *FSM) applyLocked(log *raft.Log) []ledger.Result {
	f.applies.Add(1)
	results := make([]ledger.Result, 0, 8)
	for rest := log.Data; len(rest) > 0; {
		c, tail, err := ledger.NextCommand(rest)
		if err != nil {
			// Commands are checked before they are proposed. If one is malformed anyway, all replicas skip the same bytes.
			return append(results, ledger.Result{Last: ledger.NoEntry, Err: ledger.ErrBadCommand})
		}
		res, change := f.machine.Apply(&c)
		if change.Deleted || change.Truncated {
			f.drops.Add(1)
		}
		end := len(log.Data) - len(tail)
		f.index.Update(c.Ledger, change, runindex.Run{
			Index: log.Index, Offset: uint32(end - len(c.Body)), Length: uint32(len(c.Body)),
		})
		results = append(results, res)
		rest = tail
	}
	return results
}

// State returns a ledger's state.
func (f *FSM) State(id ledger.ID) (ledger.State, bool) {
	f.mu.RLock()
	defer f.mu.RUnlock()
	return f.machine.State(id)
}

// Located is the result of Find.
type Located struct {
	ledger.State
	Exists bool // the ledger exists
	Run    runindex.Run
	Found  bool // the entry is in the run
}

// Find looks an entry up. An error means that the index cannot be read; the ledger's state is valid even then.
func (f *FSM) Find(id ledger.ID, entry ledger.EntryID) (Located, error) {
	return f.FindNext(id, entry, nil)
}

// FindNext is Find for a reader that goes through a ledger in order.
func (f *FSM) FindNext(id ledger.ID, entry ledger.EntryID, following *runindex.Following) (Located, error) {
	f.mu.RLock()
	st, exists := f.machine.State(id)
	r, found := f.index.FindTail(id, entry)
	layers := f.index.Layers
	f.mu.RUnlock()
	out := Located{State: st, Exists: exists}
	if !exists || entry < 0 || entry > st.Last {
		return out, nil
	}
	var err error
	if !found {
		r, found, err = following.FindLayer(layers, id, entry)
	}
	out.Run, out.Found = r.Clipped(st.Last), found
	return out, err
}

// View returns a copy of the state, with the runs shared.
func (f *FSM) View() *State {
	f.mu.RLock()
	defer f.mu.RUnlock()
	return f.stateLocked()
}

// Ledgers counts the ledgers.
func (f *FSM) Ledgers() int {
	f.mu.RLock()
	defer f.mu.RUnlock()
	return f.machine.Len()
}

// sizeSample spares each request for the status a walk over all ledgers.
type sizeSample struct {
	keep  time.Duration
	at    time.Time
	bytes uint64
}

// EntryBytes returns the size of the entries of all ledgers. Adding them up holds the lock, so the sum is kept for longer the
// more ledgers there are: for a second with 10,000, and at most for a minute.
func (f *FSM) EntryBytes() uint64 {
	if s := f.size.Load(); s != nil && time.Since(s.at) < min(s.keep, time.Minute) {
		return s.bytes
	}
	s := &sizeSample{at: time.Now()}
	f.mu.RLock()
	for _, state := range f.machine.Ledgers() {
		s.bytes += uint64(state.Bytes)
		s.keep += 100 * time.Microsecond
	}
	f.mu.RUnlock()
	f.size.Store(s)
	return s.bytes
}

// Snapshot implements raft.FSM. It costs a small copy for each ledger; the runs are shared, and encoded later.
func (f *FSM) Snapshot() (raft.FSMSnapshot, error) {
	f.mu.RLock()
	defer f.mu.RUnlock()
	if !f.Health.OK() {
		return nil, fault.ErrStopped
	}
	f.bytes.Store(0)
	return f.stateLocked(), nil
}

func (f *FSM) stateLocked() *State {
	s := &State{
		Applied: f.applied.Load(), Machine: f.machine.Clone(), Index: f.index.Clone(), Generation: f.generation, files: f.Files,
		persisted: f.persisted,
	}
	s.Complete = f.Complete != nil && f.Complete()
	return s
}

// persisted drops the part of the tail that a snapshot has flushed, unless the state was replaced meanwhile.
func (f *FSM) persisted(s *State, layers []*runindex.Layer) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.generation == s.Generation {
		f.index = f.index.Flushed(s.Applied, layers)
	}
}

// Restore implements raft.FSM. On an error nothing has changed.
func (f *FSM) Restore(r io.ReadCloser) error {
	s, err := readState(r)
	if err = errors.Join(err, r.Close()); err != nil {
		return fmt.Errorf("group state: %w", err)
	}
	// Readers use the replica until it closes, and the snapshot's index would point into a diverged log.
	if err := f.Health.Err(); errors.Is(err, fault.ErrLogDiverged) {
		return err
	}
	defer f.Replacing()(s.Complete)
	f.mu.Lock()
	defer f.mu.Unlock()
	f.machine, f.index = s.Machine, s.Index
	f.generation++
	f.applied.Store(s.Applied)
	f.bytes.Store(0)
	f.reachedLocked(s.Applied)
	return nil
}

// readState reads a local snapshot, or a peer's with inline layers.
func readState(r io.Reader) (*State, error) {
	switch r := r.(type) {
	case *localSnapshot:
		return r.head.restore(r.layers)
	case raft.ReadCloserWrapper:
		return readState(r.WrappedReadCloser())
	}
	b, err := io.ReadAll(io.LimitReader(r, maxSnapshot))
	if err != nil {
		return nil, err
	}
	return decodeState(b)
}

// Layers returns the layers of the index, oldest first.
func (f *FSM) Layers() []*runindex.Layer {
	f.mu.RLock()
	defer f.mu.RUnlock()
	return f.index.Layers
}

// Freeze blocks the state machine, so that a test can stall it or damage its index.
func (f *FSM) Freeze() (_ *ledger.Machine, _ *runindex.Index, unfreeze func()) {
	f.mu.Lock()
	return f.machine, f.index, f.mu.Unlock
}

// Recreate creates a ledger outside the log, for a salvage that has lost its create command.
func (f *FSM) Recreate(id ledger.ID, epoch ledger.Epoch) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.machine.Apply(&ledger.Command{Op: ledger.OpCreate, Ledger: id, Epoch: epoch})
}

// ReplaceLayers swaps in rebuilt layers, which differ from old at position from and after. It fails if the state or that layer
// has changed since. Layers added meanwhile stay on top.
func (f *FSM) ReplaceLayers(generation int, old, layers []*runindex.Layer, from int) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	now, n := f.index.Layers, 0
	for n < min(len(now), len(old)) && now[n] == old[n] {
		n++
	}
	if f.generation != generation || n <= from {
		return false
	}
	f.generation++ // a snapshot in progress must not bring the old layers back
	f.index = &runindex.Index{Layers: slices.Concat(layers, now[n:]), Tail: f.index.Tail}
	return true
}

const maxSnapshot = 4 << 30
