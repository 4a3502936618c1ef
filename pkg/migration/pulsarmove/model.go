package pulsarmove

import (
	"maps"
	"slices"
	"strings"

	"geminga/pkg/messaging/naming"
	"geminga/pkg/migration"
	"geminga/pkg/remote/adminclient"
)

// clusterNames are those of the two sides.
type clusterNames struct{ pulsar, geminga string }

// survey is what both clusters have of the namespaces that are moved.
type survey struct {
	namespaces []*namespace
	findings   migration.Findings // why others are left out
}

// namespace is one of Pulsar's, as a survey has found it.
type namespace struct {
	name  naming.NamespaceName
	state state
	namespacePolicies
	fields policyFields
	topics []*topic
	// inGeminga are the topics that Geminga has there, whether Pulsar has them or not.
	inGeminga []naming.TopicName
	// lenient lets a survey go on when a broker fails on one topic. See topic.unreadable.
	lenient bool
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

func (ns *namespace) String() string           { return ns.name.String() }
func (ns *namespace) scope() adminclient.Scope { return adminclient.Scope{Namespace: ns.name} }

// topic is one of Pulsar's. The fields from values on are those of readDetails.
type topic struct {
	adminclient.Topic
	namespace  *namespace
	parts      []*partition
	inGeminga  int   // its partitions there, or absent
	unreadable error // only in a lenient namespace

	values     []value
	clusters   []string // its own list, which wins over the namespace's
	schemas    []adminclient.Schema
	properties map[string]string
	roles      map[string][]string
}

const absent = -1

func (t *topic) String() string           { return t.Name.String() }
func (t *topic) scope() adminclient.Scope { return adminclient.Scope{Topic: &t.Name} }

// stored reports whether the topic outlasts its clients.
func (t *topic) stored() bool { return t.Name.IsPersistent() || t.Partitions > 0 }

// subscriptions returns the durable ones of any partition.
func (t *topic) subscriptions() (names []string) {
	for _, p := range t.parts {
		names = append(names, p.from.durable()...)
	}
	slices.Sort(names)
	return slices.Compact(names)
}

func isSystemTopic(name naming.TopicName) bool {
	local := name.Partitioned().Local
	return local == naming.ChangeEventsTopic || strings.HasPrefix(local, "__transaction_") ||
		strings.HasSuffix(local, "__transaction_pending_ack")
}

// partition is one of a topic's partitions, or a topic that has none, on both sides.
type partition struct {
	name       naming.TopicName
	topic      *topic
	from, to   view  // on Pulsar and on Geminga
	caughtUp   bool  // all that Pulsar had a moment ago has been sent
	unreadable error // see topic.unreadable

	heldBy    []string  // the transactions that are open on Pulsar
	lacksKeys error     // see checkKeys
	compared  *compared // nil: its logs have not been read
}

// setSource takes a new view of Pulsar's side.
func (p *partition) setSource(now view) {
	earlier := p.from
	p.from = now
	passedEarlierEnd := earlier.exists && now.hasSent(earlier.internal.Last)
	p.caughtUp = !now.exists || !p.name.IsPersistent() || now.linked && (now.replicator.Backlog == 0 || passedEarlierEnd)
}

// mayBeOnGeminga reports that its topic is there, with enough partitions.
func (p *partition) mayBeOnGeminga() bool {
	return p.topic.inGeminga != absent && p.name.Partition < max(p.topic.inGeminga, 1)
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

func namesOf(namespaces []*namespace) (names []string) {
	for _, ns := range namespaces {
		names = append(names, ns.String())
	}
	return names
}

// filter returns the items of which keep is true.
func filter[T any](items []T, keep func(T) bool) []T {
	return slices.DeleteFunc(slices.Clone(items), func(item T) bool { return !keep(item) })
}

// topicStats are the parts of a partition's stats that the job goes by.
type topicStats struct {
	Publishers    []publisherStats
	Subscriptions map[string]subscriptionStats
	Replication   map[string]replicatorStats
	TopicEpoch    *int64 // set once a producer has had exclusive access
}

type publisherStats struct {
	Name       string `json:"producerName"`
	AccessMode string `json:"accessMode"`
}

type subscriptionStats struct {
	Backlog    int64             `json:"msgBacklog"`
	Durable    bool              `json:"isDurable"`
	Replicated bool              `json:"isReplicated"`
	Properties map[string]string `json:"subscriptionProperties"`
	Consumers  []struct{}        `json:"consumers"`
}

type replicatorStats struct {
	Backlog   int64 `json:"replicationBacklog"`
	Connected bool  `json:"connected"`
	// Only a Geminga has the following.
	Outbound  bool              `json:"outbound"`
	BlockedOn string            `json:"blockedOn"`
	WhyIdle   string            `json:"whyIdle"`
	Move      *adminclient.Move `json:"move"`
}

func (r replicatorStats) stuck() bool {
	return slices.Contains([]string{"peerUnreachable", "peerRefuses", "schemaRefused", "clusterSettings"}, r.BlockedOn)
}

// view is a partition on one side. It is empty for one that does not exist.
type view struct {
	exists     bool
	internal   adminclient.InternalStats
	topicStats                    // with the clients' subscriptions only
	hold       *subscriptionStats // see holdName

	// Of the replicator to the other side.
	replicator replicatorStats
	linked     bool                  // it is running
	sent       *adminclient.Position // nil: it has no cursor
}

// newView takes the name of the other side. Stats list a cluster also if the topic only receives from it, so it is the
// cursor that tells whether there is a replicator.
func newView(internal adminclient.InternalStats, stats topicStats, other string) view {
	v := view{exists: true, internal: internal, topicStats: stats}
	if cursor, ok := internal.Cursors[naming.ReplicatorSubscription(other)]; ok {
		v.sent = &cursor.Acknowledged
	}
	replicator, listed := stats.Replication[other]
	v.replicator, v.linked = replicator, listed && (v.sent != nil || replicator.Outbound)
	if hold, ok := stats.Subscriptions[holdName]; ok {
		v.hold = &hold
	}
	maps.DeleteFunc(v.Subscriptions, func(name string, s subscriptionStats) bool {
		_, replicator := naming.ClusterOfSubscription(name)
		ourReader := !s.Durable && strings.HasPrefix(name, holdName)
		return replicator || name == naming.CompactionSubscription || name == holdName || ourReader
	})
	return v
}

// hasSent reports whether the replicator has passed an entry.
func (v *view) hasSent(entry adminclient.Position) bool {
	return v.sent != nil && !v.sent.Before(entry)
}

// durable returns the names of the subscriptions that are moved.
func (v *view) durable() []string {
	return filter(slices.Sorted(maps.Keys(v.Subscriptions)), func(name string) bool { return v.Subscriptions[name].Durable })
}

func (v *view) clients() Clients {
	c := Clients{Producers: len(v.Publishers)}
	for _, s := range v.Subscriptions {
		c.Consumers += len(s.Consumers)
	}
	return c
}

func (v *view) compacted() bool  { return v.internal.Compacted.Entries > 0 }
func (v *view) terminated() bool { return v.internal.State == "Terminated" }

// hasExclusiveProducers is true also of those that are not connected now.
func (v *view) hasExclusiveProducers() bool {
	exclusive := func(p publisherStats) bool { return p.AccessMode != "" && p.AccessMode != "Shared" }
	return v.TopicEpoch != nil || slices.ContainsFunc(v.Publishers, exclusive)
}

// passed returns Geminga's record of a subscription; nil if it has none.
func (v *view) passed(subscription string) *adminclient.Passed {
	if v.replicator.Move == nil {
		return nil
	}
	return v.replicator.Move.Subscriptions[subscription]
}
