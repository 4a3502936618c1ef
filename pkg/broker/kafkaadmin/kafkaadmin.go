package kafkaadmin

import (
	"context"
	"errors"
	"net/http"

	"geminga/pkg/broker/ownership"
	"geminga/pkg/messaging/naming"
	"geminga/pkg/security/auth"
	"geminga/pkg/security/authz"
)

// Errors in the request.
var (
	ErrOff        = errors.New("the listener for Kafka's protocol is off: set kafkaListeners on every broker")
	ErrNoGroup    = errors.New("no such Kafka group")
	ErrGroupInUse = errors.New("the Kafka group is in use")
	ErrInvalid    = errors.New("invalid request")
)

// Service is the part of one broker.
type Service struct {
	Groups Groups
	Topics Topics
	Shares Shares
	// ServeRelay serves the link on which a broker in another rack asks what its consumers get. It returns when the link ends.
	ServeRelay func(w http.ResponseWriter, r *http.Request, broker auth.Identity)
	// Locate finds the coordinator of a group.
	Locate func(ctx context.Context, groupID string) (ownership.Location, error)
}

// Groups are those that one broker coordinates. The methods check the permissions that Kafka's requests need. For a group that is
// coordinated elsewhere they return a retryable error.
type Groups interface {
	// List returns the groups that the caller may use.
	List(ctx context.Context, who auth.Identity) ([]Summary, error)
	// Check returns nil if the caller meets a need on the group.
	Check(ctx context.Context, who auth.Identity, need authz.Need, groupID string) error
	// Describe returns a group, or ErrNoGroup.
	Describe(ctx context.Context, who auth.Identity, groupID string) (Group, error)
	// Commit stores all offsets or none. It creates a missing group, and refuses one that has members. A share
	// group is moved in each partition by itself.
	Commit(ctx context.Context, who auth.Identity, groupID string, offsets Offsets) error
	// Delete removes a group without members. Given topics, it removes only the offsets in those to which no member subscribes.
	Delete(ctx context.Context, who auth.Identity, groupID string, topics []string) error
}

// Summary is a group in a list.
type Summary struct {
	ID           string `json:"id"`
	State        string `json:"state"`        // in Kafka's words, such as Stable or Empty
	Type         string `json:"type"`         // classic, consumer or share
	ProtocolType string `json:"protocolType"` // consumer, connect, or empty if it has only offsets
	MemberCount  int    `json:"memberCount"`
	// Owners are the roles that may use it where no ACL decides.
	Owners []string `json:"owners,omitempty"`
}

// Group is one with its members and its committed offsets.
type Group struct {
	Summary
	Assignor string   `json:"assignor"`
	Members  []Member `json:"members"`
	Offsets  Offsets  `json:"offsets,omitempty"`
	Lags     Offsets  `json:"lags,omitempty"` // of a share group, which may have finished records after its offset
}

// Member is a client in a group.
type Member struct {
	ID         string           `json:"id"`
	InstanceID string           `json:"instanceId,omitempty"`
	ClientID   string           `json:"clientId"`
	Host       string           `json:"host"`
	Partitions map[string][]int `json:"partitions"` // by topic
}

// Offsets are by topic and partition.
type Offsets map[string]map[int]int64

// Set adds or replaces one.
func (o Offsets) Set(topic string, partition int, offset int64) {
	if o[topic] == nil {
		o[topic] = map[int]int64{}
	}
	o[topic][partition] = offset
}

// Topics are served by any broker. The methods check no permission.
type Topics interface {
	// Create makes a topic as a Kafka client would. With 0 partitions it has the default number, which is returned.
	Create(ctx context.Context, name naming.TopicName, partitions int, configs map[string]string) (int, error)
	// Configs returns those in force.
	Configs(ctx context.Context, name naming.TopicName) (TopicConfigs, error)
	// ChangeConfigs stores all changes or none. A config whose new value is nil goes back to its default.
	ChangeConfigs(ctx context.Context, name naming.TopicName, changes map[string]*string) error
}

// TopicConfigs are all that a topic has, sorted.
type TopicConfigs struct {
	KafkaTopic bool     `json:"kafkaTopic"` // its keys go to the partitions that Kafka's Java producer chooses
	Configs    []Config `json:"configs"`
}

// Config is one of a topic.
type Config struct {
	Name  string `json:"name"`
	Value string `json:"value"`
	Own   bool   `json:"own"` // the topic sets it
}
