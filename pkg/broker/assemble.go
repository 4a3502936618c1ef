package broker

import (
	"cmp"
	"context"

	"geminga/pkg/backups/archive"
	"geminga/pkg/backups/backup"
	"geminga/pkg/backups/tiering"
	"geminga/pkg/broker/access"
	"geminga/pkg/broker/balancer"
	"geminga/pkg/broker/catalog"
	"geminga/pkg/broker/ingress"
	"geminga/pkg/broker/limits"
	"geminga/pkg/broker/ownership"
	"geminga/pkg/broker/packages"
	"geminga/pkg/broker/replicator"
	"geminga/pkg/broker/scalable"
	"geminga/pkg/broker/serving"
	"geminga/pkg/broker/stats"
	"geminga/pkg/broker/sweep"
	"geminga/pkg/broker/tables"
	"geminga/pkg/broker/txncoordinator"
	"geminga/pkg/keyspace"
	"geminga/pkg/log/ledgerlist"
	"geminga/pkg/messaging/naming"
	"geminga/pkg/messaging/policy"
	"geminga/pkg/schemas/schema"
	"geminga/pkg/storage/metastore"
	"geminga/pkg/topics/topic"
	"geminga/pkg/transactions/txn"
)

// assemble builds each part from those below it. A part that has to call upward gets a function, which finds the upper part
// in s when it is called.
func (s *Server) assemble() (err error) {
	o := s.Options
	calls := stats.NewCallMeter(o.Metrics.MaxSeries)
	s.State = new(keyspace.Table)
	s.Metadata = metastore.New(s.State.Guard(calls.Measure(o.Store)), o.Watch, s.Lifecycle)
	s.Settings = &DynamicConfig{meta: s.Metadata, log: s.log, reconfigure: s.Reconfigure, olderBrokers: o.WithoutStoredRetention}
	if err := s.Settings.open(o.Settings); err != nil {
		return err
	}
	if err := s.assembleStores(); err != nil {
		return err
	}
	s.Catalog = catalog.New(s.catalogOptions(calls.SchemaCall), s.Metadata, s.State, s.Lifecycle)
	s.Settings.raiseFormat = s.Catalog.Access.RaiseFormat
	s.Packages = packages.New(o.Packages, packages.Env{
		Metadata: s.Metadata, Bookies: s.Bookies, WhileExists: s.Catalog.Namespaces.WhileExists,
		Source: func(l ledgerlist.Ledger) archive.Source { return tiering.SourceOf(s.Bookies, s.Stores, l) },
	})
	s.Tables = tables.New(o.Tables, s.Metadata, s.Catalog)
	if err := s.declareState(); err != nil {
		return err
	}
	if o.Authenticator != nil {
		o.Authenticator.AcceptUsers(s.Catalog.Access)
	}
	if err := cmp.Or(s.Catalog.Access.SetUpMetrics(o.MeterProvider), s.Catalog.Limits.SetUpMetrics(o.MeterProvider)); err != nil {
		return err
	}
	s.Owners, err = ownership.New(s.ownershipOptions(), s.Metadata, s.Catalog.Namespaces, s.Lifecycle)
	if err != nil {
		return err
	}
	if err := s.Tables.SetUpMetrics(o.MeterProvider, s.isLeader); err != nil {
		return err
	}
	self := replicator.Self{Cluster: o.ClusterName, Version: o.Version, MaxMessageSize: o.MaxMessageSize}
	s.Replicators = replicator.New(o.Replication, self, s.log, s.Metadata, s.Catalog)
	s.PeerClients = replicator.NewPeerClients(s.Metadata, s.log)
	if o.Transactions.Enabled {
		s.Transactions, err = txncoordinator.New(o.Transactions, s.transactionsEnv())
		if err != nil {
			return err
		}
	}
	s.Topics, err = serving.New(s.servingOptions(), s.Metadata, s.Catalog, s.Owners, s.Lifecycle)
	if err != nil {
		return err
	}
	s.Scalable, err = scalable.New(o.Scalable, scalable.Env{
		Metadata: s.Metadata, Catalog: s.Catalog, Owners: s.Owners, Topics: s.Topics, PeerTLS: o.PeerTLS, Logger: s.log,
		MeterProvider: o.MeterProvider,
	})
	if err != nil {
		return err
	}
	s.Sweeper = sweep.New(s.log, s.Metadata, s.Catalog, s.Owners, s.Topics)
	s.Balancer = balancer.New(balancer.Options{
		Load: o.Load, ID: o.ID, Incarnation: o.Incarnation, InternalListener: o.InternalListener, Cores: o.Cores, Logger: s.log,
		Rack: o.Rack, PreferredRacks: s.Catalog.Policies.PreferredRacks,
		BufferUsage: func() float64 {
			return max(0, float64(s.Ingress.Group.RootBytes())/float64(o.Admission.MaxDirectMemory))
		},
	}, s.Metadata, s.Catalog.Namespaces, s.Owners, s.Topics)
	s.Ingress, err = ingress.New(ingress.Options{
		Loops: o.Loops, Backend: o.Backend, Admission: o.Admission, Limits: o.Limits, VerifyClient: o.VerifyClient, Network: o.Network,
		MaxPendingSends: o.MaxPendingPublishRequestsPerConnection, MaxPublishGroupWait: o.MaxPublishGroupWait,
		CommitTime: o.CommitTime, ReadTimeout: 2 * o.KeepAliveInterval, Logger: s.log, MeterProvider: o.MeterProvider,
	}, s.Metadata)
	s.Stats = stats.New(stats.Options{
		Metrics: o.Metrics, ID: o.ID, ClusterName: o.ClusterName, Version: o.Version, Standalone: o.Standalone, Cores: o.Cores,
		Admission: o.Admission, Authenticator: o.Authenticator,
	}, stats.Sources{Calls: calls, Owners: s.Owners, Topics: s.Topics, Sweeper: s.Sweeper, Load: s.Balancer, Ingress: s.Ingress})
	return err
}

func (s *Server) isLeader() bool { return s.Owners.Brokers.Leader().ID == s.Options.ID }

func (s *Server) assembleStores() (err error) {
	o := s.Options
	s.Bookies = o.Bookies
	s.Stores, err = tiering.New(o.Tiering, tiering.Env{
		Bookies: o.Bookies, Metadata: s.Metadata, Logger: s.log, MeterProvider: o.MeterProvider, IsLeader: s.isLeader,
		Moved:   func() { s.Topics.ApplyPolicies(nil) },
		Damaged: func(l ledgerlist.Ledger) { s.Backups.Suspect(l) },
	})
	if s.Stores == nil || err != nil {
		return err
	}
	s.Bookies = s.gate.Guard(o.Bookies, s.Metadata.Async)
	s.Backups, err = backup.New(o.Backup, backup.Env{
		Stores: s.Stores, Metadata: s.Metadata, State: s.State, Gate: &s.gate, Bookies: o.Bookies, LastEntry: o.LastEntry,
		ClusterName: o.ClusterName,
		Logger:      s.log, MeterProvider: o.MeterProvider, IsLeader: s.isLeader, KafkaNamespace: cmp.Or(o.Access.Home, access.DefaultHome()),
		Unload: func(ctx context.Context, name naming.TopicName) {
			_ = s.Topics.Admin.Unload(ctx, name) // an owner that keeps the old list fails when it next stores it
		},
		Locate: func(ctx context.Context, name naming.TopicName) error {
			_, err := s.Owners.Lookups.Locate(ctx, name, true)
			return err
		},
	})
	return err
}

func (s *Server) catalogOptions(observer schema.Observer) catalog.Options {
	o := s.Options
	return catalog.Options{
		ClusterName: o.ClusterName, DefaultNumberOfNamespaceBundles: o.DefaultNumberOfNamespaceBundles,
		MaxMessageSize: o.MaxMessageSize,
		Deduplication:  o.Topic.Dedup.Enabled, Rules: o.Rules, Policies: o.Policies, Schemas: o.Schemas,
		Authorization: o.Authorization, Access: o.Access, Logger: s.log, SchemaObserver: observer,
		Retention:    o.ofTopics().Retention(),
		CheckOffload: s.Stores.CheckPolicy,
		Limits:       s.limitsEnv(),

		IsLoaded:           func(name naming.TopicName) bool { return s.Topics.Serving(name.String()) != nil },
		Loaded:             func() []string { return s.Topics.Names() },
		SettingsAsPolicies: func() policy.Policies { return s.Topics.OptionsAsPolicies() },
		DeleteScalable:     func(ctx context.Context, name naming.TopicName) error { return s.Scalable.Delete(ctx, name, true) },
		LoadedElsewhere: func(ctx context.Context, ns naming.NamespaceName) []string {
			return s.Owners.Brokers.NonPersistentTopics(ctx, ns)
		},
		OwnCluster: func() catalog.Cluster {
			m := s.Self()
			return catalog.Cluster{
				"serviceUrl": m.WebURL, "serviceUrlTls": m.WebURLTLS, "brokerServiceUrl": m.ServiceURL, "brokerServiceUrlTls": m.TLSURL,
			}
		},
	}
}

func (s *Server) limitsEnv() limits.Env {
	o := s.Options
	return limits.Env{
		Self: limits.Broker{ID: o.ID, Incarnation: o.Incarnation}, Logger: s.log, OlderBrokers: o.WithoutLimits,
		Live: func() (live []limits.Broker, settled bool) {
			for _, m := range s.Owners.Live() {
				live = append(live, limits.Broker{ID: m.ID, Incarnation: m.Incarnation})
			}
			return live, s.Owners.Settled()
		},
		IsLeader:  s.isLeader,
		Apply:     func(tenants map[string]bool) { s.Topics.ApplyLimits(tenants) },
		OpenBytes: func() map[string]int64 { return s.Topics.OpenBytes() },

		MeasureCrashed: func() { s.Sweeper.MeasureCrashed() },
	}
}

func (s *Server) ownershipOptions() ownership.Options {
	o := s.Options
	return ownership.Options{
		ID: o.ID, Incarnation: o.Incarnation, ClusterName: o.ClusterName, Version: o.Version, Members: o.Members,
		AdvertisedWebURL: o.AdvertisedWebURL, AdvertisedWebURLTLS: o.AdvertisedWebURLTLS, InternalListener: o.InternalListener,
		Listeners: o.Listeners, ListenersTLS: o.ListenersTLS, WebListeners: o.WebListeners, WebListenersTLS: o.WebListenersTLS,
		TopicsAt: o.TopicsAt, CallTimeout: o.ConnectionLivenessCheckTimeout, PeerTLS: o.PeerTLS,
		Logger: s.log, MeterProvider: o.MeterProvider,

		Lost:      func(b *ownership.Bundle) { s.Topics.BundleLost(b) },
		Arrived:   func(b *ownership.Bundle) { s.Topics.BundleArrived(b) },
		Candidate: func(key string, live []ownership.Member) ownership.Member { return s.Balancer.Candidate(key, live) },
	}
}

func (s *Server) transactionsEnv() txncoordinator.Env {
	o := s.Options
	return txncoordinator.Env{
		Bookies: s.Bookies, Archive: s.Stores.Reader(), Paused: s.gate.Paused,
		Store: s.Metadata.Async, Catalog: s.Catalog, Owners: s.Owners, Life: s.Lifecycle, PeerTLS: o.PeerTLS,
		Logger: s.log, MeterProvider: o.MeterProvider,

		EndInTopic: func(ctx context.Context, name naming.TopicName, subscription string, e txn.End) error {
			return s.Topics.EndTransaction(ctx, name, subscription, e)
		},
	}
}

func (s *Server) servingOptions() serving.Options {
	o := s.Options
	var verify txn.Verifier
	if s.Transactions != nil {
		verify = s.Transactions.Verify
	}
	return serving.Options{
		ClusterName: o.ClusterName, Loops: o.Loops, ExecutorThreads: o.ExecutorThreads, DynamicOptions: o.ofTopics(),
		Compaction: o.Compaction, Ledger: o.Ledger, Cache: o.Cache, BacklogCache: o.BacklogCache,
		Bookies: s.Bookies, Logger: s.log, MeterProvider: o.MeterProvider,
		Stores: s.Stores, Paused: s.gate.Paused,
		MaxMessageSize: o.MaxMessageSize, Rack: o.Rack, Traffic: o.Traffic,

		Verify:           verify,
		KnowsAllSettings: s.Settings.synced,
		NewReplicators:   s.Replicators.NewReplicators,
		Scalable:         func() serving.ScalableTopics { return s.Scalable },
		Closed: func(name naming.TopicName, b *ownership.Bundle, summary *topic.Summary, deleted bool) {
			s.Sweeper.Note(name, b, summary, deleted)
		},
	}
}

func (o *Options) ofTopics() serving.DynamicOptions {
	ofTopic := o.Topic
	ofTopic.Subscriptions.MaxMessageSize = o.MaxMessageSize
	return serving.DynamicOptions{
		Topic: ofTopic, PublishRate: o.Admission.TopicRate, SubscribeRate: o.Limits.SubscribeRate, MaxLoads: o.Limits.TopicLoads,
		MaxIdleTopics: o.Limits.IdleTopics, CopyEntries: o.Cache.CopyEntries,
		RetentionTime: o.Ledger.RetentionTime, RetentionBytes: o.Ledger.RetentionBytes,
	}
}
