package authz

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"geminga/pkg/messaging/naming"
)

// This file has the rules of Pulsar's default authorization provider.

func (q *question) isTenantAdmin() bool { return slices.Contains(q.stored.TenantAdmins, q.client.Role) }

// grantedBy names the rule that meets the need on a topic, a namespace or a tenant. It is empty if none does.
func (q *question) grantedBy() string {
	switch role := q.client.Role; {
	case q.isTenantAdmin():
		return "the role is an admin of the tenant"
	case q.grant == Lookup:
		return cmp.Or(q.granted(Produce), q.granted(Consume))
	case q.grant == Produce, q.grant == Replicate && slices.Contains(q.Replicators, role):
		return q.granted(Produce)
	case q.grant == Consume, q.grant == ConsumeAll && q.mayUseAllSubscriptions(),
		q.grant == ConsumeReserved && slices.Contains(q.stored.Namespace.Subscriptions[q.Subscription], role):
		return q.granted(Consume)
	}
	return ""
}

func (q *question) granted(action Need) string {
	switch g := q.stored; {
	case q.lists(g.Namespace.Roles, action):
		return "the role has a grant on the namespace"
	case q.Topic == nil:
	case q.lists(g.Topic.Roles, action), q.lists(g.Namespace.Topics[q.Topic.String()], action),
		q.lists(g.Namespace.Topics[q.Topic.Partitioned().String()], action):
		return "the role has a grant on the topic"
	}
	return ""
}

func (q *question) grantedAnywhere() bool {
	if q.grant == AnyRole {
		return q.lists(q.stored.Anywhere, Produce) || q.lists(q.stored.Anywhere, Consume)
	}
	return q.lists(q.stored.Anywhere, q.grant)
}

func (q *question) mayUseAllSubscriptions() bool {
	for _, roles := range q.stored.Namespace.Subscriptions {
		if excludes(roles, q.client.Role) {
			return false
		}
	}
	return !q.stored.SubscriptionPrefix
}

// subscriptionDenial goes on for a role that may consume the topic. It is empty if the role may use the subscription.
func (q *question) subscriptionDenial() string {
	switch name := q.Subscription; {
	case q.isTenantAdmin():
	case name == naming.CompactionSubscription:
		return fmt.Sprintf("is not an admin of the tenant, and the subscription %s stands for the compacted messages", name)
	case strings.HasPrefix(name, naming.ReplicatorSubscription("")):
		return fmt.Sprintf("is not an admin of the tenant, and the subscription %.200q is the backlog for another cluster", name)
	case excludes(q.stored.Namespace.Subscriptions[name], q.client.Role):
		return fmt.Sprintf("is not among the roles of the subscription %.200q", name)
	case q.stored.SubscriptionPrefix && !strings.HasPrefix(name, q.client.Role):
		return "may use only subscriptions whose names begin with the role (subscriptionAuthMode)"
	}
	return ""
}

// excludes reports whether a subscription's roles leave a role out. A subscription without roles is open to all consumers.
func excludes(roles []string, role string) bool {
	return len(roles) > 0 && !slices.Contains(roles, role)
}

func (q *question) lists(actionsByRole map[string][]string, action Need) bool {
	role := q.client.Role
	if exact := slices.Contains(actionsByRole[role], string(action)); exact || !q.Wildcards {
		return exact
	}
	for pattern, actions := range actionsByRole {
		start, openEnd := strings.CutSuffix(pattern, "*")
		end, openStart := strings.CutPrefix(pattern, "*")
		if (openEnd && strings.HasPrefix(role, start) || openStart && strings.HasSuffix(role, end)) &&
			slices.Contains(actions, string(action)) {
			return true
		}
	}
	return false
}
