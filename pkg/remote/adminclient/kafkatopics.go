package adminclient

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"

	"geminga/pkg/messaging/kafkaoffset"
	"geminga/pkg/messaging/naming"
)

// CreateKafkaTopic makes a topic as a Kafka client would, and returns it. Without partitions it gets the broker's default number.
func (c *Client) CreateKafkaTopic(ctx context.Context, t Topic, configs map[string]string) (Topic, error) {
	var made struct{ Partitions int }
	body := map[string]any{"partitions": t.Partitions, "configs": configs}
	err := c.Do(ctx, http.MethodPut, kafkaRoot+"/topics/"+topicSegments(t.Name), body, &made)
	return Topic{t.Name, made.Partitions}, err
}

// SetRetention sets that of a topic. -1 is no limit.
func (c *Client) SetRetention(ctx context.Context, name naming.TopicName, minutes, mebibytes int64) error {
	body := map[string]int64{"retentionTimeInMinutes": minutes, "retentionSizeInMB": mebibytes}
	return c.Do(ctx, http.MethodPost, TopicPath(name)+"/retention", body, nil)
}

// TopicConfigs are Kafka's configs of a topic.
type TopicConfigs struct {
	KafkaTopic bool          `json:"kafkaTopic"` // its keys go to the partitions that Kafka's Java producer chooses
	Configs    []TopicConfig `json:"configs"`
}

// TopicConfig is one with the value in force.
type TopicConfig struct {
	Name  string `json:"name"`
	Value string `json:"value"`
	Own   bool   `json:"own"` // the topic sets it
}

// TopicConfigs returns all, sorted.
func (c *Client) TopicConfigs(ctx context.Context, name naming.TopicName) (TopicConfigs, error) {
	return get[TopicConfigs](ctx, c, kafkaRoot+"/configs/"+topicSegments(name))
}

// ChangeTopicConfigs stores all changes or none. A config whose new value is nil goes back to its default.
func (c *Client) ChangeTopicConfigs(ctx context.Context, name naming.TopicName, changes map[string]*string) error {
	return c.Do(ctx, http.MethodPost, kafkaRoot+"/configs/"+topicSegments(name), changes, nil)
}

// OffsetRange is what Kafka's consumers can read of a partition.
type OffsetRange struct {
	Partition int   `json:"partition"`
	Start     int64 `json:"start"` // the first offset
	End       int64 `json:"end"`   // the offset that the next message will get
	// Gaps are the offsets that restores have left out.
	Gaps kafkaoffset.Gaps `json:"gaps,omitempty"`
}

// OffsetRanges returns that of each partition. A topic without partitions is partition 0.
func (c *Client) OffsetRanges(ctx context.Context, name naming.TopicName) ([]OffsetRange, error) {
	answer, err := get[struct{ Partitions []OffsetRange }](ctx, c, kafkaRoot+"/offsets/"+topicSegments(name))
	return answer.Partitions, err
}

// RawMessage is a stored message whose value no schema has decoded.
type RawMessage struct {
	StoredMessage
	Offset        *int64 `json:"offset,string"`
	EventTime     int64
	Producer      string
	Key           *RawData
	Value         RawData
	Properties    map[string]string
	Headers       json.RawMessage // all properties, if the map leaves something out
	SchemaVersion *int64
	Encrypted     bool

	ReplicatedFrom string
}

// RawData is a key or a value.
type RawData struct {
	Encoding, Data string
	Truncated      bool
	Error          string // why the entry cannot be read
}

// RawPage is some messages, the oldest first.
type RawPage struct {
	Messages []RawMessage
	Next     string
	End      bool // no more are stored now
}

// MessagesFromOffset returns the first page from an offset on, in each partition, or with the Next of a page the following one.
// It acknowledges nothing.
func (c *Client) MessagesFromOffset(ctx context.Context, name naming.TopicName, offset int64, next string) (RawPage, error) {
	const largestMessage = 64 << 20
	query := url.Values{"raw": {"true"}, "direction": {"forward"}, "limit": {"1000"},
		"maxValueBytes": {fmt.Sprint(largestMessage)}}
	if next == "" {
		query.Set("from", fmt.Sprint("offset:", offset))
	} else {
		query.Set("cursor", next)
	}
	return get[RawPage](ctx, c, ownRoot+"/messages/"+topicSegments(name)+"?"+query.Encode())
}
