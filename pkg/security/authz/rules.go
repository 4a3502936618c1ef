package authz

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"geminga/pkg/messaging/naming"
	"geminga/pkg/messaging/policy"
	"geminga/pkg/security/auth"
)

// ErrDenied is wrapped by every refusal. The text names the role and what it lacks, and never what exists.
var ErrDenied = errors.New("not authorized")

// Rules are a broker's settings for authorization.
type Rules struct {
	Enabled     bool
	Superusers  []string
	Replicators []string // replicatorRoles
	Wildcards   bool     // a * at the start or the end of a granted role matches any text
}

// Grants is what is stored for the tenant, the namespace and the topic of a request.
type Grants struct {
	TenantAdmins       []string
	Namespace, Topic   policy.Permissions
	SubscriptionPrefix bool // a subscription's name must begin with the role
}

// Check returns nil or an ErrDenied. Behind a proxy, both the proxy and its client must be allowed.
func (o *Rules) Check(id auth.Identity, r Request, g Grants) error {
	if !o.Enabled || id.Internal {
		return nil
	}
	if why := o.denialReason(id.Role, r, &g); why != "" {
		return fmt.Errorf("%w: role %.200q %s", ErrDenied, id.Role, why)
	}
	if id.Original == "" {
		return nil
	}
	err := o.Check(auth.Identity{Role: id.Original}, r, g)
	if err != nil && id.Unproven {
		return fmt.Errorf("%w, and is the client's role because %w", err, auth.ErrNotForwarded)
	}
	return err
}

func (o *Rules) denialReason(role string, r Request, g *Grants) string {
	switch {
	case role == "":
		return "is not authenticated"
	case r.Need == "":
		return "asks for something that no rule allows"
	case r.Need == AnyRole, slices.Contains(o.Superusers, role), r.Need != Superuser && slices.Contains(g.TenantAdmins, role):
		return ""
	case r.Need == Lookup && r.Topic != nil && r.Topic.IsOfCoordinators(): // any role may have transactions
		return ""
	case !o.meets(role, r, g):
		return r.lacking()
	case r.Subscription == "":
		return ""
	}
	return o.subscriptionDenial(role, r, g)
}

// subscriptionDenial goes on for a role that has the right on the topic.
func (o *Rules) subscriptionDenial(role string, r Request, g *Grants) string {
	switch {
	case r.Subscription == naming.CompactionSubscription:
		return fmt.Sprintf("is not an admin of the tenant, and the subscription %s stands for the compacted messages", r.Subscription)
	case strings.HasPrefix(r.Subscription, naming.ReplicatorSubscription("")):
		return fmt.Sprintf("is not an admin of the tenant, and the subscription %.200q is the backlog for another cluster",
			r.Subscription)
	case r.Need != Consume:
		r.Need = Consume
		return o.denialReason(role, r, g)
	case excludes(g.Namespace.Subscriptions[r.Subscription], role):
		return fmt.Sprintf("is not among the roles of the subscription %.200q", r.Subscription)
	case g.SubscriptionPrefix && !strings.HasPrefix(r.Subscription, role):
		return "may use only subscriptions whose names begin with the role (subscriptionAuthMode)"
	}
	return ""
}

func (o *Rules) meets(role string, r Request, g *Grants) bool {
	granted := func(action Need) bool {
		return o.lists(g.Namespace.Roles, role, action) || r.Topic != nil && (o.lists(g.Topic.Roles, role, action) ||
			o.lists(g.Namespace.Topics[r.Topic.String()], role, action) ||
			o.lists(g.Namespace.Topics[r.Topic.Partitioned().String()], role, action))
	}
	switch r.Need {
	case Produce, Consume:
		return granted(r.Need)
	case Replicate:
		return slices.Contains(o.Replicators, role) && granted(Produce)
	case Lookup:
		return granted(Produce) || granted(Consume)
	case ConsumeAll:
		for _, roles := range g.Namespace.Subscriptions {
			if excludes(roles, role) {
				return false
			}
		}
		return !g.SubscriptionPrefix && granted(Consume)
	default:
		return false
	}
}

// excludes reports whether a subscription's roles leave a role out. A subscription without roles is open to all consumers.
func excludes(roles []string, role string) bool {
	return len(roles) > 0 && !slices.Contains(roles, role)
}

func (o *Rules) lists(actionsByRole map[string][]string, role string, action Need) bool {
	if exact := slices.Contains(actionsByRole[role], string(action)); exact || !o.Wildcards {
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
