package catalog

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"geminga/pkg/broker/access"
	"geminga/pkg/messaging/naming"
	"geminga/pkg/observe/audit"
	"geminga/pkg/security/acl"
	"geminga/pkg/security/auth"
	"geminga/pkg/security/authz"
	"geminga/pkg/storage/metadata"
	"geminga/pkg/storage/metastore"
)

// Authorizer decides what a role may do, by the grants and the ACLs in the metadata.
type Authorizer struct {
	meta       *metastore.Store
	config     *liveConfig
	policies   *policyWatch
	access     *access.Store
	checkTopic func(context.Context, naming.TopicName) error
}

// confirmDenialWithin bounds the read that precedes a denial. The caller's connection waits meanwhile.
const confirmDenialWithin = 3 * time.Second

// Authorize returns nil, an authz.ErrDenied, or an error of the metadata.
func (a *Authorizer) Authorize(ctx context.Context, id auth.Identity, r authz.Request) error {
	if err := a.Decide(ctx, id, r).Err; err != nil || !r.Creates || a.AuthorizeByWatch(id, creationOf(r)) == nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, confirmDenialWithin)
	defer cancel()
	if err := a.checkTopic(ctx, *r.Topic); !errors.Is(err, ErrNoSuchTopic) {
		return err
	}
	return noted(ctx, r, a.DecideNow(ctx, id, creationOf(r))).Err
}

// noted passes a denial on to the audit record of the request.
func noted(ctx context.Context, r authz.Request, d authz.Decision) authz.Decision {
	if errors.Is(d.Err, authz.ErrDenied) {
		audit.NoteDenial(ctx, audit.Denial{Resource: r.Resource(), Reason: d.Err.Error()})
	}
	return d
}

func creationOf(r authz.Request) authz.Request { return authz.OnTopic(authz.CreateByUse, *r.Topic, "") }

// Decide is Authorize with the reason, but without regard to Request.Creates. Clients take a denial as final, and the watch may
// lag behind a grant that another broker has just stored, so a denial is confirmed by reading the metadata.
func (a *Authorizer) Decide(ctx context.Context, id auth.Identity, r authz.Request) authz.Decision {
	if d := a.DecideByWatch(id, r); d.Err == nil || r.Need == authz.Superuser {
		return noted(ctx, r, d)
	}
	return noted(ctx, r, a.DecideNow(ctx, id, r))
}

// DecideNow is Decide that always reads the metadata.
func (a *Authorizer) DecideNow(ctx context.Context, id auth.Identity, r authz.Request) authz.Decision {
	ctx, cancel := context.WithTimeout(ctx, confirmDenialWithin)
	defer cancel()
	failed := a.access.CatchUp(ctx)
	if _, usable := a.access.Revocations(); !usable {
		failed = cmp.Or(failed, access.ErrUnreadable)
	}
	if failed == nil && r.Namespace.Tenant == "" {
		failed = a.policies.awaitComplete(ctx)
	}
	grants := a.grantsFor(r, func(key string) watchedPolicies {
		item, err := a.meta.Get(ctx, key)
		record, bad := watchedIn(item)
		failed = cmp.Or(failed, err, bad)
		return record
	})
	if failed != nil {
		return authz.Decision{Err: failed}
	}
	return a.decide(id, r, grants)
}

// Authorizes reports whether permissions have any effect.
func (a *Authorizer) Authorizes() bool { return a.config.opts.Authorization.Enabled }

// AuthorizeByWatch does not block. With Request.Creates, it takes the topic for missing.
func (a *Authorizer) AuthorizeByWatch(id auth.Identity, r authz.Request) error {
	if err := a.DecideByWatch(id, r).Err; err != nil || !r.Creates {
		return err
	}
	return a.DecideByWatch(id, creationOf(r)).Err
}

// DecideByWatch does not block. Until the watches are complete it allows only what needs no grant.
func (a *Authorizer) DecideByWatch(id auth.Identity, r authz.Request) authz.Decision {
	if a.Authorizes() && a.knowsAll() {
		return a.decide(id, r, a.grantsFor(r, a.policies.record))
	}
	return a.config.authorization.Load().Decide(id, r, authz.Grants{})
}

func (a *Authorizer) decide(id auth.Identity, r authz.Request, g authz.Grants) (d authz.Decision) {
	if id.StoredUser && !a.access.HasUser(id.Authenticated()) {
		return authz.Decision{Err: fmt.Errorf("%w: the user %.200q has been deleted", authz.ErrDenied, id.Authenticated())}
	}
	a.access.WithACLs(func(acls *acl.Set) {
		g.ACLs = acls
		d = a.config.authorization.Load().Decide(id, r, g)
	})
	return d
}

func (a *Authorizer) grantsFor(r authz.Request, record func(key string) watchedPolicies) (g authz.Grants) {
	if r.Namespace.Tenant == "" {
		if r.Need != authz.AnyRole && r.Need != authz.Superuser {
			g.Anywhere = a.policies.grantedAnywhere()
		}
		return g
	}
	g.TenantAdmins = record(metadata.TenantKey(r.Namespace.Tenant)).adminRoles
	if r.Namespace.Namespace != "" {
		namespace := record(namespaceKey(r.Namespace))
		g.Namespace, g.SubscriptionPrefix = namespace.Permissions, namespace.SubscriptionAuthMode == "Prefix"
	}
	if r.Topic != nil {
		g.Topic = record(policiesKey(*r.Topic)).Permissions
	}
	return g
}

// AuthorizeUserChange returns nil if a caller may set or delete a user's password. Whoever may can log in as that user, so it
// takes a superuser where the user is one, or has a grant.
func (a *Authorizer) AuthorizeUserChange(ctx context.Context, id auth.Identity, user string) error {
	superuser := authz.Request{Need: authz.Superuser}
	if err := a.Authorize(ctx, id, authz.Request{Need: authz.AlterCluster}); err != nil || a.AuthorizeByWatch(id, superuser) == nil {
		return err
	}
	if a.AuthorizeByWatch(auth.Identity{Role: user}, superuser) == nil || a.policies.grantedAnywhere()[user] != nil {
		return fmt.Errorf("%w: %.200q is a superuser, an admin or has grants, so only a superuser may change it", authz.ErrDenied, user)
	}
	return nil
}

// GrantChanges returns a number that changes whenever a permission may have been revoked, and false while not all are known.
func (a *Authorizer) GrantChanges() (int64, bool) {
	revocations, _ := a.access.Revocations()
	return a.config.grantChanges.Load() + revocations, a.knowsAll()
}

func (a *Authorizer) knowsAll() bool {
	_, usable := a.access.Revocations()
	return usable && a.policies.complete()
}

// AwaitWatches returns when the methods that do not block know all permissions, which takes a moment after the start.
func (a *Authorizer) AwaitWatches(ctx context.Context) error {
	if !a.Authorizes() || a.knowsAll() {
		return nil
	}
	return cmp.Or(a.access.CatchUp(ctx), a.policies.awaitComplete(ctx))
}
