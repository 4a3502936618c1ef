package manage

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"geminga/pkg/cli/session"
	"geminga/pkg/remote/adminclient"
)

// Permissions returns the commands for permissions.
func Permissions(s *session.Session) *cobra.Command {
	grant := s.AdminCommand("grant TOPIC|NAMESPACE ROLE ACTION...",
		"Grant a role produce or consume, in addition to its present grants", grantActions)
	grant.Example = "  geminga permissions grant acme/shop checkout produce\n  geminga permissions grant " +
		"acme/shop/orders billing consume"
	names := grant.ValidArgsFunction
	grant.ValidArgsFunction = func(cmd *cobra.Command, args []string, typed string) ([]string, cobra.ShellCompDirective) {
		if len(args) < 2 {
			return names(cmd, args, typed)
		}
		return knownActions(), cobra.ShellCompDirectiveNoFileComp
	}
	return session.Group("permissions", "Manage which roles may produce and consume",
		s.AdminCommand("list TOPIC|NAMESPACE", "List what roles may do", listPermissions),
		grant,
		s.AdminCommand("revoke TOPIC|NAMESPACE ROLE", "Revoke a role's grants on a namespace or topic", revokeRole),
		s.AdminCommand("reserve NAMESPACE NAME [ROLE...]",
			"Reserve a subscription name for some roles; without roles, open it to all", reserveSubscription))
}

// permission is a row of the list: the actions of a role, or a subscription that is reserved for it.
type permission struct {
	Role         string   `json:"role"`
	Actions      []string `json:"actions,omitempty"`
	Inherited    []string `json:"fromNamespace,omitempty"`
	Subscription string   `json:"subscription,omitempty"`
}

// grants returns the actions of the roles in a scope, and for a topic those that its namespace grants.
func grants(ctx context.Context, c session.Call) (scope adminclient.Scope, all, inherited map[string][]string, err error) {
	if scope, err = c.Scope(c.Args[0]); err != nil {
		return scope, nil, nil, err
	}
	if all, err = c.Admin.Permissions(ctx, scope); err != nil || scope.Topic == nil {
		return scope, all, nil, hintOfNamespace(err)
	}
	inherited, err = c.Admin.Permissions(ctx, adminclient.Scope{Namespace: scope.Namespace})
	return scope, all, inherited, err
}

func listPermissions(ctx context.Context, c session.Call) error {
	scope, all, inherited, err := grants(ctx, c)
	if err != nil {
		return err
	}
	reserved, err := c.Admin.SubscriptionRoles(ctx, scope.Namespace)
	if err != nil {
		return err
	}
	list, rows := []permission{}, [][]string{}
	for _, role := range slices.Sorted(maps.Keys(all)) {
		list = append(list, permission{Role: role, Actions: all[role], Inherited: inherited[role]})
		for _, action := range all[role] {
			level := "namespace"
			if scope.Topic != nil && !slices.Contains(inherited[role], action) {
				level = "topic"
			}
			rows = append(rows, []string{role, action, level})
		}
	}
	for _, subscription := range slices.Sorted(maps.Keys(reserved)) {
		for _, role := range reserved[subscription] {
			list = append(list, permission{Role: role, Subscription: subscription})
			rows = append(rows, []string{role, "use the reserved subscription " + subscription, "namespace"})
		}
	}
	return c.Show(list, func() {
		c.Table([]string{"ROLE", "MAY", "FROM"}, rows,
			"Nothing is granted, so only admins may use it where authorization is on. See geminga permissions grant.")
	})
}

func knownActions() []string {
	return []string{"produce", "consume", "functions", "sources", "sinks", "packages"}
}

func grantActions(ctx context.Context, c session.Call) error {
	role, actions := c.Args[1], strings.Split(strings.Join(c.Args[2:], ","), ",")
	for _, action := range actions {
		if !slices.Contains(knownActions(), action) {
			return session.Invalidf("%q is not an action: the actions are produce and consume, and on a namespace also "+
				"functions, sources, "+
				"sinks and packages", action)
		}
	}
	scope, all, inherited, err := grants(ctx, c)
	if err != nil {
		return err
	}
	ofCode := func(action string) bool { return action != "produce" && action != "consume" }
	if scope.Topic != nil && slices.ContainsFunc(actions, ofCode) {
		return session.Invalidf("only produce and consume can be granted on a topic")
	}
	// A grant replaces the role's actions. What the namespace grants is not copied to the topic, where it would outlive its
	// revocation.
	own := slices.DeleteFunc(slices.Clone(all[role]), func(action string) bool { return slices.Contains(inherited[role], action) })
	if err := c.Admin.Grant(ctx, scope, role, union(own, actions)); err != nil {
		return hintOfTopic(err)
	}
	granted := union(all[role], actions)
	for i, action := range granted {
		if ofCode(action) {
			granted[i] = "manage " + action
		}
	}
	return c.Done("%s may %s on %s.", role, strings.Join(granted, " and "), session.Short(scope.String()))
}

func revokeRole(ctx context.Context, c session.Call) error {
	scope, all, inherited, err := grants(ctx, c)
	if err != nil {
		return err
	}
	role := c.Args[1]
	if _, ok := all[role]; !ok {
		return session.Fail(session.NotFound, fmt.Errorf("nothing is granted to %q on %s", role, scope),
			"geminga permissions list "+c.Args[0]+" shows the roles.")
	}
	if err := c.Admin.Revoke(ctx, scope, role); err != nil {
		return err
	}
	if len(inherited[role]) > 0 {
		c.Warn(fmt.Sprintf("the namespace %s still lets %s %s", scope.Namespace, role, strings.Join(inherited[role], " and ")))
	}
	return c.Done("Revoked what %s was granted on %s.", role, session.Short(scope.String()))
}

func reserveSubscription(ctx context.Context, c session.Call) error {
	ns, err := session.ParseNamespace(c.Args[0])
	if err != nil {
		return err
	}
	subscription, roles := c.Args[1], c.Args[2:]
	reserved, err := c.Admin.SubscriptionRoles(ctx, ns)
	if err == nil && len(roles) > 0 {
		err = c.Admin.SetSubscriptionRoles(ctx, ns, subscription, roles)
	}
	if err != nil {
		return hintOfNamespace(err)
	}
	// A Pulsar adds the roles to those that it has.
	for _, role := range reserved[subscription] {
		if !slices.Contains(roles, role) {
			err = errors.Join(err, c.Admin.RevokeSubscriptionRole(ctx, ns, subscription, role))
		}
	}
	switch {
	case err != nil:
		return err
	case len(roles) == 0:
		return c.Done("Any consumer in %s may use the subscription %s.", ns, subscription)
	}
	return c.Done("In %s the subscription %s is only for %s.", ns, subscription, strings.Join(roles, ", "))
}
