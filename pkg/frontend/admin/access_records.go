package admin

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

// accessAPI serves ACLs, users and quotas on any broker. No answer has a user's salts or keys.
type accessAPI struct {
	on         *adapter
	store      *access.Store
	authorizer *catalog.Authorizer
	// checkGroup asks a group's coordinator. It is nil without a Kafka listener.
	checkGroup func(ctx context.Context, who auth.Identity, need authz.Need, groupID string) error
}

// aclsAnswer is the answer of the routes for aclsAnswer.
type aclsAnswer struct {
	ACLs      []acl.Binding `json:"acls"`
	InForce   bool          `json:"inForce"`   // authorization is on
	Namespace string        `json:"namespace"` // of the topics that are named without one
}

func (a *accessAPI) answer(bindings []acl.Binding, err error) (aclsAnswer, error) {
	return aclsAnswer{append([]acl.Binding{}, bindings...), a.authorizer.Authorizes(), a.store.Home().String()}, err
}

// ListACLs takes the fields of a binding as its filter.
func (a *accessAPI) ListACLs(ctx context.Context, query url.Values) (aclsAnswer, error) {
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
			return aclsAnswer{}, fmt.Errorf("%w: it has no field %.100q", acl.ErrInvalid, name)
		default:
			if err := choices[name].UnmarshalText([]byte(value)); err != nil {
				return aclsAnswer{}, err
			}
		}
	}
	return a.answer(a.store.ACLs(ctx, f.Matches))
}

// checkBindings fills in what a body may leave out, and checks the rest.
func checkBindings(bindings []acl.Binding) error {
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
func (a *accessAPI) CreateACLs(ctx context.Context, bindings []acl.Binding) (aclsAnswer, error) {
	if err := checkBindings(bindings); err != nil {
		return aclsAnswer{}, err
	}
	return a.answer(bindings, a.store.CreateACLs(ctx, bindings))
}

// DeleteACLs takes no filters, so it deletes exactly what its caller has seen. It returns those that existed.
func (a *accessAPI) DeleteACLs(ctx context.Context, bindings []acl.Binding) (aclsAnswer, error) {
	if err := checkBindings(bindings); err != nil {
		return aclsAnswer{}, err
	}
	return a.answer(a.store.DeleteACLs(ctx, bindings))
}

// userAnswer is one without its secrets.
type userAnswer struct {
	Name       string            `json:"name"`
	Mechanisms []scram.Mechanism `json:"mechanisms"`
}

// ListUsers returns all.
func (a *accessAPI) ListUsers(ctx context.Context, _ url.Values) ([]userAnswer, error) {
	stored, err := a.store.Users(ctx)
	users := make([]userAnswer, len(stored))
	for i, u := range stored {
		users[i].Name = u.Name
		for _, c := range u.Credentials {
			users[i].Mechanisms = append(users[i].Mechanisms, c.Mechanism)
		}
	}
	return users, err
}

// passwordBody is the body that sets one.
type passwordBody struct {
	Password string `json:"password"`
}

// SetPassword sets it for all mechanisms.
func (a *accessAPI) SetPassword(ctx context.Context, user string, body passwordBody) error {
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

// DeleteUser leaves its aclsAnswer and quotas, which are those of the role, however that logs in.
func (a *accessAPI) DeleteUser(ctx context.Context, user string) error {
	return a.changeUser(ctx, access.UserChange{Name: user, DeleteAll: true})
}

func (a *accessAPI) changeUser(ctx context.Context, change access.UserChange) error {
	if err := a.authorizer.AuthorizeUserChange(ctx, auth.FromContext(ctx), change.Name); err != nil {
		return err
	}
	return a.store.ChangeUser(ctx, change)
}

// ListQuotas returns all.
func (a *accessAPI) ListQuotas(ctx context.Context, _ url.Values) ([]quota.Quota, error) {
	return a.store.Quotas(ctx)
}

// ChangeQuota returns the rates that the entity has afterwards.
func (a *accessAPI) ChangeQuota(ctx context.Context, change quota.Change) (quota.Quota, error) {
	err := a.store.ChangeQuota(ctx, change)
	return a.store.Limiter.Of(change.Entity), err
}
