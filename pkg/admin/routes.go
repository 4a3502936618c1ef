package admin

import "net/http"

// route is a row of the table of Pulsar's REST. docs/admin.md is made from the table.
type route struct {
	method string // *: any
	path   string // {domain} is persistent or non-persistent, another {value} any one part, * any rest
	needs  permission
	does   string
	serve  http.HandlerFunc
}

// permission is what a caller needs where there is authorization.
type permission string

const (
	anybody     permission = "nothing"
	mayLookUp   permission = "produce or consume"
	mayProduce  permission = "produce"
	mayConsume  permission = "consume"
	tenantAdmin permission = "tenant admin"
	superuser   permission = "superuser"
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
