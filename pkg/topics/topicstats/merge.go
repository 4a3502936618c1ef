package topicstats

import (
	"cmp"
	"slices"

	"geminga/pkg/messaging/naming"
)

// Merge adds the stats of a partition to those of its partitioned topic, which begin as the zero value. It merges what
// JSON carries, and does not change p.
func (st *Topic) Merge(p *Topic) {
	if st.Subscriptions == nil {
		st.Subscriptions, st.Publishers = map[string]*Subscription{}, []Publisher{}
		st.Replication = map[string]*Replicator{}
	}
	st.MsgRateIn += p.MsgRateIn
	st.MsgThroughputIn += p.MsgThroughputIn
	st.MsgRateOut += p.MsgRateOut
	st.MsgThroughputOut += p.MsgThroughputOut
	st.BytesInCounter += p.BytesInCounter
	st.MsgInCounter += p.MsgInCounter
	st.BytesOutCounter += p.BytesOutCounter
	st.MsgOutCounter += p.MsgOutCounter
	st.AverageMsgSize = Mean(st.BytesInCounter, st.MsgInCounter)
	st.MsgChunkPublished = st.MsgChunkPublished || p.MsgChunkPublished
	st.StorageSize += p.StorageSize
	st.BacklogSize += p.BacklogSize
	st.BacklogQuotaLimitSize = cmp.Or(p.BacklogQuotaLimitSize, st.BacklogQuotaLimitSize)
	st.BacklogQuotaLimitTime = cmp.Or(p.BacklogQuotaLimitTime, st.BacklogQuotaLimitTime)
	if p.OldestBacklogMessageAgeSeconds > st.OldestBacklogMessageAgeSeconds {
		st.OldestBacklogMessageAgeSeconds = p.OldestBacklogMessageAgeSeconds
		st.OldestBacklogMessageSubscriptionName = p.OldestBacklogMessageSubscriptionName
	}
	st.EarliestMsgPublishTimeInBacklogs = earlier(st.EarliestMsgPublishTimeInBacklogs, p.EarliestMsgPublishTimeInBacklogs)
	st.PublishRateLimitedTimes += p.PublishRateLimitedTimes
	st.WaitingPublishers += p.WaitingPublishers
	st.DeduplicationStatus = cmp.Or(st.DeduplicationStatus, p.DeduplicationStatus)
	st.TopicCreationTimeStamp = earlier(st.TopicCreationTimeStamp, p.TopicCreationTimeStamp)
	st.LastPublishTimeStamp = max(st.LastPublishTimeStamp, p.LastPublishTimeStamp)
	st.OngoingTxnCount += p.OngoingTxnCount
	st.AbortedTxnCount += p.AbortedTxnCount
	st.CommittedTxnCount += p.CommittedTxnCount
	if o := p.OldestTransaction; o != nil && (st.OldestTransaction == nil || o.AgeSeconds > st.OldestTransaction.AgeSeconds) {
		st.OldestTransaction = o
	}
	st.Index.merge(&p.Index)
	st.Offload.merge(&p.Offload)
	st.Compaction.merge(&p.Compaction)
	st.Publishers = mergeClients(st.Publishers, p.Publishers, func(p *Publisher) string {
		return p.ProducerName
	}, (*Publisher).merge)
	for cluster, r := range p.Replication {
		if sum := st.Replication[cluster]; sum != nil {
			sum.Merge(r)
		} else {
			st.Replication[cluster] = new(*r)
		}
	}
	for name, s := range p.Subscriptions {
		if sum := st.Subscriptions[name]; sum != nil {
			sum.merge(s)
			continue
		}
		first := *s
		first.Consumers = slices.Clone(s.Consumers)
		st.Subscriptions[name] = &first
	}
}

// earlier returns the earlier of two times; 0 or less means none.
func earlier(a, b int64) int64 {
	if a <= 0 || b <= 0 {
		return max(a, b)
	}
	return min(a, b)
}

// mergeClients pairs the producers or consumers of a partition with those of the sum: by name, and the rest in order, because
// a client without a name gets a different one on each partition.
func mergeClients[T any](sum, more []T, name func(*T) string, merge func(into, from *T)) []T {
	byName, paired := map[string][]int{}, make([]bool, len(sum))
	for i := range sum {
		byName[name(&sum[i])] = append(byName[name(&sum[i])], i)
	}
	var others []T
	for _, c := range more {
		at := byName[name(&c)]
		if len(at) == 0 {
			others = append(others, c)
			continue
		}
		merge(&sum[at[0]], &c)
		byName[name(&c)], paired[at[0]] = at[1:], true
	}
	for i := range sum {
		if !paired[i] && len(others) > 0 {
			merge(&sum[i], &others[0])
			others = others[1:]
		}
	}
	return append(sum, others...)
}

// common returns what two partitions agree on, or nothing.
func common(a, b string) string {
	if a != b {
		return ""
	}
	return a
}

func (st *Compaction) merge(o *Compaction) {
	st.LastRemoved += o.LastRemoved
	st.LastMillis += o.LastMillis
	st.LastSucceeded, st.LastFailed = max(st.LastSucceeded, o.LastSucceeded), max(st.LastFailed, o.LastFailed)
}

func (st *Index) merge(o *Index) {
	st.NonContiguousDeletedMessagesRanges += o.NonContiguousDeletedMessagesRanges
	st.NonContiguousDeletedMessagesRangesSerializedSize += o.NonContiguousDeletedMessagesRangesSerializedSize
	st.DelayedMessageIndexSizeInBytes += o.DelayedMessageIndexSizeInBytes
}

func (st *Publisher) merge(o *Publisher) {
	st.ProducerName, st.Address = common(st.ProducerName, o.ProducerName), common(st.Address, o.Address)
	st.MsgRateIn += o.MsgRateIn
	st.MsgThroughputIn += o.MsgThroughputIn
	st.MsgInCounter += o.MsgInCounter
	st.BytesInCounter += o.BytesInCounter
	st.AverageMsgSize = Mean(st.BytesInCounter, st.MsgInCounter)
	st.ChunkedMessageRate += o.ChunkedMessageRate
}

func (st *Delivery) merge(o *Delivery) {
	st.MsgRateOut += o.MsgRateOut
	st.MsgThroughputOut += o.MsgThroughputOut
	st.MsgRateRedeliver += o.MsgRateRedeliver
	st.MessageAckRate += o.MessageAckRate
	st.ChunkedMessageRate += o.ChunkedMessageRate
	st.BytesOutCounter += o.BytesOutCounter
	st.MsgOutCounter += o.MsgOutCounter
	st.UnackedMessages += o.UnackedMessages
	st.LastConsumedFlowTimestamp = max(st.LastConsumedFlowTimestamp, o.LastConsumedFlowTimestamp)
	st.LastConsumedTimestamp = max(st.LastConsumedTimestamp, o.LastConsumedTimestamp)
	st.LastAckedTimestamp = max(st.LastAckedTimestamp, o.LastAckedTimestamp)
	st.DrainingHashesCount += o.DrainingHashesCount
	st.DrainingHashesClearedTotal += o.DrainingHashesClearedTotal
	st.DrainingHashesUnackedMessages += o.DrainingHashesUnackedMessages
}

func (st *Subscription) merge(o *Subscription) {
	st.Delivery.merge(&o.Delivery)
	st.Index.merge(&o.Index)
	st.ShareGroup = st.ShareGroup.plus(o.ShareGroup)
	if st.Type == "None" {
		st.Type, st.KeySharedMode, st.AllowOutOfOrderDelivery = o.Type, o.KeySharedMode, o.AllowOutOfOrderDelivery
	}
	st.IsReplicated, st.Replicated = st.IsReplicated || o.IsReplicated, st.Replicated || o.Replicated
	st.ActiveConsumerName = common(st.ActiveConsumerName, o.ActiveConsumerName)
	if o.MsgBacklog > st.MsgBacklog { // the reason of a partition that has most of the backlog
		st.BlockedOn, st.WhyIdle, st.BlockedByTransaction = o.BlockedOn, o.WhyIdle, o.BlockedByTransaction
	}
	st.MsgBacklog += o.MsgBacklog
	st.MsgBacklogNoDelayed += o.MsgBacklogNoDelayed
	st.BacklogSize = max(-1, st.BacklogSize+o.BacklogSize)
	st.EarliestMsgPublishTimeInBacklog = earlier(st.EarliestMsgPublishTimeInBacklog, o.EarliestMsgPublishTimeInBacklog)
	st.BlockedSubscriptionOnUnackedMsgs = st.BlockedSubscriptionOnUnackedMsgs || o.BlockedSubscriptionOnUnackedMsgs
	st.MsgInReplay += o.MsgInReplay
	st.MsgDelayed += o.MsgDelayed
	st.MsgRateExpired += o.MsgRateExpired
	st.MsgExpired += o.MsgExpired
	st.TotalMsgExpired += o.TotalMsgExpired
	st.LastExpireTimestamp = max(st.LastExpireTimestamp, o.LastExpireTimestamp)
	st.LastMarkDeleteAdvancedTimestamp = max(st.LastMarkDeleteAdvancedTimestamp, o.LastMarkDeleteAdvancedTimestamp)
	st.MsgDropRate += o.MsgDropRate
	st.MsgDropCounter += o.MsgDropCounter
	st.DispatchThrottledMsgEventsBySubscriptionLimit += o.DispatchThrottledMsgEventsBySubscriptionLimit
	st.DispatchThrottledBytesEventsBySubscriptionLimit += o.DispatchThrottledBytesEventsBySubscriptionLimit
	st.DispatchThrottledMsgEventsByTopicLimit += o.DispatchThrottledMsgEventsByTopicLimit
	st.DispatchThrottledBytesEventsByTopicLimit += o.DispatchThrottledBytesEventsByTopicLimit
	st.Consumers = mergeClients(st.Consumers, o.Consumers, func(c *Consumer) string { return c.ConsumerName }, (*Consumer).merge)
}

func (st *Consumer) merge(o *Consumer) {
	st.Delivery.merge(&o.Delivery)
	st.ConsumerName, st.Address = common(st.ConsumerName, o.ConsumerName), common(st.Address, o.Address)
	st.AvailablePermits += o.AvailablePermits
	st.AvgMessagesPerEntry = max(st.AvgMessagesPerEntry, o.AvgMessagesPerEntry)
	st.BlockedConsumerOnUnackedMsgs = st.BlockedConsumerOnUnackedMsgs || o.BlockedConsumerOnUnackedMsgs
	st.KeyHashRanges, st.KeyHashRangeArrays, st.DrainingHashes = nil, nil, nil // each partition has its own
	st.FirstMessagesSentTimestamp = earlier(st.FirstMessagesSentTimestamp, o.FirstMessagesSentTimestamp)
	st.FirstConsumedFlowTimestamp = earlier(st.FirstConsumedFlowTimestamp, o.FirstConsumedFlowTimestamp)
	st.LastAckedTime, st.LastConsumedTime = TimeText(st.LastAckedTimestamp), TimeText(st.LastConsumedTimestamp)
}

// AddSubscription enters a subscription, and adds it to the sums.
func (st *Topic) AddSubscription(name string, s *Subscription) {
	cluster, _ := naming.ClusterOfSubscription(name)
	if s.Replicator != nil {
		st.Replication[cluster] = s.Replicator
	} else {
		st.Subscriptions[name] = s
		st.MsgRateOut += s.MsgRateOut
		st.MsgThroughputOut += s.MsgThroughputOut
		st.MsgBacklog += s.MsgBacklog
		st.MsgDelayed += s.MsgDelayed
		st.ConsumerCount += s.ConsumerCount
		st.Index.merge(&s.Index)
	}
	if !s.IsDurable && !s.IsGroup { // a reader has no backlog
		return
	}
	st.BacklogSize = max(st.BacklogSize, s.BacklogSize)
	st.EarliestMsgPublishTimeInBacklogs = earlier(st.EarliestMsgPublishTimeInBacklogs, s.EarliestMsgPublishTimeInBacklog)
	if s.BacklogAge > st.OldestBacklogMessageAgeSeconds {
		st.OldestBacklogMessageAgeSeconds, st.OldestBacklogMessageSubscriptionName = s.BacklogAge, name
	}
}

func (st *Offload) merge(o *Offload) {
	st.OffloadedStorageSize += o.OffloadedStorageSize
	st.StoreOnlySize += o.StoreOnlySize
	st.LastOffloadLedgerID = max(st.LastOffloadLedgerID, o.LastOffloadLedgerID)
	st.LastOffloadSuccessTimeStamp = max(st.LastOffloadSuccessTimeStamp, o.LastOffloadSuccessTimeStamp)
	st.LastOffloadFailureTimeStamp = max(st.LastOffloadFailureTimeStamp, o.LastOffloadFailureTimeStamp)
	st.OffloadError = cmp.Or(st.OffloadError, o.OffloadError)
}
