package broker

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"

	"geminga/pkg/metadata"
	"geminga/pkg/protocol"
)

// Outcomes of changes to namespaces, for the admin API, in Pulsar's words, which its clients print and test.
//
//nolint:staticcheck // the words
var (
	ErrNoNamespace       = errors.New("Namespace does not exist")
	ErrNamespaceExists   = errors.New("Namespace already exists")
	ErrNamespaceNotEmpty = errors.New("Cannot delete non empty namespace")
	ErrBadPolicies       = errors.New("policies must be a JSON object")
)

// With allowAutoNamespaceCreation a namespace comes with its first topic. Its record holds its bundles and its policies. A
// deleted namespace leaves its record with a mark, and its owner records: the epochs of bundles must go on, should it come back.

// namespaceRecord is the value of a NamespaceKey. Fields that are not known are kept.
type namespaceRecord struct {
	version int64
	fields  map[string]json.RawMessage
}

const (
	fieldBundles  = "bundles"
	fieldPolicies = "policies"
	fieldDeleted  = "deleted"
	fieldUnused   = "unused"        // only a lookup has named the namespace, and needed its bundles
	fieldDeleting = "deletingUntil" // Unix time
)

func decodeNamespace(item metadata.Item) (namespaceRecord, error) {
	r := namespaceRecord{item.Version, map[string]json.RawMessage{}}
	if item.Version == 0 {
		return r, nil
	}
	if err := json.Unmarshal(item.Value, &r.fields); err != nil {
		return r, fmt.Errorf("%w: namespace record: %w", errMetadata, err)
	}
	return r, nil
}

func (r *namespaceRecord) exists() bool {
	return r.version != 0 && r.fields[fieldDeleted] == nil && r.fields[fieldUnused] == nil
}

const defaultNamespace = defaultTenant + "/default"

// existsAs is exists, but public/default needs no record.
func (r *namespaceRecord) existsAs(ns protocol.NamespaceName) bool {
	return r.exists() || r.version == 0 && ns.String() == defaultNamespace
}

func (r *namespaceRecord) unmark() {
	delete(r.fields, fieldDeleted)
	delete(r.fields, fieldUnused)
	delete(r.fields, fieldDeleting)
}

func (d Directory) namespace(ctx context.Context, ns protocol.NamespaceName) (namespaceRecord, error) {
	item, err := d.get(ctx, namespaceKey(ns))
	if err != nil {
		return namespaceRecord{}, err
	}
	return decodeNamespace(item)
}

// noTenantError is ErrNoNamespace where the tenant is missing too. Admin clients compare its text.
type noTenantError struct{}

func (noTenantError) Error() string { return ErrNoTenant.Error() }
func (noTenantError) Unwrap() error { return ErrNoNamespace }

// existingNamespace reads the record of a namespace that exists. One that has topics does, whatever its record says: a topic
// may have been created while it was deleted, or by an earlier build. The record is mended then.
func (d Directory) existingNamespace(ctx context.Context, ns protocol.NamespaceName) (namespaceRecord, error) {
	r, err := d.namespace(ctx, ns)
	if err != nil || r.existsAs(ns) {
		return r, err
	}
	switch topics, err := d.persistentTopics(ctx, ns); {
	case err != nil:
		return r, err
	case len(topics) > 0:
		return d.ensureNamespace(ctx, ns)
	}
	if _, err = d.tenant(ctx, ns.Tenant); errors.Is(err, ErrNoTenant) {
		return r, noTenantError{}
	}
	return r, cmp.Or(err, ErrNoNamespace)
}

// ensureNamespace makes a namespace unless it exists.
func (d Directory) ensureNamespace(ctx context.Context, ns protocol.NamespaceName) (namespaceRecord, error) {
	for {
		r, err := d.namespace(ctx, ns)
		if err != nil || r.existsAs(ns) {
			return r, err
		}
		r.unmark()
		if err := d.put(ctx, namespaceKey(ns), r.version, r.fields, nil); err != nil {
			return r, err
		}
	}
}

// useNamespace comes before a topic is created. It makes the namespace, if that is needed and allowed.
func (d Directory) useNamespace(ctx context.Context, ns protocol.NamespaceName) error {
	read := d.ensureNamespace
	if d.server.rules.Load().DisableAutoNamespaceCreation {
		read = d.existingNamespace
	}
	if r, err := read(ctx, ns); err != nil || r.deleting() {
		return fmt.Errorf("namespace %s: %w", ns, cmp.Or(err, errDeleting))
	}
	return nil
}

// checkNamespace refuses a namespace that does not exist and may not come with its first topic.
func (d Directory) checkNamespace(ctx context.Context, ns protocol.NamespaceName) error {
	if !d.server.rules.Load().DisableAutoNamespaceCreation {
		return nil
	}
	if _, err := d.existingNamespace(ctx, ns); err != nil {
		return fmt.Errorf("%w: %s", err, ns)
	}
	return nil
}

// CreateNamespace makes a namespace with policies, a JSON object or nothing. policy.ErrNotSupported, if one of them would not
// be known here.
func (d Directory) CreateNamespace(ctx context.Context, ns protocol.NamespaceName, policies []byte) error {
	p, err := parsePolicies(policies, d.server.opts.ClusterName)
	if err != nil {
		return err
	}
	if _, err := d.tenant(ctx, ns.Tenant); err != nil {
		return err
	}
	for {
		if err := d.createNamespace(ctx, ns, p); !errors.Is(err, errConflict) {
			return err
		}
	}
}

func (d Directory) createNamespace(ctx context.Context, ns protocol.NamespaceName, p namespacePolicies) error {
	r, err := d.namespace(ctx, ns)
	old, bad := r.boundaries()
	if err != nil || bad != nil || r.exists() {
		return cmp.Or(err, bad, ErrNamespaceExists)
	}
	r.unmark()
	if r.fields[fieldPolicies], err = json.Marshal(p.all); err != nil {
		return err
	}
	if p.bundles == nil {
		p.bundles = d.server.defaultBoundaries()
	}
	if old != nil && len(old)+len(p.bundles) > metadata.MaxTxnParts {
		p.bundles = old // too many to replace in one transaction
	}
	if err = d.putBoundaries(ctx, ns, r, p.bundles, &departure{}); err == nil && len(p.all) > 0 {
		d.server.policies.awaitChange(ctx, namespaceKey(ns), r.version)
	}
	return err
}

// DeleteNamespace removes a namespace that has no persistent topics.
func (d Directory) DeleteNamespace(ctx context.Context, ns protocol.NamespaceName) error {
	r, err := d.existingNamespace(ctx, ns)
	if err != nil {
		return err
	}
	if topics, err := d.nonPersistentPartitioned(ctx, ns); err != nil || len(topics) > 0 {
		return cmp.Or(err, ErrNamespaceNotEmpty)
	}
	if topics, err := d.persistentTopics(ctx, ns); err != nil || len(topics) > 0 {
		return cmp.Or(err, ErrNamespaceNotEmpty)
	}
	if err := d.server.schemas.DeleteNamespace(ctx, ns.Tenant, ns.Local()); err != nil {
		return err
	}
	delete(r.fields, fieldPolicies)
	r.fields[fieldDeleted] = json.RawMessage("true")
	return d.put(ctx, namespaceKey(ns), r.version, r.fields, errConflict)
}

// NamespacePolicies returns the policies and the bundles of a namespace, as the JSON object that Pulsar shows.
func (d Directory) NamespacePolicies(ctx context.Context, ns protocol.NamespaceName) ([]byte, error) {
	own, applied, err := d.PoliciesOfNamespace(ctx, ns)
	if err != nil {
		return nil, err
	}
	own.Replication, own.AutoUpdateSchema = []string{d.ClusterName()}, applied.AutoUpdateSchema
	fields, bad := own.Shown()
	bundles, err := d.Bundles(ctx, ns)
	if err := cmp.Or(err, bad); err != nil {
		return nil, err
	}
	if fields[fieldBundles], err = json.Marshal(bundles); err != nil {
		return nil, err
	}
	return json.Marshal(fields)
}

// Namespaces returns the namespaces of a tenant, sorted.
func (d Directory) Namespaces(ctx context.Context, tenant string) ([]string, error) {
	if _, err := d.tenant(ctx, tenant); err != nil {
		return nil, err
	}
	prefix := metadata.NamespacePrefix(tenant)
	items, err := d.items(ctx, prefix)
	names := map[string]bool{}
	setOrDelete(names, defaultNamespace, tenant == defaultTenant)
	for _, item := range items {
		r, bad := decodeNamespace(item)
		setOrDelete(names, tenant+"/"+nameBelow(prefix, item), bad == nil && r.exists())
	}
	return slices.Sorted(maps.Keys(names)), err
}

// NamespaceSubscriptions returns the durable subscriptions of a namespace by the full names of their topics. It opens none.
func (d Directory) NamespaceSubscriptions(ctx context.Context, ns protocol.NamespaceName) (map[string][]string, error) {
	if _, err := d.existingNamespace(ctx, ns); err != nil {
		return nil, err
	}
	prefix, model := metadata.NamespaceCursorPrefix(ns.Tenant, ns.Local(), protocol.Persistent), newTopicSet(ns).model
	cursors, err := d.items(ctx, prefix)
	byTopic := map[string][]string{}
	for _, cursor := range cursors {
		name := model.WithLocal(nameBelow(prefix, cursor)).String()
		subscription, _ := metadata.CursorName(cursor.Key)
		byTopic[name] = append(byTopic[name], subscription)
	}
	return byTopic, err
}
