package migration

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"

	"geminga/pkg/messaging/adminclient"
	"geminga/pkg/messaging/naming"
)

// namespace is one of Pulsar's, as a survey has found it.
type namespace struct {
	name  naming.NamespaceName
	state string
	namespacePolicies
	fields map[string]json.RawMessage // all its policies
	topics []*topic
	// inGeminga are the topics that Geminga has there, whether Pulsar has them or not.
	inGeminga []naming.TopicName
}

// namespacePolicies are those that policyTable leaves out.
type namespacePolicies struct {
	Clusters   []string                 `json:"replication_clusters"`
	Allowed    []string                 `json:"allowed_clusters"`
	Bundles    struct{ NumBundles int } `json:"bundles"`
	Properties map[string]string        `json:"properties"`
	Auth       struct {
		Roles         map[string][]string            `json:"namespace_auth"`
		Topics        map[string]map[string][]string `json:"destination_auth"`
		Subscriptions map[string][]string            `json:"subscription_auth_roles"`
	} `json:"auth_policies"`
}

func (ns *namespace) String() string { return ns.name.String() }
func (ns *namespace) path() string   { return adminclient.NamespacePath(ns.name) }

// topic is one of Pulsar's. The fields from values on are those of readDetails.
type topic struct {
	adminclient.Topic
	namespace *namespace
	parts     []*partition
	inGeminga int // its partitions there, or absent

	values     []value
	clusters   []string // its own list, which wins over the namespace's
	schemas    []adminclient.Schema
	properties map[string]string
	roles      map[string][]string
}

const absent = -1

// partition is one of a topic's partitions, or a topic that has none, on both sides.
type partition struct {
	name         naming.TopicName
	topic        *topic
	from, to     view
	caughtUp     bool  // all that Pulsar had a moment ago has been sent
	lacksBacklog bool  // a backlog on Pulsar is longer than all that Geminga has and gets
	lacksKeys    error // see checkKeys
}

// view is empty of a partition that does not exist.
type view struct {
	exists        bool
	internal      adminclient.InternalStats
	hold          *subscriptionStats // see holdName
	Publishers    []struct{}
	Subscriptions map[string]subscriptionStats
	Replication   map[string]replicatorStats
}

type subscriptionStats struct {
	Backlog    int64             `json:"msgBacklog"`
	Durable    bool              `json:"isDurable"`
	Replicated bool              `json:"isReplicated"`
	Properties map[string]string `json:"subscriptionProperties"`
	Consumers  []struct{}        `json:"consumers"`
}

type replicatorStats struct {
	Backlog   int64  `json:"replicationBacklog"`
	Connected bool   `json:"connected"`
	Outbound  *bool  `json:"outbound"` // a Geminga also lists the clusters that it only receives from
	BlockedOn string `json:"blockedOn"`
	WhyIdle   string `json:"whyIdle"`
}

func (r replicatorStats) stuck() bool {
	return slices.Contains([]string{"peerUnreachable", "peerRefuses", "schemaRefused", "clusterSettings"}, r.BlockedOn)
}

// replicator returns the one that sends to a cluster.
func (v *view) replicator(to *cluster) (replicatorStats, bool) {
	r, ok := v.Replication[to.name]
	return r, ok && (r.Outbound == nil || *r.Outbound)
}

// hasSent reports whether the replicator to a cluster has passed the last entry of an earlier view.
func (v *view) hasSent(to *cluster, earlier view) bool {
	return earlier.exists && v.hasPassed(to, earlier.internal.Last)
}

func (v *view) hasPassed(to *cluster, entry adminclient.Position) bool {
	sent, known := v.internal.Cursors[naming.ReplicatorSubscription(to.name)]
	return known && !sent.Acknowledged.Before(entry)
}

// durable returns the names of the subscriptions that are moved.
func (v *view) durable() []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(v.Subscriptions)), func(name string) bool { return !v.Subscriptions[name].Durable })
}

func (v *view) consumers() (n int) {
	for _, s := range v.Subscriptions {
		n += len(s.Consumers)
	}
	return n
}

// look reads the positions before the backlogs, so a backlog of 0 covers the last entry that it has seen.
func (c *cluster) look(ctx context.Context, name naming.TopicName) (v view, err error) {
	if name.IsPersistent() {
		v.internal, err = c.InternalStats(ctx, name)
	}
	if err = c.failed(name, err); err == nil {
		err = c.get(ctx, adminclient.TopicPath(name)+"/stats?getPreciseBacklog=true&subscriptionBacklogSize=false", &v)
	}
	if err != nil {
		return view{}, unless(http.StatusNotFound, err)
	}
	v.exists = true
	if hold, ok := v.Subscriptions[holdName]; ok {
		v.hold = &hold
	}
	maps.DeleteFunc(v.Subscriptions, func(name string, s subscriptionStats) bool {
		_, replicator := naming.ClusterOfSubscription(name)
		return replicator || name == naming.CompactionSubscription || name == holdName || !s.Durable && strings.HasPrefix(name, holdName)
	})
	return v, nil
}

// survey is what both clusters have of the namespaces that are moved.
type survey struct {
	namespaces []*namespace
	findings   Findings // why others are left out
}

func topicsOf(namespaces ...*namespace) (all []*topic) {
	for _, ns := range namespaces {
		all = append(all, ns.topics...)
	}
	return all
}

func partitionsOf(namespaces ...*namespace) (all []*partition) {
	for _, t := range topicsOf(namespaces...) {
		all = append(all, t.parts...)
	}
	return all
}

// survey reads the chosen namespaces that are in a wanted state.
func (j *Job) survey(ctx context.Context, wanted func(name, state string) bool) (*survey, error) {
	if err := j.journal.load(ctx); err != nil {
		return nil, err
	}
	s := &survey{}
	names, err := j.chosen(ctx)
	if err != nil {
		return nil, err
	}
	for _, text := range names {
		state := j.journal.state(text).Value
		if name, err := naming.ParseNamespaceName(text); err != nil || name.Cluster != "" {
			s.findings.add(Note, "A namespace with a cluster in its name is left out.", text)
		} else if wanted(text, state) {
			s.namespaces = append(s.namespaces, &namespace{name: name, state: state})
		}
	}
	if err := each(ctx, j, "Reading namespaces", s.namespaces, j.readNamespace); err != nil {
		return nil, err
	}
	s.namespaces = slices.DeleteFunc(s.namespaces, func(ns *namespace) bool {
		elsewhere := !slices.Contains(ns.Clusters, j.pulsar.name)
		if elsewhere {
			s.findings.add(Note, "A namespace whose replication clusters lack "+j.pulsar.name+" is left out.", ns.String())
		}
		return elsewhere
	})
	if err := each(ctx, j, "Reading topics", topicsOf(s.namespaces...), j.readPartitions); err != nil {
		return nil, err
	}
	for _, ns := range s.namespaces {
		ns.topics = slices.DeleteFunc(ns.topics, func(t *topic) bool { return t.Partitions == absent })
	}
	return s, j.lookAt(ctx, partitionsOf(s.namespaces...))
}

// chosen lists the namespaces that Options.Only names. Those in which Pulsar keeps its own state are never moved.
func (j *Job) chosen(ctx context.Context) (names []string, _ error) {
	tenants, err := j.pulsar.Tenants(ctx)
	if err != nil {
		return nil, j.pulsar.failed("tenants", err)
	}
	for _, tenant := range tenants {
		if !j.covers(tenant) && !slices.ContainsFunc(j.opts.Only, func(only string) bool { return strings.HasPrefix(only, tenant+"/") }) {
			continue
		}
		all, err := j.pulsar.Namespaces(ctx, tenant)
		if err != nil {
			return nil, j.pulsar.failed("tenant "+tenant, err)
		}
		names = append(names, slices.DeleteFunc(all, func(name string) bool {
			return !j.covers(name) || slices.Contains([]string{"pulsar/system", "public/functions", JournalNamespace}, name)
		})...)
	}
	for _, only := range j.opts.Only {
		if !slices.Contains(tenants, only) && !slices.Contains(names, only) && j.journal.state(only).Value == "" {
			return nil, fmt.Errorf("%w: %s", ErrNoSuch, only)
		}
	}
	slices.Sort(names)
	return names, nil
}

// covers reports whether a tenant or a namespace is among those that are moved.
func (j *Job) covers(name string) bool {
	tenant, _, _ := strings.Cut(name, "/")
	return len(j.opts.Only) == 0 || slices.Contains(j.opts.Only, name) || slices.Contains(j.opts.Only, tenant)
}

func (j *Job) readNamespace(ctx context.Context, ns *namespace) error {
	var text json.RawMessage
	if err := j.pulsar.get(ctx, ns.path(), &text); err != nil {
		return err
	}
	if err := cmp.Or(json.Unmarshal(text, &ns.fields), json.Unmarshal(text, &ns.namespacePolicies)); err != nil {
		return j.pulsar.failed(ns, fmt.Errorf("%w: %w", adminclient.ErrBadAnswer, err))
	}
	if !slices.Contains(ns.Clusters, j.pulsar.name) {
		return nil
	}
	names, err := j.pulsar.Topics(ctx, ns.name)
	if err != nil {
		return j.pulsar.failed(ns, err)
	}
	there, err := j.geminga.Topics(ctx, ns.name)
	if err := unless(http.StatusNotFound, err); err != nil {
		return j.geminga.failed(ns, err)
	}
	ns.inGeminga = slices.DeleteFunc(there, isSystemTopic)
	exists := map[naming.TopicName]bool{}
	for _, name := range ns.inGeminga {
		exists[name] = true
	}
	for _, name := range slices.DeleteFunc(names, isSystemTopic) {
		t := &topic{Topic: adminclient.Topic{Name: name}, namespace: ns, inGeminga: absent}
		if exists[name] {
			t.inGeminga = 0
		}
		ns.topics = append(ns.topics, t)
	}
	return nil
}

func isSystemTopic(name naming.TopicName) bool {
	local := name.Partitioned().Local
	return local == naming.ChangeEventsTopic || strings.HasPrefix(local, "__transaction_") || strings.HasSuffix(local, "__transaction_pending_ack")
}

func (c *cluster) partitions(ctx context.Context, name naming.TopicName) (int, error) {
	t, err := c.Topic(ctx, name)
	if adminclient.IsNotFound(err) { // deleted since it was listed
		return absent, nil
	}
	return t.Partitions, c.failed(name, err)
}

func (j *Job) readPartitions(ctx context.Context, t *topic) (err error) {
	// Geminga first: partitions that are added meanwhile come to it from Pulsar, and would seem to be too many.
	if t.inGeminga != absent {
		if t.inGeminga, err = j.geminga.partitions(ctx, t.Name); err != nil {
			return err
		}
	}
	if t.Partitions, err = j.pulsar.partitions(ctx, t.Name); err != nil || t.Partitions == absent {
		return err
	}
	for _, name := range t.Parts() {
		t.parts = append(t.parts, &partition{name: name, topic: t})
	}
	return nil
}

// stored reports whether the topic outlasts its clients.
func (t *topic) stored() bool { return t.Name.IsPersistent() || t.Partitions > 0 }

// lookAt reads both sides of partitions.
//
// Pulsar reads the figures of one answer at different moments. On a busy topic a subscription's backlog may so count entries that the
// replicator's does not, and that Geminga has not got yet. A backlog that seems too long is therefore held against a later look.
func (j *Job) lookAt(ctx context.Context, parts []*partition) error {
	return each(ctx, j, "Reading partitions", parts, func(ctx context.Context, p *partition) error {
		err := j.lookAtBoth(ctx, p)
		longest := p.longestBacklog()
		if p.lacksBacklog = err == nil && j.exceeds(p, longest); p.lacksBacklog {
			err = j.lookAtBoth(ctx, p)
			p.lacksBacklog = j.exceeds(p, longest)
		}
		return err
	})
}

// lookAtBoth reads Pulsar first, so Geminga's view has all that Pulsar's counts as sent.
func (j *Job) lookAtBoth(ctx context.Context, p *partition) (err error) {
	before := p.from
	if p.from, err = j.pulsar.look(ctx, p.name); err != nil {
		return err
	}
	r, linked := p.from.replicator(j.geminga)
	p.caughtUp = !p.from.exists || !p.name.IsPersistent() || linked && (r.Backlog == 0 || p.from.hasSent(j.geminga, before))
	if p.topic.inGeminga != absent && p.name.Partition < max(p.topic.inGeminga, 1) {
		p.to, err = j.geminga.look(ctx, p.name)
	}
	return err
}

// values returns all policies of a namespace, set or not.
func (j *Job) values(ns *namespace) (values []value) {
	for i := range policyTable {
		p := &policyTable[i]
		if p.field == "" {
			continue
		}
		v := value{policy: p, at: p.at(ns.path(), p.ofNamespace, false), json: p.in(ns.fields, j.pulsar.name)}
		if r, ok := j.overridden(j.pulsar, ns.String(), v.at); ok {
			v.json = r.Value
		}
		if v.inForce = v.json; v.json == "" && p.byDefault != nil {
			v.inForce = p.byDefault(j.pulsar.settings)
		}
		values = append(values, v)
	}
	return values
}

// readDetails reads the policies, schemas, properties and permissions of topics.
func (j *Job) readDetails(ctx context.Context, topics []*topic) error {
	withPolicies := map[*namespace]bool{}
	for _, t := range topics {
		if _, known := withPolicies[t.namespace]; !known {
			withPolicies[t.namespace] = j.mayHaveTopicPolicies(ctx, t.namespace)
		}
	}
	return each(ctx, j, "Reading policies and schemas", topics, func(ctx context.Context, t *topic) (err error) {
		if !t.stored() {
			return nil
		}
		if t.schemas, err = j.pulsar.Schemas(ctx, t.Name); unless(http.StatusNotFound, err) != nil {
			return j.pulsar.failed(t.Name, err)
		}
		if t.Name.IsPersistent() {
			if err := unless(http.StatusNotFound, j.pulsar.get(ctx, adminclient.TopicPath(t.Name)+"/properties", &t.properties)); err != nil {
				return err
			}
		}
		if err := j.readRoles(ctx, t); err != nil || !withPolicies[t.namespace] {
			return err
		}
		return j.readTopicPolicies(ctx, t)
	})
}

// mayHaveTopicPolicies saves some sixty requests a topic, where the system topic that holds these policies has never had one.
func (j *Job) mayHaveTopicPolicies(ctx context.Context, ns *namespace) bool {
	if j.pulsar.settings.text("topicLevelPoliciesEnabled") == "false" {
		return false
	}
	events, err := naming.ParseTopicName(ns.String() + "/" + naming.ChangeEventsTopic)
	if err != nil || !strings.HasSuffix(j.pulsar.settings.text("topicPoliciesServiceClassName"), ".SystemTopicBasedTopicPoliciesService") {
		return true
	}
	stats, err := j.pulsar.InternalStats(ctx, events)
	return err != nil || stats.Entries > 0 || stats.Compacted.Entries > 0
}

// readRoles leaves out what the namespace grants, which would otherwise outlast a revocation there.
func (j *Job) readRoles(ctx context.Context, t *topic) error {
	all, err := j.pulsar.Permissions(ctx, adminclient.Scope{Topic: &t.Name})
	t.roles = map[string][]string{}
	for role, actions := range all {
		granted := t.namespace.Auth.Topics[t.Name.String()][role]
		if actions = slices.DeleteFunc(actions, func(action string) bool {
			return slices.Contains(t.namespace.Auth.Roles[role], action) && !slices.Contains(granted, action)
		}); len(actions) > 0 {
			t.roles[role] = actions
		}
	}
	return j.pulsar.failed(t.Name, unless(http.StatusNotFound, err))
}

// subscriptions returns the durable ones of any partition.
func (t *topic) subscriptions() (names []string) {
	for _, p := range t.parts {
		names = append(names, p.from.durable()...)
	}
	slices.Sort(names)
	return slices.Compact(names)
}

func (j *Job) readTopicPolicies(ctx context.Context, t *topic) error {
	path, rows := adminclient.TopicPath(t.Name), slices.Clone(policyTable)
	for _, name := range t.subscriptions() {
		rows = append(rows, policy{ofTopic: adminclient.SubscriptionSegment(name) + "/dispatchRate"})
	}
	for _, global := range []bool{false, true} {
		for i := range rows {
			p := &rows[i]
			if p.ofTopic == "" || global && p.local {
				continue
			}
			v := value{policy: p, at: p.at(path, p.ofTopic, global), global: global}
			text, err := j.pulsar.topicPolicy(ctx, p, v.at)
			if err != nil {
				return err
			}
			if r, ok := j.overridden(j.pulsar, t.namespace.String(), v.at); ok {
				text = r.Value
			}
			if v.json, v.inForce = text, text; text != "" {
				t.values = append(t.values, v)
			}
		}
		if len(t.clusters) == 0 {
			if err := unless(http.StatusNotFound, j.pulsar.get(ctx, fmt.Sprint(path, "/replication?isGlobal=", global), &t.clusters)); err != nil {
				return err
			}
		}
	}
	return nil
}
