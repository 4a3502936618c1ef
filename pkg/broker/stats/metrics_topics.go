package stats

import (
	"go.opentelemetry.io/otel/attribute"

	"geminga/pkg/observe/series"
)

// trafficLimit is the limit of trafficColumns unless the operator asks for fewer series than the default, or for more than
// this. So the busy ones among many topics can be found.
const trafficLimit = 20_000

var accessModeNames = map[string]string{
	"Shared": "shared", "Exclusive": "exclusive", "WaitForExclusive": "wait_for_exclusive",
	"ExclusiveWithFencing": "exclusive_with_fencing",
}

// topicTables are the metrics of topics and their clients, by Pulsar's names for OpenTelemetry.
func (tb *tableBuilder) topicTables() []table {
	o, traffic := &tb.opts.Metrics, topicLabelling[topicRow](tb)
	if !o.NoTopics && o.MaxSeries >= DefaultMaxSeries {
		traffic.limit = max(trafficLimit, o.MaxSeries)
	}
	blocked := topicLabelling[blockedRow](tb).with(textLabel("pulsar.subscription.name",
		func(r *blockedRow) string { return r.name }))
	blocked.always = []label[blockedRow]{textLabel("reason", func(r *blockedRow) string { return string(r.BlockedOn) })}
	tables := []table{
		newTable(tb, (*snapshot).topicRows, traffic, trafficColumns()...),
		newTable(tb, (*snapshot).allTopicRows, topicLabelling[topicRow](tb), topicColumns()...),
		newTable(tb, (*snapshot).storageRows, topicLabelling[topicRow](tb), storageColumns()...),
		newTable(tb, (*snapshot).compactionRows, topicLabelling[topicRow](tb), compactionColumns()...),
		newTable(tb, (*snapshot).transactionRows, topicLabelling[topicRow](tb), topicTransactionColumns()...),
		newTable(tb, (*snapshot).blockedRows, blocked, blockedColumns()...),
		newTable(tb, (*snapshot).groupRows, topicLabelling[subscriptionRow](tb).with(
			textLabel("messaging.consumer.group.name", func(r *subscriptionRow) string { return r.name }),
		), series.UpDown("geminga.broker.kafka.group.lag", "{message}", "Messages that a Kafka group has yet to commit or finish.",
			func(r *subscriptionRow) int64 { return r.MsgBacklog })),
		tb.shareGroupTable(),
	}
	tables = append(tables, tb.replicationTables()...)
	if o.Consumers {
		tables = append(tables, newTable(tb, (*snapshot).consumerRows, topicLabelling[consumerRow](tb).with(
			textLabel("pulsar.subscription.name", func(r *consumerRow) string { return r.of.name }),
			textLabel("pulsar.subscription.type", func(r *consumerRow) string { return r.of.Type }),
			textLabel("pulsar.consumer.name", func(r *consumerRow) string { return r.ConsumerName }),
			consumerIDLabel("pulsar.consumer.id"),
		), consumerColumns()...))
	}
	if o.Producers {
		tables = append(tables, newTable(tb, (*snapshot).producerRows, topicLabelling[producerRow](tb).with(
			textLabel("pulsar.producer.name", func(r *producerRow) string { return r.ProducerName }),
			producerIDLabel("pulsar.producer.id"),
			textLabel("pulsar.producer.access_mode", func(r *producerRow) string { return accessModeNames[r.AccessMode] }),
		), producerColumns()...))
	}
	return tables
}

func consumerIDLabel(key string) label[consumerRow] {
	return label[consumerRow]{key, func(r *consumerRow) attribute.Value { return attribute.Int64Value(int64(r.ConsumerID)) }}
}

func producerIDLabel(key string) label[producerRow] {
	return label[producerRow]{key, func(r *producerRow) attribute.Value { return attribute.Int64Value(int64(r.ProducerID)) }}
}

func trafficColumns() []series.Column[topicRow] {
	return []series.Column[topicRow]{
		series.Counter("pulsar.broker.topic.message.incoming.count", "{message}", "Messages received, duplicates included.",
			func(r *topicRow) int64 { return r.loaded.open.In.Messages.Load() }),
		series.Counter("pulsar.broker.topic.message.incoming.size", "By", "Bytes received, duplicates included.",
			func(r *topicRow) int64 { return r.loaded.open.In.Bytes.Load() }),
		series.Counter("pulsar.broker.topic.message.outgoing.count", "{message}", "Messages sent to consumers.",
			func(r *topicRow) int64 { return r.loaded.open.Out.Messages.Load() }),
		series.Counter("pulsar.broker.topic.message.outgoing.size", "By", "Bytes sent to consumers.",
			func(r *topicRow) int64 { return r.loaded.open.Out.Bytes.Load() }),
	}
}

func topicColumns() []series.Column[topicRow] {
	return []series.Column[topicRow]{
		series.UpDown("pulsar.broker.topic.subscription.count", "{subscription}", "Subscriptions.",
			func(r *topicRow) int { return len(r.Subscriptions) }),
		series.UpDown("pulsar.broker.topic.producer.count", "{producer}", "Connected producers.",
			func(r *topicRow) int { return r.ProducerCount }),
		series.UpDown("pulsar.broker.topic.consumer.count", "{consumer}", "Connected consumers.",
			func(r *topicRow) int { return r.ConsumerCount }),
		series.Counter("pulsar.broker.topic.publish.rate.limit.count", "{event}", "Times a send had to wait for a publish rate.",
			func(r *topicRow) int64 { return r.PublishRateLimitedTimes }),
		series.Latencies("pulsar.broker.topic.publish.latency", "Time from reading a send to its receipt being ready.",
			func(r *topicRow) *series.Buckets { return &r.PublishLatency }),
	}
}

func storageColumns() []series.Column[topicRow] {
	return []series.Column[topicRow]{
		series.UpDown("pulsar.broker.topic.storage.size", "By", "Bytes on the bookies, times the replicas of the current ledger.",
			func(r *topicRow) int64 { return r.replicatedSize() }),
		series.UpDown("pulsar.broker.topic.storage.logical.size", "By", "Bytes stored, without replicas.",
			func(r *topicRow) int64 { return r.StorageSize }),
		series.UpDown("pulsar.broker.topic.storage.offloaded.size", "By", "Bytes of which an object store has a copy.",
			func(r *topicRow) int64 { return r.OffloadedStorageSize }),
		series.UpDown("pulsar.broker.topic.storage.backlog.size", "By", "Bytes behind the slowest durable subscription.",
			func(r *topicRow) int64 { return r.BacklogSize }),
		series.Gauge("pulsar.broker.topic.storage.backlog.age", "s", "Age of the oldest message in a backlog; -1: none.",
			func(r *topicRow) int64 { return r.OldestBacklogMessageAgeSeconds }).By(series.Max),
		series.UpDown("pulsar.broker.topic.storage.backlog.quota.limit.size", "By", "Backlog quota by size; -1: none.",
			func(r *topicRow) int64 { return r.BacklogQuotaLimitSize }).By(series.Alone),
		series.Gauge("pulsar.broker.topic.storage.backlog.quota.limit.time", "s", "Backlog quota by age; -1: none.",
			func(r *topicRow) int64 { return r.BacklogQuotaLimitTime }).By(series.Alone),
		series.Counter("pulsar.broker.topic.storage.backlog.quota.eviction.count", "{eviction}",
			"Times a backlog was cut to its quota of size or time.",
			func(r *topicRow) int64 { return r.EvictionsBySize }).With("pulsar.backlog.quota.type", "size"),
		series.Also("time", func(r *topicRow) int64 { return r.EvictionsByTime }),
		series.Counter("pulsar.broker.topic.storage.entry.outgoing.count", "{entry}", "Entries written.",
			func(r *topicRow) int64 { return r.Activity.Added.Count }),
		series.Counter("pulsar.broker.topic.storage.entry.incoming.count", "{entry}", "Entries read, from the cache or the bookies.",
			func(r *topicRow) int64 { return r.Activity.Read.Count }),
		series.UpDown("pulsar.broker.topic.subscription.delayed.entry.count", "{entry}",
			"Entries that wait for their time of delivery.",
			func(r *topicRow) int { return r.MsgDelayed }),
	}
}

func blockedColumns() []series.Column[blockedRow] {
	return []series.Column[blockedRow]{
		series.UpDown("geminga.broker.subscription.blocked", "{subscription}",
			"1 while a subscription has a backlog; reason is blockedOn of its stats.", one[blockedRow]),
		series.UpDown("geminga.broker.subscription.backlog", "{entry}", "Entries in that backlog.",
			func(r *blockedRow) int64 { return r.MsgBacklog }),
		series.Gauge("geminga.broker.subscription.stalled", "s", "How long a subscription has had a backlog and no acknowledgement.",
			func(r *blockedRow) float64 { return r.Stalled.Seconds() }).By(series.Max),
	}
}

func one[T any](*T) int { return 1 }

func consumerColumns() []series.Column[consumerRow] {
	return []series.Column[consumerRow]{
		series.Counter("pulsar.broker.consumer.message.outgoing.count", "{message}", "Messages delivered.",
			func(r *consumerRow) int64 { return r.MsgOutCounter }),
		series.Counter("pulsar.broker.consumer.message.outgoing.size", "By", "Bytes delivered.",
			func(r *consumerRow) int64 { return r.BytesOutCounter }),
		series.Counter("pulsar.broker.consumer.message.ack.count", "{ack}", "Acknowledgements; a cumulative one counts once.",
			func(r *consumerRow) int64 { return r.Acked }).To(series.OnlyOTLP),
		series.Counter("pulsar.broker.consumer.message.redeliver.count", "{message}",
			"Messages delivered again on request; Shared and Key_Shared.",
			func(r *consumerRow) int64 { return r.Redelivered }),
		series.UpDown("pulsar.broker.consumer.message.unack.count", "{message}",
			"Messages delivered and not acknowledged; Shared and Key_Shared.",
			func(r *consumerRow) int64 { return r.UnackedMessages }),
		series.UpDown("pulsar.broker.consumer.permit.count", "{permit}", "Messages that the consumer is ready to take.",
			func(r *consumerRow) int64 { return r.AvailablePermits }),
	}
}

func producerColumns() []series.Column[producerRow] {
	return []series.Column[producerRow]{
		series.Counter("pulsar.broker.producer.message.incoming.count", "{message}", "Messages stored.",
			func(r *producerRow) int64 { return r.MsgInCounter }),
		series.Counter("pulsar.broker.producer.message.incoming.size", "By", "Bytes stored.",
			func(r *producerRow) int64 { return r.BytesInCounter }),
	}
}
