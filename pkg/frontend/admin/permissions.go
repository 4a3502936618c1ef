package admin

import (
	"net/http"
	"slices"

	"geminga/pkg/messaging/naming"
	"geminga/pkg/messaging/policy"
	"geminga/pkg/security/authz"
)

// withAuthorization begins the description of what has no effect without it.
const withAuthorization = policy.WithAuthorization

func (a *policiesAPI) permissionRoutes() (routes []route) {
	const (
		ofRoles         = withAuthorization + "the actions of roles"
		ofSubscriptions = withAuthorization + "the only roles that may use a subscription"
		ofTopics        = withAuthorization +
			"the actions of roles on a list of topics; the caller must be an admin of all their tenants"
	)
	for _, path := range []string{pathNamespace + "/permissions", pathTopic + "/permissions"} {
		routes = append(routes, route{"GET", path, tenantAdmin, ofRoles, a.inScope(getPermissions)},
			route{"POST", path + "/{role}", tenantAdmin, ofRoles, a.inScope(grant)},
			route{"DELETE", path + "/{role}", tenantAdmin, ofRoles, a.inScope(revoke)})
	}
	return append(routes, []route{
		{"GET", pathNamespace + "/permissions/subscription", tenantAdmin, ofSubscriptions, a.inScope(getSubscriptionRoles)},
		{
			"POST", pathNamespace + "/permissions/subscription/{subscription}", tenantAdmin, ofSubscriptions, a.inScope(grantSubscription),
		},
		{"DELETE", pathNamespace + "/permissions/{subscription}/{role}", tenantAdmin, ofSubscriptions, a.inScope(revokeSubscription)},
		{"POST", pathAdmin + "/namespaces/grantPermissionsOnTopics", anybody, ofTopics, a.onTopics(policyScope.grant)},
		{"POST", pathAdmin + "/namespaces/revokePermissionsOnTopics", anybody, ofTopics,
			a.onTopics(func(sc policyScope, role string, _ []string) error { return sc.revoke(role) })},
	}...)
}

// getPermissions of a topic has those of its namespace too.
func getPermissions(sc policyScope) error {
	own, _, err := sc.read()
	roles := own.Permissions.Roles
	if err != nil || sc.topic == nil {
		return sc.answer(roles, err)
	}
	namespace, _, err := sc.broker.PoliciesOfNamespace(sc.r.Context(), sc.namespace)
	for _, more := range []policy.Map[[]string]{namespace.Permissions.Roles, namespace.Permissions.Topics[sc.topic.String()]} {
		for role, actions := range more {
			put(&roles, role, slices.Compact(slices.Sorted(slices.Values(slices.Concat(roles[role], actions)))))
		}
	}
	return sc.answer(roles, err)
}

func grant(sc policyScope) error {
	var actions []string
	if err := readJSON(sc.r, &actions); err != nil {
		return err
	}
	return replyNoContent(sc.w, sc.grant(sc.r.PathValue("role"), actions))
}

func revoke(sc policyScope) error { return replyNoContent(sc.w, sc.revoke(sc.r.PathValue("role"))) }

func (sc policyScope) grant(role string, actions []string) error {
	return sc.edit(func(p *policies) { put(&p.Permissions.Roles, role, append([]string{}, actions...)) })
}

func (sc policyScope) revoke(role string) error {
	if err := sc.edit(func(p *policies) { delete(p.Permissions.Roles, role) }); err != nil || sc.topic == nil {
		return err
	}
	return sc.broker.EditNamespacePolicies(sc.r.Context(), sc.namespace, func(p *policies) {
		delete(p.Permissions.Topics[sc.topic.String()], role)
	})
}

// onTopics makes the changes of a list one after the other, up to the first that fails; none unless all are allowed.
func (a *policiesAPI) onTopics(change func(sc policyScope, role string, actions []string) error) http.HandlerFunc {
	return a.on.broker(func(w http.ResponseWriter, r *http.Request) error {
		var changes []struct {
			Topic, Role string
			Actions     []string
		}
		err := readJSON(r, &changes)
		names := make([]naming.TopicName, len(changes))
		for i := 0; err == nil && i < len(changes); i++ {
			names[i], err = naming.ParseTopicName(changes[i].Topic)
			if err == nil {
				err = a.guard.authorize(r, authz.OnTopic(tenantAdmin, names[i], ""))
			}
		}
		for i := 0; err == nil && i < len(changes); i++ {
			err = change(policyScope{w, r, a.policies, names[i].NamespaceName(), &names[i]}, changes[i].Role, changes[i].Actions)
		}
		return replyNoContent(w, err)
	})
}

func getSubscriptionRoles(sc policyScope) error {
	own, _, err := sc.read()
	return sc.answer(own.Permissions.Subscriptions, err)
}

func grantSubscription(sc policyScope) error {
	roles := []string{}
	if err := readJSON(sc.r, &roles); err != nil {
		return err
	}
	return sc.change(func(p *policies) { put(&p.Permissions.Subscriptions, sc.r.PathValue("subscription"), roles) })
}

func revokeSubscription(sc policyScope) error {
	subscription, role := sc.r.PathValue("subscription"), sc.r.PathValue("role")
	return sc.change(func(p *policies) {
		all := &p.Permissions.Subscriptions
		left := slices.DeleteFunc((*all)[subscription], func(r string) bool { return r == role })
		put(all, subscription, left)
		if len(left) == 0 {
			delete(*all, subscription)
		}
	})
}
