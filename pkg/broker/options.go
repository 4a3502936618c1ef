package broker

import (
	"cmp"
	"context"
	"crypto/rand"
	"crypto/x509"
	"encoding/hex"
	"errors"
	"fmt"
	"log/slog"
	"runtime"
	"time"

	"go.opentelemetry.io/otel/metric"
	"go.opentelemetry.io/otel/metric/noop"

	"geminga/pkg/backups/backup"
	"geminga/pkg/backups/tiering"
	"geminga/pkg/broker/access"
	"geminga/pkg/broker/balancer"
	"geminga/pkg/broker/catalog"
	"geminga/pkg/broker/ingress"
	"geminga/pkg/broker/ownership"
	"geminga/pkg/broker/packages"
	"geminga/pkg/broker/replicator"
	"geminga/pkg/broker/scalable"
	"geminga/pkg/broker/serving"
	"geminga/pkg/broker/stats"
	"geminga/pkg/broker/tables"
	"geminga/pkg/broker/txncoordinator"
	"geminga/pkg/keyspace"
	"geminga/pkg/log/backlogcache"
	"geminga/pkg/log/entrycache"
	"geminga/pkg/log/managedledger"
	"geminga/pkg/log/sharedlog"
	"geminga/pkg/messaging/entryformat"
	"geminga/pkg/messaging/naming"
	"geminga/pkg/messaging/policy"
	"geminga/pkg/observe/tracing"
	"geminga/pkg/observe/traffic"
	"geminga/pkg/security/auth"
	"geminga/pkg/security/authz"
	"geminga/pkg/storage/ledger"
	"geminga/pkg/storage/metastore"
	"geminga/pkg/sys/eventloop"
	"geminga/pkg/sys/network"
	"geminga/pkg/topics/topic"
)

// Options of a Server. The names follow the settings of broker.conf where there is one.
type Options struct {
	ID          string // of the broker; stable over restarts, unique in the cluster
	Incarnation string // random at each start if empty
	Version     string // what CONNECTED says
	ClusterName string // prefix of generated producer names
	Rack        string // the rack or availability zone of this broker; "": not known

	AdvertisedWebURL string            // http:// of the admin API, for requests about topics that are served here
	Listeners        map[string]string // advertisedListeners: service URLs by name
	WebListeners     map[string]string // and their http:// URLs
	InternalListener string            // internalListenerName: the name of the addresses that brokers use
	// Standalone says that there is no other broker: lookups tell clients to keep to the address that they have dialled.
	Standalone bool

	// The same for https:// and pulsar+ssl://.
	AdvertisedWebURLTLS           string
	ListenersTLS, WebListenersTLS map[string]string
	PeerTLS                       bool // brokerClientTlsEnabled
	// VerifyClient checks the certificates of clients if TLSConfig accepts them unchecked.
	VerifyClient func([]*x509.Certificate) ([][]*x509.Certificate, error)

	Network network.Network // of the front ends' ports; nil: the operating system's
	Bookies sharedlog.Bookies
	Store   metastore.Async
	Watch   metastore.Watch   // nil: owner records are not watched; a lost topic is noticed by its next write
	Members ownership.Members // nil: this broker is alone
	// LastEntry is that of bookieclient.Client. A broker with an object store needs it, and Watch.
	LastEntry func(ledger.Ref, func(ledger.EntryID, error))
	// CommitTime tells how long Bookies take for an append; nil: no time.
	CommitTime func() time.Duration
	// TopicsAt asks another broker for its NonPersistentTopicsHere; nil: others are not asked.
	TopicsAt func(ctx context.Context, webURL string, ns naming.NamespaceName) ([]string, error)

	Cores                                  int               // that the process may use; default GOMAXPROCS at Open
	Loops                                  int               // numIOThreads
	Backend                                eventloop.Backend // of the plain port
	ExecutorThreads                        int               // numOrderedExecutorThreads
	MaxPublishGroupWait                    time.Duration     // publishMaxGroupWaitMSec; 0: every send is read at once
	MaxMessageSize                         int               // maxMessageSize
	MaxPendingPublishRequestsPerConnection int
	DefaultNumberOfNamespaceBundles        int
	KeepAliveInterval                      time.Duration // keepAliveIntervalSeconds
	ConnectionLivenessCheckTimeout         time.Duration // connectionLivenessCheckTimeoutMillis
	Rules                                  catalog.TopicRules
	Compaction                             serving.CompactionOptions
	// the lowest level of those policies that no other option stands for; dynamic
	Policies policy.Policies

	Authenticator *auth.Authenticator // nil: authentication is off
	Authorization authz.Rules
	Access        access.Options

	Admission ingress.Admission
	Limits    ingress.Limits
	Load      balancer.LoadOptions
	Schemas   catalog.SchemaOptions
	Metrics   stats.MetricsOptions
	Settings  Settings // nil: the options are never changed

	Replication  replicator.Options
	Transactions txncoordinator.Options
	Scalable     scalable.Options
	Packages     packages.Options
	Tiering      tiering.Options
	Tables       tables.Options
	Backup       backup.Options
	// MoreState declares the keys of features that are built on top of this package.
	MoreState []keyspace.Feature

	Topic        topic.Options
	Ledger       managedledger.Options
	Cache        entrycache.Options
	BacklogCache backlogcache.Options

	// WithoutStoredRetention names the live brokers whose builds take the default retention only from their own settings. It may be nil.
	WithoutStoredRetention func() []string
	// WithoutLimits names the live brokers whose builds enforce no limits of tenants. It may be nil.
	WithoutLimits func() []string

	// LogLevel is dynamic. The broker puts a change into LogLevelInForce, which is that of the Logger, or nil.
	LogLevel        slog.Level
	LogLevelInForce *slog.LevelVar

	Logger        *slog.Logger
	MeterProvider metric.MeterProvider
	Tracer        *tracing.Tracer // nil: no traces
	Traffic       *traffic.Meter  // may be nil
}

// EnsureDefaults fills in what is not set.
func (o *Options) EnsureDefaults() {
	o.ID = cmp.Or(o.ID, randomID())
	o.Metrics.MaxSeries = cmp.Or(o.Metrics.MaxSeries, stats.DefaultMaxSeries)
	o.Incarnation = cmp.Or(o.Incarnation, randomID())
	o.Version = cmp.Or(o.Version, "dev")
	o.ClusterName = cmp.Or(o.ClusterName, "standalone")
	o.Cores = cmp.Or(o.Cores, runtime.GOMAXPROCS(0))
	o.Loops = cmp.Or(o.Loops, eventloop.DefaultLoops(o.Cores))
	o.ExecutorThreads = cmp.Or(o.ExecutorThreads, max(2, o.Cores))
	o.MaxMessageSize = cmp.Or(o.MaxMessageSize, entryformat.DefaultMaxMessageSize)
	o.MaxPendingPublishRequestsPerConnection = cmp.Or(o.MaxPendingPublishRequestsPerConnection, 1000)
	o.DefaultNumberOfNamespaceBundles = cmp.Or(o.DefaultNumberOfNamespaceBundles, 32)
	o.KeepAliveInterval = cmp.Or(o.KeepAliveInterval, 30*time.Second)
	o.ConnectionLivenessCheckTimeout = cmp.Or(o.ConnectionLivenessCheckTimeout, 5*time.Second)
	o.Schemas.Strategy = cmp.Or(o.Schemas.Strategy, policy.SchemaFull)
	o.Admission.EnsureDefaults()
	o.Rules.EnsureDefaults()
	o.Scalable.EnsureDefaults()
	o.Topic.EnsureDefaults()
	o.Ledger.EnsureDefaults()
	if o.Logger == nil {
		o.Logger = slog.New(slog.DiscardHandler)
	}
	if o.MeterProvider == nil {
		o.MeterProvider = noop.NewMeterProvider()
	}
}

// Validate reports all faults.
func (o *Options) Validate() error {
	if o.Bookies == nil || o.Store == nil {
		return errors.Join(errors.New("bookies and metadata store are needed"), o.CheckSettings())
	}
	if len(o.Tiering.Stores) > 0 && (o.Watch == nil || o.LastEntry == nil) {
		return errors.New("an object store needs Watch and LastEntry")
	}
	return o.CheckSettings()
}

// CheckSettings reports all faults of what comes from settings, also of those that do not go together. Defaults are filled
// in.
func (o *Options) CheckSettings() error {
	var errs []error
	check := func(ok bool, format string, args ...any) {
		if !ok {
			errs = append(errs, fmt.Errorf(format, args...))
		}
	}
	check(o.Loops > 0, "numIOThreads is %d", o.Loops)
	check(o.ExecutorThreads > 0, "numOrderedExecutorThreads is %d", o.ExecutorThreads)
	check(o.MaxMessageSize >= 1024 && o.MaxMessageSize <= entryformat.LargestMaxMessageSize, "maxMessageSize is %d", o.MaxMessageSize)
	check(o.MaxPendingPublishRequestsPerConnection > 0, "maxPendingPublishRequestsPerConnection is %d",
		o.MaxPendingPublishRequestsPerConnection)
	check(o.DefaultNumberOfNamespaceBundles > 0 && o.DefaultNumberOfNamespaceBundles <= catalog.MaxBundles,
		"defaultNumberOfNamespaceBundles is %d", o.DefaultNumberOfNamespaceBundles)
	check(o.KeepAliveInterval > 0, "keepAliveIntervalSeconds is %v", o.KeepAliveInterval)
	check(o.ConnectionLivenessCheckTimeout > 0, "connectionLivenessCheckTimeoutMillis is %v", o.ConnectionLivenessCheckTimeout)
	o.Admission.Validate(check)
	o.Rules.Validate(check)
	o.Limits.Validate(check)
	errs = append(errs, o.Topic.Validate(), o.Ledger.Validate(), o.Scalable.Validate())
	return errors.Join(append(errs, o.Policies.Check(o.ClusterName))...)
}

func randomID() string {
	var b [8]byte
	_, _ = rand.Read(b[:]) // never fails
	return hex.EncodeToString(b[:])
}
