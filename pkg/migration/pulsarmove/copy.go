package pulsarmove

import (
	"context"
	"fmt"
	"maps"
	"net/http"
	"slices"

	"geminga/pkg/remote/adminclient"
)

// Copy brings everything but the messages over, and switches replication on. It adds and changes, and deletes nothing.
// If the plan has a blocker it changes nothing, and returns ErrBlocked.
func (j *Job) Copy(ctx context.Context) (Plan, error) {
	s, plan, err := j.plan(ctx)
	if err != nil {
		return plan, err
	}
	if blockers := plan.Findings.Of(Blocker); len(blockers) > 0 {
		return plan, fmt.Errorf("%w: %s", ErrBlocked, blockers)
	}
	return plan, j.begin(ctx, s.namespaces)
}

// begin links namespaces whose details have been read.
func (j *Job) begin(ctx context.Context, namespaces []*namespace) error {
	if len(namespaces) == 0 {
		return nil
	}
	if err := j.journal.create(ctx); err != nil {
		return err
	}
	for _, ns := range namespaces {
		if ns.state != linked {
			if err := j.journal.setState(ctx, ns.String(), copying); err != nil {
				return err
			}
		}
	}
	err := inTurn([]func() error{
		func() error { return j.startAtEarliest(ctx) },
		func() error { return j.register(ctx, j.geminga) },
		func() error { return j.register(ctx, j.pulsar) },
		func() error { return j.copyAll(ctx, namespaces) },
		func() error { return j.Pause(ctx) }, // every broker must know the setting and the policies before a replicator starts
	})
	if err != nil {
		return err
	}
	for _, ns := range namespaces {
		if err := j.linkWithKeys(ctx, ns); err != nil {
			return err
		}
		if err := j.journal.setState(ctx, ns.String(), linked); err != nil {
			return err
		}
		ns.state = linked
	}
	return nil
}

func (j *Job) copyAll(ctx context.Context, namespaces []*namespace) error {
	for i, ns := range namespaces {
		if i == 0 || namespaces[i-1].name.Tenant != ns.name.Tenant {
			if err := j.copyTenant(ctx, ns.name.Tenant); err != nil {
				return err
			}
		}
	}
	if err := each(ctx, j, "Copying namespaces", namespaces, j.copyNamespace); err != nil {
		return err
	}
	if err := j.copyTopics(ctx, topicsOf(namespaces...)); err != nil {
		return err
	}
	return each(ctx, j, "Copying subscriptions", partitionsOf(namespaces...), j.copySubscriptions)
}

func (j *Job) copyTenant(ctx context.Context, name string) error {
	from, err := j.pulsar.Tenant(ctx, name)
	if err != nil {
		return j.pulsar.failed("tenant "+name, err)
	}
	to, err := j.geminga.Tenant(ctx, name)
	to.AdminRoles = slices.Concat([]string{}, to.AdminRoles, from.AdminRoles)
	slices.Sort(to.AdminRoles)
	to.AdminRoles = slices.Compact(to.AdminRoles)
	if !slices.Contains(to.AllowedClusters, j.geminga.name) { // a Geminga that has been renamed has its old name there
		to.AllowedClusters = append(to.AllowedClusters, j.geminga.name)
	}
	if adminclient.IsNotFound(err) {
		err = unless(http.StatusConflict, j.geminga.CreateTenant(ctx, name, to))
	} else if err == nil {
		err = j.geminga.UpdateTenant(ctx, name, to)
	}
	return j.geminga.failed("tenant "+name, err)
}

func (j *Job) copyNamespace(ctx context.Context, ns *namespace) error {
	if err := unless(http.StatusConflict, j.geminga.CreateNamespace(ctx, ns.name, ns.Bundles.NumBundles)); err != nil {
		return j.geminga.failed(ns, err)
	}
	values := j.values(ns)
	if err := j.holdNamespace(ctx, ns, values); err != nil {
		return err
	}
	if err := j.geminga.addProperties(ctx, ns.scope(), ns.Properties); err != nil {
		return err
	}
	for subscription, roles := range ns.Auth.Subscriptions {
		if err := j.geminga.SetSubscriptionRoles(ctx, ns.name, subscription, roles); err != nil {
			return j.geminga.failed(ns, err)
		}
	}
	if err := j.grant(ctx, ns.scope(), ns.Auth.Roles); err != nil {
		return err
	}
	return j.lift(ctx, ns, values)
}

func (j *Job) grant(ctx context.Context, scope adminclient.Scope, roles map[string][]string) error {
	for _, role := range slices.Sorted(maps.Keys(roles)) {
		if err := j.geminga.Grant(ctx, scope, role, roles[role]); err != nil {
			return j.geminga.failed(scope, err)
		}
	}
	return nil
}

func (j *Job) copyTopics(ctx context.Context, topics []*topic) error {
	if err := each(ctx, j, "Copying topics", those(topics, (*topic).stored), j.copyTopic); err != nil {
		return err
	}
	for _, t := range topics {
		j.copied[t.String()] = t.Partitions
	}
	return nil
}

func (j *Job) copyTopic(ctx context.Context, t *topic) error {
	if t.inGeminga != absent && t.namespace.state != linked {
		if err := j.holdTopic(ctx, t); err != nil {
			return err
		}
	}
	return inTurn([]func() error{
		func() error { return j.createTopic(ctx, t) },
		func() error { return j.copySchemas(ctx, t) },
		func() error { return j.geminga.addProperties(ctx, t.scope(), t.properties) },
		func() error { return j.grant(ctx, t.scope(), t.roles) },
		func() error { return j.setTopicPolicies(ctx, t, false) },
		func() error { return j.lift(ctx, t.namespace, t.values) },
	})
}

// createTopic may come after Pulsar's replicator, which also creates topics.
func (j *Job) createTopic(ctx context.Context, t *topic) (err error) {
	switch {
	case t.inGeminga == absent:
		err = j.geminga.CreateLocalTopic(ctx, t.Topic)
	case t.inGeminga < t.Partitions:
		err = j.geminga.GrowLocalTopic(ctx, t.Topic)
	default:
		return nil
	}
	if err != nil {
		if now, _ := j.geminga.partitions(ctx, t.Name); now != t.Partitions || adminclient.StatusOf(err) == 0 {
			return j.geminga.failed(t.Name, err)
		}
	}
	t.inGeminga = t.Partitions
	return nil
}

// Update follows a Copy. It copies the namespaces, topics and subscriptions that have appeared since, brings the positions of the
// subscriptions up to date, and returns the status from just before that, for which it reads no logs.
// It is ErrNoMove once the move has ended.
func (j *Job) Update(ctx context.Context) (Status, error) {
	s, err := j.survey(ctx, inState(func(s state) bool { return s == notCopied || s == linked }))
	if err != nil {
		return Status{}, err
	}
	if !slices.ContainsFunc(s.namespaces, func(ns *namespace) bool { return ns.state == linked }) {
		return Status{}, ErrNoMove
	}
	if err := j.lookAgain(ctx, s); err != nil {
		return Status{}, err
	}
	status := j.status(s)
	for _, ns := range s.namespaces {
		if err := j.update(ctx, ns); err != nil {
			return status, err
		}
	}
	return status, nil
}

func (j *Job) update(ctx context.Context, ns *namespace) error {
	added := slices.DeleteFunc(slices.Clone(ns.topics), func(t *topic) bool {
		partitions, copied := j.copied[t.Name.String()]
		return copied && partitions == t.Partitions && (t.inGeminga == partitions || !t.stored())
	})
	if err := j.readDetails(ctx, added); err != nil {
		return err
	}
	var found Findings
	j.checker(&found).checkConflicts(ns)
	if len(found) > 0 {
		return fmt.Errorf("%w: %s", ErrBlocked, found)
	}
	if ns.state == notCopied {
		return j.begin(ctx, []*namespace{ns})
	}
	if len(added) > 0 {
		if err := j.journal.load(ctx); err != nil || j.journal.state(ns.String()) != linked { // another run may be finishing it
			return err
		}
		if err := j.copyTopics(ctx, added); err != nil {
			return err
		}
		if slices.ContainsFunc(added, func(t *topic) bool { return len(t.clusters) > 0 }) {
			if err := j.linkWithKeys(ctx, ns); err != nil {
				return err
			}
		}
	}
	return each(ctx, j, "Carrying positions", partitionsOf(ns), j.copySubscriptions)
}
