package admin

import (
	"net/http"
	"slices"

	"geminga/pkg/policy"
	"geminga/pkg/protocol"
)

func (h *handler) permissionRoutes() []route {
	row := func(method, path string, serve func(level) error) route {
		return route{method, path, tenantAdmin, noAuthorization, h.atLevel(serve)}
	}
	return []route{
		row("GET", pathNamespace+"/permissions", getPermissions),
		row("POST", pathNamespace+"/permissions/{role}", grant),
		row("DELETE", pathNamespace+"/permissions/{role}", revoke),
		row("GET", pathNamespace+"/permissions/subscription", getSubscriptionRoles),
		row("POST", pathNamespace+"/permissions/subscription/{subscription}", grantSubscription),
		row("DELETE", pathNamespace+"/permissions/{subscription}/{role}", revokeSubscription),
		row("GET", pathTopic+"/permissions", getPermissions),
		row("POST", pathTopic+"/permissions/{role}", grant),
		row("DELETE", pathTopic+"/permissions/{role}", revoke),
		{"POST", pathAdmin + "/namespaces/grantPermissionsOnTopics", tenantAdmin, noAuthorization, h.onTopics(level.grant)},
		{"POST", pathAdmin + "/namespaces/revokePermissionsOnTopics", tenantAdmin, noAuthorization,
			h.onTopics(func(l level, role string, _ []string) error { return l.revoke(role) })},
	}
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

// onTopics makes the changes of a list one after the other, up to the first that fails.
func (h *handler) onTopics(change func(l level, role string, actions []string) error) http.HandlerFunc {
	return with(h, func(b Policies, w http.ResponseWriter, r *http.Request) error {
		var changes []struct {
			Topic, Role string
			Actions     []string
		}
		err := readJSON(r, &changes)
		for i := 0; err == nil && i < len(changes); i++ {
			var name protocol.TopicName
			if name, err = protocol.ParseTopicName(changes[i].Topic); err == nil {
				err = change(level{w, r, b, name.NamespaceName(), &name}, changes[i].Role, changes[i].Actions)
			}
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
