package pulsarmove

import (
	"cmp"
	"strconv"
)

// quotaType is one of the two kinds of backlog quota.
type quotaType string

const (
	sizeQuota quotaType = "destination_storage"
	ageQuota  quotaType = "message_age"
)

// policy is a row of policyTable.
type policy struct {
	field                string // in a namespace's policies; empty: only topics have it
	ofNamespace, ofTopic route
	byCluster            bool        // the field is a map by the cluster's name
	quota                quotaType   // the field is a map by this
	shownUnset           policyValue // what Pulsar shows for "not set"
	local                bool        // a topic has no global value

	// off is the value that keeps a policy from costing a message or stopping the replicators. Geminga has it until the move is
	// finished.
	off policyValue
	// limits, if set, reports a value that drops messages from backlogs or refuses producers. Pulsar then gets off too.
	limits func(policyValue) bool
	// byDefault is the value that a broker's settings stand for.
	byDefault func(settings) policyValue
	// lacks says what Geminga does not have. Such a policy is reported, and not copied.
	lacks string
}

const (
	noQuorums = "the Raft groups of the bookies decide where replicas are"
	noOffload = "Geminga has object stores of its own, so set its policy offload after the move"
)

// The fields of the rows that the job looks up.
const (
	retentionField        = "retention_policies"
	strategyField         = "schema_compatibility_strategy"
	maxSubscriptionsField = "max_subscriptions_per_topic"
	maxConsumersField     = "max_consumers_per_topic"
	typesField            = "subscription_types_enabled"
)

// policyTable has retention before the quotas, which must fit into it.
var policyTable = []policy{
	{field: retentionField, ofNamespace: post("retention"), ofTopic: post("retention"),
		off: valueOf(retention{-1, -1}), byDefault: defaultRetention},
	{field: "backlog_quota_map", quota: sizeQuota, ofNamespace: post("backlogQuota"), ofTopic: post("backlogQuota"),
		off: noQuota(), limits: func(v policyValue) bool { return decoded[quota](v).Bytes > 0 }, byDefault: defaultSizeQuota},
	{field: "backlog_quota_map", quota: ageQuota, ofNamespace: post("backlogQuota"), ofTopic: post("backlogQuota"),
		off: noQuota(), limits: func(v policyValue) bool { return decoded[quota](v).Seconds > 0 }, byDefault: defaultAgeQuota},
	{field: "message_ttl_in_seconds", ofNamespace: post("messageTTL"), ofTopic: byQuery("messageTTL"),
		off: valueOf(0), limits: isPositive, byDefault: count("ttlDurationDefaultInSeconds")},
	{field: "subscription_expiration_time_minutes",
		ofNamespace: post("subscriptionExpirationTime"), ofTopic: byQuery("subscriptionExpirationTime"),
		off: valueOf(0), limits: isPositive, byDefault: count("subscriptionExpirationTimeMinutes")},
	{field: "inactive_topic_policies", ofNamespace: post("inactiveTopicPolicies"), ofTopic: post("inactiveTopicPolicies"),
		off: defaultInactiveTopics(nil), byDefault: defaultInactiveTopics},
	{field: "publishMaxMessageRate", byCluster: true, ofNamespace: post("publishRate"), ofTopic: post("publishRate"),
		off: valueOf(publishRate{-1, -1})},
	{field: "max_topics_per_namespace", ofNamespace: post("maxTopicsPerNamespace"), off: valueOf(0)},
	{field: maxSubscriptionsField, ofNamespace: post("maxSubscriptionsPerTopic"), ofTopic: post("maxSubscriptionsPerTopic"),
		off: valueOf(0)},
	{ofTopic: post("maxMessageSize"), off: valueOf(0)},

	{field: "compaction_threshold", ofNamespace: put("compactionThreshold"), ofTopic: post("compactionThreshold")},
	{field: "topicDispatchRate", byCluster: true, ofNamespace: post("dispatchRate"), ofTopic: post("dispatchRate")},
	{field: "subscriptionDispatchRate", byCluster: true,
		ofNamespace: post("subscriptionDispatchRate"), ofTopic: post("subscriptionDispatchRate")},
	{field: "replicatorDispatchRate", byCluster: true, ofNamespace: post("replicatorDispatchRate"),
		ofTopic: post("replicatorDispatchRate")},
	{field: "clusterSubscribeRate", byCluster: true, ofNamespace: post("subscribeRate"), ofTopic: post("subscribeRate")},
	{field: "max_producers_per_topic", ofNamespace: post("maxProducersPerTopic"), ofTopic: post("maxProducers")},
	{field: maxConsumersField, ofNamespace: post("maxConsumersPerTopic"), ofTopic: post("maxConsumers")},
	{field: "max_consumers_per_subscription", ofNamespace: post("maxConsumersPerSubscription"),
		ofTopic: post("maxConsumersPerSubscription")},
	{field: "max_unacked_messages_per_consumer",
		ofNamespace: post("maxUnackedMessagesPerConsumer"), ofTopic: post("maxUnackedMessagesOnConsumer")},
	{field: "max_unacked_messages_per_subscription",
		ofNamespace: post("maxUnackedMessagesPerSubscription"), ofTopic: post("maxUnackedMessagesOnSubscription")},
	{field: "deduplicationEnabled", ofNamespace: post("deduplication"), ofTopic: post("deduplicationEnabled"),
		byDefault: flag("brokerDeduplicationEnabled")},
	{field: "deduplicationSnapshotIntervalSeconds",
		ofNamespace: post("deduplicationSnapshotInterval"), ofTopic: post("deduplicationSnapshotInterval")},
	{field: "delayed_delivery_policies", ofNamespace: post("delayedDelivery"), ofTopic: post("delayedDelivery"),
		byDefault: defaultDelayedDelivery},
	{field: "autoTopicCreationOverride", ofNamespace: post("autoTopicCreation"), byDefault: defaultTopicCreation},
	{field: "autoSubscriptionCreationOverride", ofNamespace: post("autoSubscriptionCreation"),
		ofTopic: post("autoSubscriptionCreation"),
		byDefault: func(s settings) policyValue {
			return valueOf(subscriptionCreation{s.on("allowAutoSubscriptionCreation")})
		}},
	{field: typesField, ofNamespace: post("subscriptionTypesEnabled"), ofTopic: post("subscriptionTypesEnabled")},
	{field: "encryption_required", ofNamespace: post("encryptionRequired"), shownUnset: valueOf(false)},
	{field: "subscription_auth_mode", ofNamespace: post("subscriptionAuthMode"), shownUnset: valueOf("None")},
	{field: strategyField, ofNamespace: put("schemaCompatibilityStrategy"), ofTopic: put("schemaCompatibilityStrategy"),
		shownUnset: valueOf("UNDEFINED"), local: true,
		byDefault: func(s settings) policyValue { return valueOf(s.text("schemaCompatibilityStrategy")) }},
	{field: "schema_auto_update_compatibility_strategy", ofNamespace: put("schemaAutoUpdateCompatibilityStrategy")},
	{field: "is_allow_auto_update_schema", ofNamespace: post("isAllowAutoUpdateSchema"),
		byDefault: flag("isAllowAutoUpdateSchemaEnabled")},
	{field: "schema_validation_enforced", ofNamespace: post("schemaValidationEnforced"), ofTopic: post("schemaValidationEnforced"),
		shownUnset: valueOf(false), local: true, byDefault: flag("isSchemaValidationEnforced")},

	{field: "persistence", ofNamespace: post("persistence"), ofTopic: post("persistence"), lacks: noQuorums},
	{field: "offload_policies", ofNamespace: post("offloadPolicies"), ofTopic: post("offloadPolicies"), lacks: noOffload},
	{field: "offload_threshold", ofNamespace: post("offloadThreshold"), shownUnset: valueOf(-1), lacks: noOffload},
	{field: "offload_threshold_in_seconds", ofNamespace: post("offloadThresholdInSeconds"), shownUnset: valueOf(-1),
		lacks: noOffload},
	{field: "offload_deletion_lag_ms", ofNamespace: post("offloadDeletionLagMs"), lacks: noOffload},
	{field: "resource_group_name", ofNamespace: post("resourcegroup"), lacks: "there are no resource groups"},
	{field: "entryFilters", ofNamespace: post("entryFilters"), ofTopic: post("entryFilters"),
		lacks: "there are no entry filters, so consumers get every message"},
	{ofTopic: post("shadowTopics"), local: true, lacks: "there are no shadow topics"},
}

// policyOf returns the first row with a field; nil if there is none.
func policyOf(field string) *policy {
	for i := range policyTable {
		if policyTable[i].field == field {
			return &policyTable[i]
		}
	}
	return nil
}

// The values of policies that are objects, as Pulsar writes them.
type (
	retention struct {
		Minutes   int64 `json:"retentionTimeInMinutes"`
		Megabytes int64 `json:"retentionSizeInMB"`
	}
	quota struct {
		Bytes   int64  `json:"limitSize"`
		Seconds int64  `json:"limitTime"`
		Action  string `json:"policy"`
	}
	inactiveTopics struct {
		Delete  bool   `json:"deleteWhileInactive"`
		Mode    string `json:"inactiveTopicDeleteMode"`
		Seconds int64  `json:"maxInactiveDurationSeconds"`
	}
	publishRate struct {
		Messages int64 `json:"publishThrottlingRateInMsg"`
		Bytes    int64 `json:"publishThrottlingRateInByte"`
	}
	delayedDelivery struct {
		Active         bool  `json:"active"`
		TickMillis     int64 `json:"tickTime"`
		MaxDelayMillis int64 `json:"maxDeliveryDelayInMillis"`
	}
	topicCreation struct {
		Allow      bool   `json:"allowAutoTopicCreation"`
		Type       string `json:"topicType"`
		Partitions int64  `json:"defaultNumPartitions,omitempty"`
	}
	subscriptionCreation struct {
		Allow bool `json:"allowAutoSubscriptionCreation"`
	}
)

func (r retention) keepsAnything() bool { return r.Minutes != 0 && r.Megabytes != 0 }

func defaultRetention(s settings) policyValue {
	r := retention{max(s.number("defaultRetentionTimeInMinutes"), -1), max(s.number("defaultRetentionSizeInMB"), -1)}
	if !r.keepsAnything() {
		r = retention{}
	}
	return valueOf(r)
}

func noQuota() policyValue { return valueOf(quota{-1, -1, "producer_request_hold"}) }

func defaultSizeQuota(s settings) policyValue {
	bytes := s.number("backlogQuotaDefaultLimitBytes")
	if gigabytes, _ := strconv.ParseFloat(s.text("backlogQuotaDefaultLimitGB"), 64); gigabytes > 0 {
		bytes = int64(gigabytes * (1 << 30))
	}
	return defaultQuota(s, bytes, -1)
}

func defaultAgeQuota(s settings) policyValue {
	return defaultQuota(s, -1, s.number("backlogQuotaDefaultLimitSecond"))
}

func defaultQuota(s settings, bytes, seconds int64) policyValue {
	if bytes <= 0 && seconds <= 0 {
		return noQuota()
	}
	return valueOf(quota{bytes, seconds, s.text("backlogQuotaDefaultRetentionPolicy")})
}

func defaultInactiveTopics(s settings) policyValue {
	if !s.on("brokerDeleteInactiveTopicsEnabled") {
		return valueOf(inactiveTopics{false, "delete_when_no_subscriptions", 60})
	}
	seconds := max(0, s.number("brokerDeleteInactiveTopicsMaxInactiveDurationSeconds"))
	seconds = cmp.Or(seconds, s.number("brokerDeleteInactiveTopicsFrequencySeconds"))
	return valueOf(inactiveTopics{true, s.text("brokerDeleteInactiveTopicsMode"), seconds})
}

// defaultDelayedDelivery matters for old messages: where it is not active, they are delivered before their time.
func defaultDelayedDelivery(s settings) policyValue {
	return valueOf(delayedDelivery{s.text("delayedDeliveryEnabled") != "false", 1000,
		max(0, s.number("delayedDeliveryMaxDelayInMillis"))})
}

func defaultTopicCreation(s settings) policyValue {
	if s.on("allowAutoTopicCreation") && s.text("allowAutoTopicCreationType") == "partitioned" {
		return valueOf(topicCreation{true, "partitioned", s.number("defaultNumPartitions")})
	}
	return valueOf(topicCreation{Allow: s.on("allowAutoTopicCreation"), Type: "non-partitioned"})
}

func count(name string) func(settings) policyValue {
	return func(s settings) policyValue { return valueOf(max(0, s.number(name))) }
}

func flag(name string) func(settings) policyValue {
	return func(s settings) policyValue { return valueOf(s.on(name)) }
}

func isPositive(v policyValue) bool { return decoded[int64](v) > 0 }
