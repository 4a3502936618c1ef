package catalogrestore

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"

	"geminga/pkg/keyspace"
	"geminga/pkg/storage/metadata"
)

const deletedTenant = `"deleted"`

func tenantExists(record []byte) bool { return record != nil && string(record) != deletedTenant }

func namespaceExists(record keyspace.Fields) bool {
	return len(record) > 0 && record["deleted"] == nil && record["unused"] == nil
}

// addTenants leaves a tenant that exists as it is, unless the whole cluster is restored.
func (p *planner) addTenants() {
	for _, key := range p.Below(metadata.TenantsPrefix) {
		from, ok := keyspace.PathIn(key, metadata.TenantsPrefix, 1)
		to, inScope := p.Rename(from)
		if !ok || !inScope {
			continue
		}
		record, toKey := p.Source.Records[key], metadata.TenantKey(to[0])
		switch {
		case !tenantExists(record) && p.Whole():
			p.Put(toKey, record)
		case tenantExists(record) && (p.Whole() || !p.hasTenant(to[0])):
			f := keyspace.FieldsOf(record)
			p.limitAdmins(f, from, to)
			p.adaptClusters(f, "allowedClusters")
			p.Put(toKey, f.Encode())
		}
	}
}

// addNamespaces is like addTenants. A namespace keeps the bundles that it has or had here, since their owners' records do.
func (p *planner) addNamespaces() error {
	keys := slices.Concat(p.Below(metadata.NamespacesPrefix), slices.Collect(maps.Keys(p.Namespaces)))
	for _, key := range slices.Compact(slices.Sorted(slices.Values(keys))) {
		from, ok := keyspace.PathIn(key, metadata.NamespacesPrefix, 2)
		to, inScope := p.Rename(from)
		if !ok || !inScope {
			continue
		}
		toKey := metadata.NamespaceKey(to[0], to[1])
		want, have := keyspace.FieldsOf(p.Source.Records[key]), keyspace.FieldsOf(p.Target.Items[toKey].Value)
		switch {
		case have.Number("deletingUntil") > p.Now.Unix():
			return fmt.Errorf("%w: the namespace %s/%s is being deleted", keyspace.ErrInTheWay, to[0], to[1])
		case p.Whole() && (namespaceExists(want) || len(have) == 0):
		case namespaceExists(have), !namespaceExists(want) && !p.Namespaces[key]:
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
		p.Put(toKey, p.adaptRecord(want))
	}
	return nil
}

// adaptRecord returns the record of a namespace or of a topic's policies for this cluster.
func (p *planner) adaptRecord(record keyspace.Fields) []byte {
	if record["policies"] != nil {
		record.Set("policies", p.adaptPolicies(keyspace.FieldsOf(record["policies"])))
	}
	return record.Encode()
}

func (p *planner) adaptPolicies(policies keyspace.Fields) keyspace.Fields {
	if policies["global"] != nil {
		policies.Set("global", p.adaptPolicies(keyspace.FieldsOf(policies["global"])))
	}
	p.adaptClusters(policies, "allowed_clusters")
	if p.adaptClusters(policies, "replication_clusters") {
		p.ReplicationOff = true
	}
	byCluster := []string{
		"publishMaxMessageRate", "clusterSubscribeRate", "topicDispatchRate", "subscriptionDispatchRate", "replicatorDispatchRate",
	}
	for _, name := range byCluster {
		if rates := keyspace.FieldsOf(policies[name]); rates[p.Source.ClusterName] != nil {
			rate := rates[p.Source.ClusterName]
			delete(rates, p.Source.ClusterName)
			rates[p.Target.ClusterName] = rate
			policies.Set(name, rates)
		}
	}
	return policies
}

// adaptClusters makes a list of clusters name only this one, and reports whether it has left another out. A copy of a cluster
// that replicated by itself would send its messages a second time.
func (p *planner) adaptClusters(f keyspace.Fields, name string) bool {
	var clusters []string
	if p.WithReplication || json.Unmarshal(f[name], &clusters) != nil || len(clusters) == 0 {
		return false
	}
	f.Set(name, []string{p.Target.ClusterName})
	return slices.ContainsFunc(clusters, func(cluster string) bool { return cluster != p.Source.ClusterName })
}
