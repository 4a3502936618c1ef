package stats

import (
	"slices"

	"geminga/pkg/observe/series"
)

// classicTables are the metrics that Pulsar has served on /metrics since before OpenTelemetry, which its dashboards query.
func (tb *tableBuilder) classicTables() []table {
	o := &tb.opts.Metrics
	if o.NoClassic {
		return nil
	}
	subscription := textLabel("subscription", func(r *subscriptionRow) string { return r.name })
	tables := slices.Concat(tb.classicBrokerTables(), tb.classicLedgerTables(), []table{
		newTable(tb, (*snapshot).topicRows, classicSums[topicRow](tb, "namespace", (*meteredTopic).namespaceText),
			classicGauge("pulsar_topics_count", "Topics that are open.", one[topicRow])),
		newTable(tb, (*snapshot).allTopicRows, classicLabelling[topicRow](tb), classicTopicColumns()...),
		newTable(tb, (*snapshot).storageRows, classicLabelling[topicRow](tb),
			append(classicStorageColumns(), classicBucketColumns()...)...),
		newTable(tb, (*snapshot).compactionRows, classicLabelling[topicRow](tb), classicCompactionColumns()...),
		newTable(tb, (*snapshot).subscriptionRows, classicLabelling[subscriptionRow](tb).with(subscription),
			classicSubscriptionColumns()...),
		tb.classicReplicationTable(),
	})
	if o.Consumers {
		tables = append(tables, newTable(tb, (*snapshot).consumerRows, classicLabelling[consumerRow](tb).with(
			textLabel("subscription", func(r *consumerRow) string { return r.of.name }),
			textLabel("consumer_name", func(r *consumerRow) string { return r.ConsumerName }), consumerIDLabel("consumer_id"),
		), classicConsumerColumns()...))
	}
	if o.Producers {
		tables = append(tables, newTable(tb, (*snapshot).producerRows, classicLabelling[producerRow](tb).with(
			textLabel("producer_name", func(r *producerRow) string { return r.ProducerName }), producerIDLabel("producer_id"),
		), classicProducerColumns()...))
	}
	if o.Bundles {
		bundles := classicSums[topicRow](tb, "bundle", func(lt *meteredTopic) string { return lt.bundle.FullName() })
		tables = append(tables, newTable(tb, (*snapshot).topicRows, bundles, classicBundleColumns()...))
	}
	return tables
}

func classicGauge[T any, N series.Number](name, help string, read func(*T) N) series.Column[T] {
	return series.Gauge(name, "", help, read).To(series.OnlyPrometheus)
}

func classicCounter[T any, N series.Number](name, help string, read func(*T) N) series.Column[T] {
	return series.Counter(name, "", help, read).To(series.OnlyPrometheus)
}

func classicTopicColumns() []series.Column[topicRow] {
	return []series.Column[topicRow]{
		classicGauge("pulsar_subscriptions_count", "Subscriptions.", func(r *topicRow) int { return len(r.Subscriptions) }),
		classicGauge("pulsar_producers_count", "Connected producers.", func(r *topicRow) int { return r.ProducerCount }),
		classicGauge("pulsar_consumers_count", "Connected consumers.", func(r *topicRow) int { return r.ConsumerCount }),
		classicGauge("pulsar_rate_in", "Messages stored per second.", func(r *topicRow) float64 { return r.MsgRateIn }),
		classicGauge("pulsar_rate_out", "Messages delivered per second.", func(r *topicRow) float64 { return r.MsgRateOut }),
		classicGauge("pulsar_throughput_in", "Bytes stored per second.", func(r *topicRow) float64 { return r.MsgThroughputIn }),
		classicGauge("pulsar_throughput_out", "Bytes delivered per second.", func(r *topicRow) float64 { return r.MsgThroughputOut }),
		classicGauge("pulsar_average_msg_size", "Mean bytes of a message.",
			func(r *topicRow) float64 { return r.AverageMsgSize }).By(series.Alone),
		classicCounter("pulsar_in_messages_total", "Messages stored.", func(r *topicRow) int64 { return r.MsgInCounter }),
		classicCounter("pulsar_in_bytes_total", "Bytes stored.", func(r *topicRow) int64 { return r.BytesInCounter }),
		classicGauge("pulsar_msg_backlog", "Entries in the backlogs of all subscriptions.",
			func(r *topicRow) int64 { return r.MsgBacklog }),
		classicGauge("pulsar_publish_rate_limit_times", "Times a send had to wait for a publish rate.",
			func(r *topicRow) int64 { return r.PublishRateLimitedTimes }).By(series.Growth),
		classicGauge("pulsar_storage_size", "Bytes on the bookies, times the replicas of the current ledger.",
			func(r *topicRow) int64 { return r.replicatedSize() }),
		classicGauge("pulsar_storage_logical_size", "Bytes stored, without replicas.",
			func(r *topicRow) int64 { return r.StorageSize }),
		classicGauge("pulsar_storage_offloaded_size", "Bytes of which an object store has a copy.",
			func(r *topicRow) int64 { return r.OffloadedStorageSize }),
	}
}

func (r topicRow) replicatedSize() int64 {
	if r.Activity == nil {
		return 0
	}
	return (r.StorageSize - r.StoreOnlySize) * r.Activity.Replicas
}

func classicStorageColumns() []series.Column[topicRow] {
	return []series.Column[topicRow]{
		classicGauge("pulsar_storage_backlog_size", "Bytes behind the slowest durable subscription.",
			func(r *topicRow) int64 { return r.BacklogSize }),
		classicGauge("pulsar_storage_backlog_age_seconds", "Age of the oldest message in a backlog; -1: none.",
			func(r *topicRow) int64 { return r.OldestBacklogMessageAgeSeconds }).By(series.Max),
		classicGauge("pulsar_storage_backlog_quota_limit", "Backlog quota in bytes; -1: none.",
			func(r *topicRow) int64 { return r.BacklogQuotaLimitSize }).By(series.Alone),
		classicGauge("pulsar_storage_backlog_quota_limit_time", "Backlog quota in seconds; -1: none.",
			func(r *topicRow) int64 { return r.BacklogQuotaLimitTime }).By(series.Alone),
		classicCounter("pulsar_storage_backlog_quota_exceeded_evictions_total", "Times a backlog was cut to its quota of size or time.",
			func(r *topicRow) int64 { return r.EvictionsBySize }).With("quota_type", "size"),
		series.Also("time", func(r *topicRow) int64 { return r.EvictionsByTime }),
		classicGauge("pulsar_storage_write_rate", "Entries written per second.", func(r *topicRow) float64 {
			return r.Activity.Added.Rate
		}),
		classicGauge("pulsar_storage_read_rate", "Entries read per second.", func(r *topicRow) float64 { return r.Activity.Read.Rate }),
		classicGauge("pulsar_storage_read_cache_misses_rate", "Reads per second that went to the bookies.",
			func(r *topicRow) float64 { return r.Activity.Misses.Rate }),
		classicGauge("pulsar_delayed_message_index_size_bytes", "Memory of the indexes of delayed messages.",
			func(r *topicRow) int { return r.DelayedMessageIndexSizeInBytes }),
	}
}

func classicBundleColumns() []series.Column[topicRow] {
	return []series.Column[topicRow]{
		classicGauge("pulsar_bundle_topics_count", "Topics that are open.", one[topicRow]),
		classicGauge("pulsar_bundle_producer_count", "Connected producers.", func(r *topicRow) int { return r.ProducerCount }),
		classicGauge("pulsar_bundle_consumer_count", "Connected consumers.", func(r *topicRow) int { return r.ConsumerCount }),
		classicGauge("pulsar_bundle_msg_rate_in", "Messages stored per second.", func(r *topicRow) float64 { return r.MsgRateIn }),
		classicGauge("pulsar_bundle_msg_rate_out", "Messages delivered per second.", func(r *topicRow) float64 { return r.MsgRateOut }),
		classicGauge("pulsar_bundle_msg_throughput_in", "Bytes stored per second.", func(r *topicRow) float64 {
			return r.MsgThroughputIn
		}),
		classicGauge("pulsar_bundle_msg_throughput_out", "Bytes delivered per second.",
			func(r *topicRow) float64 { return r.MsgThroughputOut }),
	}
}

func classicSubscriptionColumns() []series.Column[subscriptionRow] {
	return []series.Column[subscriptionRow]{
		classicCounter("pulsar_out_messages_total", "Messages delivered.", func(r *subscriptionRow) int64 { return r.MsgOutCounter }),
		classicCounter("pulsar_out_bytes_total", "Bytes delivered.", func(r *subscriptionRow) int64 { return r.BytesOutCounter }),
		classicGauge("pulsar_subscription_back_log", "Entries not acknowledged.",
			func(r *subscriptionRow) int64 { return r.MsgBacklog }),
		classicGauge("pulsar_subscription_back_log_no_delayed", "Entries not acknowledged, without delayed ones.",
			func(r *subscriptionRow) int64 { return r.MsgBacklogNoDelayed }),
		classicGauge("pulsar_subscription_storage_backlog_age_seconds", "Age of the oldest message in the backlog; -1: none.",
			func(r *subscriptionRow) int64 { return r.BacklogAge }).By(series.Max),
		classicGauge("pulsar_subscription_delayed", "Entries that wait for their time of delivery.",
			func(r *subscriptionRow) int { return r.MsgDelayed }),
		classicGauge("pulsar_subscription_delayed_message_index_size_bytes", "Memory of the index of delayed messages.",
			func(r *subscriptionRow) int { return r.DelayedMessageIndexSizeInBytes }),
		classicGauge("pulsar_subscription_in_replay", "Entries that wait to be read again.",
			func(r *subscriptionRow) int { return r.MsgInReplay }),
		classicGauge("pulsar_subscription_unacked_messages", "Messages delivered and not acknowledged; Shared and Key_Shared.",
			func(r *subscriptionRow) int64 { return r.UnackedMessages }),
		classicGauge("pulsar_subscription_blocked_on_unacked_messages", "1 while there are too many unacknowledged messages.",
			func(r *subscriptionRow) int { return oneIf(r.BlockedSubscriptionOnUnackedMsgs) }),
		classicGauge("pulsar_subscription_consumers_count", "Connected consumers.", func(r *subscriptionRow) int {
			return r.ConsumerCount
		}),
		classicGauge("pulsar_subscription_msg_rate_out", "Messages delivered per second.",
			func(r *subscriptionRow) float64 { return r.MsgRateOut }),
		classicGauge("pulsar_subscription_msg_throughput_out", "Bytes delivered per second.",
			func(r *subscriptionRow) float64 { return r.MsgThroughputOut }),
		classicGauge("pulsar_subscription_msg_ack_rate", "Acknowledgements per second.",
			func(r *subscriptionRow) float64 { return r.MessageAckRate }),
		classicGauge("pulsar_subscription_msg_rate_redeliver", "Messages delivered again per second.",
			func(r *subscriptionRow) float64 { return r.MsgRateRedeliver }),
		classicGauge("pulsar_subscription_msg_drop_rate", "Messages of a non-persistent topic dropped per second.",
			func(r *subscriptionRow) float64 { return r.MsgDropRate }),
		classicGauge("pulsar_subscription_msg_rate_expired", "Entries expired per second.",
			func(r *subscriptionRow) float64 { return r.MsgRateExpired }),
		classicGauge("pulsar_subscription_total_msg_expired", "Entries expired.",
			func(r *subscriptionRow) int64 { return r.TotalMsgExpired }).By(series.Growth),
		classicGauge("pulsar_subscription_last_expire_timestamp", "Time of the last expiry, in ms since 1970.",
			func(r *subscriptionRow) int64 { return r.LastExpireTimestamp }).By(series.Max),
		classicGauge("pulsar_subscription_last_acked_timestamp", "Time of the last acknowledgement, in ms since 1970.",
			func(r *subscriptionRow) int64 { return r.LastAckedTimestamp }).By(series.Max),
		classicGauge("pulsar_subscription_last_consumed_timestamp", "Time of the last delivery, in ms since 1970.",
			func(r *subscriptionRow) int64 { return r.LastConsumedTimestamp }).By(series.Max),
		classicGauge("pulsar_subscription_last_consumed_flow_timestamp", "Time of the last permits, in ms since 1970.",
			func(r *subscriptionRow) int64 { return r.LastConsumedFlowTimestamp }).By(series.Max),
		classicGauge("pulsar_subscription_last_mark_delete_advanced_timestamp",
			"Time of the last move of the mark-delete position, in ms since 1970.",
			func(r *subscriptionRow) int64 { return r.LastMarkDeleteAdvancedTimestamp }).By(series.Max),
		classicGauge("pulsar_subscription_dispatch_throttled_msg_events",
			"Times dispatch waited for the message rate of the subscription or topic.",
			func(r *subscriptionRow) int64 {
				return r.DispatchThrottledMsgEventsBySubscriptionLimit
			}).By(series.Growth).With("reason", "subscription"),
		series.Also("topic", func(r *subscriptionRow) int64 { return r.DispatchThrottledMsgEventsByTopicLimit }),
		classicGauge("pulsar_subscription_dispatch_throttled_bytes_events",
			"Times dispatch waited for the byte rate of the subscription or topic.",
			func(r *subscriptionRow) int64 {
				return r.DispatchThrottledBytesEventsBySubscriptionLimit
			}).By(series.Growth).With("reason", "subscription"),
		series.Also("topic", func(r *subscriptionRow) int64 { return r.DispatchThrottledBytesEventsByTopicLimit }),
	}
}

func classicConsumerColumns() []series.Column[consumerRow] {
	return []series.Column[consumerRow]{
		classicGauge("pulsar_consumer_msg_rate_out", "Messages delivered per second.",
			func(r *consumerRow) float64 { return r.MsgRateOut }),
		classicGauge("pulsar_consumer_msg_throughput_out", "Bytes delivered per second.",
			func(r *consumerRow) float64 { return r.MsgThroughputOut }),
		classicGauge("pulsar_consumer_msg_ack_rate", "Acknowledgements per second.", func(r *consumerRow) float64 {
			return r.MessageAckRate
		}),
		classicGauge("pulsar_consumer_msg_rate_redeliver", "Messages delivered again per second.",
			func(r *consumerRow) float64 { return r.MsgRateRedeliver }),
		classicGauge("pulsar_consumer_unacked_messages", "Messages delivered and not acknowledged; Shared and Key_Shared.",
			func(r *consumerRow) int64 { return r.UnackedMessages }),
		classicGauge("pulsar_consumer_blocked_on_unacked_messages", "1 while there are too many unacknowledged messages.",
			func(r *consumerRow) int { return oneIf(r.BlockedConsumerOnUnackedMsgs) }),
		classicGauge("pulsar_consumer_available_permits", "Messages that the consumer is ready to take.",
			func(r *consumerRow) int64 { return r.AvailablePermits }),
	}
}

func classicProducerColumns() []series.Column[producerRow] {
	return []series.Column[producerRow]{
		classicGauge("pulsar_producer_msg_rate_in", "Messages stored per second.", func(r *producerRow) float64 { return r.MsgRateIn }),
		classicGauge("pulsar_producer_msg_throughput_in", "Bytes stored per second.",
			func(r *producerRow) float64 { return r.MsgThroughputIn }),
		classicGauge("pulsar_producer_msg_average_Size", "Mean bytes of a message.",
			func(r *producerRow) float64 { return r.AverageMsgSize }).By(series.Alone),
	}
}
