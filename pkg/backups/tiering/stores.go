package tiering

import (
	"cmp"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"go.opentelemetry.io/otel/metric"

	"geminga/pkg/backups/archive"
	"geminga/pkg/backups/objectstore"
	"geminga/pkg/backups/offload"
	"geminga/pkg/log/ledgerlist"
	"geminga/pkg/log/sharedlog"
	"geminga/pkg/messaging/policy"
	"geminga/pkg/storage/metastore"
	"geminga/pkg/sys/jobs"
)

// DefaultStore is the name of the store that Pulsar's settings describe.
const DefaultStore = "default"

// Errors of choosing a store.
var (
	ErrNoStores     = errors.New("the brokers have no object store: set managedLedgerOffloadDriver or objectStores")
	ErrUnknownStore = errors.New("the brokers' settings name no such object store")
)

// Store is one that the operator has named.
type Store struct {
	Name    string
	Address objectstore.Address
	objectstore.Store
}

// Options are the settings of object stores and of offloading.
type Options struct {
	Stores     []Store // the first is used where none is chosen
	CacheBytes int64   // default 256 MiB
	Uploads    int     // managedLedgerOffloadMaxThreads; default 2
	// Offload is what applies where no policy does. Its Choose is set by New.
	Offload offload.Defaults
	// BrokersWithout returns those that live and have no store. It may be nil.
	BrokersWithout func() []string
	// OlderBrokers returns those that live and whose builds keep no markers in the stores. It may be nil.
	OlderBrokers func() []string
	// Poll is how often the cluster looks for its marker. Every copy of a cluster must have the same, so it is no setting; tests
	// change it. The default is two seconds.
	Poll time.Duration
}

// Env is what Stores need from their broker.
type Env struct {
	Bookies       sharedlog.Bookies
	Metadata      *metastore.Store
	Logger        *slog.Logger
	MeterProvider metric.MeterProvider

	// IsLeader reports that this broker keeps the cluster's markers. Two that think so do no harm.
	IsLeader func() bool
	// Moved is called when the name in a policy may have come to mean another store.
	Moved func()
	// Damaged is told when a reader has found an object of a ledger to be damaged or missing. It must not block.
	Damaged func(ledgerlist.Ledger)
}

// Stores are those of one broker. Their methods may be called from any goroutine; those with a context block.
type Stores struct {
	Archive *archive.Archive
	History History
	Uploads jobs.Limit
	// OffloadFailures counts the steps of offloading that have failed.
	OffloadFailures atomic.Int64

	opts   Options
	env    Env
	all    []*watched
	known  atomic.Pointer[State]
	probes sync.Map // the error of the last probe, by the name of the store
}

// New returns nil if the options have no store.
func New(o Options, env Env) (*Stores, error) {
	if len(o.Stores) == 0 {
		return nil, nil //nolint:nilnil // a broker without stores is the usual case
	}
	s := &Stores{opts: o, env: env}
	s.opts.Offload.Choose = s.Choose
	s.known.Store(&State{})
	s.History = History{stores: s, meta: env.Metadata, poll: cmp.Or(o.Poll, 2*time.Second)}
	s.History.known.Store(&ownMarkers{})
	for _, store := range o.Stores {
		s.all = append(s.all, &watched{named: store, log: env.Logger.With("store", store.Name)})
	}
	s.Uploads.SetLimit(cmp.Or(o.Uploads, 2))
	s.Archive = archive.New(env.Metadata.Life.Context, archive.Options{
		Stores: s.Named, CacheBytes: cmp.Or(o.CacheBytes, 256<<20), Locate: s.locate,
		Damaged: func(l ledgerlist.Ledger, err error) {
			s.NoteFailure(l.Copy.Store, err)
			env.Damaged(l)
		},
	})
	return s, s.setUpMetrics()
}

// Reader returns the Archive, or nil if s is nil.
func (s *Stores) Reader() sharedlog.Archive {
	if s == nil {
		return nil
	}
	return s.Archive
}

// Names returns those of all stores, the default one first.
func (s *Stores) Names() (names []string) {
	for _, w := range s.all {
		names = append(names, w.named.Name)
	}
	return names
}

// Named returns a store.
func (s *Stores) Named(name string) (objectstore.Store, error) {
	if w := s.find(name); w != nil {
		return w, nil
	}
	return nil, fmt.Errorf("%w: %.100q is none of %s", ErrUnknownStore, name, strings.Join(s.Names(), ", "))
}

// Address returns where the settings say that a store is, or "".
func (s *Stores) Address(name string) string {
	if w := s.find(name); w != nil {
		return w.named.Address.String()
	}
	return ""
}

func (s *Stores) find(name string) *watched {
	for _, w := range s.all {
		if w.named.Name == name {
			return w
		}
	}
	return nil
}

// Choose returns the name of the store that has the given name or bucket, and the endpoint if one is given. With neither it is
// the first. The name may be that of a store which has been moved. s may be nil.
func (s *Stores) Choose(bucket, endpoint string) (string, error) {
	if s == nil {
		return "", ErrNoStores
	}
	fits := func(w *watched) bool { return endpoint == "" || w.named.Address.SameEndpoint(endpoint) }
	if w := s.find(bucket); w != nil && fits(w) {
		return bucket, nil
	}
	for _, w := range s.all {
		if (bucket == "" || bucket == w.named.Address.Bucket) && fits(w) {
			return w.named.Name, nil
		}
	}
	for name, move := range s.KnownState().Moves {
		if bucket != "" && (bucket == name || bucket == move.Bucket) {
			return name, nil
		}
	}
	return "", fmt.Errorf("%w: a policy's bucket must be the name or the bucket of one of %s, and its endpoint that store's",
		ErrUnknownStore, strings.Join(s.Names(), ", "))
}

// CheckPolicy refuses a policy that names another store than these. Without any, it takes all, as Pulsar does. s may be nil.
func (s *Stores) CheckPolicy(o policy.Offload) error {
	if s == nil {
		return nil
	}
	if _, err := s.Choose(o.Place()); err != nil {
		return fmt.Errorf("%w: %w", policy.ErrOutOfRange, err)
	}
	return o.CheckNumbers()
}

// CheckBrokers fails while some broker could not serve a topic that has ledgers in a store.
func (s *Stores) CheckBrokers() error {
	if s.opts.BrokersWithout == nil {
		return nil
	}
	if ids := s.opts.BrokersWithout(); len(ids) > 0 {
		return fmt.Errorf("the broker %s is of an older build, or has no object store in its settings", ids[0])
	}
	return nil
}

// CheckUpgraded is CheckBrokers, and also fails while some broker would not follow a change of the State.
func (s *Stores) CheckUpgraded() error {
	if err := s.CheckBrokers(); err != nil || s.opts.OlderBrokers == nil {
		return err
	}
	if ids := s.opts.OlderBrokers(); len(ids) > 0 {
		return fmt.Errorf("the broker %s is of an older build: upgrade all brokers and bookies first", ids[0])
	}
	return nil
}

// OffloadRules returns those of a topic with these policies in force. s may be nil.
func (s *Stores) OffloadRules(p *policy.Policies) offload.Rules {
	if s == nil {
		return offload.Rules{}
	}
	return offload.RulesOf(p, s.opts.Offload)
}

// Warnings name the stores that have failed lately. s may be nil.
func (s *Stores) Warnings() (all []string) {
	const lately = 2 * time.Minute // offloading tries again every minute
	for i := 0; s != nil && i < len(s.all); i++ {
		name, f := s.all[i].named.Name, s.all[i].lastFailure.Load()
		if f != nil && time.Since(f.at) < lately && !s.KnownState().Left(name) {
			all = append(all, fmt.Sprintf("the object store %q has failed within the last two minutes: %.500s", name, f.err))
		}
	}
	return all
}

// NoteFailure counts a fault of a store that no request has reported, such as wrong bytes.
func (s *Stores) NoteFailure(name string, err error) {
	if w := s.find(name); w != nil {
		_ = w.count(checking, err)
	}
}
