package adminclient

import (
	"context"
	"net/http"
	"net/url"

	"geminga/pkg/security/acl"
	"geminga/pkg/security/quota"
)

// ACLList is the answer of the routes for ACLs.
type ACLList struct {
	ACLs      []acl.Binding `json:"acls"`
	InForce   bool          `json:"inForce"`   // authorization is on
	Namespace string        `json:"namespace"` // of the topics that are named without one
}

// ACLs returns those whose fields are as in the filter.
func (c *Client) ACLs(ctx context.Context, filter url.Values) (ACLList, error) {
	return get[ACLList](ctx, c, ownRoot+"/acls?"+filter.Encode())
}

// CreateACLs adds none if one is invalid.
func (c *Client) CreateACLs(ctx context.Context, bindings []acl.Binding) (created ACLList, err error) {
	err = c.Do(ctx, http.MethodPost, ownRoot+"/acls", bindings, &created)
	return created, err
}

// DeleteACLs deletes exactly these.
func (c *Client) DeleteACLs(ctx context.Context, bindings []acl.Binding) error {
	return c.Do(ctx, http.MethodPost, ownRoot+"/acls/delete", bindings, nil)
}

// Verdict says whether a role may do something, and by which rule.
type Verdict struct {
	Allowed bool         `json:"allowed"`
	Reason  string       `json:"reason"`
	ACL     *acl.Binding `json:"acl,omitempty"`
}

// CheckAccess takes role, operation, resourceType and name, and perhaps host and subscription.
func (c *Client) CheckAccess(ctx context.Context, question url.Values) (Verdict, error) {
	return get[Verdict](ctx, c, ownRoot+"/acls/check?"+question.Encode())
}

// User is a role whose password is stored in the cluster.
type User struct {
	Name       string   `json:"name"`
	Mechanisms []string `json:"mechanisms"`
}

func userPath(name string) string { return ownRoot + "/users?name=" + url.QueryEscape(name) }

// Users returns all.
func (c *Client) Users(ctx context.Context) ([]User, error) {
	return get[[]User](ctx, c, ownRoot+"/users")
}

// SetPassword creates the user if need be.
func (c *Client) SetPassword(ctx context.Context, user, password string) error {
	return c.Do(ctx, http.MethodPut, userPath(user), map[string]string{"password": password}, nil)
}

// DeleteUser leaves the role's ACLs, grants and quotas.
func (c *Client) DeleteUser(ctx context.Context, user string) error {
	return c.Do(ctx, http.MethodDelete, userPath(user), nil, nil)
}

// Quotas returns all.
func (c *Client) Quotas(ctx context.Context) ([]quota.Quota, error) {
	return get[[]quota.Quota](ctx, c, ownRoot+"/quotas")
}

// ChangeQuota returns the entity's rates after the change.
func (c *Client) ChangeQuota(ctx context.Context, change quota.Change) (after quota.Quota, err error) {
	err = c.Do(ctx, http.MethodPost, ownRoot+"/quotas", change, &after)
	return after, err
}
