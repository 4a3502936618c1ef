package stats

import (
	"context"
	"fmt"
	"path"

	"geminga/pkg/topics/topicstats"
)

// TopicSummary is a topic in broker-stats/topics.
type TopicSummary struct {
	MsgRateIn              float64 `json:"msgRateIn"`
	MsgRateOut             float64 `json:"msgRateOut"`
	MsgThroughputIn        float64 `json:"msgThroughputIn"`
	MsgThroughputOut       float64 `json:"msgThroughputOut"`
	AverageMsgSize         float64 `json:"averageMsgSize"`
	MsgInCount             int64   `json:"msgInCount"`
	BytesInCount           int64   `json:"bytesInCount"`
	MsgOutCount            int64   `json:"msgOutCount"`
	BytesOutCount          int64   `json:"bytesOutCount"`
	StorageSize            int64   `json:"storageSize"`
	BacklogSize            int64   `json:"backlogSize"`
	ProducerCount          int     `json:"producerCount"`
	PendingAddEntriesCount int     `json:"pendingAddEntriesCount"`

	Publishers    []topicstats.Publisher            `json:"publishers"`
	Subscriptions map[string]*SubscriptionSummary   `json:"subscriptions"`
	Replication   map[string]*topicstats.Replicator `json:"replication"`
}

// SubscriptionSummary is a subscription in broker-stats/topics.
type SubscriptionSummary struct {
	Type              string            `json:"type"`
	MsgBacklog        int64             `json:"msgBacklog"`
	BlockedOn         topicstats.Reason `json:"blockedOn,omitempty"`
	MsgRateOut        float64           `json:"msgRateOut"`
	MsgThroughputOut  float64           `json:"msgThroughputOut"`
	MessageAckRate    float64           `json:"messageAckRate"`
	MsgRateRedeliver  float64           `json:"msgRateRedeliver"`
	MsgRateExpired    float64           `json:"msgRateExpired"`
	MsgDropRate       float64           `json:"msgDropRate"`
	UnackedMessages   int64             `json:"unackedMessages"`
	BlockedOnUnacked  bool              `json:"blockedSubscriptionOnUnackedMsgs"`
	SinceFirstUnacked int64             `json:"numberOfEntriesSinceFirstNotAckedMessage"`
	Ranges            int               `json:"totalNonContiguousDeletedMessagesRange"`

	Consumers []topicstats.Consumer `json:"consumers"`
}

// TopicSummaries are by namespace, bundle, domain and name.
type TopicSummaries map[string]map[string]map[string]map[string]*TopicSummary

// TopicSummaries returns the figures of all topics that are open here.
func (st *Stats) TopicSummaries(ctx context.Context) (TopicSummaries, error) {
	loaded := st.Topics.AllServing()
	summaries := make([]*TopicSummary, len(loaded))
	o := topicstats.Options{Brief: true, NoPublishers: st.opts.Metrics.NoPublisherStats}
	select {
	case <-askTopics(loaded, o, func(i int, stats *topicstats.Topic) { summaries[i] = summarize(stats) }):
	case <-ctx.Done():
		return nil, fmt.Errorf("stats of %d topics: %w", len(loaded), ctx.Err())
	}
	all := TopicSummaries{}
	for i, lt := range loaded {
		submap(submap(submap(all, lt.Name.NamespaceName().String()), path.Base(lt.Bundle.FullName())),
			lt.Name.Domain)[lt.FullName] = summaries[i]
	}
	return all, nil
}

func submap[V any](m map[string]map[string]V, key string) map[string]V {
	if m[key] == nil {
		m[key] = map[string]V{}
	}
	return m[key]
}

func summarize(st *topicstats.Topic) *TopicSummary {
	t := &TopicSummary{
		MsgRateIn: st.MsgRateIn, MsgRateOut: st.MsgRateOut, MsgThroughputIn: st.MsgThroughputIn, MsgThroughputOut: st.MsgThroughputOut,
		MsgInCount: st.MsgInCounter, BytesInCount: st.BytesInCounter, MsgOutCount: st.MsgOutCounter, BytesOutCount: st.BytesOutCounter,
		AverageMsgSize: st.AverageMsgSize, StorageSize: st.StorageSize, BacklogSize: st.BacklogSize, ProducerCount: st.ProducerCount,
		PendingAddEntriesCount: st.Ledger.Pending, Publishers: st.Publishers, Subscriptions: map[string]*SubscriptionSummary{},
		Replication: st.Replication,
	}
	for name, s := range st.Subscriptions {
		t.Subscriptions[name] = &SubscriptionSummary{
			Type: s.Type, MsgBacklog: s.MsgBacklog, BlockedOn: s.BlockedOn, MsgRateOut: s.MsgRateOut, MsgThroughputOut: s.MsgThroughputOut,
			MessageAckRate: s.MessageAckRate, MsgRateRedeliver: s.MsgRateRedeliver, MsgRateExpired: s.MsgRateExpired,
			MsgDropRate:     s.MsgDropRate,
			UnackedMessages: s.UnackedMessages, BlockedOnUnacked: s.BlockedSubscriptionOnUnackedMsgs,
			SinceFirstUnacked: s.Cursor.SinceMark, Ranges: s.Cursor.Ranges, Consumers: s.Consumers,
		}
	}
	return t
}
