package admin

import (
	"context"
	"time"

	"geminga/pkg/broker"
	"geminga/pkg/broker/catalog"
	"geminga/pkg/broker/kafkaadmin"
	"geminga/pkg/broker/ownership"
	"geminga/pkg/broker/serving"
	"geminga/pkg/log/managedledger"
	"geminga/pkg/messaging/naming"
	"geminga/pkg/messaging/policy"
	"geminga/pkg/schemas/schema"
	"geminga/pkg/storage/ledger"
	"geminga/pkg/topics/replication"
	"geminga/pkg/topics/subscription"
	"geminga/pkg/topics/topic"
	"geminga/pkg/topics/topicstats"
)

// Broker is what the routes call. Only routes.go sees all of it, and gives each group of routes the services that it uses. Their
// errors are answered as statusTable says.
type Broker struct {
	Core  *broker.Core
	Kafka *kafkaadmin.Service // nil: the listener is off

	// These are parts of Core, as interfaces because tests replace them.
	DynamicConfig DynamicConfig
	Tenants       Tenants
	Namespaces    Namespaces
	Policies      Policies
	Schemas       Schemas
	Catalog       Catalog
	TopicLists    TopicLists
	Lookups       Lookups
	Listeners     Listeners
	Topics        Topics
	Subscriptions Subscriptions
	Messages      Messages
}

// BrokerOf returns all services of a server.
func BrokerOf(server *broker.Server) *Broker {
	c, o, t := server.Catalog, server.Owners, server.Topics
	return &Broker{
		Core: &server.Core, DynamicConfig: server.Settings,
		Tenants: c.Tenants, Namespaces: c.Namespaces, Policies: c.Policies, Schemas: c.Schemas, Catalog: c, TopicLists: c.Lists,
		Lookups: o.Lookups, Listeners: o.Listeners,
		Topics: t.Admin, Subscriptions: t.Subscriptions, Messages: t.Messages,
	}
}

// DynamicConfig is broker.DynamicConfig.
type DynamicConfig interface {
	DynamicSettings() ([]string, error)
	RuntimeSettings() (map[string]string, error)
	StoredSettings(ctx context.Context) (map[string]string, error)
	StoreSetting(ctx context.Context, name, value string) error
	RemoveSetting(ctx context.Context, name string) error
}

// Tenants is catalog.Tenants.
type Tenants interface {
	ListTenants(ctx context.Context) ([]string, error)
	Tenant(ctx context.Context, name string) (catalog.TenantInfo, error)
	CreateTenant(ctx context.Context, name string, info []byte) error
	UpdateTenant(ctx context.Context, name string, info []byte) error
	DeleteTenant(ctx context.Context, name string) error
	ListNamespaces(ctx context.Context, tenant string) ([]string, error)
}

// Namespaces is catalog.Namespaces.
type Namespaces interface {
	CreateNamespace(ctx context.Context, ns naming.NamespaceName, policies []byte) error
	DeleteNamespace(ctx context.Context, ns naming.NamespaceName) error
	NamespaceSubscriptions(ctx context.Context, ns naming.NamespaceName) (map[string][]string, error)
	Bundles(ctx context.Context, ns naming.NamespaceName) (catalog.Boundaries, error)
}

// Policies is catalog.Policies.
type Policies interface {
	ClusterName() string
	PoliciesOfBroker() policy.Policies
	PoliciesOfTopic(ctx context.Context, name naming.TopicName) (own, applied policy.Policies, err error)
	PoliciesOfNamespace(ctx context.Context, ns naming.NamespaceName) (own, applied policy.Policies, err error)
	EditTopicPolicies(ctx context.Context, name naming.TopicName, edit func(*policy.Policies)) error
	EditNamespacePolicies(ctx context.Context, ns naming.NamespaceName, edit func(*policy.Policies)) error
	NamespacePolicies(ctx context.Context, ns naming.NamespaceName) ([]byte, error)
}

// Schemas is catalog.Schemas.
type Schemas interface {
	SchemaRegistry() *schema.Registry
	ForceDeleteSchema(ctx context.Context, name naming.TopicName, isEmpty func(naming.TopicName) bool) error
	SchemaStrategy(ctx context.Context, name naming.TopicName) (policy.SchemaStrategy, error)
}

// Catalog is catalog.Catalog.
type Catalog interface {
	Partitions(ctx context.Context, name naming.TopicName) (int, error)
	StoredPartitions(ctx context.Context, name naming.TopicName) ([]int, error)
	CreatePartitions(ctx context.Context, name naming.TopicName, partitions int) error
	UpdatePartitions(ctx context.Context, name naming.TopicName, partitions int) error
	DeletePartitions(ctx context.Context, name naming.TopicName, remove func(naming.TopicName) error) error
	PartitionsForClient(ctx context.Context, name naming.TopicName, create bool) (int, error)
}

// TopicLists is catalog.TopicLists.
type TopicLists interface {
	NamespaceTopics(ctx context.Context, ns naming.NamespaceName) ([]string, error)
	PartitionedTopics(ctx context.Context, ns naming.NamespaceName) ([]string, error)
	NonPersistentTopics(ctx context.Context, ns naming.NamespaceName) []string
	NonPersistentTopicsHere(ns naming.NamespaceName) []string
}

// Lookups is ownership.Lookups.
type Lookups interface {
	Locate(ctx context.Context, name naming.TopicName, authoritative bool) (ownership.Location, error)
	LocateBundle(ctx context.Context, ns naming.NamespaceName, r catalog.Range, authoritative bool) (ownership.Location, error)
}

// Listeners is ownership.Listeners.
type Listeners interface {
	ListenerURLs(ctx context.Context, service ownership.Endpoints, listener string) (ownership.Endpoints, error)
	ListenerWebURLs(ctx context.Context, web ownership.Endpoints, listener string) (ownership.Endpoints, error)
}

// Topics is serving.Topics.
type Topics interface {
	CreateTopic(ctx context.Context, name naming.TopicName) error
	DeleteTopic(ctx context.Context, name naming.TopicName, force bool) error
	Terminate(ctx context.Context, name naming.TopicName) (serving.MessageID, error)
	Unload(ctx context.Context, name naming.TopicName) error
	Trim(ctx context.Context, name naming.TopicName) error
	Truncate(ctx context.Context, name naming.TopicName) error
	Compact(ctx context.Context, name naming.TopicName) error
	Compactions(ctx context.Context, name naming.TopicName) (topicstats.Compaction, error)
	CheckBacklogQuotas(ctx context.Context) error
	TopicStats(ctx context.Context, name naming.TopicName) (topicstats.Topic, error)
	StatsOf(ctx context.Context, name naming.TopicName, o topicstats.Options) (*topicstats.Topic, error)
	Internals(ctx context.Context, name naming.TopicName) (topic.Internals, error)
	Connected(ctx context.Context, name naming.TopicName) (serving.Connected, error)
}

// Subscriptions is serving.Subscriptions.
type Subscriptions interface {
	ListSubscriptions(ctx context.Context, name naming.TopicName) ([]string, error)
	CreateSubscription(ctx context.Context, name naming.TopicName, subscription string, start serving.MessageID,
		properties map[string]string) error
	DeleteSubscription(ctx context.Context, name naming.TopicName, subscription string, force bool) error
	SubscriptionProperties(ctx context.Context, name naming.TopicName, subscription string) (map[string]string, error)
	SetSubscriptionProperties(ctx context.Context, name naming.TopicName, subscription string, properties map[string]string) error
	ClearBacklog(ctx context.Context, name naming.TopicName, subscription string) error
	Skip(ctx context.Context, name naming.TopicName, subscription string, entries int64) error
	Expire(ctx context.Context, name naming.TopicName, subscription string, age time.Duration) error
	ExpireTo(ctx context.Context, name naming.TopicName, subscription string, to serving.MessagePosition) error
	Reset(ctx context.Context, name naming.TopicName, subscription string, to serving.MessagePosition) error
	ResetToTime(ctx context.Context, name naming.TopicName, subscription string, millis int64) error
	AnalyzeBacklog(ctx context.Context, name naming.TopicName, subscription string, from serving.MessagePosition,
		within time.Duration) (subscription.Analysis, error)
	IsReplicated(ctx context.Context, name naming.TopicName, subscription string) (bool, error)
	SetReplicated(ctx context.Context, name naming.TopicName, subscription string, on bool) error
	Carry(ctx context.Context, name naming.TopicName, r topic.CarryRequest) (topic.Carried, error)
	BeginMove(ctx context.Context, name naming.TopicName, from string, backlog ledger.Position) (*replication.MoveStats, error)
	EndMove(ctx context.Context, name naming.TopicName, cluster string) error
	ResetSource(ctx context.Context, name naming.TopicName, cluster string) error
}

// Messages is serving.Messages.
type Messages interface {
	ReadEntry(ctx context.Context, name naming.TopicName, ledgerID, entry int64) (serving.StoredEntry, error)
	FindInBacklog(ctx context.Context, name naming.TopicName, subscription string, n int64) (serving.MessageID, error)
	FindNth(ctx context.Context, name naming.TopicName, n int64, fromEnd bool) (serving.MessageID, error)
	FindTime(ctx context.Context, name naming.TopicName, millis int64) (serving.MessageID, error)
	FindIndex(ctx context.Context, name naming.TopicName, index int64) (serving.MessageID, error)
	View(ctx context.Context, name naming.TopicName) (managedledger.View, error)
	LastMessage(ctx context.Context, name naming.TopicName) (serving.MessagePosition, error)
	BytesAfter(ctx context.Context, name naming.TopicName, at serving.MessagePosition) (int64, error)
}
