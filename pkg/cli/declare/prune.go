package declare

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"

	"geminga/pkg/cli/session"
	"geminga/pkg/messaging/naming"
	"geminga/pkg/messaging/policy"
	"geminga/pkg/remote/adminclient"
	"geminga/pkg/security/acl"
)

// managedTenants returns the namespaces of each tenant of which the caller is an admin.
func managedTenants(ctx context.Context, admin *adminclient.Client) (map[string][]naming.NamespaceName, error) {
	names, err := admin.Tenants(ctx)
	if session.CodeOf(err) == session.Denied {
		var visible []adminclient.TenantSummary
		visible, err = admin.TenantSummaries(ctx, true)
		for _, t := range visible {
			names = append(names, t.Name)
		}
	}
	if err != nil {
		return nil, err
	}
	all := map[string][]naming.NamespaceName{}
	for _, tenant := range names {
		texts, err := admin.Namespaces(ctx, tenant)
		if code := session.CodeOf(err); code == session.Denied || code == session.NotFound {
			continue
		} else if err != nil {
			return nil, err
		}
		all[tenant] = nil
		for _, text := range texts {
			ns, err := naming.ParseNamespaceName(text)
			if err != nil {
				return nil, err
			}
			all[tenant] = append(all[tenant], ns)
		}
	}
	return all, nil
}

// planPruning plans to delete what the owner has created and the files no longer declare.
func (p *planner) planPruning(ctx context.Context) {
	tenants, err := managedTenants(ctx, p.admin)
	all := slices.DeleteFunc(slices.Concat(slices.Collect(maps.Values(tenants))...), func(ns naming.NamespaceName) bool {
		return ns.Cluster != "" // such a name cannot be declared
	})
	p.add(place{}, err)
	each(ctx, all, func(ns naming.NamespaceName) { p.add(place{}, p.read(ctx, ns)) })
	if len(p.list) > 0 || ctx.Err() != nil {
		return
	}
	gone := map[naming.NamespaceName]bool{}
	for _, ns := range all {
		state := p.states[ns]
		each(ctx, slices.Collect(maps.Values(state.topics)), func(t *topicState) { p.pruneTopic(ctx, state, t) })
		gone[ns] = p.pruneNamespace(ctx, ns)
	}
	acls := p.pruneAccess(ctx)
	for name, namespaces := range tenants {
		if p.tenants[name] == nil {
			empty := !slices.ContainsFunc(namespaces, func(ns naming.NamespaceName) bool { return !gone[ns] })
			p.pruneTenant(ctx, name, empty && !p.declaresIn(name), acls)
		}
	}
}

func (w *wanted) declaresIn(tenant string) bool {
	return slices.ContainsFunc(slices.Collect(maps.Keys(w.namespaces)), func(ns naming.NamespaceName) bool { return ns.Tenant == tenant })
}

// ownMark returns nil unless the object has the mark of this owner.
func (p *planner) ownMark(mark *policy.Mark, name string) *policy.Mark {
	if mark = mark.For(name); mark == nil || mark.Owner != p.owner {
		return nil
	}
	return mark
}

// leftovers returns the stored items that the owner has set, and that are not kept. It describes them.
func (p *planner) leftovers(s *step, mark *policy.Mark, own *policy.Policies, keeps func(key string) bool) items {
	have, left := own.Items(p.cluster), items{}
	for _, key := range mark.Items {
		if have[key] != nil && !keeps(key) {
			left[key] = nil
			s.describe(p.kinds.label(key), p.kinds.print(key, have[key]), "not set")
		}
	}
	return left
}

// allButGrants is what stays of an object that is no longer declared and cannot be deleted. Without its policies, it could lose
// messages that are not the owner's.
func allButGrants(key string) bool { return !strings.HasPrefix(key, policy.ItemGrant) }

// declares also holds for a value that the topic declares under its other name, as a policy or as a config.
func (t *wantedTopic) declares(key string) bool {
	if config, ok := strings.CutPrefix(key, policy.ItemConfig); ok {
		_, asConfig := t.configs[config]
		_, asPolicy := t.items[policyOfConfig(config)]
		return asConfig || asPolicy
	}
	for config := range t.configs {
		if policyOfConfig(config) == key {
			return true
		}
	}
	_, ok := t.items[key]
	return ok
}

func (p *planner) pruneTopic(ctx context.Context, ns *namespaceState, t *topicState) {
	mark, want := p.ownMark(t.Own.Declared, t.name.String()), p.topics[t.name]
	if mark == nil {
		return
	}
	s, keeps := step{Action: release, Object: "topic " + shortName(t.name)}, allButGrants
	switch {
	case want != nil:
		s.Action, s.at, keeps = change, want.place, want.declares
	case mark.Created:
		s.Action, t.deleted = remove, true
		p.schedule(phasePruneTopics, s, func(ctx context.Context) error {
			return ignore(session.NotFound, p.admin.DeleteTopic(ctx, adminclient.Topic{Name: t.name, Partitions: t.Partitions}, false))
		})
		return
	}
	p.pruneSubscriptions(ctx, t, mark, want)
	d := policy.Declaration{Owner: p.owner, Set: p.leftovers(&s, mark, &t.Own, keeps), Release: want == nil}
	if len(d.Set) == 0 && want != nil {
		return
	}
	c := &topicChange{name: t.name, configs: map[string]*string{}, declaration: &d}
	for key := range d.Set {
		if config, ok := strings.CutPrefix(key, policy.ItemConfig); ok {
			c.configs[config] = nil
			delete(d.Set, key)
		}
	}
	own := cmp.Or(t.after, &t.Own)
	if len(c.configs) > 0 {
		var err error
		own, err = ns.withConfigs(own, c.configs)
		p.add(s.at, err)
		maps.Copy(d.Set, policiesAmong(want.items)) // as in planTopic
	}
	t.after = p.edited(own, d.Set)
	p.schedule(phasePruneTopics, s, func(ctx context.Context) error { return c.run(ctx, p.admin) })
}

// pruneSubscriptions trusts the mark of the topic only to find candidates. The proof is the property of the subscription, which
// one that was deleted and created again lacks.
func (p *planner) pruneSubscriptions(ctx context.Context, t *topicState, mark *policy.Mark, want *wantedTopic) {
	for _, key := range mark.Items {
		name, ok := strings.CutPrefix(key, policy.ItemSubscription)
		declared := want != nil && slices.ContainsFunc(want.Subscriptions, func(s subscription) bool { return s.Name == name })
		if !ok || declared || t.Subscriptions[name] == 0 {
			continue
		}
		if ours, err := p.admin.IsDeclaredSubscription(ctx, t.name, name); p.add(place{}, ignore(session.NotFound, err)) || !ours {
			continue
		}
		t.dropped = append(t.dropped, name)
		p.schedule(phasePruneSubscriptions, step{Action: remove, Object: key + " of " + shortName(t.name)}, func(ctx context.Context) error {
			if err := ignore(session.NotFound, p.admin.DeleteSubscription(ctx, t.name, name, false)); err != nil {
				return err
			}
			return p.admin.Declare(ctx, adminclient.Scope{Topic: &t.name}, policy.Declaration{Owner: p.owner, Disown: []string{key}})
		})
	}
}

// pruneNamespace reports whether it deletes the namespace.
func (p *planner) pruneNamespace(ctx context.Context, ns naming.NamespaceName) bool {
	state, want := p.states[ns], p.namespaces[ns]
	mark := p.ownMark(state.Own.Declared, ns.String())
	if mark == nil {
		return false
	}
	s, keeps := step{Action: change, Object: "namespace " + ns.String()}, allButGrants
	switch {
	case want != nil:
		s.at, keeps = want.place, func(key string) bool {
			_, ok := want.items[key]
			return ok
		}
	case mark.Created:
		other, err := p.foreignContent(ctx, ns, mark)
		if !p.add(place{}, err) && other == "" {
			s.Action = remove
			p.schedule(phasePruneNamespaces, s, func(ctx context.Context) error { return p.admin.DeleteNamespace(ctx, ns) })
			return true
		}
		p.notef("The namespace %s is no longer declared, but stays, because it has %s.", ns, other)
	default:
		s.Action = release
	}
	d := policy.Declaration{Owner: p.owner, Set: p.leftovers(&s, mark, &state.Own, keeps), Release: s.Action == release}
	if len(d.Set) > 0 || d.Release {
		state.after = p.edited(state.policiesAfter(), d.Set)
		p.schedule(phasePruneNamespaces, s, func(ctx context.Context) error {
			return p.admin.Declare(ctx, adminclient.Scope{Namespace: ns}, d)
		})
	}
	return false
}

// foreignContent names something in a namespace that is still declared, or that the owner has not created. It is "" if there is
// nothing of the kind.
func (p *planner) foreignContent(ctx context.Context, ns naming.NamespaceName, mark *policy.Mark) (string, error) {
	state := p.states[ns]
	for name := range p.topics {
		if name.NamespaceName() == ns {
			return "declared topics", nil
		}
	}
	others, err := undeclarable(ctx, p.admin, ns, state.Topics)
	for _, t := range state.topics {
		if !t.deleted {
			others = append(others, t.name.String())
		}
	}
	if err != nil || len(others) > 0 {
		return "the topic " + session.Short(slices.Min(append(others, "~"))), err
	}
	for _, key := range slices.Sorted(maps.Keys(state.Own.Items(p.cluster))) {
		if !slices.Contains(mark.Items, key) {
			return "a value that was set by hand (" + p.kinds.label(key) + ")", nil
		}
	}
	for _, kind := range []string{"function", "source", "sink"} {
		var packages []string
		err := p.admin.Do(ctx, http.MethodGet, fmt.Sprint("/admin/v3/packages/", kind, "/", ns), nil, &packages)
		if err != nil || len(packages) > 0 {
			return "packages", err
		}
	}
	return "", nil
}

// undeclarable returns the full names of the topics of a namespace that files cannot have: those that are scalable or
// non-persistent, and partitions without a topic.
func undeclarable(ctx context.Context, admin *adminclient.Client, ns naming.NamespaceName, known []policy.DeclaredTopic) ([]string, error) {
	isKnown := map[naming.TopicName]bool{}
	for i := range known {
		isKnown[topicIn(ns, known[i].Name)] = true
	}
	others, err := admin.ScalableTopics(ctx, ns)
	all, unlisted := admin.Topics(ctx, ns)
	for _, name := range all {
		if !isKnown[name] {
			others = append(others, name.String())
		}
	}
	return others, cmp.Or(err, unlisted)
}

func (p *planner) pruneTenant(ctx context.Context, name string, empty bool, deletedACLs map[acl.Binding]bool) {
	stored, err := p.admin.DeclaredTenant(ctx, name)
	mark := p.ownMark(stored.Declared, name)
	if p.add(place{}, ignore(session.NotFound, err)) || mark == nil {
		return
	}
	s := step{Action: remove, Object: "tenant " + name}
	switch {
	case !mark.Created:
		s.Action = release
		p.schedule(phasePruneTenants, s, func(ctx context.Context) error {
			return p.admin.DeclareTenant(ctx, name, policy.Declaration{Owner: p.owner, Release: true})
		})
	case !empty:
		p.notef("The tenant %s is no longer declared, but stays, because it has namespaces.", name)
	case p.mayHaveOtherACLs(ctx, name, deletedACLs):
		p.notef("The tenant %s is no longer declared, but stays, because other ACLs may cover its topics, and would go with it.", name)
	default:
		p.schedule(phasePruneTenants, s, func(ctx context.Context) error { return p.admin.DeleteTenant(ctx, name) })
	}
}

func (p *planner) mayHaveOtherACLs(ctx context.Context, tenant string, deleted map[acl.Binding]bool) bool {
	stored, err := p.admin.ACLs(ctx, nil)
	home, _ := naming.ParseNamespaceName(stored.Namespace)
	return err != nil || slices.ContainsFunc(stored.ACLs, func(b acl.Binding) bool {
		return !deleted[b] && b.Reaches(naming.NamespaceName{Tenant: tenant}, home)
	})
}
