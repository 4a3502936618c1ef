package statelog

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strconv"
	"sync"
	"time"

	"geminga/pkg/log/sharedlog"
	"geminga/pkg/storage/metadata"
	"geminga/pkg/storage/metastore"
	"geminga/pkg/sys/executor"
	"geminga/pkg/sys/jobs"
)

// Errors after which a client finds its coordinator again, and repeats the request.
var (
	ErrNotCoordinator = metastore.NewRetryable("this broker is not the coordinator")
	ErrLoading        = metastore.NewRetryable("the coordinator is loading its log")
)

// ErrBadEntry says that a log is damaged, or was written by a newer build.
var ErrBadEntry = errors.New("a coordinator's log cannot be read")

// loadPatience is how long a request waits for its partition before the client is told to ask again.
const loadPatience = 3 * time.Second

// Machine is the state of a partition. It has no I/O and no clock.
type Machine interface {
	// Changes returns the records of what has changed since the last call. They are stored as a whole or not at all.
	Changes() []byte
	// Snapshot returns records that make a new machine equal to this one.
	Snapshot() []byte
	// Apply replays what Changes or Snapshot has returned.
	Apply(records []byte) error
	// Resume follows the last Apply.
	Resume(now time.Time)
	// Due returns when Tick must be called next; zero: never.
	Due() time.Time
	Tick(now time.Time)
}

// Env is what a set needs from its broker.
type Env struct {
	Bookies sharedlog.Bookies
	Archive sharedlog.Archive // nil: the broker has no object store
	Store   metastore.Async
	// Paused reports that nothing may be appended to the logs for the moment. It may be nil. Any goroutine.
	Paused func() bool
	// Acquire returns the ownership of a name that Layout.TopicOf gives, and takes it if it is free. It returns
	// ErrNotCoordinator if another broker has it.
	Acquire func(ctx context.Context, topic string) (Lease, error)
	Logger  *slog.Logger
}

// Layout says where the partitions of a machine are. It can never change.
type Layout struct {
	Name       string // for the log
	Topic      string // partition i belongs to the owner of this topic's partition i
	Prefix     string // of the metadata keys of the logs
	Partitions int
}

// TopicOf returns the name whose owner runs a partition.
func (l Layout) TopicOf(index int) string { return l.Topic + "-partition-" + strconv.Itoa(index) }

func (l Layout) key(index int) string { return l.Prefix + strconv.Itoa(index) }

// Hooks joins a kind of machine to its partitions. Only New is needed.
type Hooks[M Machine] struct {
	New func(index int) M
	// ResumeRestored takes the place of Machine.Resume when the log is first loaded after it has come from a backup.
	ResumeRestored func(m M, now time.Time)
	// Stepped runs on the executor at the end of each step, when its changes have been appended.
	Stepped func(p *Partition[M], changed bool)
	// Chores runs on a goroutine from the loading of a partition, and must return when the partition's context ends.
	Chores func(p *Partition[M])
}

// Set is the partitions that this broker owns. Its methods block, and may be called from any goroutine.
type Set[M Machine] struct {
	env     Env
	layout  Layout
	hooks   Hooks[M]
	life    context.Context
	stop    context.CancelFunc
	running sync.WaitGroup // a goroutine for each partition
	mu      struct {
		sync.Mutex
		exec   *executor.Executor // nil until the first partition is loaded
		loaded []*Partition[M]
	}
}

// NewSet returns a set that has loaded nothing. Close it.
func NewSet[M Machine](env Env, layout Layout, hooks Hooks[M]) *Set[M] {
	s := &Set[M]{env: env, layout: layout, hooks: hooks}
	s.mu.loaded = make([]*Partition[M], layout.Partitions)
	s.life, s.stop = context.WithCancel(context.Background())
	return s
}

// Close answers the waiting requests with ErrNotCoordinator, and closes the logs.
func (s *Set[M]) Close() {
	s.mu.Lock()
	s.stop()
	exec := s.mu.exec
	s.mu.exec = nil
	s.mu.Unlock()
	s.running.Wait()
	if exec != nil {
		exec.Close()
	}
}

// Stored returns the partitions that have a log, whoever owns them.
func (s *Set[M]) Stored(ctx context.Context) (indexes []int, _ error) {
	items, err := jobs.Await(ctx, "list of logs", func(done func([]metadata.Item, error)) {
		s.env.Store.List(s.layout.Prefix, done)
	})
	for index := range s.layout.Partitions {
		if slices.ContainsFunc(items, func(item metadata.Item) bool { return item.Key == s.layout.key(index) }) {
			indexes = append(indexes, index)
		}
	}
	return indexes, err
}

// Serving returns a partition if it is loaded here, else nil. It does not block.
func (s *Set[M]) Serving(index int) *Partition[M] {
	if p := s.at(index); p != nil && p.serves() {
		return p
	}
	return nil
}

func (s *Set[M]) at(index int) *Partition[M] {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.mu.loaded[index]
}

// Partition returns a partition that has been loaded, and takes it if it is free.
func (s *Set[M]) Partition(ctx context.Context, index int) (*Partition[M], error) {
	p := s.at(index)
	if p != nil && p.serves() {
		return p, nil
	}
	ctx, cancel := context.WithTimeoutCause(ctx, loadPatience, ErrLoading)
	defer cancel()
	if p != nil && p.leaseEnded() { // this broker may own it again
		select {
		case <-p.forgotten:
		case <-ctx.Done():
			return nil, context.Cause(ctx)
		}
	}
	lease, err := s.env.Acquire(ctx, s.layout.TopicOf(index))
	if err != nil {
		return nil, fmt.Errorf("%s: %w", s.layout.TopicOf(index), err)
	}
	if p = s.load(index, lease); p == nil {
		return nil, ErrNotCoordinator
	}
	select {
	case <-p.ready:
		return p, nil
	case <-p.life.Done():
		return nil, context.Cause(p.life)
	case <-ctx.Done():
		return nil, context.Cause(ctx)
	}
}

// load starts a partition unless there is one. That may still be closing its log, which two must never have open at once.
func (s *Set[M]) load(index int, lease Lease) *Partition[M] {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.life.Err() != nil {
		return nil
	}
	if s.mu.exec == nil {
		s.mu.exec = executor.New(s.layout.Name)
	}
	if s.mu.loaded[index] == nil {
		p := newPartition(s, s.mu.exec, index, lease)
		s.mu.loaded[index] = p
		s.running.Go(func() {
			p.run()
			s.mu.Lock()
			s.mu.loaded[index] = nil
			s.mu.Unlock()
			close(p.forgotten)
		})
	}
	return s.mu.loaded[index]
}
