package sharing

import (
	"context"
	"errors"
	"fmt"
	"time"

	"geminga/pkg/broker"
	"geminga/pkg/broker/kafkaadmin"
	"geminga/pkg/broker/serving"
	"geminga/pkg/frontend/kafka/coordinator"
	"geminga/pkg/frontend/kafka/group"
	"geminga/pkg/frontend/kafka/groupconfig"
	"geminga/pkg/kafkalog/kafkareaders"
	"geminga/pkg/kafkalog/offsetlog"
	"geminga/pkg/messaging/naming"
	"geminga/pkg/messaging/refusal"
	"geminga/pkg/security/authz"
	"geminga/pkg/storage/metastore"
	"geminga/pkg/topics/sharepartition"
	"geminga/pkg/topics/sharestate"
)

// Env is what the service needs from its front end.
type Env struct {
	Core      *broker.Core
	Groups    *coordinator.Coordinator
	Owners    Owners
	ReadAhead *offsetlog.AheadBudget
	// AllShare reports that every live broker can open a topic that a share group has used.
	AllShare func() bool
	// AllKnowDeadLetters reports that every live broker can also open one in which records wait for a dead-letter topic.
	AllKnowDeadLetters func() bool
	// TopicName translates what a client calls a topic, and KafkaName is its reverse.
	TopicName func(string) (naming.TopicName, error)
	KafkaName func(naming.TopicName) string
}

// Owners reaches the owner of a partition, whichever broker that is. It checks no permission.
type Owners interface {
	// ShareProgress returns nil if the group has not begun there.
	ShareProgress(ctx context.Context, partition naming.TopicName, groupID string) (*sharepartition.Progress, error)
	MoveShare(ctx context.Context, partition naming.TopicName, groupID string, offset int64) error
	DeleteShare(ctx context.Context, partition naming.TopicName, groupID string) error
	// WriteDeadLetters calls here if this broker is the owner.
	WriteDeadLetters(ctx context.Context, partition naming.TopicName, batch []byte, local func() error) error
	// ReserveMember asks all other brokers, and combines the answers. After an error, it has those of the brokers that gave one.
	ReserveMember(ctx context.Context, r kafkaadmin.Reservation) (kafkaadmin.MemberState, error)
}

// Service is the part of one broker. Its methods block, and may be called from any goroutine.
type Service struct {
	Env
	Configs  *groupconfig.Store
	sessions sessions
	reserved reservations
}

// New returns a service that ends with its broker.
func New(env Env) *Service {
	return &Service{Env: env, Configs: groupconfig.NewStore(env.Core.Lifecycle.Context, env.Core.Metadata)}
}

// ReadsCommitted implements serving.ShareGroups.
func (s *Service) ReadsCommitted(ctx context.Context, groupID string) (bool, error) {
	settings, err := s.Configs.Fresh(ctx, groupID)
	return settings.Committed, err
}

// Client is the connection of a request. The context that comes with it ends when the connection does.
type Client interface {
	Caller() coordinator.Caller
	AsMember() group.Client
	AsFetcher() kafkareaders.Client
	// Open returns for each partition a source or an error. The client may consume those topics.
	Open(ctx context.Context, keys []Key) ([]Source, []error)
	// Topics looks up the names of topics on which the client needs a permission in a group.
	Topics(ctx context.Context, groupID string, need authz.Need, names []string) []Topic
	// ShownName returns what the client calls a topic, or false if it is not shown that the group has that.
	ShownName(groupID, fullName string) (string, bool)
	GroupOperations(ctx context.Context, groupID string) int32
	GroupCode(group.Code, error) int16
	PartitionCode(error) int16
	// Refused logs why a request is not served.
	Refused(reason error)
}

// Key names a partition.
type Key struct {
	TopicID   [16]byte
	Partition int32
}

// Source is a partition that this broker serves.
type Source interface {
	sharepartition.Source
	Loaded() *serving.Loaded
}

// Topic is one that a client has named. It has no partitions if it does not exist, or if none can have the name.
type Topic struct {
	group.Topic
	Code int16 // of Err
	Err  error
}

// Kafka's error codes.
const (
	codeUnknownTopic    = 3
	codeTimedOut        = 7
	codeInvalidRequest  = 42
	codePolicyViolation = 44
	codeNotHeld         = 121 // INVALID_RECORD_STATE
	codeNoSession       = 122
	codeSessionEpoch    = 123
	codeTooManySessions = 133
)

// patience bounds the wait for the metadata, or for a partition that is on its way to another broker.
const patience = 5 * time.Second

var errOlderBrokers = metastore.NewRetryable("share groups wait until all brokers run a build that has them, with kafkaListeners")

// codeOf returns the code for an error about a partition.
func codeOf(c Client, err error) int16 {
	switch {
	case errors.Is(err, sharestate.ErrNotHeld):
		return codeNotHeld
	case errors.Is(err, sharestate.ErrBadAck):
		return codeInvalidRequest
	case errors.Is(err, refusal.ErrNotAllowed):
		return codePolicyViolation
	}
	return c.PartitionCode(err)
}

func textOf(err error) *string {
	if err == nil {
		return nil
	}
	return new(fmt.Sprintf("%.1000s", err))
}

func orEmpty(s *string) string {
	if s == nil {
		return ""
	}
	return *s
}

func orNull(s string) *string {
	if s == "" {
		return nil
	}
	return &s
}
