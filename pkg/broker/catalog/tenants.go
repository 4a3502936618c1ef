package catalog

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"geminga/pkg/keyspace"
	"geminga/pkg/messaging/naming"
	"geminga/pkg/observe/audit"
	"geminga/pkg/storage/metadata"
	"geminga/pkg/storage/metastore"
)

// Outcomes of changes to tenants, in Pulsar's words, which its clients print and test.
//
//nolint:staticcheck // the words
var (
	ErrNoTenant       = errors.New("Tenant does not exist")
	ErrTenantExists   = errors.New("Tenant already exist")
	ErrTenantNotEmpty = errors.New("The tenant still has active namespaces")
	ErrBadTenant      = errors.New("a tenant is a JSON object with the lists adminRoles and allowedClusters")
	ErrInvalidName    = errors.New("name is not valid")
)

// These two tenants, and those created automatically with a topic, exist without a record. So a deletion stores deletedTenant.
const (
	defaultTenant = "public"
	systemTenant  = "pulsar"
	deletedTenant = `"deleted"`
)

// TenantInfo is the record of a tenant. Its namespaces may be replicated to AllowedClusters.
type TenantInfo struct {
	AdminRoles      []string `json:"adminRoles"`
	AllowedClusters []string `json:"allowedClusters"`
}

// checkName checks the name of a new tenant or cluster.
func checkName(kind, name string) error {
	if _, err := naming.ParseNamespaceName(name + "/default"); err != nil || strings.Contains(name, "/") {
		return fmt.Errorf("%s %w: %.100q is too long, or has more than letters, digits and -=:._", kind, ErrInvalidName, name)
	}
	return nil
}

// nameBelow returns the first part of an item's key behind a prefix.
func nameBelow(prefix string, item metadata.Item) string {
	part, _, _ := strings.Cut(item.Key[len(prefix):], "/")
	name, _ := metadata.Unescape(part)
	return name
}

// tenantsIn returns the set of tenants that exist according to records of tenants and of namespaces.
func tenantsIn(tenants, namespaces []metadata.Item) map[string]bool {
	exists := map[string]bool{defaultTenant: true, systemTenant: true}
	for _, item := range tenants {
		if item.Version != 0 {
			exists[nameBelow(metadata.TenantsPrefix, item)] = string(item.Value) != deletedTenant
		}
	}
	for _, item := range namespaces {
		tenant := nameBelow(metadata.NamespacesPrefix, item)
		if present, recorded := exists[tenant]; !present {
			if r, _ := decodeNamespace(item); r.exists() || !recorded && r.fields[fieldUnused] == nil {
				exists[tenant] = true
			}
		}
	}
	maps.DeleteFunc(exists, func(_ string, present bool) bool { return !present })
	return exists
}

// Tenants keeps the records of tenants.
type Tenants struct {
	meta     *metastore.Store
	config   *liveConfig
	clusters *Clusters
	policies *policyWatch
	deleter  keyspace.Deleter
}

// ListTenants returns all tenants, sorted.
func (tn *Tenants) ListTenants(ctx context.Context) ([]string, error) {
	tenants, err := tn.meta.List(ctx, metadata.TenantsPrefix)
	if err != nil {
		return nil, err
	}
	namespaces, err := tn.meta.List(ctx, metadata.NamespacesPrefix)
	return slices.Sorted(maps.Keys(tenantsIn(tenants, namespaces))), err
}

// tenant returns a tenant's record, also with ErrNoTenant.
func (tn *Tenants) tenant(ctx context.Context, name string) (metadata.Item, error) {
	item, err := tn.meta.Get(ctx, metadata.TenantKey(name))
	record := []metadata.Item{item}
	if err != nil || tenantsIn(record, nil)[name] {
		return item, err
	}
	namespaces, err := tn.meta.List(ctx, metadata.NamespacePrefix(name))
	if err == nil && !tenantsIn(record, namespaces)[name] {
		err = ErrNoTenant
	}
	return item, err
}

// Tenant returns what is stored of a tenant. One that names no cluster has this one.
func (tn *Tenants) Tenant(ctx context.Context, name string) (info TenantInfo, _ error) {
	item, err := tn.tenant(ctx, name)
	_ = json.Unmarshal(item.Value, &info) // there may be no record, and earlier builds stored any object
	info.AdminRoles = append([]string{}, info.AdminRoles...)
	if len(info.AllowedClusters) == 0 {
		info.AllowedClusters = []string{tn.config.opts.ClusterName}
	}
	return info, err
}

// CreateTenant makes a tenant from the JSON of a TenantInfo, or from nothing.
func (tn *Tenants) CreateTenant(ctx context.Context, name string, info []byte) error {
	if err := checkName("Tenant", name); err != nil {
		return err
	}
	item, err := tn.tenant(ctx, name)
	if !errors.Is(err, ErrNoTenant) {
		return cmp.Or(err, ErrTenantExists)
	}
	return tn.putTenant(ctx, name, item, info, ErrTenantExists)
}

// UpdateTenant replaces what is stored of a tenant.
func (tn *Tenants) UpdateTenant(ctx context.Context, name string, info []byte) error {
	return tn.meta.Retry(ctx, func(ctx context.Context) error {
		item, err := tn.tenant(ctx, name)
		if err != nil {
			return err
		}
		err = tn.putTenant(ctx, name, item, info, metastore.ErrConflict)
		if err == nil {
			audit.NoteChange(ctx, audit.Change{Resource: "tenant:" + name, Old: string(item.Value), New: string(info)})
		}
		return err
	})
}

func (tn *Tenants) putTenant(ctx context.Context, name string, before metadata.Item, text []byte, conflict error) error {
	version := before.Version
	var info TenantInfo
	if err := json.Unmarshal(text, &info); err != nil && len(text) > 0 {
		return fmt.Errorf("%w: %w", ErrBadTenant, err)
	}
	// Where names need not be created before they are used, scripts name clusters freely too.
	if err := tn.clusters.CheckClusters(ctx, info.AllowedClusters); err != nil &&
		tn.config.rules.Load().DisableAutoNamespaceCreation {
		return err
	}
	err := tn.meta.Put(ctx, metadata.TenantKey(name), version, tenantRecord{info, tenantRecordIn(before).Declared}, conflict)
	if err == nil && tn.config.opts.Authorization.Enabled {
		tn.policies.awaitChange(ctx, metadata.TenantKey(name), version)
	}
	return err
}

// DeleteTenant removes a tenant that has no namespaces. Its name need not be valid: earlier builds took some that are not.
func (tn *Tenants) DeleteTenant(ctx context.Context, name string) error {
	if namespaces, err := tn.ListNamespaces(ctx, name); err != nil || len(namespaces) > 0 {
		return cmp.Or(err, ErrTenantNotEmpty)
	}
	if err := tn.deleter.Delete(ctx, keyspace.Path{name}); err != nil {
		return err
	}
	out, err := tn.meta.Commit(ctx, metadata.Txn{}.Then(metadata.Put(metadata.TenantKey(name), []byte(deletedTenant))))
	if err == nil && tn.config.opts.Authorization.Enabled {
		tn.policies.awaitChange(ctx, metadata.TenantKey(name), out.Versions[0]-1)
	}
	return err
}

// ListNamespaces returns the namespaces of a tenant, sorted.
func (tn *Tenants) ListNamespaces(ctx context.Context, tenant string) ([]string, error) {
	if _, err := tn.tenant(ctx, tenant); err != nil {
		return nil, err
	}
	prefix := metadata.NamespacePrefix(tenant)
	items, err := tn.meta.List(ctx, prefix)
	names := map[string]bool{}
	setOrDelete(names, defaultNamespace, tenant == defaultTenant)
	for _, item := range items {
		r, bad := decodeNamespace(item)
		setOrDelete(names, tenant+"/"+nameBelow(prefix, item), bad == nil && r.exists())
	}
	return slices.Sorted(maps.Keys(names)), err
}

// EveryNamespace is AllNamespaces with the default one, which needs no record.
func (tn *Tenants) EveryNamespace(ctx context.Context) ([]naming.NamespaceName, error) {
	all, err := tn.AllNamespaces(ctx)
	if err != nil {
		return nil, err
	}
	ns, _ := naming.ParseNamespaceName(defaultNamespace)
	names, err := tn.ListNamespaces(ctx, defaultTenant)
	if slices.Contains(names, defaultNamespace) && !slices.Contains(all, ns) {
		all = append(all, ns)
	}
	if errors.Is(err, ErrNoTenant) {
		err = nil
	}
	return all, err
}

// AllNamespaces returns the namespaces of all tenants that have a record.
func (tn *Tenants) AllNamespaces(ctx context.Context) (all []naming.NamespaceName, _ error) {
	items, err := tn.meta.List(ctx, metadata.NamespacesPrefix)
	for _, item := range items {
		tenant := nameBelow(metadata.NamespacesPrefix, item)
		ns, badName := naming.ParseNamespaceName(tenant + "/" + nameBelow(metadata.NamespacePrefix(tenant), item))
		if r, bad := decodeNamespace(item); bad == nil && badName == nil && r.exists() {
			all = append(all, ns)
		}
	}
	return all, err
}
