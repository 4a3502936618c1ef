package admin

import (
	"net/http"
	"strings"

	"geminga/pkg/messaging/policy"
	"geminga/pkg/security/authz"
)

// policiesAPI serves the policies of namespaces and topics, with their properties and permissions.
type policiesAPI struct {
	on       *adapter
	guard    *guard
	policies Policies
}

func (a *policiesAPI) policyRoutes() (routes []route) {
	var quotas http.HandlerFunc
	for _, d := range policy.All() {
		if d.Key == policy.QuotaOfAge { // the routes of the other quota serve both
			continue
		}
		if d.Key == policy.QuotaOfSize {
			d.Description = "the largest or oldest backlog, by `backlogQuotaType`, and what happens beyond"
			both := &policy.Descriptor{Field: d.Field}
			quotas = a.inScope(policyRoute{policy.Route{Unset: struct{}{}}, both}.get)
		}
		routes = append(routes, a.routesOf(pathNamespace, policyRoute{d.Namespace, &d})...)
		routes = append(routes, a.routesOf(pathTopic, policyRoute{d.Topic, &d})...)
	}
	return append(routes,
		route{"DELETE", pathNamespace + "/removeOffloadPolicies", tenantAdmin, "remove `offloadPolicies`",
			a.inScope(func(sc policyScope) error { return sc.change(func(p *policies) { p.Offload = nil }) })},
		route{"GET", pathNamespace + "/backlogQuotaMap", tenantAdmin, "both backlog quotas", quotas},
		route{"GET", pathTopic + "/backlogQuotaMap", tenantAdmin, "both backlog quotas", quotas},
		route{"DELETE", pathTopic + "/policies", tenantAdmin, "remove all policies of a topic", a.inScope(func(sc policyScope) error {
			return sc.change(func(p *policies) {
				*p = policies{Properties: p.Properties, Permissions: p.Permissions, Declared: p.Declared}
			})
		})})
}

func (a *policiesAPI) routesOf(root string, p policyRoute) []route {
	if !p.Exists() {
		return nil
	}
	path, description, set := root+"/"+p.Name, p.policy.Description, a.inScope(p.set)
	read, write := policyNeeds(path)
	return []route{
		{"GET", path, read, description, a.inScope(p.get)},
		{p.Method, path, write, description, set},
		{"DELETE", path, write, description, set},
	}
}

// policyNeeds are Pulsar's.
func policyNeeds(path string) (read, write authz.Need) {
	switch path {
	case pathNamespace + "/persistence/bookieAffinity":
		return superuser, superuser
	case pathNamespace + "/delayedDelivery":
		return tenantAdmin, superuser
	}
	return tenantAdmin, tenantAdmin
}

// noEffect begins the description of what is only kept and shown.
const noEffect = policy.NoEffect

// warnOfNoEffect adds a Warning header, which breaks no script, to routes whose description begins with noEffect.
func warnOfNoEffect(description string, serve http.HandlerFunc) http.HandlerFunc {
	if !strings.HasPrefix(description, noEffect) {
		return serve
	}
	return func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Warning", `299 - "`+description+`"`)
		serve(w, r)
	}
}
