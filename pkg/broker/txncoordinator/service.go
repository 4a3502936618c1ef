package txncoordinator

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"math/rand/v2"
	"net/http"
	"slices"
	"sync/atomic"
	"time"

	"go.opentelemetry.io/otel/metric"

	"geminga/pkg/broker/catalog"
	"geminga/pkg/broker/ownership"
	"geminga/pkg/broker/statelog"
	"geminga/pkg/log/sharedlog"
	"geminga/pkg/messaging/naming"
	"geminga/pkg/storage/metadata"
	"geminga/pkg/storage/metastore"
	"geminga/pkg/sys/jobs"
	"geminga/pkg/transactions/txn"
	"geminga/pkg/transactions/txnstate"
)

// ErrDisabled is the answer of a broker that has no Service.
var ErrDisabled = errors.New("Transactions are not enabled: set transactionCoordinatorEnabled=true") //nolint:staticcheck // it begins with Pulsar's words

// Options are the settings of transactions.
type Options struct {
	Enabled bool // transactionCoordinatorEnabled
	txnstate.Options
	Peers *http.Client // calls other brokers; nil: http.DefaultClient
	// AdoptInterval is how long a coordinator may be without a broker if no client asks for it. The default is 3 s.
	AdoptInterval time.Duration
}

// Env is what the service needs from its broker.
type Env struct {
	Bookies sharedlog.Bookies
	Archive sharedlog.Archive // nil: the broker has no object store
	Paused  func() bool       // see statelog.Env
	Store   metastore.Async
	Catalog *catalog.Catalog
	Owners  *ownership.Owners
	Life    *metastore.Lifecycle
	// EndInTopic ends a transaction in a topic of this broker, or in one of its subscriptions.
	EndInTopic    func(ctx context.Context, name naming.TopicName, subscription string, e txn.End) error
	PeerTLS       bool
	Logger        *slog.Logger
	MeterProvider metric.MeterProvider
}

// GroupEnder ends a transaction in a Kafka group of this broker.
type GroupEnder func(ctx context.Context, groupID string, e txn.End) error

// Service is the coordinators of one broker. Its methods may be called from any goroutine; those with a context block.
type Service struct {
	env     Env
	bundles statelog.Bundles
	logs    *statelog.Set[*machine]
	peers   peers
	groups  atomic.Pointer[GroupEnder]
	meters  meters

	adoptInterval time.Duration
}

// machine is one coordinator with the requests that wait for its transactions to finish.
type machine struct {
	*txnstate.Coordinator
	waiting map[uint64][]waiter // by serial number
}

type waiter struct {
	ctx  context.Context
	next func(now time.Time)
}

type partition = statelog.Partition[*machine]

func layout() statelog.Layout {
	return statelog.Layout{
		Name: "transactions", Topic: naming.CoordinatorsTopic, Prefix: metadata.TransactionLogsPrefix, Partitions: txnstate.Coordinators,
	}
}

// TopicOf returns the name whose owner runs a coordinator.
func TopicOf(coordinator int) string { return layout().TopicOf(coordinator) }

// New returns a service that has loaded nothing. It ends with the broker.
func New(o Options, env Env) (*Service, error) {
	s := &Service{
		adoptInterval: cmp.Or(o.AdoptInterval, 3*time.Second), env: env, bundles: statelog.Bundles{
			Owners: env.Owners, Namespaces: env.Catalog.Namespaces,
		},
	}
	s.peers.setUp(env, o.Peers)
	s.logs = statelog.NewSet(statelog.Env{
		Bookies: env.Bookies, Archive: env.Archive, Paused: env.Paused, Store: env.Store, Acquire: s.bundles.Acquire, Logger: env.Logger,
	}, layout(),
		statelog.Hooks[*machine]{
			New: func(index int) *machine {
				return &machine{txnstate.New(index, o.Options, rand.Uint64), map[uint64][]waiter{}}
			},
			ResumeRestored: (*machine).ResumeRestored,
			Stepped:        s.startEnds,
		})
	context.AfterFunc(env.Life.Context, s.logs.Close)
	return s, s.meters.setUp(s, env.MeterProvider)
}

// ServeGroups lets Kafka's groups on this broker be participants.
func (s *Service) ServeGroups(end GroupEnder) { s.groups.Store(&end) }

// Locate finds the broker of a coordinator, or the one that should take it.
func (s *Service) Locate(ctx context.Context, coordinator int, take bool) (ownership.Location, error) {
	return s.bundles.Locate(ctx, TopicOf(coordinator), take)
}

// Count returns the number of coordinators to a client that is about to look them up. It creates their namespace for that.
func (s *Service) Count(ctx context.Context) (int, error) {
	_, err := s.Locate(ctx, 0, false)
	return txnstate.Coordinators, err
}

// Run loads the coordinators that have a log and belong to this broker or to none, until the broker closes.
func (s *Service) Run() {
	ticker := time.NewTicker(s.adoptInterval)
	defer ticker.Stop()
	for ctx := s.env.Life.Context; jobs.Receive(ctx, ticker.C); {
		if _, err := s.own(ctx); err != nil {
			s.env.Logger.Debug("transaction coordinators are not loaded yet", "error", err)
		}
	}
}

// own returns the coordinators of this broker that have a log, and loads those that are not loaded.
func (s *Service) own(ctx context.Context) ([]*partition, error) {
	ctx, cancel := context.WithTimeout(ctx, 10*time.Second)
	defer cancel()
	stored, err := s.logs.Stored(ctx)
	if err != nil {
		return nil, err
	}
	all := make([]*partition, len(stored))
	err = jobs.Each(len(stored), func(i int) error {
		all[i] = s.logs.Serving(stored[i])
		if all[i] != nil || s.env.Life.Leaving.Load() {
			return nil
		}
		at, err := s.Locate(ctx, stored[i], false)
		if err == nil && at.Here {
			all[i], err = s.logs.Partition(ctx, stored[i])
		}
		return err
	})
	return slices.DeleteFunc(all, func(p *partition) bool { return p == nil }), err
}

// afterFinish calls next in the step in which a transaction finishes, unless ctx has ended by then.
func (m *machine) afterFinish(ctx context.Context, serial uint64, next func(now time.Time)) {
	left := slices.DeleteFunc(m.waiting[serial], func(w waiter) bool { return w.ctx.Err() != nil })
	m.waiting[serial] = append(left, waiter{ctx, next})
}

func (m *machine) finish(now time.Time, serial uint64) {
	m.Finish(now, serial)
	waiting := m.waiting[serial]
	delete(m.waiting, serial)
	for _, w := range waiting {
		if w.ctx.Err() == nil {
			w.next(now)
		}
	}
}
