package adminclient

import (
	"context"
	"fmt"
	"net/http"
	"net/url"
	"time"

	"geminga/pkg/messaging/naming"
	"geminga/pkg/messaging/policy"
	"geminga/pkg/security/acl"
	"geminga/pkg/security/authz"
	"geminga/pkg/security/quota"
)

const (
	declaredRoot   = ownRoot + "/declared/"
	declaredAccess = ownRoot + "/declared-access"
	// ownerProperty marks a subscription that geminga apply has created.
	ownerProperty = "geminga.owner"
)

// DeclaredTenant is a tenant with its mark.
type DeclaredTenant struct {
	Info     Tenant
	Declared *policy.Mark
}

// DeclaredTenant returns one.
func (c *Client) DeclaredTenant(ctx context.Context, name string) (DeclaredTenant, error) {
	return get[DeclaredTenant](ctx, c, declaredRoot+escape(name))
}

// CreateDeclaredTenant fails if the tenant exists.
func (c *Client) CreateDeclaredTenant(ctx context.Context, name, owner string, t Tenant) error {
	return c.Do(ctx, http.MethodPut, declaredRoot+escape(name), map[string]any{"owner": owner, "info": t}, nil)
}

// DeclareTenant changes the mark of a tenant.
func (c *Client) DeclareTenant(ctx context.Context, name string, d policy.Declaration) error {
	return c.Do(ctx, http.MethodPost, declaredRoot+escape(name), d, nil)
}

// DeclaredNamespace returns what a namespace and its topics set.
func (c *Client) DeclaredNamespace(ctx context.Context, ns naming.NamespaceName) (policy.DeclaredNamespace, error) {
	return get[policy.DeclaredNamespace](ctx, c, declaredRoot+namespaceSegments(ns))
}

// CreateDeclaredNamespace fails if the namespace exists.
func (c *Client) CreateDeclaredNamespace(ctx context.Context, ns naming.NamespaceName, d policy.Declaration) error {
	return c.Do(ctx, http.MethodPut, declaredRoot+namespaceSegments(ns), d, nil)
}

// CreateDeclaredTopic fails if the topic exists.
func (c *Client) CreateDeclaredTopic(ctx context.Context, name naming.TopicName, t policy.NewTopic) error {
	return c.Do(ctx, http.MethodPut, declaredRoot+topicSegments(name), t, nil)
}

// Declare changes a namespace or a topic that exists.
func (c *Client) Declare(ctx context.Context, s Scope, d policy.Declaration) error {
	path := namespaceSegments(s.Namespace)
	if s.Topic != nil {
		path = topicSegments(*s.Topic)
	}
	return c.Do(ctx, http.MethodPost, declaredRoot+path, d, nil)
}

// CreateDeclaredSubscription creates one in the partitions that lack it. With an empty owner, it is not marked.
func (c *Client) CreateDeclaredSubscription(ctx context.Context, t naming.TopicName, name, owner string, at Position) error {
	body := struct {
		Position
		Properties map[string]string `json:"properties,omitempty"`
	}{Position: at}
	if owner != "" {
		body.Properties = map[string]string{ownerProperty: owner}
	}
	return c.Do(ctx, http.MethodPut, subscriptionPath(t, name), body, nil)
}

// IsDeclaredSubscription reports whether CreateDeclaredSubscription has created it for an owner.
func (c *Client) IsDeclaredSubscription(ctx context.Context, t naming.TopicName, name string) (bool, error) {
	properties, err := get[map[string]string](ctx, c, subscriptionPath(t, name)+"/properties")
	return properties[ownerProperty] != "", err
}

// AccessMarks returns the ACLs, users and quotas that owners have created.
func (c *Client) AccessMarks(ctx context.Context) ([]authz.Mark, error) {
	return get[[]authz.Mark](ctx, c, declaredAccess)
}

// TakeOverAccess gives one of them to the owner in m.
func (c *Client) TakeOverAccess(ctx context.Context, m authz.Mark) error {
	return c.Do(ctx, http.MethodPost, declaredAccess, m, nil)
}

// HasPassword reports whether a stored user has this password.
func (c *Client) HasPassword(ctx context.Context, user, password string) (has bool, err error) {
	err = c.Do(ctx, http.MethodPost, declaredAccess+"/password", map[string]string{"name": user, "password": password}, &has)
	return has, err
}

// DeclareACLs is CreateACLs for an owner.
func (c *Client) DeclareACLs(ctx context.Context, owner string, bindings []acl.Binding) error {
	return c.Do(ctx, http.MethodPost, ownRoot+"/acls?owner="+url.QueryEscape(owner), bindings, nil)
}

// DeclarePassword is SetPassword for an owner.
func (c *Client) DeclarePassword(ctx context.Context, owner, user, password string) error {
	return c.Do(ctx, http.MethodPut, userPath(user)+"&owner="+url.QueryEscape(owner), map[string]string{"password": password}, nil)
}

// DeclareQuota is ChangeQuota for an owner.
func (c *Client) DeclareQuota(ctx context.Context, owner string, change quota.Change) error {
	return c.Do(ctx, http.MethodPost, ownRoot+"/quotas?owner="+url.QueryEscape(owner), change, nil)
}

// HasSchema reports whether a schema is among the versions of a topic.
func (c *Client) HasSchema(ctx context.Context, t naming.TopicName, s Schema) (bool, error) {
	var answer struct{ Version int64 }
	err := c.doSchema(ctx, t, schemaRoute{http.MethodPost, "version"}, s.posted(), &answer)
	return answer.Version >= 0, err
}

// EntriesBefore counts the stored entries of a partition, or of a topic without any, that were published before a time.
func (c *Client) EntriesBefore(ctx context.Context, t naming.TopicName, at time.Time) (int64, error) {
	stats, err := c.InternalStats(ctx, t)
	if err != nil {
		return 0, err
	}
	first, err := get[Position](ctx, c, fmt.Sprint(TopicPath(t), "/messageid/", at.UnixMilli()))
	var before int64
	for _, l := range stats.Ledgers {
		if l.ID == first.Ledger {
			return min(stats.Entries, before+max(0, first.Entry)), err
		}
		before += l.Entries
	}
	return stats.Entries, err
}
