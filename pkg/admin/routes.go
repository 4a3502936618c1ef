package admin

import (
	"net/http"

	"geminga/pkg/authz"
)

// route is a row of the table of Pulsar's REST. docs/admin.md is made from the table.
type route struct {
	method string // *: any
	path   string // {domain} is persistent or non-persistent, another {value} any one part, * any rest
	needs  authz.Need
	does   string
	serve  http.HandlerFunc
}

// What a route needs where there is authorization.
const (
	anybody       = authz.AnyRole
	mayLookUp     = authz.Lookup
	mayProduce    = authz.Produce
	mayConsume    = authz.Consume
	mayConsumeAll = authz.ConsumeAll
	tenantAdmin   = authz.TenantAdmin
	superuser     = authz.Superuser
)

// The beginnings of most paths.
const (
	pathAdmin      = "/admin/v2"
	pathNamespace  = pathAdmin + "/namespaces/{tenant}/{namespace}"
	pathTopic      = pathAdmin + "/{domain}/{tenant}/{namespace}/{topic}"
	pathPersistent = pathAdmin + "/persistent/{tenant}/{namespace}/{topic}"
)

type section struct {
	title  string
	routes []route
}

// routes is the table. The rows of each section stand beside their handlers.
func (h *handler) routes() []section {
	return []section{
		{"Clusters", h.clusterRoutes()},
		{"Brokers", h.brokerRoutes()},
		{"Settings", h.configurationRoutes()},
		{"Tenants and namespaces", h.namespaceRoutes()},
		{"Bundles", h.bundleRoutes()},
		{"Subscriptions of a namespace", h.namespaceBacklogRoutes()},
		{"Lists of topics", h.listRoutes()},
		{"Topics", h.topicRoutes()},
		{"Subscriptions", h.subscriptionRoutes()},
		{"Backlogs", h.backlogRoutes()},
		{"Messages", h.messageRoutes()},
		{"Ledgers and cursors", h.internalRoutes()},
		{"Compaction and offload", h.compactionRoutes()},
		{"Policies", h.policyRoutes()},
		{"Properties", h.propertyRoutes()},
		{"Permissions", h.permissionRoutes()},
		{"Statistics", h.statsRoutes()},
		{"Schemas", h.schemaRoutes()},
		{"Not served", h.notServedRoutes()},
	}
}
