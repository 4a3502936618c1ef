package groupstate

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/hashicorp/raft"

	"geminga/pkg/bookie/fault"
	"geminga/pkg/bookie/runindex"
	"geminga/pkg/ledger"
)

// FSM applies the log of a ledger group: the pure ledger.Machine, and the index of where entries are.
//
// Raft calls it on one goroutine and hands work over through a short channel, so a slow Apply stops the group's main
// loop. It therefore does nothing but memory work. Readers share the lock only for a lookup, never for I/O.
//
// It is deterministic: two replicas that applied the same log have equal machines and equal indexes. After a restart
// both come from the newest snapshot and the log behind it.
type FSM struct {
	Health    *fault.Health
	Replacing func() (done func(whole bool)) // called before a snapshot replaces the state, and done after it; must not block
	Whole     func() bool                    // says, if not nil, whether all entries are here that the index names
	Files     *SnapshotStore                 // where layers of the index go; nil: snapshots have all in them
	Applied   atomic.Uint64                  // index of the last command applied, or in the snapshot restored
	Logged    atomic.Uint64                  // index of the last command applied from this replica's own log
	Applies   atomic.Uint64                  // proposals applied, for the watchdog
	Drops     atomic.Uint64                  // ledgers deleted or cut since the start
	Bytes     atomic.Int64                   // of proposals applied that no snapshot covers

	mu         sync.RWMutex
	Machine    *ledger.Machine
	index      *runindex.Index
	generation int           // how often a snapshot has replaced the state, or the index was made anew
	waiters    []stateWaiter // for the state at an index
}

var _ raft.BatchingFSM = (*FSM)(nil)

// NewFSM returns an empty state machine, which stops applying when h fails.
func NewFSM(h *fault.Health) *FSM {
	return &FSM{Health: h, Machine: ledger.NewMachine(), index: runindex.New(), Replacing: Unwatched}
}

// Unwatched is for whose replacements nobody has to know.
func Unwatched() (done func(bool)) { return func(bool) {} }

// Apply implements raft.FSM.
func (f *FSM) Apply(log *raft.Log) any { return f.ApplyBatch([]*raft.Log{log})[0] }

// ApplyBatch implements raft.BatchingFSM. The answer to a proposal is a []ledger.Result, one for each command.
func (f *FSM) ApplyBatch(logs []*raft.Log) []any {
	out := make([]any, len(logs))
	f.mu.Lock()
	defer f.mu.Unlock()
	for i, log := range logs {
		if !f.Health.OK() {
			return out // what was read for a failed replica may not be what was written
		}
		f.beforeLocked(log.Index)
		if log.Type == raft.LogCommand {
			out[i] = f.applyLocked(log)
		}
		f.Bytes.Add(int64(len(log.Data)))
		f.Applied.Store(log.Index)
		f.Logged.Store(log.Index)
	}
	f.reachedLocked(f.Applied.Load())
	return out
}

func (f *FSM) applyLocked(log *raft.Log) []ledger.Result {
	f.Applies.Add(1)
	results := make([]ledger.Result, 0, 8)
	for rest := log.Data; len(rest) > 0; {
		c, tail, err := ledger.NextCommand(rest)
		if err != nil {
			// Every command was checked before it was proposed. Should one be broken nevertheless, it is on all
			// replicas, which skip the same bytes.
			return append(results, ledger.Result{Last: ledger.NoEntry, Err: ledger.ErrBadCommand})
		}
		res, change := f.Machine.Apply(&c)
		if change.Deleted || change.Truncated {
			f.Drops.Add(1)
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

// State returns what is known of a ledger.
func (f *FSM) State(id ledger.ID) (ledger.State, bool) {
	f.mu.RLock()
	defer f.mu.RUnlock()
	return f.Machine.State(id)
}

// Located is what is known of a ledger and of where an entry of it is.
type Located struct {
	ledger.State
	Exists bool // the ledger does
	Run    runindex.Run
	Found  bool // the entry is in the run
}

// Find looks an entry up. Its ledger's state is right in any case; the error is that the index cannot be read.
func (f *FSM) Find(id ledger.ID, entry ledger.EntryID) (Located, error) {
	f.mu.RLock()
	st, exists := f.Machine.State(id)
	r, found := f.index.FindTail(id, entry)
	layers := f.index.Layers
	f.mu.RUnlock()
	out := Located{State: st, Exists: exists}
	if !exists || entry < 0 || entry > st.Last {
		return out, nil
	}
	var err error
	if !found {
		r, found, err = runindex.FindLayer(layers, id, entry)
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
	return f.Machine.Len()
}

// Snapshot implements raft.FSM. It costs a small copy for each ledger; the runs are shared, and encoded later.
func (f *FSM) Snapshot() (raft.FSMSnapshot, error) {
	f.mu.RLock()
	defer f.mu.RUnlock()
	if !f.Health.OK() {
		return nil, fault.ErrStopped
	}
	f.Bytes.Store(0)
	return f.stateLocked(), nil
}

func (f *FSM) stateLocked() *State {
	s := &State{
		Applied: f.Applied.Load(), Machine: f.Machine.Clone(), Index: f.index.Clone(), Generation: f.generation, files: f.Files, taken: f.taken,
	}
	s.Whole = f.Whole != nil && f.Whole()
	return s
}

// taken lets the tail go as far as a snapshot has it, unless another state has come meanwhile.
func (f *FSM) taken(s *State, layers []*runindex.Layer) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.generation == s.Generation {
		f.index = f.index.Without(s.Applied, layers)
	}
}

// Restore implements raft.FSM. On an error nothing has changed.
func (f *FSM) Restore(r io.ReadCloser) error {
	s, err := readState(r)
	if err = errors.Join(err, r.Close()); err != nil {
		return fmt.Errorf("group state: %w", err)
	}
	// Some read from the replica until it has ended, and its log has other entries than the snapshot names.
	if err := f.Health.Err(); errors.Is(err, fault.ErrLogDiverged) {
		return err
	}
	defer f.Replacing()(s.Whole)
	f.adopt(s)
	return nil
}

// readState reads a snapshot that was taken here, or all of one from elsewhere.
func readState(r io.Reader) (*State, error) {
	if n, ok := underneath(r).(*namedState); ok {
		return n.restore()
	}
	b, err := io.ReadAll(io.LimitReader(r, maxSnapshot))
	if err != nil {
		return nil, err
	}
	return decodeState(b)
}

func (f *FSM) adopt(s *State) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.Machine, f.index = s.Machine, s.Index
	f.generation++
	f.Applied.Store(s.Applied)
	f.Bytes.Store(0)
	f.reachedLocked(s.Applied)
}

// Layers returns the layers of the index, oldest first.
func (f *FSM) Layers() []*runindex.Layer {
	f.mu.RLock()
	defer f.mu.RUnlock()
	return f.index.Layers
}

// Freeze blocks the state machine, so that a test can stall it or damage its index.
func (f *FSM) Freeze() (_ *runindex.Index, thaw func()) {
	f.mu.Lock()
	return f.index, f.mu.Unlock
}

// ReplaceLayers swaps in rebuilt layers, which differ from old at position from and after. It fails if the state or that layer has
// changed since. Layers added meanwhile stay on top.
func (f *FSM) ReplaceLayers(life int, old, layers []*runindex.Layer, from int) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	now, n := f.index.Layers, 0
	for n < min(len(now), len(old)) && now[n] == old[n] {
		n++
	}
	if f.generation != life || n <= from {
		return false
	}
	f.generation++ // a snapshot that is being written has the old ones
	f.index = &runindex.Index{Layers: slices.Concat(layers, now[n:]), Tail: f.index.Tail}
	return true
}

// maxSnapshot bounds what Restore takes into memory.
const maxSnapshot = 4 << 30
