package scalableapi

import (
	"time"

	"geminga/pkg/topics/topicstats"
)

// SegmentStats is Pulsar's SegmentTopicStats.
type SegmentStats struct {
	OwnerBroker string `json:"ownerBroker"`
	Terminated  bool   `json:"terminated"`
	Figures
	OffloadedStorageSize           int64                           `json:"offloadedStorageSize"`
	OldestBacklogMessageAgeSeconds int64                           `json:"oldestBacklogMessageAgeSeconds"`
	WaitingPublishers              int                             `json:"waitingPublishers"`
	TopicCreationTime              string                          `json:"topicCreationTime,omitempty"`
	Subscriptions                  map[string]*SegmentSubscription `json:"subscriptions"`
}

// Figures are those that a topic and a segment both have.
type Figures struct {
	In
	Out
	StorageSize int64       `json:"storageSize"`
	BacklogSize int64       `json:"backlogSize"`
	Producers   []*Producer `json:"producers"`
}

// In is what is published.
type In struct {
	MsgRateIn      float64 `json:"msgRateIn"`
	ByteRateIn     float64 `json:"byteRateIn"`
	AverageMsgSize float64 `json:"averageMsgSize"`
}

func (in *In) add(messages, bytes float64) {
	in.MsgRateIn, in.ByteRateIn = in.MsgRateIn+messages, in.ByteRateIn+bytes
	if in.MsgRateIn > 0 {
		in.AverageMsgSize = in.ByteRateIn / in.MsgRateIn
	}
}

// Out is what is delivered.
type Out struct {
	MsgRateOut  float64 `json:"msgRateOut"`
	ByteRateOut float64 `json:"byteRateOut"`
}

func (out *Out) add(messages, bytes float64) {
	out.MsgRateOut, out.ByteRateOut = out.MsgRateOut+messages, out.ByteRateOut+bytes
}

// Connection is that of a producer or consumer.
type Connection struct {
	Address        string `json:"address,omitempty"`
	ConnectedSince string `json:"connectedSince,omitempty"`
	ClientVersion  string `json:"clientVersion,omitempty"`
}

// Producer is one of a segment, or the sum of those that a client has in all segments.
type Producer struct {
	ProducerName string `json:"producerName"`
	AccessMode   string `json:"accessMode"`
	In
	Connection
}

// Progress is how far a subscription has come.
type Progress struct {
	MsgBacklog      int64 `json:"msgBacklog"`
	BacklogSize     int64 `json:"backlogSize"`
	UnackedMessages int64 `json:"unackedMessages"`
	Out
	MsgRateRedeliver float64 `json:"msgRateRedeliver"`
	MessageAckRate   float64 `json:"messageAckRate"`
}

func (p *Progress) add(s *topicstats.Subscription) {
	p.MsgBacklog += s.MsgBacklog
	p.BacklogSize += s.BacklogSize
	p.UnackedMessages += s.UnackedMessages
	p.Out.add(s.MsgRateOut, s.MsgThroughputOut)
	p.MsgRateRedeliver += s.MsgRateRedeliver
	p.MessageAckRate += s.MessageAckRate
}

// SegmentSubscription is a subscription's cursor in one segment.
type SegmentSubscription struct {
	Type string `json:"type"`
	Progress
	DrainingBuckets                  int         `json:"drainingBuckets"`
	BlockedSubscriptionOnUnackedMsgs bool        `json:"blockedSubscriptionOnUnackedMsgs"`
	Consumers                        []*Consumer `json:"consumers"`
}

// Consumer is one of a segment, or the sum of those that a client has in all segments.
type Consumer struct {
	ConsumerName string  `json:"consumerName"`
	Connected    bool    `json:"connected"`
	SegmentIDs   []int64 `json:"segmentIds"`
	Out
	UnackedMessages  int64 `json:"unackedMessages"`
	AvailablePermits int64 `json:"availablePermits"`
	Connection
}

func (c *Consumer) add(part *topicstats.Consumer) {
	c.Connected, c.Connection = true, Connection{part.Address, part.ConnectedSince, part.ClientVersion}
	c.Out.add(part.MsgRateOut, part.MsgThroughputOut)
	c.UnackedMessages += part.UnackedMessages
	c.AvailablePermits += part.AvailablePermits
}

func (p *Producer) add(part *topicstats.Publisher) {
	p.AccessMode, p.Connection = part.AccessMode, Connection{part.Address, part.ConnectedSince, part.ClientVersion}
	p.In.add(part.MsgRateIn, part.MsgThroughputIn)
}

func (f *Figures) add(st *topicstats.Topic) {
	f.In.add(st.MsgRateIn, st.MsgThroughputIn)
	f.Out.add(st.MsgRateOut, st.MsgThroughputOut)
	f.StorageSize += st.StorageSize
	f.BacklogSize += st.BacklogSize
}

// SegmentStatsOf shortens the statistics of the topic that a segment is.
func SegmentStatsOf(id int64, st *topicstats.Topic, sealed bool) *SegmentStats {
	out := &SegmentStats{
		OwnerBroker: st.OwnerBroker, Terminated: sealed, Figures: Figures{Producers: []*Producer{}},
		OffloadedStorageSize: st.OffloadedStorageSize, OldestBacklogMessageAgeSeconds: st.OldestBacklogMessageAgeSeconds,
		WaitingPublishers: st.WaitingPublishers, TopicCreationTime: timeText(st.TopicCreationTimeStamp),
		Subscriptions: map[string]*SegmentSubscription{},
	}
	out.add(st)
	for i := range st.Publishers {
		p := &Producer{ProducerName: st.Publishers[i].ProducerName}
		p.add(&st.Publishers[i])
		out.Producers = append(out.Producers, p)
	}
	for name, s := range st.Subscriptions {
		sub := &SegmentSubscription{
			Type: s.Type, DrainingBuckets: s.DrainingHashesCount, BlockedSubscriptionOnUnackedMsgs: s.BlockedSubscriptionOnUnackedMsgs,
			Consumers: []*Consumer{},
		}
		sub.add(s)
		for i := range s.Consumers {
			c := &Consumer{ConsumerName: s.Consumers[i].ConsumerName, SegmentIDs: []int64{id}}
			c.add(&s.Consumers[i])
			sub.Consumers = append(sub.Consumers, c)
		}
		out.Subscriptions[name] = sub
	}
	return out
}

// timeText is empty for 0.
func timeText(millis int64) string {
	if millis == 0 {
		return ""
	}
	return time.UnixMilli(millis).UTC().Format(time.RFC3339Nano)
}
