package scalable

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"strings"
	"sync"
	"time"

	"go.opentelemetry.io/otel/metric"

	"geminga/pkg/broker/catalog"
	"geminga/pkg/broker/ownership"
	"geminga/pkg/broker/serving"
	"geminga/pkg/messaging/naming"
	"geminga/pkg/messaging/refusal"
	"geminga/pkg/storage/metastore"
	"geminga/pkg/topics/layout"
)

// Reasons to refuse a request.
var (
	ErrDisabled    = fmt.Errorf("scalableTopicsEnabled is off: %w", refusal.ErrNotAllowed)
	ErrOlderBroker = fmt.Errorf("a broker runs a build without scalable topics, so finish the upgrade first: %w",
		refusal.ErrNotAllowed)
	ErrOldClients = errors.New("clients of an older API are connected, and would lose the topic: stop them, or use force")
)

// Options are the settings whose names begin with scalableTopic.
type Options struct {
	Disabled bool
	Rules    layout.Rules  // where no policy says otherwise
	Interval time.Duration // between two decisions about scaling and pruning
	Buckets  int           // that the segments of a new topic share
	// Grace is how long a consumer keeps its segments after it has lost its connection.
	Grace time.Duration

	Peers *http.Client // for calls to other brokers
	// OlderBrokers names the live brokers that could not serve a segment. It may be nil.
	OlderBrokers func() []string
}

// EnsureDefaults fills in what is not set.
func (o *Options) EnsureDefaults() {
	o.Rules = cmp.Or(o.Rules, layout.DefaultRules())
	o.Interval = cmp.Or(o.Interval, time.Minute)
	o.Buckets = cmp.Or(o.Buckets, 4)
	o.Grace = cmp.Or(o.Grace, time.Minute)
	o.Peers = cmp.Or(o.Peers, http.DefaultClient)
}

// Validate refuses rules that contradict themselves.
func (o *Options) Validate() error {
	if err := o.Rules.Check(); err != nil {
		return fmt.Errorf("the settings that begin with scalableTopic: %w", err)
	}
	return nil
}

// Env is the parts of the broker below this one.
type Env struct {
	Metadata      *metastore.Store
	Catalog       *catalog.Catalog
	Owners        *ownership.Owners
	Topics        *serving.Registry
	PeerTLS       bool
	Logger        *slog.Logger
	MeterProvider metric.MeterProvider
}

// Service is a broker's part in all scalable topics. Its methods block, and any goroutine may call them. They take a topic by its
// persistent name.
type Service struct {
	opts    Options
	env     Env
	life    context.Context
	records *catalog.ScalableTopics
	meters  meters
	joined  chan naming.TopicName // topics whose groups have grown

	mu struct {
		sync.Mutex
		groups map[groupKey]*group
		busy   map[naming.TopicName]bool            // maintain is running
		cold   map[naming.TopicName]map[int64]int64 // layout.Observation.ColdSince
	}
}

// New returns a service that maintains no topic before Run.
func New(o Options, env Env) (*Service, error) {
	o.Disabled = o.Disabled || env.Metadata.Watch == nil
	s := &Service{
		opts: o, env: env, life: env.Metadata.Life.Context, records: env.Catalog.Scalable, joined: make(chan naming.TopicName, 64),
	}
	s.mu.groups, s.mu.busy = map[groupKey]*group{}, map[naming.TopicName]bool{}
	s.mu.cold = map[naming.TopicName]map[int64]int64{}
	return s, s.meters.setUp(s, env.MeterProvider)
}

// Enabled reports whether V5 clients are served, and topics may become scalable.
func (s *Service) Enabled() bool { return !s.opts.Disabled }

func (s *Service) mayAddTopic() error {
	if s.opts.Disabled {
		return ErrDisabled
	}
	if s.opts.OlderBrokers != nil {
		if older := s.opts.OlderBrokers(); len(older) > 0 {
			return fmt.Errorf("%s: %w", strings.Join(older, ", "), ErrOlderBroker)
		}
	}
	return nil
}

// Rules returns those in force for a topic.
func (s *Service) Rules(ctx context.Context, name naming.TopicName) (layout.Rules, error) {
	p, err := s.env.Catalog.EffectivePolicies(ctx, name)
	if err != nil {
		return layout.Rules{}, err
	}
	return s.RulesWith(p.AutoScale)
}

// RulesWith returns the broker's rules with a policy over them.
func (s *Service) RulesWith(policy map[string]any) (layout.Rules, error) {
	return s.opts.Rules.With(policy)
}

func now() int64 { return time.Now().UnixMilli() }
