package policies

import (
	"math"
	"time"
)

// policy is how people write one of the broker's policies.
type policy struct {
	name, route string // route is the broker's name of it
	doc         string
	parts       []part
	defaults    string // the JSON that parts are filled into if no value is in force
	// off is the JSON that the single word "off" stands for, if any.
	off string
	// complete makes a value whole after some parts were given.
	complete func(v value, given map[string]bool)
	// loses says what is lost when one of the bounds of a value shrinks.
	loses  string
	bounds func(value) []float64
}

const (
	evict       = "consumer_backlog_eviction"
	partitioned = "partitioned"
)

func all() []policy {
	return append(append(storagePolicies(), limitPolicies()...), clientPolicies()...)
}

// bound is a number that is no limit unless it is positive, or unless the policy is inactive.
func bound(v value, field string, active bool) float64 {
	if n := v.number(field); n > 0 && active {
		return float64(n)
	}
	return math.Inf(1)
}

func onlyBound(v value) []float64 { return []float64{bound(v, "", true)} }

func storagePolicies() []policy {
	const minutes, mb = "retentionTimeInMinutes", "retentionSizeInMB"
	quota := func(name, route, doc string, limit part) policy {
		return policy{name: name, route: route, doc: doc, defaults: `{"limitSize":-1,"limitTime":-1,"policy":"producer_request_hold"}`,
			parts: []part{
				limit, choice("action", "policy", "hold", "producer_request_hold", "refuse", "producer_exception", "evict", evict),
			},
			complete: func(v value, _ map[string]bool) { delete(v, "limit") }, // the older name of limitSize
			loses:    "The oldest messages of larger or older backlogs are acknowledged, and their consumers never get them.",
			bounds:   func(v value) []float64 { return []float64{bound(v, limit.field, v["policy"] == evict)} }}
	}
	return []policy{
		{name: "retention", route: "retention", doc: "how long acknowledged messages are kept, and up to what size",
			parts: []part{
				duration("time", minutes, time.Minute).or("unlimited", -1).withZero(), size("size", mb, 1<<20).or("unlimited", -1).withZero(),
			},
			defaults: `{"` + minutes + `":0,"` + mb + `":0}`, off: `{"` + minutes + `":0,"` + mb + `":0}`,
			complete: func(v value, given map[string]bool) { // 0 in one of them would keep nothing
				for field, other := range map[string]string{minutes: mb, mb: minutes} {
					if !given[field] && v.number(other) == 0 {
						v[field] = int64(0)
					} else if !given[field] && v.number(field) == 0 {
						v[field] = int64(-1)
					}
				}
			},
			loses: "Acknowledged messages beyond the new limit are deleted.",
			bounds: func(v value) []float64 {
				if v.number(minutes) == 0 {
					return []float64{0, 0}
				}
				return []float64{bound(v, minutes, true), bound(v, mb, true)}
			}},
		{name: "message-ttl", route: "messageTTL", doc: "the age at which a message is acknowledged for all subscriptions",
			parts: []part{duration("", "", time.Second).or("off", 0)},
			loses: "Older messages are acknowledged for all subscriptions, whose consumers never get them.", bounds: onlyBound},
		quota("backlog-size", "backlogQuota", "the maximum size of a backlog, and what happens when it is exceeded",
			size("limit", "limitSize", 1).or("unlimited", -1)),
		quota("backlog-age", "backlogQuotaByAge", "the maximum age of a backlog, and what happens when it is exceeded",
			duration("limit", "limitTime", time.Second).or("unlimited", -1)),
		{name: "subscription-expiration", route: "subscriptionExpirationTime", doc: "when an unused subscription is deleted",
			parts: []part{duration("", "", time.Minute).or("off", 0)},
			loses: "Subscriptions that have had no consumer for that long are deleted with their backlogs.", bounds: onlyBound},
		inactiveTopics(),
		{name: "compaction-threshold", route: "compactionThreshold", doc: "after how many new bytes a topic is compacted again",
			parts: []part{size("", "", 1).or("off", 0)}},
		offload(),
	}
}

func offload() policy {
	orNever := func(p part) part { return p.or("never", -1).withZero().optional() }
	return policy{name: "offload", route: "offloadPolicies", defaults: `{}`,
		doc: "at which size or age ledgers are offloaded to an object store, and how long the bookies keep them after that",
		parts: []part{
			orNever(size("size", "managedLedgerOffloadThresholdInBytes", 1)),
			orNever(duration("age", "managedLedgerOffloadThresholdInSeconds", time.Second)),
			orNever(duration("lag", "managedLedgerOffloadDeletionLagInMillis", time.Millisecond)),
			freeText("store", "s3ManagedLedgerOffloadBucket", "NAME"),
		}}
}

func inactiveTopics() policy {
	const after, mode, caughtUp = "maxInactiveDurationSeconds", "inactiveTopicDeleteMode", "delete_when_subscriptions_caught_up"
	return policy{name: "inactive-topics", route: "inactiveTopicPolicies", doc: "whether and when an unused topic is deleted",
		parts: []part{toggle("delete", "deleteWhileInactive"), duration("after", after, time.Second),
			choice("when", mode, "no-subscriptions", "delete_when_no_subscriptions", "caught-up", caughtUp)},
		defaults: `{"deleteWhileInactive":true,"` + after + `":60,"` + mode + `":"delete_when_no_subscriptions"}`,
		loses:    "Topics that nobody has used for that long are deleted with their messages.",
		bounds: func(v value) []float64 {
			b := []float64{math.Inf(1), math.Inf(1)}
			if v["deleteWhileInactive"] == true {
				b[0] = float64(v.number(after))
				if v[mode] == caughtUp {
					b[1] = b[0]
				}
			}
			return b
		}}
}

func limitPolicies() []policy {
	dispatch := func(name, route, doc string) policy {
		return policy{name: name, route: route, doc: doc,
			defaults: `{"dispatchThrottlingRateInMsg":-1,"dispatchThrottlingRateInByte":-1,"ratePeriodInSecond":1}`,
			parts: []part{count("messages", "dispatchThrottlingRateInMsg").or("unlimited", -1),
				size("bytes", "dispatchThrottlingRateInByte", 1).or("unlimited", -1),
				duration("per", "ratePeriodInSecond", time.Second), toggle("beyond-publishing", "relativeToPublishRate").quiet()}}
	}
	most := func(name, route, doc string) policy {
		return policy{name: name, route: route, doc: doc, parts: []part{count("", "").or("unlimited", 0)}}
	}
	return []policy{
		{name: "publish-rate", route: "publishRate", doc: "messages and bytes a second into each topic or partition", defaults: `{}`,
			parts: []part{
				count("messages", "publishThrottlingRateInMsg").or("unlimited", -1),
				size("bytes", "publishThrottlingRateInByte", 1).or("unlimited", -1),
			}},
		dispatch("dispatch-rate", "dispatchRate", "messages and bytes a second out of each topic or partition"),
		dispatch("subscription-dispatch-rate", "subscriptionDispatchRate", "messages and bytes a second to each subscription"),
		dispatch("replicator-dispatch-rate", "replicatorDispatchRate", "messages and bytes a second to each other cluster"),
		{name: "subscribe-rate", route: "subscribeRate", doc: "how often one consumer may subscribe",
			defaults: `{"ratePeriodInSecond":30}`,
			parts: []part{
				count("times", "subscribeThrottlingRatePerConsumer").or("unlimited", -1), duration("per", "ratePeriodInSecond", time.Second),
			}},
		most("max-topics", "maxTopicsPerNamespace", "the maximum number of persistent topics in a namespace, counting each partition"),
		most("max-producers", "maxProducersPerTopic", "the maximum number of producers on a topic"),
		most("max-consumers", "maxConsumersPerTopic", "the maximum number of consumers on a topic"),
		most("max-consumers-per-subscription", "maxConsumersPerSubscription", "the maximum number of consumers on a subscription"),
		most("max-subscriptions", "maxSubscriptionsPerTopic", "the maximum number of subscriptions on a topic"),
		most("max-unacked-per-consumer", "maxUnackedMessagesPerConsumer", "the maximum number of unacknowledged messages per consumer"),
		most("max-unacked-per-subscription", "maxUnackedMessagesPerSubscription",
			"the maximum number of unacknowledged messages per subscription"),
		{
			name: "max-message-size", route: "maxMessageSize", doc: "the largest message or batch of a topic",
			parts: []part{size("", "", 1).or("off", 0)},
		},
	}
}

func clientPolicies() []policy {
	onOff := func(name, route, doc string) policy {
		return policy{name: name, route: route, doc: doc, parts: []part{toggle("", "")}}
	}
	strategies := []string{
		"ALWAYS_COMPATIBLE", "ALWAYS_INCOMPATIBLE", "BACKWARD", "BACKWARD_TRANSITIVE", "FORWARD", "FORWARD_TRANSITIVE",
		"FULL", "FULL_TRANSITIVE",
	}
	return []policy{
		onOff("deduplication", "deduplication", "whether resent messages are stored only once"),
		{name: "deduplication-snapshot-interval", route: "deduplicationSnapshotInterval",
			doc:   "the time between two snapshots of sequence ids",
			parts: []part{duration("", "", time.Second).or("off", 0)}},
		{name: "delayed-delivery", route: "delayedDelivery",
			doc: "whether delayed delivery is on, its precision, and the longest delay", defaults: `{"active":true}`,
			parts: []part{
				toggle("active", "active"), duration("tick", "tickTime", time.Millisecond),
				duration("max", "maxDeliveryDelayInMillis", time.Millisecond).or("unlimited", 0),
			}},
		{name: "auto-topic-creation", route: "autoTopicCreation", doc: "whether clients create topics, and with how many partitions",
			defaults: `{"allowAutoTopicCreation":true}`,
			parts:    []part{toggle("allow", "allowAutoTopicCreation"), count("partitions", "defaultNumPartitions").or("none", 0)},
			complete: func(v value, given map[string]bool) {
				if v.number("defaultNumPartitions") > 0 && (given["defaultNumPartitions"] || v["topicType"] == partitioned) {
					v["topicType"] = partitioned
					return
				}
				v["topicType"] = "non-partitioned"
				delete(v, "defaultNumPartitions")
			}},
		{name: "auto-subscription-creation", route: "autoSubscriptionCreation",
			doc: "whether clients create durable subscriptions", defaults: `{}`,
			parts: []part{toggle("allow", "allowAutoSubscriptionCreation")}},
		{name: "subscription-types", route: "subscriptionTypesEnabled", doc: "the types that consumers may subscribe with",
			parts: []part{words("Exclusive", "Shared", "Failover", "Key_Shared").many()}},
		{
			name: "subscription-auth-mode", route: "subscriptionAuthMode",
			doc: "with prefix, a subscription's name must begin with the role", parts: []part{words("None", "Prefix")},
		},
		onOff("encryption-required", "encryptionRequired", "whether producers must encrypt"),
		{
			name: "schema-compatibility", route: "schemaCompatibilityStrategy", doc: "how a schema may change",
			parts: []part{words(strategies...)},
		},
		onOff("schema-auto-update", "isAllowAutoUpdateSchema", "whether clients may add schemas"),
		onOff("schema-validation", "schemaValidationEnforced", "whether producers need a schema where the topic has one"),
	}
}
