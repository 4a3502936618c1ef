package backup

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"go.opentelemetry.io/otel/metric"

	"geminga/pkg/backups/manifest"
	"geminga/pkg/backups/tiering"
	"geminga/pkg/keyspace"
	"geminga/pkg/log/sharedlog"
	"geminga/pkg/messaging/naming"
	"geminga/pkg/storage/ledger"
	"geminga/pkg/storage/metadata"
	"geminga/pkg/storage/metastore"
	"geminga/pkg/sys/jobs"
)

const statusKey = metadata.BackupPrefix + "status"

// Options are the settings of backups.
type Options struct {
	Store    string        // backupStore; empty: the first
	Interval time.Duration // backupIntervalSeconds; 0: only by hand
	// Retention is backupRetentionHours. The newest backup stays however old it is. 0: all stay.
	Retention time.Duration
	// CollectInterval is objectStoreCollectIntervalSeconds. The default is an hour.
	CollectInterval time.Duration
	// VerifyRate is objectStoreVerifyBytesPerSecond. With 0, objects are read only on request.
	VerifyRate int64
	// VerifyInterval is objectStoreVerifyIntervalSeconds. The default is a day.
	VerifyInterval time.Duration
}

// Env is what the service needs from its broker.
type Env struct {
	Stores   *tiering.Stores
	Metadata *metastore.Store
	State    *keyspace.Table
	Gate     *Gate
	// Bookies are not those that the Gate guards.
	Bookies     sharedlog.Bookies
	LastEntry   func(ledger.Ref, func(ledger.EntryID, error))
	ClusterName string
	// KafkaNamespace is that of the topics which ACLs name without one.
	KafkaNamespace naming.NamespaceName
	// IsLeader reports that this broker runs the schedule. Two that think so do no harm.
	IsLeader func() bool
	// Locate gives a topic's bundle an owner, whose sweeper then applies the topic's policies.
	Locate func(context.Context, naming.TopicName) error
	// Unload closes a topic if this broker has it open.
	Unload func(context.Context, naming.TopicName)

	Logger        *slog.Logger
	MeterProvider metric.MeterProvider
}

// Status is what the cluster knows of its backups without asking a store.
type Status struct {
	Last        *manifest.Summary `json:"last,omitempty"` // the newest that has succeeded
	LastAttempt time.Time         `json:"lastAttempt,omitzero"`
	LastError   string            `json:"lastError,omitempty"` // of that attempt
	Collected   time.Time         `json:"collected,omitzero"`  // when objects were last collected
	// CollectError says why that has failed.
	CollectError string `json:"collectError,omitempty"`

	// Checked is when the stores were last asked for all that the cluster needs.
	Checked    time.Time `json:"checked,omitzero"`
	CheckError string    `json:"checkError,omitempty"`
	// DamagedBackups are those whose manifests cannot be read.
	DamagedBackups []Ref `json:"damagedBackups,omitempty"`
	// Duplicated is when the ledgers that have their only copy in the store of the backups were last copied to another.
	Duplicated     time.Time `json:"duplicated,omitzero"`
	DuplicateError string    `json:"duplicateError,omitempty"`
	// Verified is when the last Pass began that has read everything.
	Verified time.Time `json:"verified,omitzero"`
	Pass     Pass      `json:"pass,omitzero"`
}

// Service is the part of one broker. Its methods may be called from any goroutine; those with a context block.
type Service struct {
	opts    Options
	env     Env
	life    context.Context
	started time.Time
	groups  atomic.Pointer[GroupReader]
	running sync.WaitGroup // the jobs

	interval    atomic.Pointer[time.Duration] // nil: that of opts
	repaired    atomic.Int64                  // ledgers
	suspected   chan struct{}                 // holds one while there are suspects
	duplicating chan struct{}                 // holds one while second copies are made

	mu struct {
		sync.Mutex
		status   Status
		synced   bool
		deferred map[string]bool      // keys
		jobs     map[string]time.Time // when this broker has last seen each change, by key
		damaged  map[string][]manifest.Loss
		suspects map[seriesAt]bool
	}
}

// New returns a service that does nothing before Run.
func New(o Options, env Env) (*Service, error) {
	var err error
	o.Store, err = env.Stores.Choose(o.Store, "")
	if err != nil {
		return nil, fmt.Errorf("backupStore: %w", err)
	}
	o.CollectInterval = cmp.Or(o.CollectInterval, time.Hour)
	o.VerifyInterval = cmp.Or(o.VerifyInterval, 24*time.Hour)
	s := &Service{
		opts: o, env: env, life: env.Metadata.Life.Context, started: time.Now(),
		suspected: make(chan struct{}, 1), duplicating: make(chan struct{}, 1),
	}
	s.mu.deferred, s.mu.jobs = map[string]bool{}, map[string]time.Time{}
	s.mu.damaged, s.mu.suspects = map[string][]manifest.Loss{}, map[seriesAt]bool{}
	return s, s.setUpMetrics()
}

// Options returns those in force.
func (s *Service) Options() Options {
	o := s.opts
	if changed := s.interval.Load(); changed != nil {
		o.Interval = *changed
	}
	return o
}

// SetInterval replaces Options.Interval. The schedule follows within a minute.
func (s *Service) SetInterval(d time.Duration) { s.interval.Store(&d) }

// Changed is the callback of a watch on metadata.BackupPrefix.
func (s *Service) Changed(items []metadata.Item, synced bool) {
	for _, item := range items {
		s.env.Stores.Changed(item)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	wasSynced := s.mu.synced
	s.mu.synced = wasSynced || synced
	for _, item := range items {
		switch {
		case item.Key == LeaseKey:
			s.env.Gate.Changed(item)
		case item.Key == statusKey:
			s.mu.status = decodeStatus(item)
		case item.Version == 0:
			delete(s.mu.deferred, item.Key)
			delete(s.mu.jobs, item.Key)
			delete(s.mu.damaged, item.Key)
		case item.Key == reopenKey && wasSynced:
			s.mu.jobs[item.Key] = time.Now() // so that it is forgotten like the job that wrote it
			go s.reopenHere(item.Value)
		case strings.HasPrefix(item.Key, damagedPrefix):
			s.mu.damaged[item.Key] = decodeLosses(item)
		case strings.HasPrefix(item.Key, DeferredPrefix):
			s.mu.deferred[item.Key] = true
		case strings.HasPrefix(item.Key, jobsPrefix):
			s.mu.jobs[item.Key] = time.Now()
		}
	}
}

func decodeStatus(item metadata.Item) (status Status) {
	_ = json.Unmarshal(item.Value, &status) // it is absent at first
	return status
}

// Status reads it from the metadata.
func (s *Service) Status(ctx context.Context) (Status, error) {
	item, err := s.env.Metadata.Get(ctx, statusKey)
	return decodeStatus(item), err
}

// KnownStatus is Status as far as the watch has brought it. It does not block.
func (s *Service) KnownStatus() Status {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.mu.status
}

func (s *Service) editStatus(ctx context.Context, edit func(*Status)) error {
	return s.env.Metadata.Retry(ctx, func(ctx context.Context) error {
		item, err := s.env.Metadata.Get(ctx, statusKey)
		if err != nil {
			return err
		}
		status := decodeStatus(item)
		edit(&status)
		return s.env.Metadata.Put(ctx, statusKey, item.Version, status, metastore.ErrConflict)
	})
}

func textOf(err error) string {
	if err == nil {
		return ""
	}
	return strings.ReplaceAll(fmt.Sprintf("%.4000s", err), "\n", "; ") // errors.Join writes lines
}

// retryAfter is the most that a failed backup or collection waits for its next attempt.
const retryAfter = 5 * time.Minute

func due(last time.Time, failure string, interval time.Duration) bool {
	if failure != "" {
		interval = min(interval, retryAfter)
	}
	return interval > 0 && time.Since(last) >= interval
}

func (s *Service) tick() time.Duration {
	return min(time.Minute, s.opts.CollectInterval, s.opts.VerifyInterval, cmp.Or(s.Options().Interval/4, time.Hour))
}

// leads reports that this broker does the scheduled work, and returns the status by which that is due.
func (s *Service) leads() (Status, bool) {
	s.mu.Lock()
	status, synced := s.mu.status, s.mu.synced
	s.mu.Unlock()
	return status, synced && s.env.IsLeader() && !s.env.Metadata.Life.Leaving.Load()
}

// Run takes the backups, collects the objects and does the upkeep that are due, until the broker closes. Then it waits for the jobs.
func (s *Service) Run() {
	defer s.running.Wait()
	s.running.Go(s.keepChecking)
	s.running.Go(s.keepSecondCopies)
	s.running.Go(s.keepVerifying)
	for jobs.Receive(s.life, time.After(s.tick())) {
		status, leads := s.leads()
		if !leads {
			continue
		}
		s.mu.Lock()
		deferred := len(s.mu.deferred) > 0
		s.mu.Unlock()
		s.forgetOldJobs()
		if deferred || s.backupDue(&status) || s.collectDue(&status) {
			s.warn("scheduled work on backups has failed, and will be tried again", s.withLease(s.life, s.doWhatIsDue))
		}
	}
}

func (s *Service) backupDue(st *Status) bool {
	return due(st.LastAttempt, st.LastError, s.Options().Interval)
}

func (s *Service) collectDue(st *Status) bool {
	return due(st.Collected, st.CollectError, s.opts.CollectInterval)
}

// doWhatIsDue reads the status again, since another broker may have held the lease meanwhile.
func (s *Service) doWhatIsDue(ctx context.Context, l *lease) error {
	status, err := s.Status(ctx)
	if err != nil {
		return err
	}
	if s.backupDue(&status) {
		_, err = s.take(ctx, l, s.opts.Store, &progress{})
	}
	if s.collectDue(&status) {
		_, failed := s.collect(ctx, l, Request{})
		err = errors.Join(err, failed)
	}
	return errors.Join(err, s.deleteDeferred(ctx))
}

// deleteDeferred deletes the ledgers that brokers have kept for a backup. It is for the holder of the lease, outside a backup.
func (s *Service) deleteDeferred(ctx context.Context) error {
	items, err := s.env.Metadata.List(ctx, DeferredPrefix)
	if err != nil {
		return err
	}
	var failed sync.Map // by group; one that does not answer is not asked for each of its ledgers
	return jobs.Each(len(items), func(i int) error {
		ref, err := Deferred(items[i].Key)
		if _, down := failed.Load(ref.Group); down || err != nil {
			return err
		}
		if err := jobs.AwaitErr(ctx, "delete "+ref.String(), func(done func(error)) { s.env.Bookies.Delete(ref, done) }); err != nil {
			failed.Store(ref.Group, true)
			return err
		}
		_, err = s.env.Metadata.Commit(ctx, metadata.Txn{}.Then(metadata.Delete(items[i].Key)))
		return err
	})
}

// store returns the store of a request, in which an empty name means that of the backups. It does not recognize the store.
func (s *Service) store(ctx context.Context, name string) (*tiering.State, *tiering.Place, error) {
	state, err := s.env.Stores.State(ctx)
	if err != nil {
		return nil, nil, err
	}
	p := &tiering.Place{Name: state.Current(cmp.Or(name, s.opts.Store)), Cluster: state.ID}
	p.Store, err = s.env.Stores.Named(p.Name)
	return state, p, err
}

// Listing is what a store has of backups.
type Listing struct {
	Store   string             `json:"store"`
	Cluster string             `json:"cluster"` // the UUID of the one that answers
	Backups []manifest.Summary `json:"backups"` // of all clusters, oldest first
	Holds   []manifest.Hold    `json:"holds"`
	// OtherHistory has the ids of the backups that a clone of this cluster has taken, or the cluster itself before a rollback.
	OtherHistory []string `json:"otherHistory,omitempty"`
	Adopted      []string `json:"adopted,omitempty"` // the clusters that this one has adopted
}

// List asks a store for its backups. One that cannot be read has only its id and a warning.
func (s *Service) List(ctx context.Context, storeName string) (*Listing, error) {
	_, store, err := s.store(ctx, storeName)
	if err != nil {
		return nil, err
	}
	folder, err := manifest.List(ctx, store, "")
	if err != nil {
		return nil, err
	}
	jobs.All(len(folder.Backups), func(i int) {
		if err := manifest.ReadSummary(ctx, store, &folder.Backups[i]); err != nil {
			folder.Backups[i].Warnings = []string{err.Error()}
		} else if slices.Contains(s.KnownStatus().DamagedBackups, Ref{store.Name, folder.Backups[i].ID}) {
			folder.Backups[i].Warnings = []string{"The backup " + folder.Backups[i].ID + " cannot be restored: its manifest is damaged or missing."}
		}
	})
	holds, noHolds := manifest.ListHolds(ctx, store)
	holds = slices.CompactFunc(holds, func(a, b manifest.Hold) bool { return a.Source == b.Source && a.Holder == b.Holder })
	adoptions, noAdoptions := tiering.AdoptionsIn(ctx, store)
	listing := &Listing{
		Store: store.Name, Cluster: store.Cluster, Backups: append([]manifest.Summary{}, folder.Backups...),
		Holds: append([]manifest.Hold{}, holds...), Adopted: adoptions.Adopted,
	}
	taken, err := s.readHistory(ctx)
	for i := range folder.Backups {
		if b := &folder.Backups[i]; b.Cluster == store.Cluster && taken.isOther(b) {
			listing.OtherHistory = append(listing.OtherHistory, b.ID)
		}
	}
	return listing, cmp.Or(noHolds, noAdoptions, err)
}
