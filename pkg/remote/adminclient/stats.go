package adminclient

import (
	"context"
	"encoding/json"
	"net/http"
)

// TopicStats are the main figures of a topic, or the sums of its partitions. Times are in ms since 1970.
type TopicStats struct {
	MsgRateIn            float64                      `json:"msgRateIn"`
	MsgThroughputIn      float64                      `json:"msgThroughputIn"`
	MsgRateOut           float64                      `json:"msgRateOut"`
	MsgThroughputOut     float64                      `json:"msgThroughputOut"`
	StorageSize          int64                        `json:"storageSize"`
	BacklogSize          int64                        `json:"backlogSize"`
	OwnerBroker          string                       `json:"ownerBroker"`
	LastPublishTimeStamp int64                        `json:"lastPublishTimeStamp"`
	Publishers           []ClientStats                `json:"publishers"`
	Subscriptions        map[string]SubscriptionStats `json:"subscriptions"`
	Partitions           map[string]TopicStats        `json:"partitions"`

	// Whole is the broker's answer, with the fields that this type leaves out. Partitions have none.
	Whole json.RawMessage `json:"-"`
}

// Backlog is the sum of the subscriptions' backlogs.
func (t TopicStats) Backlog() (n int64) {
	for _, s := range t.Subscriptions {
		n += s.MsgBacklog
	}
	return n
}

// SubscriptionStats describe a subscription or a Kafka group. A Pulsar leaves BlockedOn and WhyIdle empty.
type SubscriptionStats struct {
	Type               string            `json:"type"`
	IsDurable          bool              `json:"isDurable"`
	MsgBacklog         int64             `json:"msgBacklog"` // in entries: a batch is one
	UnackedMessages    int64             `json:"unackedMessages"`
	MsgDelayed         int64             `json:"msgDelayed"`
	MsgRateOut         float64           `json:"msgRateOut"`
	LastAckedTimestamp int64             `json:"lastAckedTimestamp"`
	BlockedOn          string            `json:"blockedOn,omitempty"`
	WhyIdle            string            `json:"whyIdle,omitempty"`
	Consumers          []ClientStats     `json:"consumers"`
	Properties         map[string]string `json:"subscriptionProperties"`
	KafkaGroup         bool              `json:"kafkaGroup,omitempty"`
	ShareGroup         *ShareGroupStats  `json:"shareGroup,omitempty"` // nil unless it is that of one of Kafka's share groups
}

// ShareGroupStats are what only the subscription of a share group has. Its backlog counts records.
type ShareGroupStats struct {
	Rejected             int64  `json:"rejected"`
	Dropped              int64  `json:"dropped"`
	DeadLetters          int64  `json:"deadLetters"`
	DeadLettersWaiting   int64  `json:"deadLettersWaiting"`
	DeadLetterError      string `json:"deadLetterError,omitempty"`
	BytesBeyondRetention int64  `json:"bytesBeyondRetention"`
}

// IsKafkaGroup reports whether these are the offsets of a Kafka group, on which no route for subscriptions acts.
func (s SubscriptionStats) IsKafkaGroup() bool {
	return s.KafkaGroup || !s.IsDurable && s.Properties["protocol"] == "kafka" // consumers without a group have only the property
}

// ClientStats describe a producer or a consumer.
type ClientStats struct {
	ProducerName     string  `json:"producerName,omitempty"`
	ConsumerName     string  `json:"consumerName,omitempty"`
	Address          string  `json:"address"`
	ClientVersion    string  `json:"clientVersion"`
	ConnectedSince   string  `json:"connectedSince"`
	MsgRateIn        float64 `json:"msgRateIn,omitempty"`
	MsgRateOut       float64 `json:"msgRateOut"`
	UnackedMessages  int64   `json:"unackedMessages"`
	AvailablePermits int64   `json:"availablePermits"`
}

// Stats opens the topic if nobody has it open.
func (c *Client) Stats(ctx context.Context, t Topic) (stats TopicStats, err error) {
	path := TopicPath(t.Name) + "/stats"
	if t.Partitions > 0 {
		path = TopicPath(t.Name) + "/partitioned-stats"
	}
	if err := c.Do(ctx, http.MethodGet, path, nil, &stats.Whole); err != nil {
		return stats, err
	}
	err = decode(stats.Whole, &stats)
	return stats, err
}
