package schemabridge

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"geminga/pkg/kafkalog/kafkabatch"
	"geminga/pkg/messaging/naming"
	"geminga/pkg/messaging/policy"
	"geminga/pkg/messaging/schemaid"
	"geminga/pkg/schemas/schema"
	"geminga/pkg/schemas/subjects"
	"geminga/pkg/storage/metastore"
)

// Options are the broker's settings.
type Options struct {
	Enabled   bool                 // the broker serves the registry, so a topic's first schema makes a subject
	Namespace naming.NamespaceName // of the topics that Kafka's clients name without one
	// MaxMessageSize is the broker's, or 0 for the default.
	MaxMessageSize int
	// OlderBrokers is that of subjects.Registry.
	OlderBrokers func() []string
}

// Strategy is the one in force for a topic.
type Strategy struct {
	Name policy.SchemaStrategy
	// Chosen says that a policy of the topic or its namespace has set it, so it is not the broker's default.
	Chosen bool
}

// StrategyOf returns an error that is not retryable if the topic has no namespace.
type StrategyOf func(context.Context, naming.TopicName) (Strategy, error)

// Bridge joins the two registries. Any goroutine may call it, and the methods with a context block.
type Bridge struct {
	Subjects *subjects.Registry

	topics         *schema.Registry
	strategy       StrategyOf
	enabled        bool
	maxMessageSize int
	forms          *schema.Cache[formKey, *form]
	converted      conversionCache
}

// New must be called before the registry of the topics is used.
func New(o Options, meta *metastore.Store, topics *schema.Registry, strategy StrategyOf) *Bridge {
	b := &Bridge{Subjects: subjects.New(meta, o.Namespace), topics: topics, strategy: strategy, enabled: o.Enabled}
	b.forms = schema.NewCache[formKey, *form](formCacheSize)
	b.maxMessageSize, b.Subjects.OlderBrokers = o.MaxMessageSize, o.OlderBrokers
	topics.Join(b)
	return b
}

// Active is false in a cluster that has never used the registry. Then nothing here reads it.
func (b *Bridge) Active() bool { return b.enabled || b.Subjects.Cached().Size.Versions > 0 }

// newest returns the last live version of a topic's subjects, or nil.
func newest(s *subjects.State, names []string) *subjects.Version {
	for _, name := range names {
		if v := s.Newest(name); v != nil {
			return v
		}
	}
	return nil
}

// wholeTopic returns the one name for all that share a schema.
func wholeTopic(id schema.ID) naming.TopicName {
	return naming.TopicName{Domain: naming.Persistent, Tenant: id.Tenant, Namespace: id.Namespace, Local: id.Topic, Partition: -1}
}

// ErrUnregistered refuses a batch. It is final only after Subjects.Fresh.
var ErrUnregistered = fmt.Errorf("%w: schema validation is enforced, and a value names no version of the topic's subject",
	kafkabatch.ErrInvalid)

// Validator returns the check of Kafka's records for a topic that enforces validation. It does not block. As with Pulsar's
// producers, it checks which schema is named, and not the value. hasSchema says that the topic has versions.
// The check is for one goroutine at a time.
func (b *Bridge) Validator(topic naming.TopicName, hasSchema bool) func(kafkabatch.Record) error {
	names := b.Subjects.ValueSubjects(topic)
	var passed schemaid.Name // most records name the same schema as the one before
	var passedIn int64
	return func(r kafkabatch.Record) error {
		s := b.Subjects.Cached()
		mark, _ := schemaid.Find(r.Header(schemaid.ValueHeader), r.Value)
		switch {
		case r.Value == nil, passed != 0 && mark.Name == passed && s.Revision() == passedIn:
		case s.IsLiveIn(mark.Name, names):
			passed, passedIn = mark.Name, s.Revision()
		case hasSchema || newest(s, names) != nil:
			return ErrUnregistered
		}
		return nil
	}
}

func isAny(err error, kinds ...error) bool {
	return slices.ContainsFunc(kinds, func(kind error) bool { return errors.Is(err, kind) })
}
