package pulsarmove

import (
	"context"
	"net/http"
	"slices"

	"geminga/pkg/remote/adminclient"
)

// readDetails reads the policies, schemas, properties and permissions of topics.
func (sv *surveyor) readDetails(ctx context.Context, topics []*topic) error {
	holders := map[*namespace]*policyHolders{}
	for _, t := range topics {
		if holders[t.namespace] == nil {
			holders[t.namespace] = sv.events.findPolicyHolders(ctx, t.namespace.name)
		}
	}
	read := func(ctx context.Context, t *topic) error {
		if err := sv.readTopicDetails(ctx, t); err != nil || !holders[t.namespace].include(t.Name) {
			return err
		}
		return sv.readTopicPolicies(ctx, t)
	}
	return eachTopic(ctx, sv.activity, "Reading policies and schemas", filter(topics, (*topic).stored), read)
}

func (sv *surveyor) readTopicDetails(ctx context.Context, t *topic) (err error) {
	t.schemas, err = sv.pulsar.Schemas(ctx, t.Name)
	if unless(http.StatusNotFound, err) != nil {
		return sv.pulsar.failed(t.Name, err)
	}
	if t.Name.IsPersistent() {
		t.properties, err = sv.pulsar.properties(ctx, t.scope())
		if err != nil {
			return err
		}
	}
	roles, err := sv.pulsar.Permissions(ctx, t.scope())
	t.roles = t.ownRoles(roles)
	return sv.pulsar.failed(t.Name, unless(http.StatusNotFound, err))
}

// ownRoles leaves out what the namespace grants, which would otherwise outlast a revocation there.
func (t *topic) ownRoles(all map[string][]string) map[string][]string {
	own, auth := map[string][]string{}, &t.namespace.Auth
	for role, actions := range all {
		actions = filter(actions, func(action string) bool {
			return !slices.Contains(auth.Roles[role], action) || slices.Contains(auth.Topics[t.String()][role], action)
		})
		if len(actions) > 0 {
			own[role] = actions
		}
	}
	return own
}

// possibleValues returns each place at which the topic can set a policy.
func (t *topic) possibleValues() (values []value) {
	rows := slices.Clone(policyTable)
	for _, name := range t.subscriptions() {
		rows = append(rows, policy{ofTopic: post(adminclient.SubscriptionSegment(name) + "/dispatchRate")})
	}
	for _, global := range []bool{false, true} {
		for i := range rows {
			if p := &rows[i]; p.ofTopic.exists() && (!global || !p.local) {
				values = append(values, value{policy: p, local: p.at(t.scope()), global: global})
			}
		}
	}
	return values
}

func (sv *surveyor) readTopicPolicies(ctx context.Context, t *topic) (err error) {
	before := sv.originalOn(sv.pulsar, t.namespace)
	for _, v := range t.possibleValues() {
		v.own, err = sv.pulsar.readPolicy(ctx, v.policy, v.place())
		if err != nil {
			return err
		}
		if own, changed := before(v.place()); changed {
			v.own = own
		}
		if v.own != unset {
			v.inForce = v.own
			t.values = append(t.values, v)
		}
	}
	list := replicationClustersOf(t.scope())
	t.clusters, err = sv.pulsar.clusterList(ctx, list)
	if err == nil && len(t.clusters) == 0 {
		t.clusters, err = sv.pulsar.clusterList(ctx, list.global())
	}
	return unless(http.StatusNotFound, err)
}
