package restore

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strconv"

	"geminga/pkg/storage/metadata"
)

// fields are those of a JSON object. Those that this package does not know are kept.
type fields map[string]json.RawMessage

// fieldsOf returns none for anything but an object.
func fieldsOf(object []byte) fields {
	f := fields{}
	if json.Unmarshal(object, &f) != nil || f == nil {
		return fields{}
	}
	return f
}

func (f fields) set(name string, value any) { f[name], _ = json.Marshal(value) } //nolint:errchkjson // texts, numbers and fields

func (f fields) number(name string) int64 {
	n, _ := strconv.ParseInt(string(f[name]), 10, 64) // 0 if it is absent
	return n
}

func (f fields) encode() []byte {
	value, _ := json.Marshal(f) //nolint:errchkjson // every field has been decoded or encoded before
	return value
}

const deletedTenant = `"deleted"`

func tenantExists(record []byte) bool { return record != nil && string(record) != deletedTenant }

func namespaceExists(record fields) bool {
	return len(record) > 0 && record["deleted"] == nil && record["unused"] == nil
}

// addTenants leaves a tenant that exists as it is, unless the whole cluster is restored.
func (p *planner) addTenants([]*wholeTopic) error {
	for _, key := range p.below(metadata.TenantsPrefix) {
		from, ok := partsOf(key, metadata.TenantsPrefix, 1)
		to, inScope := p.scope.rename(from)
		if !ok || !inScope {
			continue
		}
		record, toKey := p.Manifest.Records[key], metadata.TenantKey(to[0])
		switch {
		case !tenantExists(record) && p.scope.whole():
			p.put(toKey, record)
		case tenantExists(record) && (p.scope.whole() || !p.hasTenant(to[0])):
			f := fieldsOf(record)
			p.limitAdmins(f, from, to)
			p.adaptClusters(f, "allowedClusters")
			p.put(toKey, f.encode())
		}
	}
	return nil
}

// addNamespaces is like addTenants. A namespace keeps the bundles that it has or had here, since their owners' records do.
func (p *planner) addNamespaces([]*wholeTopic) error {
	keys := slices.Concat(p.below(metadata.NamespacesPrefix), slices.Collect(maps.Keys(p.namespaces)))
	for _, key := range slices.Compact(slices.Sorted(slices.Values(keys))) {
		from, ok := partsOf(key, metadata.NamespacesPrefix, 2)
		to, inScope := p.scope.rename(from)
		if !ok || !inScope {
			continue
		}
		toKey := metadata.NamespaceKey(to[0], to[1])
		want, have := fieldsOf(p.Manifest.Records[key]), fieldsOf(p.Cluster[toKey].Value)
		switch {
		case have.number("deletingUntil") > p.Now.Unix():
			return fmt.Errorf("%w: the namespace %s/%s is being deleted", ErrInTheWay, to[0], to[1])
		case p.scope.whole() && (namespaceExists(want) || len(have) == 0):
		case namespaceExists(have), !namespaceExists(want) && !p.namespaces[key]:
			continue
		default:
			delete(want, "deleted")
			delete(want, "unused")
		}
		delete(want, "deletingUntil")
		if bundles := have["bundles"]; bundles != nil {
			want["bundles"] = bundles
		}
		p.limitNamespace(want, from, to)
		p.put(toKey, p.adaptRecord(want))
	}
	return nil
}

// adaptRecord returns the record of a namespace or of a topic's policies for this cluster.
func (p *planner) adaptRecord(record fields) []byte {
	if record["policies"] != nil {
		record.set("policies", p.adaptPolicies(fieldsOf(record["policies"])))
	}
	return record.encode()
}

func (p *planner) adaptPolicies(policies fields) fields {
	if policies["global"] != nil {
		policies.set("global", p.adaptPolicies(fieldsOf(policies["global"])))
	}
	p.adaptClusters(policies, "allowed_clusters")
	if p.adaptClusters(policies, "replication_clusters") {
		p.replicated = true
	}
	byCluster := []string{
		"publishMaxMessageRate", "clusterSubscribeRate", "topicDispatchRate", "subscriptionDispatchRate", "replicatorDispatchRate",
	}
	for _, name := range byCluster {
		if rates := fieldsOf(policies[name]); rates[p.Backup.ClusterName] != nil {
			rate := rates[p.Backup.ClusterName]
			delete(rates, p.Backup.ClusterName)
			rates[p.ClusterName] = rate
			policies.set(name, rates)
		}
	}
	return policies
}

// adaptClusters makes a list of clusters name only this one, and reports whether it has left another out. A copy of a cluster
// that replicated by itself would send its messages a second time.
func (p *planner) adaptClusters(f fields, name string) bool {
	var clusters []string
	if p.WithReplication || json.Unmarshal(f[name], &clusters) != nil || len(clusters) == 0 {
		return false
	}
	f.set(name, []string{p.ClusterName})
	return slices.ContainsFunc(clusters, func(cluster string) bool { return cluster != p.Backup.ClusterName })
}
