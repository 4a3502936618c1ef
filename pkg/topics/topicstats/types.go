package topicstats

import (
	"time"

	"geminga/pkg/log/cursor"
	"geminga/pkg/log/managedledger"
	"geminga/pkg/observe/series"
)

// Topic are what the administrator sees of a topic, in Pulsar's names. Times are in ms since 1970. Fields without a name
// in JSON are for metrics.
type Topic struct {
	MsgRateIn                            float64 `json:"msgRateIn"`
	MsgThroughputIn                      float64 `json:"msgThroughputIn"`
	MsgRateOut                           float64 `json:"msgRateOut"`
	MsgThroughputOut                     float64 `json:"msgThroughputOut"`
	BytesInCounter                       int64   `json:"bytesInCounter"`
	MsgInCounter                         int64   `json:"msgInCounter"`
	BytesOutCounter                      int64   `json:"bytesOutCounter"`
	MsgOutCounter                        int64   `json:"msgOutCounter"`
	AverageMsgSize                       float64 `json:"averageMsgSize"`
	MsgChunkPublished                    bool    `json:"msgChunkPublished"`
	StorageSize                          int64   `json:"storageSize"`
	BacklogSize                          int64   `json:"backlogSize"`
	BacklogQuotaLimitSize                int64   `json:"backlogQuotaLimitSize"`          // -1: none
	BacklogQuotaLimitTime                int64   `json:"backlogQuotaLimitTime"`          // s; -1: none
	OldestBacklogMessageAgeSeconds       int64   `json:"oldestBacklogMessageAgeSeconds"` // -1: none, or not known
	OldestBacklogMessageSubscriptionName string  `json:"oldestBacklogMessageSubscriptionName,omitempty"`
	EarliestMsgPublishTimeInBacklogs     int64   `json:"earliestMsgPublishTimeInBacklogs"`
	PublishRateLimitedTimes              int64   `json:"publishRateLimitedTimes"`
	WaitingPublishers                    int     `json:"waitingPublishers"`
	TopicEpoch                           uint64  `json:"topicEpoch,omitempty"`
	DeduplicationStatus                  string  `json:"deduplicationStatus"`
	OwnerBroker                          string  `json:"ownerBroker,omitempty"`
	OwnerRack                            string  `json:"ownerRack,omitempty"`
	TopicCreationTimeStamp               int64   `json:"topicCreationTimeStamp"`
	LastPublishTimeStamp                 int64   `json:"lastPublishTimeStamp"`
	OngoingTxnCount                      int64   `json:"ongoingTxnCount"`
	AbortedTxnCount                      int64   `json:"abortedTxnCount"`
	CommittedTxnCount                    int64   `json:"committedTxnCount"`
	Index
	Offload
	unusedTopicStats

	// OldestTransaction holds back the topic's readers. It is Geminga's addition.
	OldestTransaction *BlockingTransaction `json:"oldestTransaction,omitempty"`

	Compaction    Compaction               `json:"compaction"`
	Publishers    []Publisher              `json:"publishers"`
	Subscriptions map[string]*Subscription `json:"subscriptions"`
	Replication   map[string]*Replicator   `json:"replication"` // by cluster

	Ledger          managedledger.Stats     `json:"-"`
	Activity        *managedledger.Activity `json:"-"` // nil: not persistent
	PublishLatency  series.Buckets          `json:"-"`
	MsgDelayed      int                     `json:"-"`
	ProducerCount   int                     `json:"-"`
	KafkaProducers  []string                `json:"-"` // the host and the client.id of each, if Options asks for them
	ConsumerCount   int                     `json:"-"`
	MsgBacklog      int64                   `json:"-"`
	EndOffset       int64                   `json:"-"` // without the gaps of restores; -1: it has no offsets
	EvictionsBySize int64                   `json:"-"`
	EvictionsByTime int64                   `json:"-"`

	GroupsSerial uint64 `json:"-"` // the Serial of Kafka's groups
}

// Index measure what subscriptions keep besides their mark-delete position.
type Index struct {
	NonContiguousDeletedMessagesRanges               int `json:"nonContiguousDeletedMessagesRanges"`
	NonContiguousDeletedMessagesRangesSerializedSize int `json:"nonContiguousDeletedMessagesRangesSerializedSize"`
	DelayedMessageIndexSizeInBytes                   int `json:"delayedMessageIndexSizeInBytes"`
}

// Offload says how much of StorageSize is in an object store. The last two fields are Geminga's additions.
type Offload struct {
	OffloadedStorageSize        int64  `json:"offloadedStorageSize"`
	LastOffloadLedgerID         int64  `json:"lastOffloadLedgerId"`
	LastOffloadSuccessTimeStamp int64  `json:"lastOffloadSuccessTimeStamp"`
	LastOffloadFailureTimeStamp int64  `json:"lastOffloadFailureTimeStamp"`
	StoreOnlySize               int64  `json:"storeOnlySize,omitempty"` // the part of it that the bookies no longer have
	OffloadError                string `json:"offloadError,omitempty"`  // why the last attempt has failed
}

// Publisher describe one producer.
type Publisher struct {
	AccessMode              string            `json:"accessMode"`
	ProducerID              uint64            `json:"producerId"`
	ProducerName            string            `json:"producerName"`
	MsgRateIn               float64           `json:"msgRateIn"`
	MsgThroughputIn         float64           `json:"msgThroughputIn"`
	AverageMsgSize          float64           `json:"averageMsgSize"`
	MsgInCounter            int64             `json:"msgInCounter"`
	BytesInCounter          int64             `json:"bytesInCounter"`
	ChunkedMessageRate      float64           `json:"chunkedMessageRate"`
	MsgDropRate             float64           `json:"msgDropRate"` // 0: a producer that is too fast is slowed down
	SupportsPartialProducer bool              `json:"supportsPartialProducer"`
	Address                 string            `json:"address"`
	ConnectedSince          string            `json:"connectedSince"`
	ClientVersion           string            `json:"clientVersion"`
	Metadata                map[string]string `json:"metadata"`

	Serial uint64 `json:"-"`
}

// Delivery are those that subscriptions and consumers both have.
type Delivery struct {
	MsgRateOut                    float64 `json:"msgRateOut"`
	MsgThroughputOut              float64 `json:"msgThroughputOut"`
	MsgRateRedeliver              float64 `json:"msgRateRedeliver"`
	MessageAckRate                float64 `json:"messageAckRate"`
	ChunkedMessageRate            float64 `json:"chunkedMessageRate"`
	BytesOutCounter               int64   `json:"bytesOutCounter"`
	MsgOutCounter                 int64   `json:"msgOutCounter"`
	UnackedMessages               int64   `json:"unackedMessages"`
	LastConsumedFlowTimestamp     int64   `json:"lastConsumedFlowTimestamp"`
	LastConsumedTimestamp         int64   `json:"lastConsumedTimestamp"`
	LastAckedTimestamp            int64   `json:"lastAckedTimestamp"`
	DrainingHashesCount           int     `json:"drainingHashesCount"`
	DrainingHashesClearedTotal    int64   `json:"drainingHashesClearedTotal"`
	DrainingHashesUnackedMessages int     `json:"drainingHashesUnackedMessages"`

	Serial      uint64 `json:"-"`
	Acked       int64  `json:"-"`
	Redelivered int64  `json:"-"`
}

// Subscription describe one subscription. BlockedOn and WhyIdle are Geminga's additions: why the backlog does not
// shrink, in a word and in a sentence.
type Subscription struct {
	Type               string `json:"type"`
	ActiveConsumerName string `json:"activeConsumerName,omitempty"`
	IsDurable          bool   `json:"isDurable"`
	Durable            bool   `json:"durable"`
	IsReplicated       bool   `json:"isReplicated"`
	Replicated         bool   `json:"replicated"`
	Delivery
	MsgBacklog                       int64   `json:"msgBacklog"`
	MsgBacklogNoDelayed              int64   `json:"msgBacklogNoDelayed"`
	BacklogSize                      int64   `json:"backlogSize"`
	EarliestMsgPublishTimeInBacklog  int64   `json:"earliestMsgPublishTimeInBacklog"`
	BlockedOn                        Reason  `json:"blockedOn,omitempty"`
	WhyIdle                          string  `json:"whyIdle,omitempty"`
	BlockedSubscriptionOnUnackedMsgs bool    `json:"blockedSubscriptionOnUnackedMsgs"`
	MsgInReplay                      int     `json:"msgInReplay"`
	MsgDelayed                       int     `json:"msgDelayed"`
	MsgRateExpired                   float64 `json:"msgRateExpired"`
	MsgExpired                       int64   `json:"msgExpired"`
	TotalMsgExpired                  int64   `json:"totalMsgExpired"`
	LastExpireTimestamp              int64   `json:"lastExpireTimestamp"`
	LastMarkDeleteAdvancedTimestamp  int64   `json:"lastMarkDeleteAdvancedTimestamp"`
	MsgDropRate                      float64 `json:"msgDropRate"`
	MsgDropCounter                   int64   `json:"msgDropCounter,omitempty"`
	KeySharedMode                    string  `json:"keySharedMode,omitempty"`
	AllowOutOfOrderDelivery          bool    `json:"allowOutOfOrderDelivery"`

	DispatchThrottledMsgEventsBySubscriptionLimit   int64 `json:"dispatchThrottledMsgEventsBySubscriptionLimit"`
	DispatchThrottledBytesEventsBySubscriptionLimit int64 `json:"dispatchThrottledBytesEventsBySubscriptionLimit"`
	DispatchThrottledMsgEventsByTopicLimit          int64 `json:"dispatchThrottledMsgEventsByTopicLimit"`
	DispatchThrottledBytesEventsByTopicLimit        int64 `json:"dispatchThrottledBytesEventsByTopicLimit"`
	Index
	unusedSubscriptionStats

	BlockedByTransaction *BlockingTransaction `json:"blockedByTransaction,omitempty"` // with ReasonTransaction
	ShareGroup           *ShareGroup          `json:"shareGroup,omitempty"`
	IsGroup              bool                 `json:"kafkaGroup,omitempty"` // see Topic.AddKafkaReaders

	Consumers              []Consumer        `json:"consumers"`
	SubscriptionProperties map[string]string `json:"subscriptionProperties"`

	Cursor        cursor.Activity `json:"-"`
	ConsumerCount int             `json:"-"`
	Members       GroupMembers    `json:"-"`
	Stalled       time.Duration   `json:"-"`
	BacklogAge    int64           `json:"-"` // s; -1: none, or not known

	Replicator *Replicator `json:"-"` // of a replicator's subscription
}

// Consumer describe one consumer.
type Consumer struct {
	ConsumerName string `json:"consumerName"`
	Delivery
	AvailablePermits             int64             `json:"availablePermits"`
	AvgMessagesPerEntry          int               `json:"avgMessagesPerEntry"`
	BlockedConsumerOnUnackedMsgs bool              `json:"blockedConsumerOnUnackedMsgs"`
	KeyHashRanges                []string          `json:"keyHashRanges,omitempty"`
	KeyHashRangeArrays           [][2]int          `json:"keyHashRangeArrays,omitempty"`
	DrainingHashes               []DrainingHash    `json:"drainingHashes,omitzero"`
	FirstMessagesSentTimestamp   int64             `json:"firstMessagesSentTimestamp"`
	FirstConsumedFlowTimestamp   int64             `json:"firstConsumedFlowTimestamp"`
	LastAckedTime                string            `json:"lastAckedTime"`
	LastConsumedTime             string            `json:"lastConsumedTime"`
	Address                      string            `json:"address"`
	ConnectedSince               string            `json:"connectedSince"`
	ClientVersion                string            `json:"clientVersion"`
	Metadata                     map[string]string `json:"metadata"`

	ConsumerID uint64 `json:"-"`
}

// DrainingHash is a hash that has moved to another consumer, which waits until this one has acknowledged its messages.
type DrainingHash struct {
	Hash            int `json:"hash"`
	UnackMsgs       int `json:"unackMsgs"`
	BlockedAttempts int `json:"blockedAttempts"` // entries that wait
}

// unusedTopicStats belong to features of Pulsar that Geminga lacks. They are zero, as in a Pulsar that does not use them.
type unusedTopicStats struct {
	SystemTopicBytesInCounter int64   `json:"systemTopicBytesInCounter"`
	BytesOutInternalCounter   int64   `json:"bytesOutInternalCounter"`
	MsgDropRate               float64 `json:"msgDropRate"` // of producers
}

// unusedSubscriptionStats are like unusedTopicStats.
type unusedSubscriptionStats struct {
	ConsumersAfterMarkDeletePosition          struct{} `json:"consumersAfterMarkDeletePosition"`
	FilterProcessedMsgCount                   int64    `json:"filterProcessedMsgCount"`
	FilterAcceptedMsgCount                    int64    `json:"filterAcceptedMsgCount"`
	FilterRejectedMsgCount                    int64    `json:"filterRejectedMsgCount"`
	FilterRescheduledMsgCount                 int64    `json:"filterRescheduledMsgCount"`
	DispatchThrottledMsgEventsByBrokerLimit   int64    `json:"dispatchThrottledMsgEventsByBrokerLimit"`
	DispatchThrottledBytesEventsByBrokerLimit int64    `json:"dispatchThrottledBytesEventsByBrokerLimit"`
}

// Compaction describe the compactions since the topic was opened.
type Compaction struct {
	LastRemoved   int64 `json:"lastCompactionRemovedEventCount"`
	LastSucceeded int64 `json:"lastCompactionSucceedTimestamp"`
	LastFailed    int64 `json:"lastCompactionFailedTimestamp"`
	LastMillis    int64 `json:"lastCompactionDurationTimeInMills"`

	Running           bool           `json:"-"`
	LastError         error          `json:"-"`
	Succeeded, Failed int64          `json:"-"`
	Work              CompactionWork `json:"-"` // total
}

// CompactionWork is what compactions have removed, read and written, and how long they took.
type CompactionWork struct {
	Removed, BytesRead, BytesWritten int64
	Took                             time.Duration
}

// Options choose the parts of Stats.
type Options struct {
	NoPublishers, NoConsumers bool
	KafkaProducers            bool
	NoBacklogSize             bool // of subscriptions: -1
	EarliestTime              bool // of backlogs; waits for the storage, however long it takes
	// Brief leaves out the costly parts that no metric needs: texts, properties, key hashes, sizes of ranges.
	Brief bool
}
