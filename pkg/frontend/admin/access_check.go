package admin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/netip"
	"net/url"
	"slices"
	"strings"

	"geminga/pkg/messaging/naming"
	"geminga/pkg/schemas/subjects"
	"geminga/pkg/security/acl"
	"geminga/pkg/security/auth"
	"geminga/pkg/security/authz"
)

// accessVerdict says whether a role may do something, and by which rule.
type accessVerdict struct {
	Allowed bool         `json:"allowed"`
	Reason  string       `json:"reason"`
	ACL     *acl.Binding `json:"acl,omitempty"`
}

// Check asks the same code as a client's request would. Anybody may ask about itself.
func (a *accessAPI) Check(ctx context.Context, query url.Values) (accessVerdict, error) {
	who, err := a.identityIn(ctx, query)
	if err != nil {
		return accessVerdict{}, err
	}
	t, request, err := a.requestIn(query)
	if err != nil {
		return accessVerdict{}, err
	}
	d := a.authorizer.DecideNow(ctx, who, request)
	if d.Err == nil && d.OnlyOwn && t == acl.Group && a.checkGroup != nil {
		d.Err = a.checkGroup(ctx, who, request.Need, request.Name)
	}
	if d.Err != nil && !errors.Is(d.Err, authz.ErrDenied) {
		return accessVerdict{}, d.Err
	}
	return accessVerdict{d.Err == nil, strings.TrimPrefix(d.Reason(), authz.ErrDenied.Error()+": "), d.ACL}, nil
}

func (a *accessAPI) identityIn(ctx context.Context, query url.Values) (who auth.Identity, err error) {
	who = auth.FromContext(ctx)
	if role := query.Get("role"); role != "" && role != who.Client() {
		if err := a.authorizer.Authorize(ctx, who, authz.Request{Need: authz.DescribeCluster}); err != nil {
			return who, err
		}
		who = auth.Identity{Role: role}
	}
	if host := query.Get("host"); host != "" {
		who.Host, err = netip.ParseAddr(host)
		if err != nil {
			return who, fmt.Errorf("%w: the host %.100q is no IP address", acl.ErrInvalid, host)
		}
	}
	return who, nil
}

func (a *accessAPI) requestIn(query url.Values) (t acl.ResourceType, _ authz.Request, _ error) {
	var op acl.Operation
	err := cmp.Or(t.UnmarshalText([]byte(query.Get("resourceType"))), op.UnmarshalText([]byte(query.Get("operation"))))
	need, name := authz.NeedOf(t, op), query.Get("name")
	switch {
	case err != nil:
		return t, authz.Request{}, err
	case t == acl.Subject && slices.Contains(t.Operations(), op):
		name, err = subjects.ParseSubject(name)
		if err != nil {
			return t, authz.Request{}, fmt.Errorf("%w: %w", acl.ErrInvalid, err)
		}
		return t, subjects.NamesIn(a.store.Home()).Permission(op, name), nil
	case need == "":
		return t, authz.Request{}, fmt.Errorf("%w: the operations on a %s are %v", acl.ErrInvalid, t, t.Operations())
	case t != acl.Topic:
		return t, authz.Request{Need: need, Name: name}, nil
	case !strings.Contains(name, "/"):
		name = a.store.Home().String() + "/" + name
	}
	topic, err := naming.ParseTopicName(name)
	return t, authz.OnTopic(need, topic, query.Get("subscription")), err
}
