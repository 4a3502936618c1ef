package broker

import (
	"cmp"
	"context"
	"encoding/json"
	"reflect"
	"strings"
	"time"

	"geminga/pkg/auth"
	"geminga/pkg/authz"
	"geminga/pkg/metadata"
)

// confirmDenialWithin bounds the read that precedes a denial. The caller's connection waits meanwhile.
const confirmDenialWithin = 3 * time.Second

// Authorize returns nil, an authz.ErrDenied, or why the metadata cannot tell. Clients take a denial as final, and the watch may
// not have brought a grant that another broker has just stored: so a denial rests on a read of the metadata.
func (d Directory) Authorize(ctx context.Context, id auth.Identity, r authz.Request) error {
	err := d.server.authorizeByWatch(id, r)
	if err == nil || r.Need == authz.Superuser || r.Namespace.Tenant == "" {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, confirmDenialWithin)
	defer cancel()
	var failed error
	grants := grantsFor(r, func(key string) watchedPolicies {
		item, err := d.get(ctx, key)
		record, bad := watchedIn(item)
		failed = cmp.Or(failed, err, bad)
		return record
	})
	return cmp.Or(failed, d.server.authorization.Load().Check(id, r, grants))
}

// Authorizes reports whether permissions have any effect.
func (d Directory) Authorizes() bool { return d.server.opts.Authorization.Enabled }

// authorizeByWatch does not block. Until the watches are complete it allows only what needs no grant.
func (s *Server) authorizeByWatch(id auth.Identity, r authz.Request) error {
	var grants authz.Grants
	if s.policies.complete() {
		grants = grantsFor(r, s.policies.record)
	}
	return s.authorization.Load().Check(id, r, grants)
}

func grantsFor(r authz.Request, record func(key string) watchedPolicies) (g authz.Grants) {
	if r.Namespace.Tenant != "" {
		g.TenantAdmins = record(metadata.TenantKey(r.Namespace.Tenant)).adminRoles
	}
	if r.Namespace.Namespace != "" {
		namespace := record(namespaceKey(r.Namespace))
		g.Namespace, g.SubscriptionPrefix = namespace.Permissions, namespace.SubscriptionAuthMode == "Prefix"
	}
	if r.Topic != nil {
		g.Topic = record(policiesKey(*r.Topic)).Permissions
	}
	return g
}

// watchedIn decodes the record of a tenant, a namespace or a topic's policies.
func watchedIn(item metadata.Item) (w watchedPolicies, err error) {
	if strings.HasPrefix(item.Key, metadata.TenantsPrefix) {
		var info TenantInfo
		_ = json.Unmarshal(item.Value, &info) // a deleted tenant's is no object, and has no admins
		return watchedPolicies{adminRoles: info.AdminRoles}, nil
	}
	w.Policies, err = policiesIn(item)
	return w, err
}

func (w *watchedPolicies) grantsSame(v watchedPolicies) bool {
	return w.SubscriptionAuthMode == v.SubscriptionAuthMode && reflect.DeepEqual(w.adminRoles, v.adminRoles) && reflect.DeepEqual(w.Permissions, v.Permissions)
}

func (w *policyWatch) record(key string) watchedPolicies {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.mu.byKey[key]
}
