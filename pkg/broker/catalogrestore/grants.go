package catalogrestore

import (
	"encoding/json"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"

	"geminga/pkg/keyspace"
	"geminga/pkg/messaging/naming"
	"geminga/pkg/messaging/policy"
	"geminga/pkg/security/authz"
	"geminga/pkg/storage/metadata"
)

// grants are the permissions in the record of a namespace or of a topic's policies.
type grants struct {
	policy.Permissions `json:"auth_policies"`
	Mode               string `json:"subscription_auth_mode"`
}

const prefixMode = "Prefix"

func grantsIn(record keyspace.Fields) (g grants) {
	_ = json.Unmarshal(record["policies"], &g) // there may be none
	return g
}

func (g *grants) empty() bool {
	return len(g.Roles)+len(g.Topics)+len(g.Subscriptions) == 0 && g.Mode != prefixMode
}

// storeIn leaves a record as it is if it has these grants.
func (g *grants) storeIn(record keyspace.Fields) {
	if reflect.DeepEqual(*g, grantsIn(record)) {
		return
	}
	policies := keyspace.FieldsOf(record["policies"])
	policies.Set("auth_policies", g.Permissions)
	if g.Mode != "" {
		policies.Set("subscription_auth_mode", g.Mode)
	}
	record.Set("policies", policies)
}

func adminsIn(record keyspace.Fields) (roles []string) {
	_ = json.Unmarshal(record["adminRoles"], &roles) // there may be none
	return roles
}

// limits reports whether the permissions in the cluster's record of a key limit those of the backup. They do not if a new
// cluster has a record without any, as a setup script or a client leaves it, and is restored as a whole.
func (p *planner) limits(key string, hasPermissions bool) bool {
	writtenSince := p.Target.RestoringSince != 0 && p.Target.Items[key].Version >= p.Target.RestoringSince
	return !p.Whole() || p.Target.IsOrigin || hasPermissions || writtenSince
}

func (p *planner) withhold(what string) { p.withheld[what] = true }

// hasTenant is also true of a tenant that has no record, and has come with a namespace.
func (p *planner) hasTenant(tenant string) bool {
	if tenantExists(p.Target.Items[metadata.TenantKey(tenant)].Value) {
		return true
	}
	if p.implicitTenants == nil {
		p.implicitTenants = map[string]bool{}
		for key, item := range p.Target.Items {
			if parts, ok := keyspace.PathIn(key, metadata.NamespacesPrefix, 2); ok && namespaceExists(keyspace.FieldsOf(item.Value)) {
				p.implicitTenants[parts[0]] = true
			}
		}
	}
	return p.implicitTenants[tenant]
}

// takesOverBuiltIn reports that something would be restored as a tenant or a namespace that every cluster has without a record.
// Its admins and grants must not become those of what everybody uses.
func (p *planner) takesOverBuiltIn(from, to keyspace.Path, toKey string) bool {
	builtIn := slices.Contains([]string{"public", systemTenant, "public/default"}, strings.Join(to, "/"))
	return builtIn && !slices.Equal(from, to) && p.Target.Items[toKey].Version == 0
}

// limitAdmins takes the admins out of a tenant's record that the tenant has lost since the backup.
func (p *planner) limitAdmins(record keyspace.Fields, from, to keyspace.Path) {
	key, admins := metadata.TenantKey(from[0]), adminsIn(record)
	present := adminsIn(keyspace.FieldsOf(p.Target.Items[key].Value))
	limited := p.hasTenant(from[0]) && p.limits(key, len(present) > 0)
	builtIn := p.takesOverBuiltIn(from, to, metadata.TenantKey(to[0]))
	kept := []string{}
	for _, role := range admins {
		if builtIn || limited && !slices.Contains(present, role) {
			p.withhold(fmt.Sprintf("%q as an admin of %s", role, to[0]))
			continue
		}
		kept, p.given[role] = append(kept, role), true
	}
	if len(kept) < len(admins) {
		record.Set("adminRoles", kept)
	}
	if !builtIn {
		p.restored[regionAt(from)] = regionAt(to)
	}
}

// limitNamespace is limitAdmins for the grants of a namespace. It also adds the limits on subscriptions that it has got since.
func (p *planner) limitNamespace(record keyspace.Fields, from, to keyspace.Path) {
	key, toKey, name := metadata.NamespaceKey(from[0], from[1]), metadata.NamespaceKey(to[0], to[1]), strings.Join(to, "/")
	g, have := grantsIn(record), keyspace.FieldsOf(p.Target.Items[key].Value)
	if present := grantsIn(have); namespaceExists(have) && p.limits(key, !present.empty()) {
		p.limitGrants(&g, present, name)
	}
	if p.takesOverBuiltIn(from, to, toKey) {
		p.limitGrants(&g, grants{}, name)
	} else {
		p.restored[regionAt(from)] = regionAt(to)
	}
	g.storeIn(record)
	p.noteGiven(g)
	p.rules[toKey] = g
}

func (p *planner) limitGrants(g *grants, present grants, of string) {
	p.limitRoles(g.Roles, present.Roles, of)
	for topic, roles := range g.Topics {
		p.limitRoles(roles, present.Topics[topic], topic)
	}
	for name, roles := range present.Subscriptions {
		if len(roles) > 0 && g.Subscriptions == nil {
			g.Subscriptions = policy.Map[[]string]{}
		}
		if len(roles) > 0 { // not the roles in both lists, since a subscription without any is open to all
			g.Subscriptions[name] = roles
		}
	}
	if present.Mode == prefixMode {
		g.Mode = prefixMode
	}
}

func (p *planner) limitRoles(roles, present policy.Map[[]string], of string) {
	for role := range roles {
		p.keepActions(roles, role, of, func(action string) bool { return slices.Contains(present[role], action) })
	}
}

func (p *planner) keepActions(roles policy.Map[[]string], role, of string, keep func(action string) bool) {
	var kept []string
	for _, action := range roles[role] {
		if keep(action) {
			kept = append(kept, action)
		} else {
			p.withhold(fmt.Sprintf("%s on %s for %q", action, of, role))
		}
	}
	roles[role] = kept
	if len(kept) == 0 {
		delete(roles, role)
	}
}

func (p *planner) noteGiven(g grants) {
	for _, roles := range append(slices.Collect(maps.Values(g.Topics)), g.Roles) {
		for role := range roles {
			p.given[role] = true
		}
	}
}

// hasTopic reports that a topic's permissions in the cluster are its present ones, and not what its deletion has left.
func (p *planner) hasTopic(n naming.TopicName) bool {
	if !n.IsPersistent() && p.Target.Items[policiesKey(n)].Version != 0 {
		return true
	}
	namespace := n.NamespaceName().Local()
	scalable := n.IsPersistent() && p.Target.Items[metadata.ScalableKey(n.Tenant, namespace, n.Local)].Version != 0
	return scalable || p.Target.HasLog(n) || p.Target.Items[metadata.PartitionedKey(n.Tenant, namespace, n.Domain, n.Local)].Version != 0
}

// limitTopic is limitAdmins for the policies of a topic. It also takes consume from a role that could use more subscriptions in
// the destination's namespace than in the source's.
func (p *planner) limitTopic(record keyspace.Fields, t topicNames) keyspace.Fields {
	g := grantsIn(record)
	for _, name := range []naming.TopicName{t.from, t.to} {
		key := policiesKey(name)
		if present := grantsIn(keyspace.FieldsOf(p.Target.Items[key].Value)); p.hasTopic(name) && p.limits(key, !present.empty()) {
			p.limitRoles(g.Roles, present.Roles, t.to.String())
		}
	}
	if len(g.Roles) > 0 && !p.Whole() {
		fromKey, toKey := namespaceKey(t.from), namespaceKey(t.to)
		then, now := grantsIn(keyspace.FieldsOf(p.Source.Records[fromKey])), grantsIn(keyspace.FieldsOf(p.Target.Items[fromKey].Value))
		target, written := p.rules[toKey]
		if !written {
			target = grantsIn(keyspace.FieldsOf(p.Target.Items[toKey].Value))
		}
		for role := range g.Roles {
			if target.opensMore(then, role) || target.opensMore(now, role) {
				p.keepActions(g.Roles, role, t.to.String(), func(action string) bool { return action != string(authz.Consume) })
			}
		}
	}
	g.storeIn(record)
	p.noteGiven(g)
	return record
}

// opensMore reports whether one namespace lets a role use a subscription that another one does not. The role may be a pattern.
func (g *grants) opensMore(other grants, role string) bool {
	for name, allowed := range other.Subscriptions {
		own := g.Subscriptions[name]
		isNew := func(r string) bool { return !slices.Contains(allowed, r) && (r == role || strings.Contains(role, "*")) }
		if len(allowed) > 0 && (len(own) == 0 && isNew(role) || slices.ContainsFunc(own, isNew)) {
			return true
		}
	}
	return other.Mode == prefixMode && g.Mode != prefixMode
}

func namespaceKey(n naming.TopicName) string {
	return metadata.NamespaceKey(n.Tenant, n.NamespaceName().Local())
}

// noteRestored gives a topic its denials. If it is restored with its namespace, and that has no topics, the namespace gets all
// of its own too, as when a script has created it again.
func (p *planner) noteRestored(t topicNames) {
	from, to := keyspace.PathOf(t.from), keyspace.PathOf(t.to)
	p.restored[regionAt(from)] = regionAt(to)
	if p.usedNamespaces == nil {
		p.usedNamespaces = map[string]bool{}
		for key := range p.Target.Items {
			if name, ok := p.Table.TopicOf(key); ok {
				p.usedNamespaces[namespaceKey(name)] = true
			}
		}
	}
	if len(p.From) <= 2 && !p.usedNamespaces[namespaceKey(t.to)] {
		p.restored[regionAt(from[:2])] = regionAt(to[:2])
	}
	if key := namespaceKey(t.to); !p.compared[key] && !p.Whole() && (key != namespaceKey(t.from) || !p.Target.IsOrigin) {
		p.compared[key] = true
		p.noteNewRoles(rolesIn(t.to, func(key string) []byte { return p.Target.Items[key].Value }),
			rolesIn(t.from, func(key string) []byte { return p.Source.Records[key] }))
	}
}

// rolesIn returns those that may use all topics of a topic's namespace.
func rolesIn(n naming.TopicName, record func(key string) []byte) []string {
	tenant, namespace := keyspace.FieldsOf(record(metadata.TenantKey(n.Tenant))), keyspace.FieldsOf(record(namespaceKey(n)))
	return slices.AppendSeq(adminsIn(tenant), maps.Keys(grantsIn(namespace).Roles))
}

func (p *planner) noteNewRoles(now, before []string) {
	for _, role := range now {
		if !slices.Contains(before, role) {
			p.newRoles[fmt.Sprintf("%q", role)] = true
		}
	}
}

// isRevokedSetting reports a stored setting about roles, such as superUserRoles, that this cluster has deleted since the backup.
func (p *planner) isRevokedSetting(key string) bool {
	name, isSetting := metadata.SettingName(key)
	lower := strings.ToLower(name)
	revoked := isSetting && p.Target.IsOrigin && (strings.Contains(lower, "role") || strings.Contains(lower, "auth"))
	if revoked {
		p.withhold("the setting " + name)
	}
	return revoked
}

func (p *planner) noteGrants() {
	sorted := func(set map[string]bool) string { return keyspace.Abridge(slices.Sorted(maps.Keys(set))) }
	if len(p.given) > 0 && !p.Whole() {
		p.Notes = append(p.Notes, "These roles got their grants or their place as admins back: "+sorted(p.given)+".")
	}
	if len(p.withheld) > 0 {
		p.Notes = append(p.Notes, "These permissions of the backup were left out, because they would allow more than this cluster does: "+
			sorted(p.withheld)+".")
	}
	if len(p.newRoles) > 0 {
		p.Notes = append(p.Notes, "The permissions of the destination apply to the restored topics. They name roles that the backup "+
			"did not: "+sorted(p.newRoles)+".")
	}
}
