package admin

import (
	"cmp"
	"fmt"
	"slices"

	"geminga/pkg/messaging/policy"
	"geminga/pkg/security/authz"
)

// policyRow is a policy with its paths below a namespace and below a topic.
type policyRow struct {
	ofNamespace, ofTopic policyPath
	description          string
	field                policyField
}

// policiesAPI serves the policies of namespaces and topics, with their properties and permissions.
type policiesAPI struct {
	on       *adapter
	guard    *guard
	policies Policies
}

func (a *policiesAPI) policyRoutes() (routes []route) {
	for _, row := range slices.Concat(storagePolicies(), limitPolicies(), clientPolicies(), replicationPolicies(),
		offloadPolicies(), storedOnlyPolicies()) {
		add := func(root string, p policyPath) {
			if p.name != "" {
				path, set := root+"/"+p.name, a.inScope(p.set(row.field))
				read, write := policyNeeds(path)
				routes = append(routes, route{"GET", path, read, row.description, a.inScope(p.get(row.field))},
					route{p.method, path, write, row.description, set}, route{"DELETE", path, write, row.description, set})
			}
		}
		add(pathNamespace, row.ofNamespace)
		add(pathTopic, row.ofTopic)
	}
	quotas := a.inScope(policyPath{unset: struct{}{}}.get(field(func(p *policies) *map[string]*policy.BacklogQuota {
		return &p.BacklogQuotas
	})))
	return append(routes,
		route{"DELETE", pathNamespace + "/removeOffloadPolicies", tenantAdmin, "remove `offloadPolicies`", a.inScope(func(sc policyScope) error {
			return sc.change(func(p *policies) { p.Offload = nil })
		})},
		route{"GET", pathNamespace + "/backlogQuotaMap", tenantAdmin, "both backlog quotas", quotas},
		route{"GET", pathTopic + "/backlogQuotaMap", tenantAdmin, "both backlog quotas", quotas},
		route{"DELETE", pathTopic + "/policies", tenantAdmin, "remove all policies of a topic", a.inScope(func(sc policyScope) error {
			return sc.change(func(p *policies) { *p = policies{Properties: p.Properties, Permissions: p.Permissions} })
		})})
}

// policyNeeds are Pulsar's.
func policyNeeds(path string) (read, write authz.Need) {
	switch path {
	case pathNamespace + "/persistence/bookieAffinity":
		return superuser, superuser
	case pathNamespace + "/delayedDelivery":
		return tenantAdmin, superuser
	}
	return tenantAdmin, tenantAdmin
}

func storagePolicies() []policyRow {
	return []policyRow{
		{byPost("retention"), byPost("retention"), "how long and how much is kept that no subscription needs",
			field(func(p *policies) **policy.Retention { return &p.Retention })},
		{byPost("messageTTL"), byQuery("messageTTL"), "seconds after which a message is acknowledged for all subscriptions",
			field(func(p *policies) **int32 { return &p.MessageTTL })},
		{byPost("backlogQuota"), byPost("backlogQuota"),
			"the largest or oldest backlog, by `backlogQuotaType`, and what happens beyond",
			entry(quotaKind, func(p *policies) *map[string]*policy.BacklogQuota { return &p.BacklogQuotas })},
		{byPost("subscriptionExpirationTime"), byQuery("subscriptionExpirationTime"),
			"minutes after which an unused subscription is deleted",
			field(func(p *policies) **int32 { return &p.SubscriptionExpiration })},
		{byPost("inactiveTopicPolicies"), byPost("inactiveTopicPolicies"), "whether and when an unused topic is deleted",
			field(func(p *policies) **policy.InactiveTopics { return &p.InactiveTopics })},
		{byPut("compactionThreshold"), byPost("compactionThreshold"), "bytes after which a topic is compacted again",
			field(func(p *policies) **int64 { return &p.CompactionThreshold })},
	}
}

func limitPolicies() []policyRow {
	return []policyRow{
		{byPost("publishRate").or(noContent{}), byPost("publishRate").or(noContent{}),
			"messages and bytes a second into each topic or partition",
			entry(thisCluster, func(p *policies) *map[string]*policy.PublishRate { return &p.PublishRate })},
		{byPost("dispatchRate"), byPost("dispatchRate"), "messages and bytes a period out of each topic or partition",
			entry(thisCluster, func(p *policies) *map[string]*policy.DispatchRate { return &p.DispatchRate })},
		{byPost("subscriptionDispatchRate"), byPost("subscriptionDispatchRate"), "messages and bytes a period to each subscription",
			entry(thisCluster, func(p *policies) *map[string]*policy.DispatchRate { return &p.SubscriptionDispatchRate })},
		{policyPath{}, byPost("{subscription}/dispatchRate"), "messages and bytes a period to one subscription",
			namedDispatchRate()},
		{byPost("replicatorDispatchRate"), byPost("replicatorDispatchRate"), "messages and bytes a period to each other cluster",
			entry(thisCluster, func(p *policies) *map[string]*policy.DispatchRate { return &p.ReplicatorDispatchRate })},
		{byPost("subscribeRate"), byPost("subscribeRate"), "how often in a period one consumer may subscribe",
			entry(thisCluster, func(p *policies) *map[string]*policy.SubscribeRate { return &p.SubscribeRate })},
		{byPost("maxTopicsPerNamespace").or(0), policyPath{}, "most persistent topics, each partition counted",
			field(func(p *policies) **int32 { return &p.MaxTopics })},
		{byPost("maxProducersPerTopic"), byPost("maxProducers"), "most producers of a topic",
			field(func(p *policies) **int32 { return &p.MaxProducers })},
		{byPost("maxConsumersPerTopic"), byPost("maxConsumers"), "most consumers of a topic",
			field(func(p *policies) **int32 { return &p.MaxConsumers })},
		{byPost("maxConsumersPerSubscription"), byPost("maxConsumersPerSubscription").or(noContent{}),
			"most consumers of a subscription",
			field(func(p *policies) **int32 { return &p.MaxConsumersPerSubscription })},
		{byPost("maxSubscriptionsPerTopic"), byPost("maxSubscriptionsPerTopic").or(noContent{}), "most subscriptions of a topic",
			field(func(p *policies) **int32 { return &p.MaxSubscriptions })},
		{byPost("maxUnackedMessagesPerConsumer"), byPost("maxUnackedMessagesOnConsumer"), "most unacknowledged messages of a consumer",
			field(func(p *policies) **int32 { return &p.MaxUnackedPerConsumer })},
		{byPost("maxUnackedMessagesPerSubscription"), byPost("maxUnackedMessagesOnSubscription"),
			"most unacknowledged messages of a subscription",
			field(func(p *policies) **int32 { return &p.MaxUnackedPerSubscription })},
		{policyPath{}, byPost("maxMessageSize").or(noContent{}), "most bytes of a message or batch, with its metadata",
			field(func(p *policies) **int32 { return &p.MaxMessageSize })},
	}
}

func clientPolicies() []policyRow {
	return []policyRow{
		{byPost("deduplication"), byPost("deduplicationEnabled"), "whether resent messages are stored only once",
			field(func(p *policies) **bool { return &p.Deduplication })},
		{byPost("deduplicationSnapshotInterval"), byPost("deduplicationSnapshotInterval"),
			"seconds between two snapshots of sequence ids",
			field(func(p *policies) **int32 { return &p.DeduplicationInterval })},
		{byPost("delayedDelivery"), byPost("delayedDelivery"),
			"whether messages wait for their time, how exactly, and how long at most",
			field(func(p *policies) **policy.DelayedDelivery { return &p.DelayedDelivery })},
		{byPost("autoTopicCreation"), policyPath{}, "whether clients create topics, and with how many partitions",
			field(func(p *policies) **policy.AutoTopicCreation { return &p.AutoTopicCreation })},
		{byPost("autoSubscriptionCreation"), byPost("autoSubscriptionCreation"), "whether clients create durable subscriptions",
			field(func(p *policies) **policy.AutoSubscriptionCreation { return &p.AutoSubscriptionCreation })},
		{byPost("subscriptionTypesEnabled").or([]string{}), byPost("subscriptionTypesEnabled").or([]string{}),
			"the types that consumers may subscribe with",
			field(func(p *policies) *[]string { return &p.SubscriptionTypes })},
		{byPost("encryptionRequired").or(false), policyPath{}, "whether producers must encrypt",
			field(func(p *policies) *bool { return &p.EncryptionRequired })},
		{byPut("schemaCompatibilityStrategy").or(policy.SchemaUndefined), byPut("schemaCompatibilityStrategy").neverGlobal(),
			"how a schema may change",
			field(func(p *policies) *policy.SchemaStrategy { return &p.SchemaStrategy })},
		{byPut("schemaAutoUpdateCompatibilityStrategy"), policyPath{}, "the older form of `schemaCompatibilityStrategy`",
			field(func(p *policies) *string { return &p.AutoUpdateStrategy })},
		{byPost("isAllowAutoUpdateSchema").orApplied(), policyPath{}, "whether clients may add schemas",
			field(func(p *policies) **bool { return &p.AutoUpdateSchema })},
		{byPost("schemaValidationEnforced").or(false), byPost("schemaValidationEnforced").or(false),
			"whether producers need a schema where the topic has one",
			field(func(p *policies) **bool { return &p.SchemaValidation })},
		{byPost("subscriptionAuthMode").or("None"), policyPath{},
			withAuthorization + "with `Prefix`, a subscription's name must begin with the role",
			field(func(p *policies) *string { return &p.SubscriptionAuthMode })},
	}
}

const (
	noPeers   = noEffect + "lookups are not redirected to other clusters"
	noQuorums = noEffect + "the Raft groups of the bookies decide where replicas are"
)

func replicationPolicies() []policyRow {
	return []policyRow{
		{byPost("replication").orApplied().with200(), byPost("replication"), "the clusters that have the messages, this one included",
			field(func(p *policies) *[]string { return &p.Replication })},
		{byPost("allowedClusters").or([]string{}).with200(), policyPath{}, "the clusters that may be among them",
			field(func(p *policies) *[]string { return &p.AllowedClusters })},
	}
}

func offloadPolicies() []policyRow {
	return []policyRow{
		{byPost("offloadPolicies"), byPost("offloadPolicies"), "thresholds, lag, and which of the brokers' object stores; no credentials",
			field(func(p *policies) *policy.Offload { return &p.Offload })},
		{byPut("offloadThreshold").or(-1), policyPath{}, "ledgers beyond so many bytes go to the object store",
			field(func(p *policies) **int64 { return &p.OffloadThreshold })},
		{byPut("offloadThresholdInSeconds").or(-1), policyPath{}, "ledgers that have been closed for so long go there",
			field(func(p *policies) **int64 { return &p.OffloadThresholdSeconds })},
		{byPut("offloadDeletionLagMs"), policyPath{}, "how long the bookies keep their copy after that",
			field(func(p *policies) **int64 { return &p.OffloadDeletionLag })},
	}
}

func storedOnlyPolicies() []policyRow {
	return []policyRow{
		{byPost("persistence"), byPost("persistence"), noQuorums,
			field(func(p *policies) **policy.Persistence { return &p.Persistence })},
		{byPost("persistence/bookieAffinity"), policyPath{}, noQuorums,
			field(func(p *policies) *map[string]*string { return &p.BookieAffinity })},
		{byPost("antiAffinity"), policyPath{}, noEffect + "bundles are placed by load alone",
			antiAffinity()},
		{byCall("dispatcherPauseOnAckStatePersistent"), byCall("dispatcherPauseOnAckStatePersistent"),
			noEffect + "dispatch does not wait for cursors",
			field(func(p *policies) *bool { return &p.PauseOnAckState })},
		{byPost("allowedTopicPropertyKeysForMetrics"), policyPath{}, noEffect + "properties do not become labels",
			field(func(p *policies) *[]string { return &p.MetricProperties })},
		{byPost("entryFilters"), byPost("entryFilters"), "never set: there are no entry filters",
			neverSet("entry filters")},
		{policyPath{}, byPut("shadowTopics"), "never set: there are no shadow topics",
			neverSet("shadow topics")},
	}
}

func thisCluster(sc policyScope) string { return sc.broker.ClusterName() }

func quotaKind(sc policyScope) string {
	return cmp.Or(sc.r.URL.Query().Get("backlogQuotaType"), policy.QuotaOfSize)
}

// namedDispatchRate falls back on the rate of all subscriptions when it is asked what applies.
func namedDispatchRate() policyField {
	f := entry(func(sc policyScope) string {
		return subscriptionOf(sc.r)
	}, func(p *policies) *map[string]*policy.DispatchRate { return &p.NamedDispatchRate })
	return policyField{parse: f.parse, get: func(sc policyScope, p *policies) any {
		if sc.r.URL.Query().Get("applied") == "true" {
			return cmp.Or(f.get(sc, p), ifSet(p.SubscriptionDispatchRate[thisCluster(sc)]))
		}
		return f.get(sc, p)
	}}
}

// antiAffinity is the body as it comes, with or without quotes.
func antiAffinity() policyField {
	return policyField{
		get: func(_ policyScope, p *policies) any { return rawText(p.AntiAffinity) },
		parse: func(_ policyScope, text []byte) (func(*policies), error) {
			return func(p *policies) { p.AntiAffinity = string(text) }, nil
		},
	}
}

// neverSet is a policy that would change what consumers get, so it is refused rather than kept without effect.
func neverSet(feature string) policyField {
	return policyField{
		get: func(policyScope, *policies) any { return nil },
		parse: func(_ policyScope, text []byte) (func(*policies), error) {
			if len(text) > 0 {
				return nil, fmt.Errorf("%w: %s are not supported", errBadValue, feature)
			}
			return func(*policies) {}, nil
		},
	}
}
