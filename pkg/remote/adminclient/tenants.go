package adminclient

import (
	"context"
	"net/http"

	"geminga/pkg/messaging/naming"
)

// Tenant is Pulsar's TenantInfo.
type Tenant struct {
	AdminRoles      []string `json:"adminRoles"`
	AllowedClusters []string `json:"allowedClusters"`
}

// Clusters lists the names of the clusters that the broker knows.
func (c *Client) Clusters(ctx context.Context) ([]string, error) {
	return get[[]string](ctx, c, root+"/clusters")
}

// Tenants lists their names.
func (c *Client) Tenants(ctx context.Context) ([]string, error) {
	return get[[]string](ctx, c, root+"/tenants")
}

// Tenant returns a tenant's roles and clusters.
func (c *Client) Tenant(ctx context.Context, name string) (Tenant, error) {
	return get[Tenant](ctx, c, tenantPath(name))
}

// CreateTenant fails if the tenant exists.
func (c *Client) CreateTenant(ctx context.Context, name string, t Tenant) error {
	return c.Do(ctx, http.MethodPut, tenantPath(name), t, nil)
}

// UpdateTenant replaces its roles and clusters.
func (c *Client) UpdateTenant(ctx context.Context, name string, t Tenant) error {
	return c.Do(ctx, http.MethodPost, tenantPath(name), t, nil)
}

// DeleteTenant deletes one that has no namespaces.
func (c *Client) DeleteTenant(ctx context.Context, name string) error {
	return c.Do(ctx, http.MethodDelete, tenantPath(name), nil, nil)
}

// Namespaces lists those of a tenant, as tenant/namespace.
func (c *Client) Namespaces(ctx context.Context, tenant string) ([]string, error) {
	return get[[]string](ctx, c, root+"/namespaces/"+escape(tenant))
}

// CreateNamespace leaves the number of bundles to the broker if it is 0.
func (c *Client) CreateNamespace(ctx context.Context, ns naming.NamespaceName, bundles int) error {
	policies := map[string]any{}
	if bundles > 0 {
		policies["bundles"] = map[string]int{"numBundles": bundles}
	}
	return c.Do(ctx, http.MethodPut, NamespacePath(ns), policies, nil)
}

// DeleteNamespace deletes one that has no topics.
func (c *Client) DeleteNamespace(ctx context.Context, ns naming.NamespaceName) error {
	return c.Do(ctx, http.MethodDelete, NamespacePath(ns), nil, nil)
}

// ForbidAutoTopicCreation keeps clients from creating topics in a namespace.
func (c *Client) ForbidAutoTopicCreation(ctx context.Context, ns naming.NamespaceName) error {
	return c.Do(ctx, http.MethodPost, NamespacePath(ns)+"/autoTopicCreation", map[string]bool{"allowAutoTopicCreation": false}, nil)
}

// UnloadNamespace closes its topics and releases its bundles.
func (c *Client) UnloadNamespace(ctx context.Context, ns naming.NamespaceName) error {
	return c.Do(ctx, http.MethodPut, NamespacePath(ns)+"/unload", nil, nil)
}
