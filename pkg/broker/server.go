package broker

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"geminga/pkg/authz"
	"geminga/pkg/eventloop"
	"geminga/pkg/executor"
	"geminga/pkg/managedledger"
	"geminga/pkg/metadata"
	"geminga/pkg/policy"
	"geminga/pkg/schema"
	"geminga/pkg/topic"
)

// Server is a broker: its listeners, connections, topics and bundles. Its methods may be called from any goroutine.
type Server struct {
	opts     Options
	opened   time.Time
	log      *slog.Logger
	metrics  *metrics
	complain complaints
	commands []command
	faults   []fault
	fatal    []string
	batches  sync.Pool // of *batch

	receipts, deliveries sync.Pool // of pieces of outboxes

	group     *eventloop.Group
	patient   sendMeter    // of clients that can wait for the pace
	states    []*loopState // by loop
	topicPool *executor.Pool
	subPool   *executor.Pool
	topicEnv  topic.Env // without its Options
	topics    topics
	owners    ownership
	load      loadManager
	waves     sync.WaitGroup // of bundles that depart at shutdown
	watches   topicWatches
	policies  policyWatch
	schemas   *schema.Registry

	authorization atomic.Pointer[authz.Rules] // in force
	grantChanges  atomic.Int64                // counts changes of those rules and of stored grants

	urls    atomic.Pointer[urls] // nil until the listeners are open
	closing atomic.Bool
	cutOff  atomic.Bool
	life    context.Context // ends when the broker has closed its topics
	stop    context.CancelFunc

	maxSend      int // maxPendingPublishRequestsPerConnection
	maxOutbound  int // bytes that a client may leave unread before its requests wait
	publishLimit publishLimit
	topicRate    atomic.Pointer[Rate]          // of topics to be opened
	topicOptions atomic.Pointer[topic.Options] // in force
	memory       frameMemory
	rules        atomic.Pointer[TopicRules] // in force
	sweeping     sync.WaitGroup
	conns        connections
	lookups      gate
	subscribes   atomic.Pointer[SubscribeRate]
	defaults     atomic.Pointer[policy.Policies] // Options.Policies in force
	compactions  gate
	topicCounts  topicCounts
	stored       storedSettings
	dynamic      dynamicOptions // in force; guarded by stored.mu
}

// urls are the addresses of this broker, as clients are told them.
type urls struct {
	plain, tls string
	bound      []boundPort
}

// Open starts a broker. It listens when Open returns; ctx bounds the opening only.
func Open(ctx context.Context, o Options) (*Server, error) {
	o.EnsureDefaults()
	if err := o.Validate(); err != nil {
		return nil, fmt.Errorf("broker: %w", err)
	}
	s := &Server{
		opts: o, opened: time.Now(), log: o.Logger, commands: commandTable(), faults: faults(), fatal: fatalWords(),
		maxSend: o.MaxPendingPublishRequestsPerConnection,
	}
	s.complain.log = o.Logger
	s.batches.New = func() any { return new(batch) }
	s.topics.init(s)
	s.owners.init(s)
	s.load.init(s)
	s.watches.init(s)
	s.policies.init(s)
	var err error
	if s.metrics, err = newMetrics(s); err != nil {
		return nil, fmt.Errorf("broker: %w", err)
	}
	s.defaults.Store(&s.opts.Policies)
	s.opts.Store = measuredStore{o.Store, s.metrics}
	s.schemas = schema.NewRegistry(s.opts.Store)
	s.schemas.Observe(s.metrics.schemaCall)
	s.authorization.Store(&s.opts.Authorization)
	s.rules.Store(&s.opts.Rules)
	s.topicOptions.Store(&s.opts.Topic)
	s.conns.most, s.conns.mostPerIP = o.Limits.Connections, o.Limits.ConnectionsPerIP
	s.compactions.setLimit(compactionsAtOnce)
	s.setLimits(&o.Limits)
	s.dynamic = dynamicOf(&s.opts)
	if err := s.stored.open(s); err != nil {
		return nil, err
	}
	if err := s.openTopicEnv(); err != nil {
		return nil, err
	}
	s.life, s.stop = context.WithCancel(context.Background())
	if err := s.openLoops(ctx); err != nil {
		return nil, errors.Join(err, s.closeAll(ctx))
	}
	s.sweeping.Go(func() { s.sweep(s.life) })
	s.sweeping.Go(func() { s.compactWhenDue(s.life) })
	s.sweeping.Go(func() { s.clear(s.life) })
	if len(o.Listeners)+len(o.WebListeners)+len(o.ListenersTLS)+len(o.WebListenersTLS) > 0 {
		s.sweeping.Go(func() { s.storeListeners(s.life) })
	}
	s.load.start()
	if o.Watch != nil {
		o.Watch(s.life, metadata.OwnersPrefix, s.owners.changed)
		s.policies.follow(metadata.TenantsPrefix)
		s.policies.follow(metadata.NamespacesPrefix)
		s.policies.follow(metadata.TopicPoliciesPrefix)
		if o.Settings != nil {
			o.Watch(s.life, metadata.SettingsPrefix, s.stored.changed)
		}
	}
	return s, nil
}

// openTopicEnv makes what all topics share.
func (s *Server) openTopicEnv() error {
	o := &s.opts
	ledgers, err := managedledger.NewMetrics(o.MeterProvider)
	if err != nil {
		return fmt.Errorf("broker: %w", err)
	}
	topics, err := topic.NewMetrics(o.MeterProvider)
	if err != nil {
		return fmt.Errorf("broker: %w", err)
	}
	cache, err := managedledger.NewCache(o.Cache)
	if err != nil {
		return fmt.Errorf("broker: %w", err)
	}
	s.topicPool = executor.NewPool(executor.Options{Name: "topic", Threads: o.ExecutorThreads})
	s.subPool = executor.NewPool(executor.Options{Name: "subscription", Threads: o.ExecutorThreads})
	s.topicEnv = topic.Env{
		Ledger: managedledger.Env{
			Bookies: o.Bookies, Store: o.Store, Cache: cache, Logger: o.Logger, Metrics: ledgers,
		},
		LedgerOptions: o.Ledger,
		Subscriptions: s.subPool,
		Names:         topic.NewNameSource(o.ClusterName + "-" + o.ID + "-" + o.Incarnation),
		Unacked:       topic.NewUnackedLimit(o.Topic),
		Logger:        o.Logger,
		Metrics:       topics,
	}
	return nil
}

func (s *Server) openLoops(ctx context.Context) error {
	o := &s.opts
	a := &o.Admission
	for range o.Loops {
		st := &loopState{server: s}
		s.setUpOutbox(&st.out)
		s.states = append(s.states, st)
	}
	s.patient.epoch = time.Now()
	var err error
	s.group, err = eventloop.New(&handler{s}, eventloop.Options{
		Loops: o.Loops, Backend: o.Backend, MaxConns: maxConns(o.Limits.Connections), Logger: o.Logger, MeterProvider: o.MeterProvider,
		RootMin: a.RecvMin, RootStart: a.RecvStart, RootMax: a.RecvMax, HighWater: a.HighWater, LowWater: a.LowWater,
		MaxOutbound: max(0, a.MaxOutbound), VerifyClient: o.VerifyClient,
	})
	if err != nil {
		return fmt.Errorf("broker: %w", err)
	}
	s.openAdmission()
	return s.listen(ctx)
}

// listen opens the ports.
func (s *Server) listen(ctx context.Context) error {
	o := &s.opts
	if o.quiet {
		s.urls.Store(&urls{plain: "pulsar://" + o.ListenAddress})
		return nil
	}
	u := urls{plain: o.AdvertisedURL, tls: o.AdvertisedURLTLS}
	listenTLS := func(ctx context.Context, network, address string) (net.Addr, error) {
		return s.group.ListenTLS(ctx, network, address, o.TLSConfig)
	}
	for _, p := range []portSet{
		{"pulsar://", "brokerServicePort", o.ListenAddress, o.BindAddresses, s.group.Listen, &u.plain},
		{"pulsar+ssl://", "brokerServicePortTls", o.ListenAddressTLS, o.BindAddressesTLS, listenTLS, &u.tls},
	} {
		bound, err := p.open(ctx)
		if err != nil {
			return err
		}
		u.bound = append(u.bound, bound...)
	}
	s.urls.Store(&u)
	return nil
}

// ServiceURL returns the plain address that lookups answer; "" if there is none.
func (s *Server) ServiceURL() string { return s.urls.Load().plain }

// ServiceURLTLS returns the TLS address that lookups answer; "" if there is none.
func (s *Server) ServiceURLTLS() string { return s.urls.Load().tls }

// ID returns the broker's id.
func (s *Server) ID() string { return s.opts.ID }

// Incarnation returns what tells this run of the broker from others.
func (s *Server) Incarnation() string { return s.opts.Incarnation }

// Serve serves a connection that exists already, for tests in one process.
func (s *Server) Serve(c net.Conn) error { return s.group.Serve(c) }

// Ready reports why the broker cannot serve: it is shutting down, or the metadata cannot be read.
func (s *Server) Ready(ctx context.Context) error {
	if s.load.leaving.Load() {
		return errShuttingDown
	}
	return s.reach(ctx)
}

// reach reports why the metadata cannot be read.
func (s *Server) reach(ctx context.Context) error {
	answer := make(chan error, 1)
	s.opts.Store.Get(metadata.ClusterKey, func(_ metadata.Item, err error) { answer <- err })
	select {
	case err := <-answer:
		if err != nil {
			return fmt.Errorf("%w: %w", errMetadata, err)
		}
		return nil
	case <-ctx.Done():
		return fmt.Errorf("%w: %w", errMetadata, ctx.Err())
	}
}
