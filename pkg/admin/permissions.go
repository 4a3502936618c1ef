package admin

import (
	"net/http"
	"slices"

	"geminga/pkg/authz"
	"geminga/pkg/policy"
	"geminga/pkg/protocol"
)

// withAuthorization begins the description of what has no effect without it.
const withAuthorization = "for [authorization](authorization.md): "

func (a *policiesAPI) permissionRoutes() (routes []route) {
	const (
		ofRoles         = withAuthorization + "the actions of roles"
		ofSubscriptions = withAuthorization + "the only roles that may use a subscription"
		ofTopics        = withAuthorization + "the actions of roles on a list of topics; the caller must be an admin of all their tenants"
	)
	for _, path := range []string{pathNamespace + "/permissions", pathTopic + "/permissions"} {
		routes = append(routes, route{"GET", path, tenantAdmin, ofRoles, a.atLevel(getPermissions)},
			route{"POST", path + "/{role}", tenantAdmin, ofRoles, a.atLevel(grant)},
			route{"DELETE", path + "/{role}", tenantAdmin, ofRoles, a.atLevel(revoke)})
	}
	return append(routes, []route{
		{"GET", pathNamespace + "/permissions/subscription", tenantAdmin, ofSubscriptions, a.atLevel(getSubscriptionRoles)},
		{"POST", pathNamespace + "/permissions/subscription/{subscription}", tenantAdmin, ofSubscriptions, a.atLevel(grantSubscription)},
		{"DELETE", pathNamespace + "/permissions/{subscription}/{role}", tenantAdmin, ofSubscriptions, a.atLevel(revokeSubscription)},
		{"POST", pathAdmin + "/namespaces/grantPermissionsOnTopics", anybody, ofTopics, a.onTopics(level.grant)},
		{"POST", pathAdmin + "/namespaces/revokePermissionsOnTopics", anybody, ofTopics,
			a.onTopics(func(l level, role string, _ []string) error { return l.revoke(role) })},
	}...)
}

// getPermissions of a topic has those of its namespace too.
func getPermissions(l level) error {
	own, _, err := l.read()
	roles := own.Permissions.Roles
	if err != nil || l.topic == nil {
		return l.answer(roles, err)
	}
	namespace, _, err := l.broker.PoliciesOfNamespace(l.r.Context(), l.namespace)
	for _, more := range []policy.Map[[]string]{namespace.Permissions.Roles, namespace.Permissions.Topics[l.topic.String()]} {
		for role, actions := range more {
			put(&roles, role, slices.Compact(slices.Sorted(slices.Values(slices.Concat(roles[role], actions)))))
		}
	}
	return l.answer(roles, err)
}

func grant(l level) error {
	var actions []string
	if err := readJSON(l.r, &actions); err != nil {
		return err
	}
	return answerDone(l.w, l.grant(l.r.PathValue("role"), actions))
}

func revoke(l level) error { return answerDone(l.w, l.revoke(l.r.PathValue("role"))) }

func (l level) grant(role string, actions []string) error {
	return l.edit(func(p *policies) { put(&p.Permissions.Roles, role, append([]string{}, actions...)) })
}

func (l level) revoke(role string) error {
	if err := l.edit(func(p *policies) { delete(p.Permissions.Roles, role) }); err != nil || l.topic == nil {
		return err
	}
	return l.broker.EditNamespacePolicies(l.r.Context(), l.namespace, func(p *policies) { delete(p.Permissions.Topics[l.topic.String()], role) })
}

// onTopics makes the changes of a list one after the other, up to the first that fails; none unless all are allowed.
func (a *policiesAPI) onTopics(change func(l level, role string, actions []string) error) http.HandlerFunc {
	return a.on.broker(func(w http.ResponseWriter, r *http.Request) error {
		var changes []struct {
			Topic, Role string
			Actions     []string
		}
		err := readJSON(r, &changes)
		names := make([]protocol.TopicName, len(changes))
		for i := 0; err == nil && i < len(changes); i++ {
			if names[i], err = protocol.ParseTopicName(changes[i].Topic); err == nil {
				err = a.guard.authorize(r, authz.OnTopic(tenantAdmin, names[i], ""))
			}
		}
		for i := 0; err == nil && i < len(changes); i++ {
			err = change(level{w, r, a.policies, names[i].NamespaceName(), &names[i]}, changes[i].Role, changes[i].Actions)
		}
		return answerDone(w, err)
	})
}

func getSubscriptionRoles(l level) error {
	own, _, err := l.read()
	return l.answer(own.Permissions.Subscriptions, err)
}

func grantSubscription(l level) error {
	roles := []string{}
	if err := readJSON(l.r, &roles); err != nil {
		return err
	}
	return l.change(func(p *policies) { put(&p.Permissions.Subscriptions, l.r.PathValue("subscription"), roles) })
}

func revokeSubscription(l level) error {
	subscription, role := l.r.PathValue("subscription"), l.r.PathValue("role")
	return l.change(func(p *policies) {
		all := &p.Permissions.Subscriptions
		left := slices.DeleteFunc((*all)[subscription], func(r string) bool { return r == role })
		if put(all, subscription, left); len(left) == 0 {
			delete(*all, subscription)
		}
	})
}
