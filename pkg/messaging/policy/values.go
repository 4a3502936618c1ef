package policy

import (
	"bytes"
	"cmp"
	"encoding/json"
	"math"
	"strings"
	"time"
)

// Retention keeps what no subscription needs. -1 is no limit; 0 in both keeps nothing.
type Retention struct {
	Minutes int32 `json:"retentionTimeInMinutes"`
	MB      int64 `json:"retentionSizeInMB"`
}

// UnmarshalJSON refuses a value with nothing but unknown names: a slip in them would mean 0, and delete messages.
func (r *Retention) UnmarshalJSON(text []byte) error {
	type plain Retention
	d := json.NewDecoder(bytes.NewReader(text))
	d.DisallowUnknownFields()
	if err := d.Decode((*plain)(r)); err != nil && *r == (Retention{}) {
		return err
	}
	return json.Unmarshal(text, (*plain)(r))
}

// Time is Minutes; negative: no limit.
func (r *Retention) Time() time.Duration { return Duration(int64(r.Minutes), time.Minute) }

// Bytes is MB; negative: no limit.
func (r *Retention) Bytes() int64 { return min(r.MB, math.MaxInt64>>20) << 20 }

// Duration is n units, and at most a century: administrators write the largest number for "never".
func Duration(n int64, unit time.Duration) time.Duration {
	const century = 100 * 365 * 24 * time.Hour
	return min(time.Duration(n), century/unit) * unit
}

// The kinds of backlog quotas, and what they do when they are reached.
const (
	QuotaOfSize = "destination_storage"
	QuotaOfAge  = "message_age"

	HoldProducers   = "producer_request_hold"
	RefuseProducers = "producer_exception"
	EvictBacklog    = "consumer_backlog_eviction"
)

// BacklogQuota bounds a backlog by Bytes or by Seconds, as its kind says. Negative: no limit.
type BacklogQuota struct {
	OldBytes int64  `json:"limit"` // Bytes under the name that older clients know
	Bytes    int64  `json:"limitSize"`
	Seconds  int32  `json:"limitTime"`
	Action   string `json:"policy"`
}

// UnmarshalJSON takes the size under either name.
func (q *BacklogQuota) UnmarshalJSON(text []byte) error {
	type plain BacklogQuota
	err := json.Unmarshal(text, (*plain)(q))
	q.Bytes = cmp.Or(q.Bytes, q.OldBytes)
	q.OldBytes = q.Bytes
	return err
}

// Which topics count as inactive.
const (
	WithoutSubscriptions = "delete_when_no_subscriptions"
	CaughtUp             = "delete_when_subscriptions_caught_up"
)

// InactiveTopics says whether and when topics that nobody uses are deleted.
type InactiveTopics struct {
	Mode    string `json:"inactiveTopicDeleteMode,omitempty"`
	Seconds int32  `json:"maxInactiveDurationSeconds"`
	Delete  bool   `json:"deleteWhileInactive"`
}

// PublishRate is per second; 0 or less is no limit.
type PublishRate struct {
	Messages int64 `json:"publishThrottlingRateInMsg"`
	Bytes    int64 `json:"publishThrottlingRateInByte"`
}

// UnmarshalJSON writes no limit as -1.
func (r *PublishRate) UnmarshalJSON(text []byte) error {
	type plain PublishRate
	err := json.Unmarshal(text, (*plain)(r))
	r.Messages, r.Bytes = cmp.Or(r.Messages, -1), cmp.Or(r.Bytes, -1)
	return err
}

// DispatchRate is per period, or per second without one; 0 or less is no limit.
type DispatchRate struct {
	Messages int64 `json:"dispatchThrottlingRateInMsg"`
	Bytes    int64 `json:"dispatchThrottlingRateInByte"`
	Relative bool  `json:"relativeToPublishRate"` // on top of what is being published
	Seconds  int32 `json:"ratePeriodInSecond"`
}

// SubscribeRate is how often one consumer may subscribe in a period; 0 or less is no limit.
type SubscribeRate struct {
	Times   int32 `json:"subscribeThrottlingRatePerConsumer"`
	Seconds int32 `json:"ratePeriodInSecond"`
}

// UnmarshalJSON has Pulsar's defaults for what is left out.
func (r *SubscribeRate) UnmarshalJSON(text []byte) error {
	type plain SubscribeRate
	*r = SubscribeRate{Times: -1, Seconds: 30}
	return json.Unmarshal(text, (*plain)(r))
}

// DelayedDelivery says whether messages wait for their time. A TickMillis of 0 leaves the broker's.
type DelayedDelivery struct {
	TickMillis int64 `json:"tickTime"`
	Active     bool  `json:"active"`
	MaxMillis  int64 `json:"maxDeliveryDelayInMillis"`
}

// How topics are created for clients.
const (
	Partitioned    = "partitioned"
	NonPartitioned = "non-partitioned"
)

// AutoTopicCreation says whether a topic is created when a client names it.
type AutoTopicCreation struct {
	Allow      bool   `json:"allowAutoTopicCreation"`
	Type       string `json:"topicType,omitempty"`
	Partitions *int32 `json:"defaultNumPartitions,omitempty"`
}

// AutoSubscriptionCreation says whether a durable subscription is created when a consumer names it.
type AutoSubscriptionCreation struct {
	Allow bool `json:"allowAutoSubscriptionCreation"`
}

// Persistence are BookKeeper's quorums. Here the Raft groups decide how many replicas there are.
type Persistence struct {
	Ensemble       int32   `json:"bookkeeperEnsemble"`
	WriteQuorum    int32   `json:"bookkeeperWriteQuorum"`
	AckQuorum      int32   `json:"bookkeeperAckQuorum"`
	MarkDeleteRate float64 `json:"managedLedgerMaxMarkDeleteRate"`
}

// Permissions say what roles may do.
type Permissions struct {
	Roles         Map[[]string]      `json:"namespace_auth"`          // actions by role, on the level that has them
	Topics        Map[Map[[]string]] `json:"destination_auth"`        // the same by topic, as a namespace was created with
	Subscriptions Map[[]string]      `json:"subscription_auth_roles"` // roles by subscription
}

// Map is an object in JSON even when it is nil, as Java's clients need it.
type Map[V any] map[string]V

// MarshalJSON writes nil as {}.
func (m Map[V]) MarshalJSON() ([]byte, error) {
	if m == nil {
		return []byte("{}"), nil
	}
	return json.Marshal(map[string]V(m))
}

// ParseRacks returns the names in a list with commas, such as Policies.PreferredRacks.
func ParseRacks(list string) (racks []string) {
	for rack := range strings.SplitSeq(list, ",") {
		if rack = strings.TrimSpace(rack); rack != "" {
			racks = append(racks, rack)
		}
	}
	return racks
}
