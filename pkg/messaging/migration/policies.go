package migration

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
)

// policy is a row of policyTable. Values are JSON, and empty where a policy is not set.
type policy struct {
	field string // in a namespace's policies; empty: only topics have it
	// ofNamespace and ofTopic are the routes that set it, by POST unless they begin with "PUT ". One that ends in "?" takes the value
	// in the query.
	ofNamespace, ofTopic string
	byCluster            bool   // the field is a map by the cluster's name
	quota                string // the field is a map by this
	unset                string // what Pulsar shows for "not set"
	local                bool   // a topic has no global value

	// off is the value that keeps a policy from costing a message or stopping the replicators. Geminga has it until the move is finished.
	off string
	// limit, if set, returns more than 0 for a value that drops messages from backlogs or refuses producers. Pulsar then gets off too.
	limit func(value string) int64
	// byDefault is the value that a broker's settings stand for.
	byDefault func(settings) string
	// lacks says what Geminga does not have. Such a policy is reported, and not copied.
	lacks string
}

const (
	quotaOff   = `{"limitSize":-1,"limitTime":-1,"policy":"producer_request_hold"}`
	noQuorums  = "the Raft groups of the bookies decide where replicas are"
	noOffload  = "there is no tiered storage"
	strategyOf = "PUT schemaCompatibilityStrategy"
)

// policyTable has retention before the quotas, which must fit into it.
var policyTable = []policy{
	{field: "retention_policies", ofNamespace: "retention", ofTopic: "retention", off: retention(-1, -1), byDefault: func(s settings) string {
		return retention(s.number("defaultRetentionTimeInMinutes"), s.number("defaultRetentionSizeInMB"))
	}},
	{field: "backlog_quota_map", quota: "destination_storage", ofNamespace: "backlogQuota", ofTopic: "backlogQuota",
		off: quotaOff, limit: numberIn("limitSize"), byDefault: func(s settings) string {
			if gb, _ := strconv.ParseFloat(s.text("backlogQuotaDefaultLimitGB"), 64); gb > 0 {
				return defaultQuota(s, int64(gb*(1<<30)), -1)
			}
			return defaultQuota(s, s.number("backlogQuotaDefaultLimitBytes"), -1)
		}},
	{field: "backlog_quota_map", quota: "message_age", ofNamespace: "backlogQuota", ofTopic: "backlogQuota", off: quotaOff, limit: numberIn("limitTime"),
		byDefault: func(s settings) string { return defaultQuota(s, -1, s.number("backlogQuotaDefaultLimitSecond")) }},
	{field: "message_ttl_in_seconds", ofNamespace: "messageTTL", ofTopic: "messageTTL?", off: "0", limit: number, byDefault: count("ttlDurationDefaultInSeconds")},
	{field: "subscription_expiration_time_minutes", ofNamespace: "subscriptionExpirationTime", ofTopic: "subscriptionExpirationTime?",
		off: "0", limit: number, byDefault: count("subscriptionExpirationTimeMinutes")},
	{field: "inactive_topic_policies", ofNamespace: "inactiveTopicPolicies", ofTopic: "inactiveTopicPolicies", off: inactive(nil), byDefault: inactive},
	{field: "publishMaxMessageRate", byCluster: true, ofNamespace: "publishRate", ofTopic: "publishRate",
		off: `{"publishThrottlingRateInMsg":-1,"publishThrottlingRateInByte":-1}`},
	{field: "max_topics_per_namespace", ofNamespace: "maxTopicsPerNamespace", off: "0"},
	{field: "max_subscriptions_per_topic", ofNamespace: "maxSubscriptionsPerTopic", ofTopic: "maxSubscriptionsPerTopic", off: "0"},
	{ofTopic: "maxMessageSize", off: "0"},

	{field: "compaction_threshold", ofNamespace: "PUT compactionThreshold", ofTopic: "compactionThreshold"},
	{field: "topicDispatchRate", byCluster: true, ofNamespace: "dispatchRate", ofTopic: "dispatchRate"},
	{field: "subscriptionDispatchRate", byCluster: true, ofNamespace: "subscriptionDispatchRate", ofTopic: "subscriptionDispatchRate"},
	{field: "replicatorDispatchRate", byCluster: true, ofNamespace: "replicatorDispatchRate", ofTopic: "replicatorDispatchRate"},
	{field: "clusterSubscribeRate", byCluster: true, ofNamespace: "subscribeRate", ofTopic: "subscribeRate"},
	{field: "max_producers_per_topic", ofNamespace: "maxProducersPerTopic", ofTopic: "maxProducers"},
	{field: "max_consumers_per_topic", ofNamespace: "maxConsumersPerTopic", ofTopic: "maxConsumers"},
	{field: "max_consumers_per_subscription", ofNamespace: "maxConsumersPerSubscription", ofTopic: "maxConsumersPerSubscription"},
	{field: "max_unacked_messages_per_consumer", ofNamespace: "maxUnackedMessagesPerConsumer", ofTopic: "maxUnackedMessagesOnConsumer"},
	{field: "max_unacked_messages_per_subscription", ofNamespace: "maxUnackedMessagesPerSubscription", ofTopic: "maxUnackedMessagesOnSubscription"},
	{field: "deduplicationEnabled", ofNamespace: "deduplication", ofTopic: "deduplicationEnabled", byDefault: flag("brokerDeduplicationEnabled")},
	{field: "deduplicationSnapshotIntervalSeconds", ofNamespace: "deduplicationSnapshotInterval", ofTopic: "deduplicationSnapshotInterval"},
	{field: "delayed_delivery_policies", ofNamespace: "delayedDelivery", ofTopic: "delayedDelivery"},
	{field: "autoTopicCreationOverride", ofNamespace: "autoTopicCreation", byDefault: autoTopicCreation},
	{field: "autoSubscriptionCreationOverride", ofNamespace: "autoSubscriptionCreation", ofTopic: "autoSubscriptionCreation", byDefault: func(s settings) string {
		return fmt.Sprintf(`{"allowAutoSubscriptionCreation":%t}`, s.on("allowAutoSubscriptionCreation"))
	}},
	{field: "subscription_types_enabled", ofNamespace: "subscriptionTypesEnabled", ofTopic: "subscriptionTypesEnabled"},
	{field: "encryption_required", ofNamespace: "encryptionRequired", unset: "false"},
	{field: "subscription_auth_mode", ofNamespace: "subscriptionAuthMode", unset: `"None"`},
	{field: "schema_compatibility_strategy", ofNamespace: strategyOf, ofTopic: strategyOf, unset: `"UNDEFINED"`, local: true,
		byDefault: func(s settings) string { return strconv.Quote(s.text("schemaCompatibilityStrategy")) }},
	{field: "schema_auto_update_compatibility_strategy", ofNamespace: "PUT schemaAutoUpdateCompatibilityStrategy"},
	{field: "is_allow_auto_update_schema", ofNamespace: "isAllowAutoUpdateSchema", byDefault: flag("isAllowAutoUpdateSchemaEnabled")},
	{field: "schema_validation_enforced", ofNamespace: "schemaValidationEnforced", ofTopic: "schemaValidationEnforced", unset: "false", local: true,
		byDefault: flag("isSchemaValidationEnforced")},

	{field: "persistence", ofNamespace: "persistence", ofTopic: "persistence", lacks: noQuorums},
	{field: "offload_policies", ofNamespace: "offloadPolicies", ofTopic: "offloadPolicies", lacks: noOffload},
	{field: "offload_threshold", ofNamespace: "offloadThreshold", unset: "-1", lacks: noOffload},
	{field: "offload_threshold_in_seconds", ofNamespace: "offloadThresholdInSeconds", unset: "-1", lacks: noOffload},
	{field: "offload_deletion_lag_ms", ofNamespace: "offloadDeletionLagMs", lacks: noOffload},
	{field: "resource_group_name", ofNamespace: "resourcegroup", lacks: "there are no resource groups"},
	{field: "entryFilters", ofNamespace: "entryFilters", ofTopic: "entryFilters", lacks: "there are no entry filters, so consumers get every message"},
	{ofTopic: "shadowTopics", local: true, lacks: "there are no shadow topics"},
}

func retention(minutes, mb int64) string {
	if minutes == 0 || mb == 0 { // either keeps nothing
		minutes, mb = 0, 0
	}
	return fmt.Sprintf(`{"retentionTimeInMinutes":%d,"retentionSizeInMB":%d}`, max(minutes, -1), max(mb, -1))
}

func defaultQuota(s settings, size, seconds int64) string {
	if size <= 0 && seconds <= 0 {
		return quotaOff
	}
	return fmt.Sprintf(`{"limitSize":%d,"limitTime":%d,"policy":%q}`, size, seconds, s.text("backlogQuotaDefaultRetentionPolicy"))
}

func inactive(s settings) string {
	const format = `{"deleteWhileInactive":%t,"inactiveTopicDeleteMode":%q,"maxInactiveDurationSeconds":%d}`
	if !s.on("brokerDeleteInactiveTopicsEnabled") {
		return fmt.Sprintf(format, false, "delete_when_no_subscriptions", 60)
	}
	return fmt.Sprintf(format, true, s.text("brokerDeleteInactiveTopicsMode"),
		cmp.Or(max(0, s.number("brokerDeleteInactiveTopicsMaxInactiveDurationSeconds")), s.number("brokerDeleteInactiveTopicsFrequencySeconds")))
}

func autoTopicCreation(s settings) string {
	if s.on("allowAutoTopicCreation") && s.text("allowAutoTopicCreationType") == "partitioned" {
		return fmt.Sprintf(`{"allowAutoTopicCreation":true,"topicType":"partitioned","defaultNumPartitions":%d}`, s.number("defaultNumPartitions"))
	}
	return fmt.Sprintf(`{"allowAutoTopicCreation":%t,"topicType":"non-partitioned"}`, s.on("allowAutoTopicCreation"))
}

func count(name string) func(settings) string {
	return func(s settings) string { return strconv.FormatInt(max(0, s.number(name)), 10) }
}

func flag(name string) func(settings) string {
	return func(s settings) string { return strconv.FormatBool(s.on(name)) }
}

func number(value string) int64 {
	n, _ := strconv.ParseInt(value, 10, 64)
	return n
}

func numberIn(field string) func(string) int64 {
	return func(value string) int64 { return number(member(value, field)) }
}

// member returns a value of a JSON object.
func member(object, name string) string {
	var members map[string]json.RawMessage
	_ = json.Unmarshal([]byte(object), &members) // what is no object has no members
	return compact(string(members[name]))
}

// compact is empty for each way to say "nothing".
func compact(value string) string {
	var b bytes.Buffer
	if json.Compact(&b, []byte(value)) != nil || slices.Contains([]string{"null", "{}", "[]", `""`}, b.String()) {
		return ""
	}
	return b.String()
}

func (p *policy) name() string {
	return strings.TrimSuffix(strings.TrimPrefix(cmp.Or(p.ofNamespace, p.ofTopic), "PUT "), "?")
}

// in returns the policy's value among those of a namespace.
func (p *policy) in(policies map[string]json.RawMessage, cluster string) string {
	value := compact(string(policies[p.field]))
	switch {
	case p.byCluster:
		return member(value, cluster)
	case p.quota != "":
		return member(value, p.quota)
	case value == p.unset:
		return ""
	}
	return value
}

// place is where a policy is set.
type place struct {
	Method    string `json:"method,omitempty"`
	Path      string `json:"path"`                // with its query
	Parameter string `json:"parameter,omitempty"` // of the query, if the value is not in the body
}

func (p *policy) at(scope, route string, global bool) place {
	at := place{Method: http.MethodPost}
	if rest, ok := strings.CutPrefix(route, "PUT "); ok {
		at.Method, route = http.MethodPut, rest
	}
	if rest, ok := strings.CutSuffix(route, "?"); ok {
		at.Parameter, route = rest, rest
	}
	if at.Path = scope + "/" + route; p.quota != "" {
		at.Path = withQuery(at.Path, "backlogQuotaType", p.quota)
	}
	if global {
		at.Path = withQuery(at.Path, "isGlobal", "true")
	}
	return at
}

func withQuery(path, name, value string) string {
	separator := "?"
	if strings.Contains(path, "?") {
		separator = "&"
	}
	return path + separator + name + "=" + url.QueryEscape(value)
}

// set removes the policy if the value is empty.
func (c *cluster) set(ctx context.Context, at place, value string) error {
	switch {
	case value == "":
		return c.send(ctx, http.MethodDelete, at.Path, nil)
	case at.Parameter != "":
		return c.send(ctx, at.Method, withQuery(at.Path, at.Parameter, value), nil)
	}
	return c.send(ctx, at.Method, at.Path, json.RawMessage(value))
}

// topicPolicy reads what a topic sets. A route that this version of Pulsar lacks sets nothing.
func (c *cluster) topicPolicy(ctx context.Context, p *policy, at place) (string, error) {
	var text string
	path := at.Path
	if p.quota != "" {
		path = strings.Replace(path, "/backlogQuota?", "/backlogQuotaMap?", 1)
	}
	err := unless(http.StatusMethodNotAllowed, unless(http.StatusNotFound, c.get(ctx, path, &text)))
	switch value := compact(text); {
	case p.quota != "":
		return member(value, p.quota), err
	case value == p.unset:
		return "", err
	default:
		return value, err
	}
}

// value is a policy as Pulsar has it, apart from the job's own changes.
type value struct {
	*policy
	at      place
	json    string // empty: it is not set at this level
	inForce string // of a namespace also by Pulsar's settings
	global  bool
}

// override changes a policy until restore is called with the record.
func (j *Job) override(ctx context.Context, c *cluster, r record, value string) error {
	r.Kind, r.On = kindPolicy, c.title
	if err := j.journal.note(ctx, r); err != nil {
		return err
	}
	return c.set(ctx, r.Place, value)
}

// overridden returns the record of override.
func (j *Job) overridden(c *cluster, namespace string, at place) (record, bool) {
	return j.journal.find(record{Kind: kindPolicy, On: c.title, Owner: namespace, Place: at})
}

func (j *Job) restore(ctx context.Context, c *cluster, r record) error {
	if err := unless(http.StatusNotFound, c.set(ctx, r.Place, r.Value)); err != nil {
		return err
	}
	return j.journal.remove(ctx, r)
}

// lift switches off what would cost Pulsar's backlogs a message. The replicator begins with all that retention keeps as its backlog,
// and the subscriptions that consumers have left are the way back.
func (j *Job) lift(ctx context.Context, namespace string, values []value) error {
	for _, v := range values {
		if v.limit == nil || v.limit(v.inForce) <= 0 {
			continue
		}
		r := record{Owner: namespace, Place: v.at, Value: v.json}
		if v.global { // that is other clusters' too, so a local value covers it
			local := strings.TrimRight(strings.TrimSuffix(v.at.Path, "isGlobal=true"), "?&")
			if slices.ContainsFunc(values, func(o value) bool { return o.at.Path == local }) {
				continue
			}
			r.Place.Path, r.Value = local, ""
		}
		if err := j.override(ctx, j.pulsar, r, v.off); err != nil {
			return err
		}
	}
	return nil
}

// forGeminga is what a namespace must set there to behave as on Pulsar; empty: nothing.
func (j *Job) forGeminga(v value) string {
	if v.json == "" && v.byDefault != nil && v.inForce == v.byDefault(j.geminga.settings) {
		return ""
	}
	return v.inForce
}
