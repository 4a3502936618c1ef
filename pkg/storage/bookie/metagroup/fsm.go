package metagroup

import (
	"errors"
	"fmt"
	"io"
	"maps"
	"strings"
	"sync"

	"github.com/hashicorp/raft"

	"geminga/pkg/storage/bookie/fault"
	"geminga/pkg/storage/metadata"
	"geminga/pkg/sys/jobs"
)

// FSM applies the log of the metadata group and feeds its watchers.
type FSM struct {
	health *fault.Health
	buffer int // events that a watcher may be behind

	mu       sync.RWMutex
	machine  *metadata.Machine
	watchers map[*watcher]struct{}
}

func newMetaFSM(h *fault.Health, buffer int) *FSM {
	return &FSM{health: h, buffer: buffer, machine: metadata.NewMachine(), watchers: map[*watcher]struct{}{}}
}

// Apply implements raft.FSM. The answer is a metadata.Outcome.
func (f *FSM) Apply(log *raft.Log) any {
	if log.Type != raft.LogCommand {
		return nil
	}
	txn, err := metadata.DecodeTxn(log.Data)
	f.mu.Lock()
	defer f.mu.Unlock()
	if !f.health.OK() {
		return nil
	}
	if err != nil { // it was checked before it was proposed; all replicas get the same error
		return metadata.Outcome{Err: err, Failed: -1, Revision: f.machine.Revision()}
	}
	out, events := f.machine.Apply(txn)
	if len(events) > 0 {
		maps.DeleteFunc(f.watchers, func(w *watcher, _ struct{}) bool { return !w.offer(events, out.Revision, f.buffer) })
	}
	return out
}

// Snapshot implements raft.FSM: a copy in constant time.
func (f *FSM) Snapshot() (raft.FSMSnapshot, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	return &metaSnapshot{f.machine.Clone()}, nil
}

// Restore implements raft.FSM. Watchers have missed what the snapshot brings and are cut off.
func (f *FSM) Restore(r io.ReadCloser) error {
	b, err := io.ReadAll(io.LimitReader(r, maxSnapshot))
	if err = errors.Join(err, r.Close()); err != nil {
		return err
	}
	m := metadata.NewMachine()
	if err := m.Restore(b); err != nil {
		return fmt.Errorf("%w: %w", fault.ErrDamaged, err)
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	f.machine = m
	f.endWatchesLocked()
	return nil
}

func (f *FSM) endWatches() {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.endWatchesLocked()
}

func (f *FSM) endWatchesLocked() {
	for w := range f.watchers {
		w.end()
	}
	clear(f.watchers)
}

// Get returns an item, and the revision, as applied here.
func (f *FSM) Get(key string) (metadata.Item, uint64) {
	f.mu.RLock()
	defer f.mu.RUnlock()
	it, _ := f.machine.Get(key)
	return it, f.machine.Revision()
}

// List returns a page of items, and whether there are more.
func (f *FSM) List(prefix, after string, limit int) ([]metadata.Item, bool) {
	f.mu.RLock()
	defer f.mu.RUnlock()
	return f.machine.List(prefix, after, limit)
}

// Watch returns a copy of the present state and a watcher of everything after it.
func (f *FSM) Watch(prefix string) (*metadata.Machine, *watcher) {
	w := &watcher{prefix: prefix, Wake: make(chan struct{}, 1)}
	f.mu.Lock()
	defer f.mu.Unlock()
	f.watchers[w] = struct{}{}
	return f.machine.Clone(), w
}

// Unwatch ends a watch.
func (f *FSM) Unwatch(w *watcher) {
	f.mu.Lock()
	defer f.mu.Unlock()
	delete(f.watchers, w)
}

// watcher buffers the events of one watch. It never blocks Apply: a slow watch is ended, and its client starts again.
type watcher struct {
	prefix string
	Wake   chan struct{} // capacity 1

	mu       sync.Mutex
	events   []metadata.Item
	revision uint64
	ended    bool
}

func (w *watcher) offer(events []metadata.Item, revision uint64, buffer int) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, ev := range events {
		if strings.HasPrefix(ev.Key, w.prefix) {
			w.events = append(w.events, ev)
			w.revision = revision
		}
	}
	if len(w.events) > 0 {
		jobs.Signal(w.Wake)
	}
	if len(w.events) > buffer {
		w.events, w.ended = nil, true
	}
	return !w.ended
}

func (w *watcher) end() {
	w.mu.Lock()
	w.ended = true
	w.mu.Unlock()
	jobs.Signal(w.Wake)
}

func (w *watcher) Take() (events []metadata.Item, revision uint64, ended bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	events, w.events = w.events, nil
	return events, w.revision, w.ended
}

type metaSnapshot struct{ machine *metadata.Machine }

func (s *metaSnapshot) Persist(sink raft.SnapshotSink) error {
	if _, err := sink.Write(s.machine.AppendSnapshot(nil)); err != nil {
		return errors.Join(err, sink.Cancel())
	}
	return sink.Close()
}

func (s *metaSnapshot) Release() {}

// Freeze blocks the state machine, so that a test can stall it.
func (f *FSM) Freeze() (unfreeze func()) {
	f.mu.Lock()
	return f.mu.Unlock
}

const maxSnapshot = 4 << 30
