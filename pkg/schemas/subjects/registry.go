package subjects

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"

	"geminga/pkg/messaging/naming"
	"geminga/pkg/messaging/schemaid"
	"geminga/pkg/storage/metadata"
	"geminga/pkg/storage/metastore"
)

// Registry reads and changes subjects. Any goroutine may call it, and the methods with a context block.
type Registry struct {
	Names

	// OlderBrokers names the live brokers whose builds know no contexts. It may be nil, and is set before the registry is used.
	OlderBrokers func() []string

	meta    *metastore.Store
	current atomic.Pointer[State]
	writer  turns // so that the requests of one broker do not fail each other's transactions
	parser  *parser
}

// New returns a registry that is empty until Follow. namespace is that of the topics which subjects name without one.
func New(meta *metastore.Store, namespace naming.NamespaceName) *Registry {
	r := &Registry{Names: Names{namespace}, meta: meta, writer: make(turns, 1), parser: newParser()}
	empty := newState()
	empty.revision, empty.replaced = -1, make(chan struct{})
	r.current.Store(empty)
	return r
}

// Follow watches the metadata until ctx ends. It returns at once.
func (r *Registry) Follow(ctx context.Context) {
	next, counted, newest := newState(), 0, int64(0)
	r.meta.Watch(ctx, Prefix, func(items []metadata.Item, synced bool) {
		for _, item := range items {
			newest = max(newest, item.Version)
			switch {
			case item.Key == countKey:
				counted, _ = strconv.Atoi(string(item.Value)) // the metadata writes it
				next.revision = item.Version
			case item.Version == 0:
				next.set(item.Key, nil)
			default:
				next.set(item.Key, decode(item.Key, item.Value))
			}
		}
		if synced && next.keys == counted && next.revision == newest {
			whole := *next
			whole.tree, whole.replaced = next.tree.Clone(), make(chan struct{})
			close(r.current.Swap(&whole).replaced)
		}
	})
}

// Cached returns what the watch has delivered so far.
func (r *Registry) Cached() *State { return r.current.Load() }

// Fresh returns a state with every change that any broker had made when it was called.
func (r *Registry) Fresh(ctx context.Context) (*State, error) {
	item, err := r.meta.Get(ctx, countKey)
	if err != nil {
		return nil, err
	}
	return r.await(ctx, item.Version)
}

// Recent is Fresh, or Cached while the metadata does not answer. What it lacks may therefore exist.
func (r *Registry) Recent(ctx context.Context) (*State, error) {
	ctx, cancel := context.WithTimeout(ctx, metastore.Timeout)
	defer cancel()
	s, err := r.Fresh(ctx)
	if cached := r.Cached(); metastore.RetryableLocally(err) && cached.revision >= 0 {
		return cached, cached.checkReadable()
	}
	return s, err
}

// Having returns a state that has a schema if that exists. Only for one that it does not know does it ask the metadata.
func (r *Registry) Having(ctx context.Context, name schemaid.Name) (*State, error) {
	if s := r.Cached(); s.Schema(name) != nil {
		return s, nil
	}
	return r.Fresh(ctx)
}

func (r *Registry) await(ctx context.Context, revision int64) (*State, error) {
	for {
		s := r.Cached()
		if s.revision >= revision {
			return s, s.checkReadable()
		}
		select {
		case <-s.replaced:
		case <-ctx.Done():
			return nil, metastore.Unreachable(ctx.Err())
		}
	}
}

// changes are the new records of keys; nil deletes one.
type changes map[string]record

func (c changes) put(r record)    { c[r.key()] = r }
func (c changes) delete(r record) { c[r.key()] = nil }

// txn has no conditions.
func (c changes) txn(s *State) (txn metadata.Txn) {
	var added int64
	for _, key := range slices.Sorted(maps.Keys(c)) {
		if at[record](s, place{text: key}) != nil {
			added--
		}
		op := metadata.Delete(key)
		if c[key] != nil {
			value, _ := json.Marshal(c[key]) // its raw JSON has been checked
			op = metadata.Put(key, value)
			added++
		}
		txn.Ops = append(txn.Ops, op)
	}
	return txn.Then(metadata.Add(countKey, added))
}

// change commits what plan makes of a fresh state, and returns when Cached has it. plan is called again if another broker was
// faster, or if a commit got no answer: then it may find its own changes.
func (r *Registry) change(ctx context.Context, plan func(*State, changes) error) error {
	if err := r.writer.take(ctx); err != nil {
		return err
	}
	defer r.writer.give()
	return r.meta.Retry(ctx, func(ctx context.Context) error {
		s, err := r.Fresh(ctx)
		if err != nil {
			return err
		}
		c := changes{}
		if err := plan(s, c); err != nil || len(c) == 0 {
			return err
		}
		if err := r.checkBrokers(c); err != nil {
			return err
		}
		outcome, err := r.meta.Commit(ctx, c.txn(s).If(countKey, s.revision))
		if err == nil {
			_, err = r.await(ctx, int64(outcome.Revision))
		}
		return err
	})
}

// checkBrokers refuses a key in a context while a broker runs whose whole registry would become unreadable by it.
func (r *Registry) checkBrokers(c changes) error {
	for key, record := range c {
		if record == nil || r.OlderBrokers == nil || !strings.Contains(key, "/contexts/"+metadata.Escape(contextMark)) {
			continue
		}
		if older := r.OlderBrokers(); len(older) > 0 {
			return fmt.Errorf("%w: the broker %s runs a build without contexts, so finish the upgrade first", ErrNotPermitted, older[0])
		}
	}
	return nil
}

// turns admits as many callers at a time as its capacity.
type turns chan struct{}

func (t turns) take(ctx context.Context) error {
	select {
	case t <- struct{}{}:
		return nil
	case <-ctx.Done():
		return metastore.Unreachable(ctx.Err())
	}
}

func (t turns) give() { <-t }
