package balancer

import (
	"cmp"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"geminga/pkg/broker/balance"
	"geminga/pkg/broker/catalog"
	"geminga/pkg/broker/ownership"
	"geminga/pkg/broker/serving"
	"geminga/pkg/messaging/naming"
	"geminga/pkg/storage/metadata"
	"geminga/pkg/storage/metastore"
)

// LoadOptions say how bundles are spread over brokers. With the zero value a broker reports its load, and nothing else.
type LoadOptions struct {
	Enabled bool // loadBalancerEnabled
	balance.Options
	Limits     balance.Limits
	MaxBundles int           // of a namespace that is split automatically; 0: no limit
	Interval   time.Duration // between the leader's rounds
	CoolDown   time.Duration
	Excluded   []string // namespaces whose bundles are not moved

	ReportEvery, ReportAtLeast time.Duration
	ReportChange               float64 // the fraction that is worth a new report
	ReportBundles              int     // of each kind
	History                    float64 // the weight of the past in rates

	CPUWeight, MemoryWeight, DirectMemoryWeight float64
}

// Balancer spreads bundles over brokers. Brokers talk through the metadata only:
//
//	every broker   load_meter.go ─▶ load_reports.go ─▶ /load/brokers/, /load/bundles/
//	the leader     load_leader.go: reports ─▶ balance.Planner ─▶ /load/plan
//	each owner     load_orders.go ─▶ transfer_out.go ─▶ the owner record ─▶ transfer_in.go of the next owner
//
// Two leaders do no harm: the plan is written by compare-and-set, an order names an epoch, and the owner checks the cool-down.
type Balancer struct {
	Bundles *Bundles
	Mover   *Mover

	self    *Options
	log     *slog.Logger
	life    *metastore.Lifecycle
	meta    *metastore.Store
	owners  *ownership.Owners
	topics  *serving.Registry
	opts    atomic.Pointer[LoadOptions]
	last    atomic.Pointer[loadSample]
	plan    atomic.Pointer[metadata.Item] // from the watch
	newPlan chan struct{}                 // plan has changed
	done    atomic.Int64                  // the version of the plan that is carried out here
	Counts  LoadCounts
	mu      struct {
		sync.Mutex
		reports map[string]watchedReport // by key
	}
}

// Options are the settings of a Balancer, and what it needs to know of its broker.
type Options struct {
	Load             LoadOptions
	ID, Incarnation  string
	InternalListener string
	Rack             string
	Cores            int
	// PreferredRacks returns that policy of a namespace, without blocking.
	PreferredRacks func(naming.NamespaceName) string
	// BufferUsage returns the used part of the memory for I/O buffers.
	BufferUsage func() float64
	Logger      *slog.Logger
}

// New returns one that does nothing before run.
func New(
	o Options, meta *metastore.Store, namespaces *catalog.Namespaces, owners *ownership.Owners, topics *serving.Registry,
) *Balancer {
	l := &Balancer{
		self: &o, log: o.Logger, life: meta.Life, meta: meta, owners: owners, topics: topics, newPlan: make(chan struct{}, 1),
	}
	l.Mover = &Mover{opts: &o, log: o.Logger, meta: meta, namespaces: namespaces, owners: owners, topics: topics, load: l}
	l.Bundles = &Bundles{meta, namespaces, owners.Lookups, owners.Brokers, l, l.Mover}
	l.mu.reports = map[string]watchedReport{}
	l.last.Store(&loadSample{})
	l.plan.Store(&metadata.Item{})
	l.Configure(o.Load)
	return l
}

// Configure puts options in force.
func (l *Balancer) Configure(o LoadOptions) {
	o.Shed = o.Shed && o.Interval > 0
	o.Interval = cmp.Or(o.Interval, time.Minute)
	o.ReportEvery = cmp.Or(o.ReportEvery, 5*time.Second)
	o.ReportAtLeast = cmp.Or(o.ReportAtLeast, 15*time.Minute)
	o.ReportBundles = cmp.Or(o.ReportBundles, maxReportBundles)
	o.ReportEvery, o.ReportBundles = max(o.ReportEvery, 100*time.Millisecond), min(o.ReportBundles, maxReportBundles)
	l.opts.Store(&o)
}

// Start reports the load, plans and carries out plans, on goroutines of background, until the broker closes.
func (l *Balancer) Start(background *sync.WaitGroup) {
	ctx := l.life.Context
	background.Go(func() { l.report(ctx) })
	if l.owners.Clustered() {
		l.meta.Watch(ctx, metadata.BrokerLoadsPrefix, l.reportsChanged)
		l.meta.Watch(ctx, metadata.LoadPlanKey, l.planChanged)
		background.Go(func() { l.lead(ctx) })
		background.Go(func() { l.executePlans(ctx) })
	}
}

// Load returns the broker's load as it was last sampled. Any goroutine.
func (l *Balancer) Load() balance.Report { return l.last.Load().total }
