package policy

import (
	"slices"
	"sync"
	"time"
)

// All returns the descriptors of all policies, in the order in which they are shown. The caller must not change them.
//
// Retention comes before the backlog quotas, because a quota must fit into it when the migration copies them.
func All() []Descriptor { return table() }

//nolint:gochecknoglobals // a table that is only read
var table = sync.OnceValue(func() []Descriptor {
	return slices.Concat(
		inGroup(GroupStorage, storagePolicies()),
		inGroup(GroupOffload, offloadPolicies()),
		inGroup(GroupLimits, slices.Concat(ratePolicies(), limitPolicies())),
		inGroup(GroupClients, slices.Concat(clientPolicies(), schemaPolicies())),
		replicationPolicies(),
		storedOnlyPolicies(),
	)
})

func inGroup(g Group, rows []Descriptor) []Descriptor {
	for i := range rows {
		rows[i].Group = g
	}
	return rows
}

// A Description may begin with one of these.
const (
	// NoEffect marks what is only kept and shown. Its routes answer with a warning.
	NoEffect = "no effect: "
	// NeverSet is followed by a feature that Geminga lacks. Such a policy has no Field.
	NeverSet = "never set: there are no "
	// WithAuthorization marks what has an effect only if authorization is enabled.
	WithAuthorization = "for [authorization](../operating/authorization.md): "
)

func storagePolicies() []Descriptor {
	const evicts = "With eviction, the oldest messages beyond the quota are acknowledged, and their consumers never get them."
	action := choice("Beyond it", Option{"hold", HoldProducers}, Option{"refuse", RefuseProducers}, Option{"evict", EvictBacklog}).
		in("action", "policy")
	return []Descriptor{
		{
			Field:     func(p *Policies) any { return &p.Retention },
			Namespace: post("retention"), Topic: post("retention"),
			Description: "how long and how much is kept that no subscription needs",
			Help:        "how long acknowledged messages are kept, and up to what size",
			Title:       "Retention", Command: "retention",
			Parts: []Part{
				duration("Minutes", time.Minute).in("time", "retentionTimeInMinutes").or("unlimited", -1).withZero().initially(0).
					hint("-1: no limit. 0 in both: keep nothing."),
				size("MiB", 1<<20).in("size", "retentionSizeInMB").or("unlimited", -1).withZero().initially(0),
			},
			Loses: "Acknowledged messages beyond the new limit are deleted.",
		},
		{
			Field:     func(p *Policies) any { return &p.MessageTTL },
			Namespace: post("messageTTL"), Topic: post("messageTTL").from(FromQuery),
			Description: "seconds after which a message is acknowledged for all subscriptions",
			Help:        "the age at which a message is acknowledged for all subscriptions",
			Title:       "Message TTL", Command: "message-ttl",
			Parts: []Part{duration("Seconds", time.Second).or("off", 0)},
			Loses: "Older messages are acknowledged for all subscriptions, whose consumers never get them.",
		},
		{
			Field: func(p *Policies) any { return &p.BacklogQuotas }, Key: QuotaOfSize,
			Namespace: post("backlogQuota"), Topic: post("backlogQuota"),
			Description: "the largest backlog, and what happens beyond",
			Help:        "the maximum size of a backlog, and what happens when it is exceeded",
			Title:       "Backlog quota by size", Command: "backlog-size",
			Parts: []Part{size("Bytes", 1).in("limit", "limitSize").or("unlimited", -1).initially(0), action},
			Loses: evicts,
		},
		{
			Field: func(p *Policies) any { return &p.BacklogQuotas }, Key: QuotaOfAge,
			Namespace: post("backlogQuota"), Topic: post("backlogQuota"),
			Description: "the oldest backlog, and what happens beyond",
			Help:        "the maximum age of a backlog, and what happens when it is exceeded",
			Title:       "Backlog quota by age", Command: "backlog-age",
			Parts: []Part{duration("Seconds", time.Second).in("limit", "limitTime").or("unlimited", -1).initially(0), action},
			Loses: evicts,
		},
		{
			Field:     func(p *Policies) any { return &p.SubscriptionExpiration },
			Namespace: post("subscriptionExpirationTime"), Topic: post("subscriptionExpirationTime").from(FromQuery),
			Description: "minutes after which an unused subscription is deleted",
			Help:        "when an unused subscription is deleted",
			Title:       "Subscription expiry", Command: "subscription-expiration",
			Parts: []Part{duration("Minutes", time.Minute).or("off", 0)},
			Loses: "Subscriptions that have had no consumer for that long are deleted with their backlogs.",
		},
		{
			Field:     func(p *Policies) any { return &p.InactiveTopics },
			Namespace: post("inactiveTopicPolicies"), Topic: post("inactiveTopicPolicies"),
			Description: "whether and when an unused topic is deleted",
			Title:       "Inactive topics", Command: "inactive-topics",
			Parts: []Part{
				toggle("Delete inactive topics").in("delete", "deleteWhileInactive"),
				duration("After seconds", time.Second).in("after", "maxInactiveDurationSeconds").initially(60),
				choice("When", Option{"no-subscriptions", WithoutSubscriptions}, Option{"caught-up", CaughtUp}).
					in("when", "inactiveTopicDeleteMode"),
			},
			Loses: "Topics that nobody has used for that long are deleted with their messages, once their retention is over.",
		},
		{
			Field:     func(p *Policies) any { return &p.CompactionThreshold },
			Namespace: put("compactionThreshold"), Topic: post("compactionThreshold"),
			Description: "bytes after which a topic is compacted again",
			Help:        "after how many new bytes a topic is compacted again",
			Title:       "Compaction", Command: "compaction-threshold",
			Parts: []Part{size("New bytes", 1).or("off", 0)},
		},
	}
}

func offloadPolicies() []Descriptor {
	orNever := func(p Part) Part { return p.or("never", -1).withZero().optional() }
	return []Descriptor{
		{
			Field:     func(p *Policies) any { return &p.Offload },
			Namespace: post("offloadPolicies"), Topic: post("offloadPolicies"),
			Description: "thresholds, lag, and which of the brokers' object stores; no credentials",
			Help:        "at which size or age ledgers are offloaded to an object store, and how long the bookies keep them after that",
			Title:       "Offloading", Command: "offload",
			Parts: []Part{
				orNever(size("Beyond bytes", 1).in("size", OffloadThresholdBytes)),
				orNever(duration("After seconds", time.Second).in("age", OffloadThresholdSeconds)),
				orNever(duration("Milliseconds until the bookies’ copy goes", time.Millisecond).in("lag", OffloadDeletionLag)).
					initially(14_400_000),
				{Type: TypeText, Name: "store", Key: "s3ManagedLedgerOffloadBucket"},
			},
		},
		{
			Field:       func(p *Policies) any { return &p.OffloadThreshold },
			Namespace:   put("offloadThreshold").or(-1),
			Description: "ledgers beyond so many bytes go to the object store",
			Title:       "Offloading by size, older form",
			Parts:       []Part{orNever(size("Bytes", 1))},
		},
		{
			Field:       func(p *Policies) any { return &p.OffloadThresholdSeconds },
			Namespace:   put("offloadThresholdInSeconds").or(-1),
			Description: "ledgers that have been closed for so long go there",
			Title:       "Offloading by age, older form",
			Parts:       []Part{orNever(duration("Seconds", time.Second))},
		},
		{
			Field:       func(p *Policies) any { return &p.OffloadDeletionLag },
			Namespace:   put("offloadDeletionLagMs"),
			Description: "how long the bookies keep their copy after that",
			Title:       "Lag of offloading, older form",
			Parts:       []Part{orNever(duration("Milliseconds", time.Millisecond))},
		},
	}
}

func ratePolicies() []Descriptor {
	period := duration("Period in seconds", time.Second).in("per", "ratePeriodInSecond").initially(1)
	dispatch := []Part{
		count("Messages").in("messages", "dispatchThrottlingRateInMsg").or("unlimited", -1),
		size("Bytes", 1).in("bytes", "dispatchThrottlingRateInByte").or("unlimited", -1),
		period,
		toggle("On top of what is being published").in("beyond-publishing", "relativeToPublishRate").optional(),
	}
	return []Descriptor{
		{
			Field: func(p *Policies) any { return &p.PublishRate }, Key: ByCluster,
			Namespace: post("publishRate").or(NoContent{}), Topic: post("publishRate").or(NoContent{}),
			Description: "messages and bytes a second into each topic or partition",
			Title:       "Publish rate", Command: "publish-rate",
			Parts: []Part{
				count("Messages a second").in("messages", "publishThrottlingRateInMsg").or("unlimited", -1),
				size("Bytes a second", 1).in("bytes", "publishThrottlingRateInByte").or("unlimited", -1),
			},
		},
		{
			Field: func(p *Policies) any { return &p.DispatchRate }, Key: ByCluster,
			Namespace: post("dispatchRate"), Topic: post("dispatchRate"),
			Description: "messages and bytes a period out of each topic or partition",
			Help:        "messages and bytes a second out of each topic or partition",
			Title:       "Dispatch rate", Command: "dispatch-rate",
			Parts: dispatch,
		},
		{
			Field: func(p *Policies) any { return &p.SubscriptionDispatchRate }, Key: ByCluster,
			Namespace: post("subscriptionDispatchRate"), Topic: post("subscriptionDispatchRate"),
			Description: "messages and bytes a period to each subscription",
			Help:        "messages and bytes a second to each subscription",
			Title:       "Dispatch rate of a subscription", Command: "subscription-dispatch-rate",
			Parts: dispatch,
		},
		{
			Field: func(p *Policies) any { return &p.NamedDispatchRate }, Key: BySubscription,
			Topic:       post("{subscription}/dispatchRate"),
			Description: "messages and bytes a period to one subscription",
		},
		{
			Field: func(p *Policies) any { return &p.ReplicatorDispatchRate }, Key: ByCluster,
			Namespace: post("replicatorDispatchRate"), Topic: post("replicatorDispatchRate"),
			Description: "messages and bytes a period to each other cluster",
			Help:        "messages and bytes a second to each other cluster",
			Title:       "Rate to another cluster", Command: "replicator-dispatch-rate",
			Parts: dispatch,
		},
		{
			Field: func(p *Policies) any { return &p.SubscribeRate }, Key: ByCluster,
			Namespace: post("subscribeRate"), Topic: post("subscribeRate"),
			Description: "how often in a period one consumer may subscribe",
			Help:        "how often one consumer may subscribe",
			Title:       "Subscribe rate", Command: "subscribe-rate",
			Parts: []Part{count("Times").in("times", "subscribeThrottlingRatePerConsumer").or("unlimited", -1), period},
		},
	}
}

func limitPolicies() []Descriptor {
	atMost := []Part{count("At most").or("unlimited", 0)}
	return []Descriptor{
		{
			Field:       func(p *Policies) any { return &p.MaxTopics },
			Namespace:   post("maxTopicsPerNamespace").or(0),
			Description: "the maximum number of persistent topics in a namespace, counting each partition",
			Title:       "Topics", Command: "max-topics",
			Parts: atMost,
		},
		{
			Field:     func(p *Policies) any { return &p.MaxProducers },
			Namespace: post("maxProducersPerTopic"), Topic: post("maxProducers"),
			Description: "the maximum number of producers on a topic",
			Title:       "Producers", Command: "max-producers",
			Parts: atMost,
		},
		{
			Field:     func(p *Policies) any { return &p.MaxConsumers },
			Namespace: post("maxConsumersPerTopic"), Topic: post("maxConsumers"),
			Description: "the maximum number of consumers on a topic",
			Title:       "Consumers", Command: "max-consumers",
			Parts: atMost,
		},
		{
			Field:     func(p *Policies) any { return &p.MaxConsumersPerSubscription },
			Namespace: post("maxConsumersPerSubscription"), Topic: post("maxConsumersPerSubscription").or(NoContent{}),
			Description: "the maximum number of consumers on a subscription",
			Title:       "Consumers of a subscription", Command: "max-consumers-per-subscription",
			Parts: atMost,
		},
		{
			Field:     func(p *Policies) any { return &p.MaxSubscriptions },
			Namespace: post("maxSubscriptionsPerTopic"), Topic: post("maxSubscriptionsPerTopic").or(NoContent{}),
			Description: "the maximum number of subscriptions on a topic",
			Title:       "Subscriptions", Command: "max-subscriptions",
			Parts: atMost,
		},
		{
			Field:     func(p *Policies) any { return &p.MaxUnackedPerConsumer },
			Namespace: post("maxUnackedMessagesPerConsumer"), Topic: post("maxUnackedMessagesOnConsumer"),
			Description: "the maximum number of unacknowledged messages per consumer",
			Title:       "Unacknowledged, by consumer", Command: "max-unacked-per-consumer",
			Parts: atMost,
		},
		{
			Field:     func(p *Policies) any { return &p.MaxUnackedPerSubscription },
			Namespace: post("maxUnackedMessagesPerSubscription"), Topic: post("maxUnackedMessagesOnSubscription"),
			Description: "the maximum number of unacknowledged messages per subscription",
			Title:       "Unacknowledged, by subscription", Command: "max-unacked-per-subscription",
			Parts: atMost,
		},
		{
			Field:       func(p *Policies) any { return &p.MaxMessageSize },
			Topic:       post("maxMessageSize").or(NoContent{}),
			Description: "most bytes of a message or batch, with its metadata",
			Help:        "the largest message or batch of a topic",
			Title:       "Message size", Command: "max-message-size",
			Parts: []Part{size("Bytes", 1).or("off", 0).hint("0: no limit.")},
		},
	}
}

func clientPolicies() []Descriptor {
	return []Descriptor{
		{
			Field:     func(p *Policies) any { return &p.Deduplication },
			Namespace: post("deduplication"), Topic: post("deduplicationEnabled"),
			Description: "whether resent messages are stored only once",
			Title:       "Deduplication", Command: "deduplication",
			Parts: []Part{toggle("On")},
		},
		{
			Field:     func(p *Policies) any { return &p.DeduplicationInterval },
			Namespace: post("deduplicationSnapshotInterval"), Topic: post("deduplicationSnapshotInterval"),
			Description: "seconds between two snapshots of sequence ids",
			Help:        "the time between two snapshots of sequence ids",
			Title:       "Deduplication snapshots", Command: "deduplication-snapshot-interval",
			Parts: []Part{duration("Seconds", time.Second).or("off", 0).initially(120)},
		},
		{
			Field:     func(p *Policies) any { return &p.DelayedDelivery },
			Namespace: post("delayedDelivery"), Topic: post("delayedDelivery"),
			Description: "whether delayed delivery is on, its precision, and the longest delay",
			Title:       "Delayed delivery", Command: "delayed-delivery",
			Parts: []Part{
				toggle("On").in("active", "active").initially(true),
				duration("Precision in milliseconds", time.Millisecond).in("tick", "tickTime").initially(1000),
				duration("Longest delay in milliseconds", time.Millisecond).in("max", "maxDeliveryDelayInMillis").or("unlimited", 0),
			},
		},
		{
			Field:       func(p *Policies) any { return &p.AutoTopicCreation },
			Namespace:   post("autoTopicCreation"),
			Description: "whether clients create topics, and with how many partitions",
			Title:       "Automatic topics", Command: "auto-topic-creation",
			Parts: []Part{
				toggle("Clients create topics").in("allow", "allowAutoTopicCreation").initially(true),
				count("Partitions").in("partitions", "defaultNumPartitions").or("none", 0).hint("0: not partitioned."),
			},
		},
		{
			Field:     func(p *Policies) any { return &p.AutoSubscriptionCreation },
			Namespace: post("autoSubscriptionCreation"), Topic: post("autoSubscriptionCreation"),
			Description: "whether clients create durable subscriptions",
			Title:       "Automatic subscriptions", Command: "auto-subscription-creation",
			Parts: []Part{toggle("On").in("allow", "allowAutoSubscriptionCreation")},
		},
		{
			Field:       func(p *Policies) any { return &p.SubscriptionTypes },
			Namespace:   post("subscriptionTypesEnabled").or([]string{}),
			Topic:       post("subscriptionTypesEnabled").or([]string{}),
			Description: "the types that consumers may subscribe with",
			Title:       "Subscription types", Command: "subscription-types",
			Parts: []Part{{Type: TypeSet, Label: "Types", Options: options(subscriptionTypeNames...)}},
		},
		{
			Field:       func(p *Policies) any { return &p.EncryptionRequired },
			Namespace:   post("encryptionRequired").or(false),
			Description: "whether producers must encrypt",
			Title:       "Encryption required", Command: "encryption-required",
			Parts: []Part{toggle("On")},
		},
		{
			Field:       func(p *Policies) any { return &p.SubscriptionAuthMode },
			Namespace:   post("subscriptionAuthMode").or("None"),
			Description: WithAuthorization + "with `Prefix`, a subscription's name must begin with the role",
			Help:        "with prefix, a subscription's name must begin with the role",
			Title:       "Subscription names", Command: "subscription-auth-mode",
			Parts: []Part{choice("Subscription names", options(subscriptionAuthModeNames...)...)},
		},
		{
			Field:     func(p *Policies) any { return &p.PreferredRacks },
			Namespace: post("preferredRacks"), NotInPulsar: true,
			Description: "the racks, separated by commas, whose brokers serve the topics for as long as one of them runs",
			Title:       "Preferred racks", Command: "preferred-racks",
			Parts: []Part{{Type: TypeText, Label: "Racks, separated by commas"}},
		},
	}
}

func schemaPolicies() []Descriptor {
	strategies := options(SchemaFull, SchemaFullTransitive, SchemaBackward, SchemaBackwardTransitive, SchemaForward,
		SchemaForwardTransitive, SchemaAlwaysCompatible, SchemaAlwaysIncompatible)
	olderForms := options("Full", "FullTransitive", "Backward", "BackwardTransitive", "Forward", "ForwardTransitive",
		"AlwaysCompatible", "AutoUpdateDisabled")
	return []Descriptor{
		{
			Field:       func(p *Policies) any { return &p.SchemaStrategy },
			Namespace:   put("schemaCompatibilityStrategy").or(SchemaUndefined),
			Topic:       put("schemaCompatibilityStrategy").neverGlobal(),
			Description: "how a schema may change",
			Title:       "Schema compatibility", Command: "schema-compatibility",
			Parts: []Part{choice("Schema compatibility", strategies...)},
		},
		{
			Field:       func(p *Policies) any { return &p.AutoUpdateStrategy },
			Namespace:   put("schemaAutoUpdateCompatibilityStrategy"),
			Description: "the older form of `schemaCompatibilityStrategy`",
			Title:       "Schema compatibility, older form",
			Parts:       []Part{choice("Schema compatibility, older form", olderForms...)},
		},
		{
			Field:       func(p *Policies) any { return &p.AutoUpdateSchema },
			Namespace:   post("isAllowAutoUpdateSchema").orApplied(),
			Description: "whether clients may add schemas",
			Title:       "Clients add schemas", Command: "schema-auto-update",
			Parts: []Part{toggle("On")},
		},
		{
			Field:     func(p *Policies) any { return &p.SchemaValidation },
			Namespace: post("schemaValidationEnforced").or(false), Topic: post("schemaValidationEnforced").or(false),
			Description: "whether producers need a schema where the topic has one",
			Title:       "Schema required", Command: "schema-validation",
			Parts: []Part{toggle("On")},
		},
	}
}

func replicationPolicies() []Descriptor {
	return []Descriptor{
		{
			Field:     func(p *Policies) any { return &p.Replication },
			Namespace: post("replication").orApplied().with200(), Topic: post("replication"),
			Description: "the clusters that have the messages, this one included",
		},
		{
			Field:       func(p *Policies) any { return &p.AllowedClusters },
			Namespace:   post("allowedClusters").or([]string{}).with200(),
			Description: "the clusters that may be among them",
		},
	}
}

// storedOnlyPolicies have no effect. Those that would change what consumers get have no field, and are refused instead.
func storedOnlyPolicies() []Descriptor {
	const noQuorums = NoEffect + "the Raft groups of the bookies decide where replicas are"
	pause := post("dispatcherPauseOnAckStatePersistent").from(FromCall).or(false)
	return []Descriptor{
		{
			Field:     func(p *Policies) any { return &p.Persistence },
			Namespace: post("persistence"), Topic: post("persistence"),
			Description: noQuorums,
		},
		{
			Field:       func(p *Policies) any { return &p.BookieAffinity },
			Namespace:   post("persistence/bookieAffinity"),
			Description: noQuorums,
		},
		{
			Field:       func(p *Policies) any { return &p.AntiAffinity },
			Namespace:   post("antiAffinity").from(FromText),
			Description: NoEffect + "bundles are placed by load alone",
		},
		{
			Field:     func(p *Policies) any { return &p.PauseOnAckState },
			Namespace: pause, Topic: pause,
			Description: NoEffect + "dispatch does not wait for cursors",
		},
		{
			Field:       func(p *Policies) any { return &p.MetricProperties },
			Namespace:   post("allowedTopicPropertyKeysForMetrics"),
			Description: NoEffect + "properties do not become labels",
		},
		{
			Namespace: post("entryFilters"), Topic: post("entryFilters"),
			Description: NeverSet + "entry filters",
		},
		{
			Topic:       put("shadowTopics"),
			Description: NeverSet + "shadow topics",
		},
	}
}
