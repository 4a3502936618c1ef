package pulsarmove

import (
	"context"
	"fmt"
	"maps"
	"net/http"
	"slices"

	"geminga/pkg/migration"
	"geminga/pkg/remote/adminclient"
)

// copier copies tenants, namespaces, topics, schemas and subscriptions, and has the clusters linked.
type copier struct {
	*env
	keys     *keyCopier
	linker   *linker
	monitor  *monitor
	planner  *planner
	policies *policyEditor
	surveyor *surveyor

	copied map[string]int // the number of partitions of each topic that this run has copied
}

// copy implements Job.Copy.
func (cp *copier) copy(ctx context.Context) (Plan, error) {
	s, plan, err := cp.planner.plan(ctx)
	if err != nil {
		return plan, err
	}
	if blockers := plan.Findings.Of(migration.Blocker); len(blockers) > 0 {
		return plan, fmt.Errorf("%w: %s", migration.ErrBlocked, blockers)
	}
	return plan, cp.begin(ctx, s.namespaces)
}

// begin links namespaces whose details have been read.
func (cp *copier) begin(ctx context.Context, namespaces []*namespace) error {
	if len(namespaces) == 0 {
		return nil
	}
	if err := cp.journal.create(ctx); err != nil {
		return err
	}
	for _, ns := range namespaces {
		if ns.state != linked {
			if err := cp.journal.setState(ctx, ns.String(), copying); err != nil {
				return err
			}
		}
	}
	err := runSteps([]func() error{
		func() error { return cp.linker.startAtEarliest(ctx) },
		func() error { return cp.linker.register(ctx, cp.geminga) },
		func() error { return cp.linker.register(ctx, cp.pulsar) },
		func() error { return cp.copyAll(ctx, namespaces) },
		func() error { return cp.pause(ctx) }, // every broker must know the setting and the policies before a replicator starts
	})
	if err != nil {
		return err
	}
	for _, ns := range namespaces {
		if err := cp.keys.linkWithKeys(ctx, ns); err != nil {
			return err
		}
		if err := cp.journal.setState(ctx, ns.String(), linked); err != nil {
			return err
		}
		ns.state = linked
	}
	return nil
}

func (cp *copier) copyAll(ctx context.Context, namespaces []*namespace) error {
	for i, ns := range namespaces {
		if i == 0 || namespaces[i-1].name.Tenant != ns.name.Tenant {
			if err := cp.copyTenant(ctx, ns.name.Tenant); err != nil {
				return err
			}
		}
	}
	if err := each(ctx, cp.activity, "Copying namespaces", namespaces, cp.copyNamespace); err != nil {
		return err
	}
	if err := cp.copyTopics(ctx, topicsOf(namespaces...)); err != nil {
		return err
	}
	return each(ctx, cp.activity, "Copying subscriptions", partitionsOf(namespaces...), cp.copySubscriptions)
}

func (cp *copier) copyTenant(ctx context.Context, name string) error {
	from, err := cp.pulsar.Tenant(ctx, name)
	if err != nil {
		return cp.pulsar.failed("tenant "+name, err)
	}
	to, err := cp.geminga.Tenant(ctx, name)
	to.AdminRoles = slices.Concat([]string{}, to.AdminRoles, from.AdminRoles)
	slices.Sort(to.AdminRoles)
	to.AdminRoles = slices.Compact(to.AdminRoles)
	if !slices.Contains(to.AllowedClusters, cp.geminga.name) { // a Geminga that has been renamed has its old name there
		to.AllowedClusters = append(to.AllowedClusters, cp.geminga.name)
	}
	if adminclient.IsNotFound(err) {
		err = unless(http.StatusConflict, cp.geminga.CreateTenant(ctx, name, to))
	} else if err == nil {
		err = cp.geminga.UpdateTenant(ctx, name, to)
	}
	return cp.geminga.failed("tenant "+name, err)
}

func (cp *copier) copyNamespace(ctx context.Context, ns *namespace) error {
	if err := unless(http.StatusConflict, cp.geminga.CreateNamespace(ctx, ns.name, ns.Bundles.NumBundles)); err != nil {
		return cp.geminga.failed(ns, err)
	}
	values := cp.values(ns)
	if err := cp.policies.suspendNamespacePolicies(ctx, ns, values); err != nil {
		return err
	}
	if err := cp.geminga.addProperties(ctx, ns.scope(), ns.Properties); err != nil {
		return err
	}
	for subscription, roles := range ns.Auth.Subscriptions {
		if err := cp.geminga.SetSubscriptionRoles(ctx, ns.name, subscription, roles); err != nil {
			return cp.geminga.failed(ns, err)
		}
	}
	if err := cp.grant(ctx, ns.scope(), ns.Auth.Roles); err != nil {
		return err
	}
	return cp.policies.suspendOnPulsar(ctx, ns, values)
}

func (cp *copier) grant(ctx context.Context, scope adminclient.Scope, roles map[string][]string) error {
	for _, role := range slices.Sorted(maps.Keys(roles)) {
		if err := cp.geminga.Grant(ctx, scope, role, roles[role]); err != nil {
			return cp.geminga.failed(scope, err)
		}
	}
	return nil
}

func (cp *copier) copyTopics(ctx context.Context, topics []*topic) error {
	if err := each(ctx, cp.activity, "Copying topics", filter(topics, (*topic).stored), cp.copyTopic); err != nil {
		return err
	}
	for _, t := range topics {
		cp.copied[t.String()] = t.Partitions
	}
	return nil
}

func (cp *copier) copyTopic(ctx context.Context, t *topic) error {
	if t.inGeminga != absent && t.namespace.state != linked {
		if err := cp.policies.suspendTopicPolicies(ctx, t); err != nil {
			return err
		}
	}
	return runSteps([]func() error{
		func() error { return cp.createTopic(ctx, t) },
		func() error { return cp.copySchemas(ctx, t) },
		func() error { return cp.geminga.addProperties(ctx, t.scope(), t.properties) },
		func() error { return cp.grant(ctx, t.scope(), t.roles) },
		func() error { return cp.policies.setTopicPolicies(ctx, t, false) },
		func() error { return cp.policies.suspendOnPulsar(ctx, t.namespace, t.values) },
	})
}

// createTopic may come after Pulsar's replicator, which also creates topics.
func (cp *copier) createTopic(ctx context.Context, t *topic) (err error) {
	switch {
	case t.inGeminga == absent:
		err = cp.geminga.CreateLocalTopic(ctx, t.Topic)
	case t.inGeminga < t.Partitions:
		err = cp.geminga.GrowLocalTopic(ctx, t.Topic)
	default:
		return nil
	}
	if err != nil {
		if now, _ := cp.geminga.partitions(ctx, t.Name); now != t.Partitions || adminclient.StatusOf(err) == 0 {
			return cp.geminga.failed(t.Name, err)
		}
	}
	t.inGeminga = t.Partitions
	return nil
}

// updateAll implements Job.Update.
func (cp *copier) updateAll(ctx context.Context) (Status, error) {
	s, err := cp.surveyor.survey(ctx, inState(func(s state) bool { return s == notCopied || s == linked }))
	if err != nil {
		return Status{}, err
	}
	if !slices.ContainsFunc(s.namespaces, func(ns *namespace) bool { return ns.state == linked }) {
		return Status{}, migration.ErrNoMove
	}
	if err := cp.monitor.recheck(ctx, s); err != nil {
		return Status{}, err
	}
	status := cp.status(s)
	for _, ns := range s.namespaces {
		if err := cp.update(ctx, ns); err != nil {
			return status, err
		}
	}
	return status, nil
}

func (cp *copier) update(ctx context.Context, ns *namespace) error {
	added := slices.DeleteFunc(slices.Clone(ns.topics), func(t *topic) bool {
		partitions, copied := cp.copied[t.Name.String()]
		return copied && partitions == t.Partitions && (t.inGeminga == partitions || !t.stored())
	})
	if err := cp.surveyor.readDetails(ctx, added); err != nil {
		return err
	}
	var found migration.Findings
	cp.checker(&found).checkConflicts(ns)
	if len(found) > 0 {
		return fmt.Errorf("%w: %s", migration.ErrBlocked, found)
	}
	if ns.state == notCopied {
		return cp.begin(ctx, []*namespace{ns})
	}
	if len(added) > 0 {
		if err := cp.journal.load(ctx); err != nil || cp.journal.state(ns.String()) != linked { // another run may be finishing it
			return err
		}
		if err := cp.copyTopics(ctx, added); err != nil {
			return err
		}
		if slices.ContainsFunc(added, func(t *topic) bool { return len(t.clusters) > 0 }) {
			if err := cp.keys.linkWithKeys(ctx, ns); err != nil {
				return err
			}
		}
	}
	return each(ctx, cp.activity, "Carrying positions", partitionsOf(ns), cp.copySubscriptions)
}
