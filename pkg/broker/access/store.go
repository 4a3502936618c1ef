package access

import (
	"cmp"
	"context"
	"crypto/rand"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"geminga/pkg/keyspace"
	"geminga/pkg/messaging/naming"
	"geminga/pkg/security/acl"
	"geminga/pkg/security/quota"
	"geminga/pkg/storage/metadata"
	"geminga/pkg/storage/metastore"
	"geminga/pkg/sys/jobs"
)

// The keys and the limits of the records, which a restore writes too.
const (
	// UsersPrefix begins the keys of users.
	UsersPrefix  = metadata.AccessPrefix + "users/"
	quotasPrefix = metadata.AccessPrefix + "quotas/"
	// CounterKey is raised by each change. It sorts last, so a watch that begins anew delivers it last.
	CounterKey = metadata.AccessPrefix + "version"

	// MaxRecords bounds the ACLs, the users and the quotas, each.
	MaxRecords = 100_000
	// RecordsPerTxn records of the largest size fit into a transaction.
	RecordsPerTxn = 500
)

// Errors in the request.
var (
	ErrTooMany     = fmt.Errorf("a cluster has at most %d ACLs, and as many users and quotas", MaxRecords)
	ErrOlderBroker = errors.New("a broker runs an older build, which would not apply this: finish the upgrade first")
)

// DefaultHome returns the default of Options.Home.
func DefaultHome() naming.NamespaceName {
	return naming.NamespaceName{Tenant: "public", Namespace: "default"}
}

// Options are the settings of a Store.
type Options struct {
	Home naming.NamespaceName // of the topics that ACLs name without one; public/default if it is not set
	// OlderBrokers names the live brokers that know nothing of this package. It may be nil.
	OlderBrokers func() []string
	// WithoutSubjects names those that cannot read an ACL on a subject, and would then serve only superusers. It may be nil.
	WithoutSubjects func() []string
}

// Store is a broker's copy of the records, and the way to change them. Any goroutine.
type Store struct {
	// Limiter has the quotas in force. Only the Store sets them.
	Limiter quota.Limiter

	opts        Options
	meta        *metastore.Store
	state       *keyspace.Table
	log         *slog.Logger
	decoySecret []byte
	changing    chan struct{} // has a token during a change, so that those of one broker do not conflict
	revocations atomic.Int64
	usable      atomic.Bool
	quotas      map[string]quota.Entity // by key; only the watch uses it
	mu          struct {
		sync.RWMutex
		acls       *acl.Set
		aclsByKey  map[string]acl.Binding
		unreadable map[string]bool // the keys of ACLs
		users      map[string]User // by key
		synced     bool
		version    int64         // of CounterKey
		changed    chan struct{} // closed and replaced after each batch of the watch
	}
}

// New returns a store that is empty until Follow has delivered the records.
func New(o Options, meta *metastore.Store, state *keyspace.Table, log *slog.Logger) *Store {
	o.Home = cmp.Or(o.Home, DefaultHome())
	s := &Store{opts: o, log: log, meta: meta, state: state, decoySecret: []byte(rand.Text()), changing: make(chan struct{}, 1)}
	s.quotas = map[string]quota.Entity{}
	s.mu.acls = acl.NewSet(o.Home)
	s.mu.aclsByKey = map[string]acl.Binding{}
	s.mu.unreadable = map[string]bool{}
	s.mu.users = map[string]User{}
	s.mu.changed = make(chan struct{})
	if meta.Watch == nil {
		s.apply(nil, true)
	}
	return s
}

// Follow watches the records until ctx ends.
func (s *Store) Follow(ctx context.Context) { s.meta.Watch(ctx, metadata.AccessPrefix, s.apply) }

func (s *Store) apply(items []metadata.Item, synced bool) {
	var unread []error
	for _, item := range items {
		if strings.HasPrefix(item.Key, quotasPrefix) {
			unread = append(unread, s.applyQuota(item))
		}
	}
	s.mu.Lock()
	for _, item := range items {
		switch {
		case item.Key == CounterKey:
			s.mu.version = item.Version
		case strings.HasPrefix(item.Key, metadata.ACLsPrefix):
			unread = append(unread, s.applyACLLocked(item))
		case strings.HasPrefix(item.Key, UsersPrefix):
			unread = append(unread, s.applyUserLocked(item))
		}
	}
	s.mu.synced = synced
	s.usable.Store(synced && len(s.mu.unreadable) == 0)
	close(s.mu.changed)
	s.mu.changed = make(chan struct{})
	s.mu.Unlock()
	if err := errors.Join(unread...); err != nil {
		s.log.Error("ACLs, users or quotas cannot be read", "error", err)
	}
}

// decode refuses the fields of a newer build, which may narrow what a record allows.
func decode(item metadata.Item, record any) error {
	d := json.NewDecoder(strings.NewReader(string(item.Value)))
	d.DisallowUnknownFields()
	if err := d.Decode(record); err != nil {
		return fmt.Errorf("the record %s is damaged, or of a newer build: %w", item.Key, err)
	}
	return nil
}

func keyOf(prefix string, identity ...string) string {
	return fmt.Sprintf("%s%x", prefix, sha256.Sum224([]byte(strings.Join(identity, "\xff")))) // no UTF-8 has that byte
}

func put(key string, record any) metadata.Operation {
	value, _ := json.Marshal(record) // the records have only texts and finite numbers
	return metadata.Put(key, value)
}

// Revocations returns a number that changes whenever a client may have lost a right, and false while not all ACLs are known.
func (s *Store) Revocations() (int64, bool) { return s.revocations.Load(), s.usable.Load() }

// CatchUp returns when the copy has every change that was made before the call, on any broker.
func (s *Store) CatchUp(ctx context.Context) error {
	_, err := s.catchUp(ctx)
	return err
}

func (s *Store) catchUp(ctx context.Context) (version int64, _ error) {
	counter, err := s.meta.Get(ctx, CounterKey)
	if err != nil {
		return 0, err
	}
	return counter.Version, s.await(ctx, counter.Version)
}

func (s *Store) await(ctx context.Context, version int64) error {
	for {
		s.mu.RLock()
		current, changed := s.mu.synced && s.mu.version >= version, s.mu.changed
		s.mu.RUnlock()
		if current {
			return nil
		}
		if !jobs.Receive(ctx, changed) {
			return metastore.Unreachable(ctx.Err())
		}
	}
}

// change commits in order what plan makes of the current copy, and returns when this broker applies it. After a conflict it
// calls plan again, when the first operations may have been stored.
func (s *Store) change(ctx context.Context, plan func() ([]metadata.Operation, error)) error {
	select {
	case s.changing <- struct{}{}:
		defer func() { <-s.changing }()
	case <-ctx.Done():
		return metastore.Unreachable(ctx.Err())
	}
	return s.meta.Retry(ctx, func(ctx context.Context) error {
		version, err := s.catchUp(ctx)
		if err != nil {
			return err
		}
		ops, err := plan()
		if err != nil {
			return err
		}
		if err := s.checkBrokers(ops); err != nil {
			return err
		}
		for some := range slices.Chunk(ops, RecordsPerTxn) {
			marks, err := s.markChanges(ctx, some)
			if err != nil {
				return err
			}
			txn := metadata.Txn{}.If(CounterKey, version).Then(some...).Then(marks...)
			out, err := s.meta.Commit(ctx, txn.Then(metadata.Add(CounterKey, 1)))
			if err != nil {
				return err
			}
			version = int64(out.Revision)
		}
		return s.await(ctx, version)
	})
}

func (s *Store) checkBrokers(ops []metadata.Operation) error {
	adds := slices.ContainsFunc(ops, func(op metadata.Operation) bool { return op.Kind == metadata.OpPut })
	if !adds || s.opts.OlderBrokers == nil {
		return nil
	}
	if older := s.opts.OlderBrokers(); len(older) > 0 {
		return fmt.Errorf("%w (%s)", ErrOlderBroker, strings.Join(older, ", "))
	}
	return nil
}
