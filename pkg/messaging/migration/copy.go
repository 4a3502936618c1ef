package migration

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"slices"

	"geminga/pkg/messaging/adminclient"
	"geminga/pkg/messaging/naming"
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
		if ns.state != stateLinked {
			if err := j.journal.setState(ctx, ns.String(), stateCopying); err != nil {
				return err
			}
		}
	}
	for _, step := range []func() error{
		func() error { return j.startAtEarliest(ctx) },
		func() error { return j.register(ctx, j.geminga) },
		func() error { return j.register(ctx, j.pulsar) },
		func() error { return j.copyAll(ctx, namespaces) },
		func() error { return j.Pause(ctx) }, // every broker must know the setting and the policies before a replicator starts
	} {
		if err := step(); err != nil {
			return err
		}
	}
	for _, ns := range namespaces {
		if err := j.linkWithKeys(ctx, ns); err != nil {
			return err
		}
		if err := j.journal.setState(ctx, ns.String(), stateLinked); err != nil {
			return err
		}
		ns.state = stateLinked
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
		err = j.geminga.CreateTenant(ctx, name, to)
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
	if err := j.setNamespacePolicies(ctx, ns, values); err != nil {
		return err
	}
	if len(ns.Properties) > 0 {
		if err := j.geminga.send(ctx, http.MethodPut, ns.path()+"/properties", ns.Properties); err != nil {
			return err
		}
	}
	for subscription, roles := range ns.Auth.Subscriptions {
		if err := j.geminga.SetSubscriptionRoles(ctx, ns.name, subscription, roles); err != nil {
			return j.geminga.failed(ns, err)
		}
	}
	if err := j.grant(ctx, adminclient.Scope{Namespace: ns.name}, ns.Auth.Roles); err != nil {
		return err
	}
	return j.lift(ctx, ns.String(), values)
}

// setNamespacePolicies switches those off that wait for the end of the move, and sets the others.
func (j *Job) setNamespacePolicies(ctx context.Context, ns *namespace, values []value) error {
	var there map[string]json.RawMessage
	if err := j.geminga.get(ctx, ns.path(), &there); err != nil {
		return err
	}
	before := map[string]string{}
	for _, v := range values {
		if now := v.in(there, j.geminga.name); v.off != "" && now != "" {
			before[v.at.Path] = now
		}
	}
	text, _ := json.Marshal(before) // of texts
	if err := j.journal.note(ctx, record{Kind: kindHeld, Owner: ns.String(), Value: string(text)}); err != nil {
		return err
	}
	for _, v := range values {
		if wanted := cmp.Or(v.off, j.forGeminga(v)); v.lacks == "" && wanted != "" && wanted != v.in(there, j.geminga.name) {
			if err := j.geminga.set(ctx, v.at, wanted); err != nil {
				return err
			}
		}
	}
	return nil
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
	err := each(ctx, j, "Copying topics", topics, func(ctx context.Context, t *topic) error {
		if !t.stored() {
			return nil
		}
		if err := j.createTopic(ctx, t); err != nil {
			return err
		}
		if err := j.copySchemas(ctx, t); err != nil {
			return err
		}
		if len(t.properties) > 0 {
			if err := j.geminga.send(ctx, http.MethodPut, adminclient.TopicPath(t.Name)+"/properties", t.properties); err != nil {
				return err
			}
		}
		if err := j.grant(ctx, adminclient.Scope{Topic: &t.Name}, t.roles); err != nil {
			return err
		}
		if err := j.setTopicPolicies(ctx, t, false); err != nil {
			return err
		}
		return j.lift(ctx, t.namespace.String(), t.values)
	})
	if err == nil {
		for _, t := range topics {
			j.copied[t.Name.String()] = t.Partitions
		}
	}
	return err
}

// setTopicPolicies sets either those that wait for the end of the move, or the others.
func (j *Job) setTopicPolicies(ctx context.Context, t *topic, atEnd bool) error {
	for _, v := range t.values {
		if v.lacks == "" && (v.off != "") == atEnd {
			if err := j.geminga.set(ctx, v.at, v.json); err != nil {
				return err
			}
		}
	}
	return nil
}

// createTopic may come after Pulsar's replicator, which also creates topics.
func (j *Job) createTopic(ctx context.Context, t *topic) (err error) {
	switch path := adminclient.TopicPath(t.Name); {
	case t.inGeminga == absent && t.Partitions == 0:
		err = j.geminga.send(ctx, http.MethodPut, path, nil)
	case t.inGeminga == absent:
		err = j.geminga.send(ctx, http.MethodPut, path+"/partitions?createLocalTopicOnly=true", t.Partitions)
	case t.inGeminga < t.Partitions:
		err = j.geminga.send(ctx, http.MethodPost, path+"/partitions?updateLocalTopicOnly=true", t.Partitions)
	default:
		return nil
	}
	if err != nil {
		if now, _ := j.geminga.partitions(ctx, t.Name); now != t.Partitions || adminclient.StatusOf(err) == 0 {
			return err
		}
	}
	t.inGeminga = t.Partitions
	return nil
}

// copySchemas suspends the topic's strategy if it must: the versions may have been added under another.
func (j *Job) copySchemas(ctx context.Context, t *topic) error {
	addAll := func() error {
		for _, s := range slices.SortedFunc(slices.Values(t.schemas), func(a, b adminclient.Schema) int { return cmp.Compare(a.Version, b.Version) }) {
			if _, err := j.geminga.AddSchema(ctx, t.Name, s); err != nil {
				return j.geminga.failed(fmt.Sprint("version ", s.Version, " of the schema of ", t.Name), err)
			}
		}
		return nil
	}
	strategy := &policy{unset: `"UNDEFINED"`}
	at := strategy.at(adminclient.TopicPath(t.Name), strategyOf, false)
	err := addAll()
	if adminclient.StatusOf(err) == http.StatusConflict {
		r := record{Owner: t.namespace.String(), Place: at}
		if r.Value, err = j.geminga.topicPolicy(ctx, strategy, at); err == nil {
			err = j.override(ctx, j.geminga, r, `"ALWAYS_COMPATIBLE"`)
		}
		if err == nil {
			err = j.persist(ctx, http.StatusConflict, addAll)
		}
	}
	if r, ok := j.overridden(j.geminga, t.namespace.String(), at); ok && err == nil {
		return j.restore(ctx, j.geminga, r)
	}
	return err
}

// copySubscriptions creates them at the start, and acknowledges what they have acknowledged on Pulsar and has arrived.
func (j *Job) copySubscriptions(ctx context.Context, p *partition) error {
	if !p.name.IsPersistent() {
		return nil
	}
	for _, name := range p.from.durable() {
		from := p.from.Subscriptions[name]
		to, exists := p.to.Subscriptions[name]
		var err error
		if !exists {
			err = unless(http.StatusConflict, j.geminga.CreateSubscriptionAtStart(ctx, p.name, name, from.Properties))
		}
		// Once the consumers have moved, what changes the position on Pulsar is not their work: somebody clears the backlog there.
		moved := len(to.Consumers) > 0 && len(from.Consumers) == 0
		if at, known := p.from.internal.Cursors[name]; err == nil && known && !moved && p.to.internal.Entries > 0 && (!exists || to.Backlog > 0) {
			err = j.carry(ctx, p.name, name, at.Acknowledged)
		}
		if err != nil {
			return j.geminga.failed(fmt.Sprintf("subscription %q of %s", name, p.name), err)
		}
	}
	return nil
}

func (j *Job) carry(ctx context.Context, name naming.TopicName, subscription string, to adminclient.Position) error {
	return j.persist(ctx, http.StatusServiceUnavailable, func() error {
		_, err := j.geminga.AcknowledgeReplicated(ctx, name, subscription, adminclient.Carry{Position: to, Cluster: j.pulsar.name})
		return err
	})
}

// Update follows a Copy. It copies the namespaces, topics and subscriptions that have appeared since, brings the positions of the
// subscriptions up to date, and returns the status from just before that. It is ErrNoMove once the move has ended.
func (j *Job) Update(ctx context.Context) (Status, error) {
	s, err := j.survey(ctx, func(_, state string) bool { return state == "" || state == stateLinked })
	if err != nil {
		return Status{}, err
	}
	if !slices.ContainsFunc(s.namespaces, func(ns *namespace) bool { return ns.state == stateLinked }) {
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
	if j.checkConflicts(ns, &found); len(found) > 0 {
		return fmt.Errorf("%w: %s", ErrBlocked, found)
	}
	if ns.state == "" {
		return j.begin(ctx, []*namespace{ns})
	}
	if len(added) > 0 {
		if err := j.journal.load(ctx); err != nil || j.journal.state(ns.String()).Value != stateLinked { // another run may be finishing it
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
