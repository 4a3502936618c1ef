package admin

import (
	"net/http"
	"slices"
	"strings"

	"geminga/pkg/frontend/admin/functions"
	"geminga/pkg/observe/health"
	"geminga/pkg/security/authz"
)

// route is a row of the table of Pulsar's REST. docs/reference/admin.md is made from the table.
type route struct {
	method      string // *: any
	path        string // {domain} is one of compiled.hasDomain, another {value} any one part, * any rest
	needs       authz.Need
	description string
	serve       http.HandlerFunc
}

// changes reports whether a request to the route may change something. A few of Pulsar's do that by GET.
func (row *route) changes(r *http.Request) bool {
	return !onlyReads(r.Method) || row.path == pathSubscription+"/position/{n}" ||
		strings.HasSuffix(row.path, "/backlog-quota-check")
}

func onlyReads(method string) bool { return method == http.MethodGet || method == http.MethodHead }

// The permission that a route needs if authorization is on.
const (
	noCredentials = authz.Need("nothing")
	anybody       = authz.AnyRole
	mayLookUp     = authz.Lookup
	mayProduce    = authz.Produce
	mayConsume    = authz.Consume
	mayConsumeAll = authz.ConsumeAll
	mayReplicate  = authz.Replicate
	tenantAdmin   = authz.TenantAdmin
	superuser     = authz.Superuser
)

// The beginnings of most paths.
const (
	pathAdmin      = "/admin/v2"
	pathOwn        = "/admin/geminga/v1" // of the routes that Pulsar lacks
	pathNamespace  = pathAdmin + "/namespaces/{tenant}/{namespace}"
	pathTopic      = pathAdmin + pathTopicName
	pathTopicName  = "/{domain}/{tenant}/{namespace}/{topic}"
	pathPersistent = pathAdmin + "/persistent/{tenant}/{namespace}/{topic}"
)

type section struct {
	title  string
	routes []route
}

// routes is the table. The rows of each section stand beside their handlers.
func routes(o *Options, g *guard, ps *health.Handler) []section {
	b := o.Broker
	owners := &forwarder{o, b.Lookups, b.Listeners, b.Catalog}
	adapt := &adapter{o.RequestTimeout, o.Logger, owners}

	clusters := &clustersAPI{adapt, b.Clusters}
	brokers := &brokersAPI{adapt, owners, ps, o.Health != nil, b.Brokers, b.DynamicConfig}
	configuration := &configurationAPI{adapt, b.DynamicConfig}
	bundles := &bundlesAPI{adapt, owners, b.Namespaces, b.TopicLists, b.Lookups, b.Bundles}
	namespaces := &namespacesAPI{
		adapt, owners, bundles, b.Tenants, b.Namespaces, b.Policies, b.Topics, b.Subscriptions, b.ForceDeleter,
	}
	subscriptions := &subscriptionsAPI{adapt, owners, b.Catalog, b.Topics, b.Subscriptions, b.Messages}
	topics := &topicsAPI{adapt, owners, subscriptions, b.Catalog, b.Topics, b.Policies, b.Replicators}
	messages := &messagesAPI{adapt, owners, b.Messages}
	policies := &policiesAPI{adapt, g, b.Policies}
	stats := &statsAPI{adapt, owners, b.Catalog, b.Topics, b.Policies, b.Stats}
	schemas := &schemasAPI{adapt, b.Schemas, stats}
	session := &sessionAPI{adapt, o, g}
	browsing := &browseAPI{adapt, owners, b.Catalog, b.Messages, b.Schemas, b}
	survey := newSurveyAPI(adapt, o, g, ps)
	kafka := newKafkaAPI(adapt, g, survey.inventory)
	txns := &transactionsAPI{adapt, owners, g, b.Transactions, b.TopicTransactions}

	stores := &storesAPI{adapt, b.Offloader, b.Backups}
	code := &functionsAPI{adapt, g, o.Worker, functions.Packages{Store: b.Packages}}
	return []section{
		{"Clusters", clusters.clusterRoutes()},
		{"Brokers", brokers.brokerRoutes()},
		{"Settings", configuration.configurationRoutes()},
		{"Tenants and namespaces", namespaces.namespaceRoutes()},
		{"Bundles", bundles.bundleRoutes()},
		{"Subscriptions of a namespace", namespaces.namespaceBacklogRoutes()},
		{"Lists of topics", bundles.listRoutes()},
		{"Topics", topics.topicRoutes()},
		{"Scalable topics", (&scalableAPI{adapt, b.Scalable, policies}).scalableRoutes()},
		{"Subscriptions", subscriptions.subscriptionRoutes()},
		{"Backlogs", subscriptions.backlogRoutes()},
		{"Geo-replication", subscriptions.replicationRoutes()},
		{"Messages", messages.messageRoutes()},
		{"Ledgers and cursors", topics.internalRoutes()},
		{"Compaction", topics.compactionRoutes()},
		{"Offloading and backups", stores.storeRoutes()},
		{"Policies", policies.policyRoutes()},
		{"Properties", policies.propertyRoutes()},
		{"Permissions", policies.permissionRoutes()},
		{"ACLs, users and quotas", accessRoutes(adapt, b, kafka.cluster)},
		{"Statistics", stats.statsRoutes()},
		{"Schemas", schemas.schemaRoutes()},
		{"Transactions", txns.transactionRoutes()},
		{"Packages", code.packageRoutes()},
		{"Functions and connectors, passed on to the worker", code.workerRoutes()},
		{
			"Beyond Pulsar", slices.Concat(session.sessionRoutes(), survey.surveyRoutes(), browsing.browseRoutes(),
				policies.levelRoutes()),
		},
		{"Kafka's groups, configs and offsets", kafka.kafkaRoutes()},
		{"Not served", notServedRoutes()},
	}
}
