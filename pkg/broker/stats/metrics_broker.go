package stats

import (
	"slices"

	"geminga/pkg/broker/ingress"
	"geminga/pkg/observe/series"
	"geminga/pkg/sys/executor"
)

// brokerTables are the metrics of the broker as a whole.
func (tb *tableBuilder) brokerTables() []table {
	columns := slices.Concat(connectionColumns(), throttleColumns(), loadColumns(), sweepColumns(), balancerColumns(),
		messageColumns(), cacheColumns(), backlogCacheColumns(), totalColumns(&tb.opts.Metrics))
	return []table{newTable(tb, (*snapshot).brokerRows, labelling[snapshot]{}, columns...)}
}

func connectionColumns() []series.Column[snapshot] {
	const status = "pulsar.connection.create.operation.status"
	return []series.Column[snapshot]{
		series.UpDown("pulsar.broker.connection.count", "{connection}",
			"Connections that are active, were opened (open), were closed (close).",
			func(r *snapshot) int64 { return r.Ingress.Counts.Active() }).With("pulsar.connection.status", "active"),
		series.Also("open", func(r *snapshot) int64 { return r.Ingress.Counts.Opened.Load() }),
		series.Also("close", func(r *snapshot) int64 { return r.Ingress.Counts.Closed.Load() }),
		series.UpDown("pulsar.broker.connection.create.operation.count", "{operation}",
			"Connections accepted (success) or refused at a limit (failure).",
			func(r *snapshot) int64 { return r.Ingress.Counts.Accepted.Load() }).With(status, "success"),
		series.Also("failure", func(r *snapshot) int64 { return r.Ingress.Counts.Refused.Load() }),
		classicCounter("pulsar_broker_connection_create_operation_count_total", "Connections accepted.",
			func(r *snapshot) int64 { return r.Ingress.Counts.Accepted.Load() }).With(status, "success"),
		series.Counter("pulsar.broker.connection.rate_limit.count", "{operation}",
			"Times a connection was paused and resumed; throttled and unthrottled: for a publish rate.",
			func(r *snapshot) int64 {
				return r.Ingress.Counts.Paused.Load()
			}).With("pulsar.connection.rate_limit.operation.name", "paused"),
		series.Also("resumed", func(r *snapshot) int64 { return r.Ingress.Counts.Resumed.Load() }),
		series.Also("throttled", func(r *snapshot) int64 {
			begun, _ := r.Ingress.Counts.RateThrottles()
			return begun
		}),
		series.Also("unthrottled", func(r *snapshot) int64 {
			_, ended := r.Ingress.Counts.RateThrottles()
			return ended
		}),
	}
}

func throttleColumns() []series.Column[snapshot] {
	var now, ever []series.Column[snapshot]
	for i, reason := range ingress.ThrottleNames {
		now = append(now,
			series.UpDown("geminga.broker.connection.throttled", "{connection}", "Connections that are not read now, by reason.",
				func(r *snapshot) int64 { return r.Ingress.Counts.Throttles[i].Now.Load() }).With("reason", reason))
		ever = append(ever,
			series.Counter("geminga.broker.connection.throttle.count", "{event}", "Times a connection was stopped, by reason.",
				func(r *snapshot) int64 { return r.Ingress.Counts.Throttles[i].Ever.Load() }).With("reason", reason))
	}
	return append(now, ever...)
}

func loadColumns() []series.Column[snapshot] {
	return []series.Column[snapshot]{
		series.Gauge("pulsar.broker.publish.in.progress.buffer.memory.usage", "By",
			"Size of the receive buffers that request frames keep, each counted once and whole.",
			func(r *snapshot) int64 { return r.Ingress.Memory.Used.Load() }),
		series.Gauge("pulsar.broker.publish.in.progress.buffer.memory.throttled", "",
			"1 while no socket is read because request frames keep too much memory.",
			func(r *snapshot) int { return oneIf(r.Ingress.Memory.Throttled.Load()) }),
		series.UpDown("geminga.broker.memory.usage", "By",
			"Memory of requestFrames, of the entry cache, and outbound: waiting to be written to clients.",
			func(r *snapshot) int64 { return r.Ingress.Memory.Used.Load() }).With("pool", "requestFrames"),
		series.Also("cache", func(r *snapshot) int64 { return r.cache.Bytes }),
		series.Also("outbound", func(r *snapshot) int64 { return r.Ingress.Group.Unsent() }),
		series.UpDown("geminga.broker.memory.limit", "By", "Limit of each pool of memory; 0: none.",
			func(r *snapshot) int64 { return r.Ingress.Memory.Limit() }).With("pool", "requestFrames"),
		series.Also("cache", func(r *snapshot) int64 { return r.cache.MaxBytes }),
		series.Also("outbound", func(r *snapshot) int64 { return max(0, r.opts.Admission.MaxOutbound) }),
		series.UpDown("pulsar.broker.request.topic.lookup.concurrent.usage", "{operation}", "Lookups under way.",
			func(r *snapshot) int { return r.Ingress.LookupLimit.Occupancy().Running }),
		series.UpDown("pulsar.broker.request.topic.lookup.concurrent.limit", "{operation}", "Most lookups at a time; 0: no limit.",
			func(r *snapshot) int { return r.Ingress.LookupLimit.Occupancy().Limit }),
		series.UpDown("pulsar.broker.topic.load.concurrent.usage", "{operation}", "Topics that are being opened.",
			func(r *snapshot) int { return r.Topics.Openings.Occupancy().Running }),
		series.UpDown("pulsar.broker.topic.load.concurrent.limit", "{operation}", "Most topics opened at a time; 0: no limit.",
			func(r *snapshot) int { return r.Topics.Openings.Occupancy().Limit }),
		series.UpDown("geminga.broker.stuck_topics", "{topic}", "Topics that have not finished opening or closing for two minutes.",
			func(r *snapshot) int { return r.Topics.Stuck.Count() }),
		series.Counter("pulsar.broker.metadata.store.outgoing.size", "{By}", "Bytes of values sent to the metadata.",
			func(r *snapshot) int64 { return r.Calls.metadataBytes.Load() }).With("pulsar.metadata.store.name", metadataStoreName),
		series.UpDown("geminga.broker.executor.queue.size", "{task}", "Tasks that wait for the topic or subscription executors.",
			func(r *snapshot) int { return queuedIn(r.Topics.TopicPool) }).With("pool", "topic"),
		series.Also("subscription", func(r *snapshot) int { return queuedIn(r.Topics.TopicEnv.Subscriptions) }),
		series.UpDown("geminga.broker.metrics.stale_topics", "{topic}",
			"Topics that did not answer in time, and count with their figures of before.",
			func(r *snapshot) int { return r.stale }),
	}
}

func messageColumns() []series.Column[snapshot] {
	return []series.Column[snapshot]{
		series.Counter("pulsar.broker.message.incoming.count", "{message}", "Messages stored.",
			func(r *snapshot) int64 { return r.Topics.TopicEnv.Metrics.In.Messages.Load() }),
		series.Counter("pulsar.broker.message.incoming.size", "By", "Bytes stored.",
			func(r *snapshot) int64 { return r.Topics.TopicEnv.Metrics.In.Bytes.Load() }),
		series.Counter("pulsar.broker.message.outgoing.count", "{message}", "Messages delivered.",
			func(r *snapshot) int64 { return r.Topics.TopicEnv.Metrics.Out.Messages.Load() }),
		series.Counter("pulsar.broker.message.outgoing.size", "By", "Bytes delivered.",
			func(r *snapshot) int64 { return r.Topics.TopicEnv.Metrics.Out.Bytes.Load() }),
		series.Counter("geminga.broker.kafka.share.dropped", "{message}",
			"Records that share groups have given up at their limit of deliveries, without a dead letter.",
			func(r *snapshot) int64 { return r.Topics.TopicEnv.Metrics.ShareDropped.Load() }),
		series.Counter("geminga.broker.kafka.share.dead_letters.written", "{message}",
			"Records that share groups have written to their dead-letter topics.",
			func(r *snapshot) int64 { return r.Topics.TopicEnv.Metrics.ShareDeadLetters.Load() }),
		series.Counter("pulsar.broker.message.find.entry.read.count", "{entry}", "Entries looked at to find a publish time.",
			func(r *snapshot) int64 { return r.Topics.TopicEnv.Metrics.Searched.Messages.Load() }),
		series.Counter("pulsar.broker.message.find.entry.read.size", "By", "Bytes looked at to find a publish time.",
			func(r *snapshot) int64 { return r.Topics.TopicEnv.Metrics.Searched.Bytes.Load() }),
		series.UpDown("pulsar.broker.managed_ledger.count", "{managed_ledger}", "Persistent topics that are open.",
			func(r *snapshot) int { return len(r.ledgerRows()) }),
		series.Counter("pulsar.broker.managed_ledger.cursor.persist.unacked_ranges.truncated", "{truncation}",
			"Cursor states with more ranges than are kept.",
			func(r *snapshot) int64 { return r.Topics.TopicEnv.Ledger.Metrics.RangesTruncated.Load() }),
		series.Counter("pulsar.broker.managed_ledger.cursor.persist.batch_deleted_indexes.truncated", "{truncation}",
			"Times a cursor had more partly acknowledged batches than are kept.",
			func(r *snapshot) int64 { return r.Topics.TopicEnv.Ledger.Metrics.BatchesTruncated.Load() }),
	}
}

func backlogCacheColumns() []series.Column[snapshot] {
	return []series.Column[snapshot]{
		series.UpDown("geminga.broker.backlog_cache.usage", "By",
			"Size of the backlog cache, in whole blocks. It includes blocks that the kernel has taken, until the broker notices.",
			func(r *snapshot) int64 { return r.backlog.Bytes }),
		series.UpDown("geminga.broker.backlog_cache.limit", "By", "Size up to which the backlog cache may grow now; 0: there is none.",
			func(r *snapshot) int64 { return r.backlog.MaxBytes }),
		series.Counter("geminga.broker.backlog_cache.io", "By",
			"Bytes put into the backlog cache (stored) or read from it (hit), and whole blocks that the kernel took (reclaimed).",
			func(r *snapshot) int64 { return r.backlog.StoredBytes }).With("operation", "stored"),
		series.Also("hit", func(r *snapshot) int64 { return r.backlog.HitBytes }),
		series.Also("reclaimed", func(r *snapshot) int64 { return r.backlog.ReclaimedBytes }),
	}
}

func cacheColumns() []series.Column[snapshot] {
	const status = "pulsar.managed_ledger.cache.operation.status"
	return []series.Column[snapshot]{
		series.UpDown("pulsar.broker.managed_ledger.cache.entry.size", "{By}", "Bytes in the entry cache.",
			func(r *snapshot) int64 { return r.cache.Bytes }),
		series.UpDown("pulsar.broker.managed_ledger.cache.entry.count", "{entry}",
			"Entries that are in the cache (active), were inserted, were evicted.",
			func(r *snapshot) int64 { return r.cache.Entries }).With("pulsar.managed_ledger.cache.entry.status", "active"),
		series.Also("inserted", func(r *snapshot) int64 { return r.cache.Inserted }),
		series.Also("evicted", func(r *snapshot) int64 { return r.cache.Evicted }),
		series.Counter("pulsar.broker.managed_ledger.cache.eviction.count", "{eviction}", "Entries evicted from the cache.",
			func(r *snapshot) int64 { return r.cache.Evicted }),
		series.Counter("pulsar.broker.managed_ledger.cache.operation.count", "{entry}",
			"Entries read from the cache (hit) and from the bookies (miss).",
			func(r *snapshot) int64 { return r.cache.Hits }).With(status, "hit"),
		series.Also("miss", func(r *snapshot) int64 { return r.cache.Misses }),
		series.Counter("pulsar.broker.managed_ledger.cache.operation.size", "{By}",
			"Bytes read from the cache (hit) and from the bookies (miss).",
			func(r *snapshot) int64 { return r.cache.HitBytes }).With(status, "hit"),
		series.Also("miss", func(r *snapshot) int64 { return r.cache.MissBytes }),
	}
}

// totalColumns are totals of the broker under names that Pulsar has for each managed ledger, cursor or consumer. Queries of
// /metrics rely on the totals, so the finer series of the same name go by OTLP only.
func totalColumns(o *MetricsOptions) []series.Column[snapshot] {
	columns := []series.Column[snapshot]{
		classicCounter("pulsar_broker_managed_ledger_message_outgoing_count_total", "Entries written by all topics.",
			func(r *snapshot) int64 { return r.Topics.TopicEnv.Ledger.Metrics.Added.Load() }).With(ledgerStatus, "success"),
		series.Also("failure", func(r *snapshot) int64 { return r.Topics.TopicEnv.Ledger.Metrics.AddsFailed.Load() }),
		classicCounter("pulsar_broker_managed_ledger_message_outgoing_logical_size_bytes_total",
			"Bytes written by all topics, without replicas.",
			func(r *snapshot) int64 { return r.Topics.TopicEnv.Ledger.Metrics.AddedBytes.Load() }),
		classicCounter("pulsar_broker_managed_ledger_message_incoming_count_total", "Reads of all topics.",
			func(r *snapshot) int64 { return r.Topics.TopicEnv.Ledger.Metrics.Reads.Load() }).With(ledgerStatus, "success"),
		series.Also("failure", func(r *snapshot) int64 { return r.Topics.TopicEnv.Ledger.Metrics.ReadsFailed.Load() }),
		classicCounter("pulsar_broker_managed_ledger_message_incoming_size_bytes_total", "Bytes read by all topics.",
			func(r *snapshot) int64 { return r.Topics.TopicEnv.Ledger.Metrics.ReadBytes.Load() }),
		classicCounter("pulsar_broker_managed_ledger_message_incoming_cache_miss_count_total",
			"Reads of all topics that went to the bookies.",
			func(r *snapshot) int64 { return r.Topics.TopicEnv.Ledger.Metrics.Misses.Load() }),
		classicCounter("pulsar_broker_managed_ledger_mark_delete_count_total", "Moves of all mark-delete positions.",
			func(r *snapshot) int64 { return r.Topics.TopicEnv.Ledger.Metrics.MarkDeletes.Load() }),
		classicCounter("pulsar_broker_managed_ledger_persist_operation_count_total", "States written by all cursors.",
			func(r *snapshot) int64 { return r.Topics.TopicEnv.Ledger.Metrics.Persists.Load() }).With(ledgerStatus, "success"),
		series.Also("failure", func(r *snapshot) int64 { return r.Topics.TopicEnv.Ledger.Metrics.PersistsFailed.Load() }),
	}
	const help = "Acknowledgements of all consumers."
	acked := func(r *snapshot) int64 { return r.Topics.TopicEnv.Metrics.Acked.Load() }
	if o.Consumers {
		return append(columns, classicCounter("pulsar_broker_consumer_message_ack_count_total", help, acked))
	}
	return append(columns, series.Counter("pulsar.broker.consumer.message.ack.count", "{ack}", help, acked))
}

func queuedIn(p *executor.Pool) (n int) {
	for _, e := range p.Executors() {
		n += e.Pending()
	}
	return n
}

func oneIf(b bool) int {
	if b {
		return 1
	}
	return 0
}
