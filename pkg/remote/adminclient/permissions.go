package adminclient

import (
	"context"
	"net/http"

	"geminga/pkg/messaging/naming"
)

// Permissions returns the actions of each role. Those of a topic include those of its namespace.
func (c *Client) Permissions(ctx context.Context, s Scope) (map[string][]string, error) {
	return get[map[string][]string](ctx, c, s.Path()+"/permissions")
}

// Grant replaces the actions of a role.
func (c *Client) Grant(ctx context.Context, s Scope, role string, actions []string) error {
	return c.Do(ctx, http.MethodPost, s.Path()+"/permissions/"+escape(role), actions, nil)
}

// Revoke removes all actions of a role.
func (c *Client) Revoke(ctx context.Context, s Scope, role string) error {
	return c.Do(ctx, http.MethodDelete, s.Path()+"/permissions/"+escape(role), nil, nil)
}

// SubscriptionRoles returns the only roles that may use a subscription, by its name.
func (c *Client) SubscriptionRoles(ctx context.Context, ns naming.NamespaceName) (map[string][]string, error) {
	return get[map[string][]string](ctx, c, NamespacePath(ns)+"/permissions/subscription")
}

// SetSubscriptionRoles replaces them.
func (c *Client) SetSubscriptionRoles(ctx context.Context, ns naming.NamespaceName, subscription string, roles []string) error {
	return c.Do(ctx, http.MethodPost, NamespacePath(ns)+"/permissions/subscription/"+escape(subscription), roles, nil)
}

// RevokeSubscriptionRole removes one of them. After the last, any consumer may use the subscription.
func (c *Client) RevokeSubscriptionRole(ctx context.Context, ns naming.NamespaceName, subscription, role string) error {
	return c.Do(ctx, http.MethodDelete, NamespacePath(ns)+"/permissions/"+escape(subscription)+"/"+escape(role), nil, nil)
}
