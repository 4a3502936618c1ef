package accessapi

import (
	"cmp"
	"context"
	"encoding"
	"fmt"
	"net/url"
	"strings"

	"geminga/pkg/broker/access"
	"geminga/pkg/broker/catalog"
	"geminga/pkg/security/acl"
	"geminga/pkg/security/auth"
	"geminga/pkg/security/authz"
	"geminga/pkg/security/quota"
	"geminga/pkg/security/scram"
)

// API serves on any broker.
type API struct {
	Store      *access.Store
	Authorizer *catalog.Authorizer
	// CheckGroup asks a group's coordinator. It is nil without a Kafka listener.
	CheckGroup func(ctx context.Context, who auth.Identity, need authz.Need, groupID string) error
}

// ACLs is the answer of the routes for ACLs.
type ACLs struct {
	ACLs      []acl.Binding `json:"acls"`
	InForce   bool          `json:"inForce"`   // authorization is on
	Namespace string        `json:"namespace"` // of the topics that are named without one
}

func (a *API) answer(bindings []acl.Binding, err error) (ACLs, error) {
	return ACLs{append([]acl.Binding{}, bindings...), a.Authorizer.Authorizes(), a.Store.Home().String()}, err
}

// ListACLs takes the fields of a binding as its filter.
func (a *API) ListACLs(ctx context.Context, query url.Values) (ACLs, error) {
	f := acl.Everything()
	texts := map[string]**string{"name": &f.Name, "principal": &f.Principal, "host": &f.Host}
	choices := map[string]encoding.TextUnmarshaler{
		"resourceType": &f.ResourceType, "patternType": &f.PatternType, "operation": &f.Operation, "permission": &f.Permission,
	}
	for name := range query {
		switch value := query.Get(name); {
		case texts[name] != nil:
			*texts[name] = &value
		case choices[name] == nil:
			return ACLs{}, fmt.Errorf("%w: it has no field %.100q", acl.ErrInvalid, name)
		default:
			if err := choices[name].UnmarshalText([]byte(value)); err != nil {
				return ACLs{}, err
			}
		}
	}
	return a.answer(a.Store.ACLs(ctx, f.Matches))
}

// complete fills in what a body may leave out, and checks the rest.
func complete(bindings []acl.Binding) error {
	for i := range bindings {
		b := &bindings[i]
		b.PatternType = cmp.Or(b.PatternType, acl.Literal)
		b.Host = cmp.Or(b.Host, acl.Wildcard)
		if b.ResourceType == acl.Cluster {
			b.Name = cmp.Or(b.Name, acl.ClusterName)
		}
		if err := b.Validate(); err != nil {
			return err
		}
	}
	return nil
}

// CreateACLs returns them as they are stored.
func (a *API) CreateACLs(ctx context.Context, bindings []acl.Binding) (ACLs, error) {
	if err := complete(bindings); err != nil {
		return ACLs{}, err
	}
	return a.answer(bindings, a.Store.CreateACLs(ctx, bindings))
}

// DeleteACLs takes no filters, so it deletes exactly what its caller has seen. It returns those that existed.
func (a *API) DeleteACLs(ctx context.Context, bindings []acl.Binding) (ACLs, error) {
	if err := complete(bindings); err != nil {
		return ACLs{}, err
	}
	return a.answer(a.Store.DeleteACLs(ctx, bindings))
}

// User is one without its secrets.
type User struct {
	Name       string            `json:"name"`
	Mechanisms []scram.Mechanism `json:"mechanisms"`
}

// ListUsers returns all.
func (a *API) ListUsers(ctx context.Context, _ url.Values) ([]User, error) {
	stored, err := a.Store.Users(ctx)
	users := make([]User, len(stored))
	for i, u := range stored {
		users[i].Name = u.Name
		for _, c := range u.Credentials {
			users[i].Mechanisms = append(users[i].Mechanisms, c.Mechanism)
		}
	}
	return users, err
}

// Password is the body that sets one.
type Password struct {
	Password string `json:"password"`
}

// SetPassword sets it for all mechanisms.
func (a *API) SetPassword(ctx context.Context, user string, body Password) error {
	if strings.HasPrefix(body.Password, "token:") {
		return fmt.Errorf("%w: PLAIN takes a password that begins with token: for a token", scram.ErrUnacceptable)
	}
	change := access.UserChange{Name: user}
	for _, m := range scram.Mechanisms() {
		credential, err := scram.FromPassword(m, body.Password)
		if err != nil {
			return err
		}
		change.Set = append(change.Set, credential)
	}
	return a.changeUser(ctx, change)
}

// DeleteUser leaves its ACLs and quotas, which are those of the role, however that logs in.
func (a *API) DeleteUser(ctx context.Context, user string) error {
	return a.changeUser(ctx, access.UserChange{Name: user, DeleteAll: true})
}

func (a *API) changeUser(ctx context.Context, change access.UserChange) error {
	if err := a.Authorizer.AuthorizeUserChange(ctx, auth.FromContext(ctx), change.Name); err != nil {
		return err
	}
	return a.Store.ChangeUser(ctx, change)
}

// ListQuotas returns all.
func (a *API) ListQuotas(ctx context.Context, _ url.Values) ([]quota.Quota, error) {
	return a.Store.Quotas(ctx)
}

// ChangeQuota returns the rates that the entity has afterwards.
func (a *API) ChangeQuota(ctx context.Context, change quota.Change) (quota.Quota, error) {
	err := a.Store.ChangeQuota(ctx, change)
	return a.Store.Limiter.Of(change.Entity), err
}
