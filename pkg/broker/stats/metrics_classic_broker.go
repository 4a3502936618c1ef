package stats

import (
	"net"
	"strings"
	"time"

	"geminga/pkg/log/managedledger"
	"geminga/pkg/observe/series"
)

func (tb *tableBuilder) classicBrokerTables() []table {
	version, commit, _ := strings.Cut(tb.opts.Version, "+")
	return []table{
		tb.classicBrokerTable([]series.Column[snapshot]{
			classicGauge("pulsar_version_info", "1; the labels name Geminga's build.", one[snapshot]),
		},
			fixedLabel[snapshot]("version", version), fixedLabel[snapshot]("commit", commit)),
		tb.classicBrokerTable(append(classicSumColumns(), classicRequestColumns()...)),
		tb.classicCacheTable(), tb.classicConnectionTable(), tb.classicMetadataTable(),
	}
}

func (tb *tableBuilder) classicBrokerTable(columns []series.Column[snapshot], labels ...label[snapshot]) table {
	return newTable(tb, (*snapshot).brokerRows, labelling[snapshot]{
		always: append(labels, fixedLabel[snapshot]("cluster", tb.opts.ClusterName)),
	}, columns...)
}

// overTopics sums a figure of all topics, open or closed.
func overTopics[N series.Number](read func(*topicRow) N) func(*snapshot) N {
	return func(r *snapshot) (sum N) {
		for _, rows := range [][]topicRow{r.topicStats, r.closed} {
			for i := range rows {
				sum += read(&rows[i])
			}
		}
		return sum
	}
}

func overLedgers(read func(*managedledger.Activity) float64) func(*snapshot) float64 {
	return overTopics(func(r *topicRow) float64 {
		if r.Activity == nil {
			return 0
		}
		return read(r.Activity)
	})
}

func classicSumColumns() []series.Column[snapshot] {
	return []series.Column[snapshot]{
		classicGauge("pulsar_broker_topics_count", "Topics that are open.", func(r *snapshot) int { return len(r.topicStats) }),
		classicGauge("pulsar_broker_subscriptions_count", "Subscriptions.", func(r *snapshot) int { return len(r.subs) }),
		classicGauge("pulsar_broker_producers_count", "Connected producers.", overTopics(func(r *topicRow) int {
			return r.ProducerCount
		})),
		classicGauge("pulsar_broker_consumers_count", "Connected consumers.", overTopics(func(r *topicRow) int {
			return r.ConsumerCount
		})),
		classicGauge("pulsar_broker_rate_in", "Messages stored per second.",
			overTopics(func(r *topicRow) float64 { return r.MsgRateIn })),
		classicGauge("pulsar_broker_rate_out", "Messages delivered per second.",
			overTopics(func(r *topicRow) float64 { return r.MsgRateOut })),
		classicGauge("pulsar_broker_throughput_in", "Bytes stored per second.", overTopics(func(r *topicRow) float64 {
			return r.MsgThroughputIn
		})),
		classicGauge("pulsar_broker_throughput_out", "Bytes delivered per second.", overTopics(func(r *topicRow) float64 {
			return r.MsgThroughputOut
		})),
		classicGauge("pulsar_broker_msg_backlog", "Entries in all backlogs.",
			overTopics(func(r *topicRow) int64 { return r.MsgBacklog })),
		classicGauge("pulsar_broker_storage_size", "Bytes stored, with replicas.", overTopics(func(r *topicRow) int64 {
			return r.replicatedSize()
		})),
		classicGauge("pulsar_broker_storage_logical_size", "Bytes stored, without replicas.",
			overTopics(func(r *topicRow) int64 { return r.StorageSize })),
		classicGauge("pulsar_broker_storage_write_rate", "Entries written per second.",
			overLedgers(func(r *managedledger.Activity) float64 { return r.Added.Rate })),
		classicGauge("pulsar_broker_storage_read_rate", "Entries read per second.",
			overLedgers(func(r *managedledger.Activity) float64 { return r.Read.Rate })),
		classicGauge("pulsar_broker_storage_read_cache_misses_rate", "Reads per second that went to the bookies.",
			overLedgers(func(r *managedledger.Activity) float64 { return r.Misses.Rate })),
		classicCounter("pulsar_broker_in_bytes_total", "Bytes stored.",
			func(r *snapshot) int64 { return r.Topics.TopicEnv.Metrics.In.Bytes.Load() }).With("system_topic", "false"),
		classicCounter("pulsar_broker_out_bytes_total", "Bytes delivered.",
			func(r *snapshot) int64 { return r.Topics.TopicEnv.Metrics.Out.Bytes.Load() }).With("system_subscription", "false"),
	}
}

func classicRequestColumns() []series.Column[snapshot] {
	return []series.Column[snapshot]{
		classicSummary("pulsar_broker_publish_latency", "Time from reading a send to its receipt being ready.",
			func(r *snapshot) *series.Summary { return &r.Topics.TopicEnv.Metrics.PublishLatency }, 0, 0.5, 0.95, 0.99, 0.999, 0.9999, 1),
		classicSummary("pulsar_broker_lookup", "Time to answer a lookup.",
			func(r *snapshot) *series.Summary { return &r.Owners.Lookups.Counts.Times }, 0.5, 0.99, 0.999, 1),
		classicSummary("pulsar_topic_load_times", "Time to open a topic.",
			func(r *snapshot) *series.Summary { return &r.Topics.LoadTimes }, 0.5, 0.75, 0.95, 0.99, 0.999, 0.9999),
		classicCounter("pulsar_broker_lookup_answers_total", "Lookups answered with this broker.",
			func(r *snapshot) int64 { return r.Owners.Lookups.Counts.Answered.Count.Load() }),
		classicCounter("pulsar_broker_lookup_redirects_total", "Lookups answered with another broker.",
			func(r *snapshot) int64 { return r.Owners.Lookups.Counts.Redirected.Count.Load() }),
		classicCounter("pulsar_broker_lookup_failures_total", "Lookups that failed.",
			func(r *snapshot) int64 { return r.Owners.Lookups.Counts.Unserved.Count.Load() }),
		classicGauge("pulsar_broker_lookup_pending_requests", "Lookups under way or waiting.",
			func(r *snapshot) int { return r.Ingress.LookupLimit.Occupancy().Pending() }),
		classicGauge("pulsar_broker_topic_load_pending_requests", "Topics being opened or waiting for it.",
			func(r *snapshot) int { return r.Topics.Openings.Occupancy().Pending() }),
		classicCounter("topic_load_failed_total", "Topics that could not be opened.",
			func(r *snapshot) int64 { return r.Topics.LoadsFailed.Load() }),
		classicGauge("pulsar_broker_throttled_connections", "Connections that are not read now.",
			func(r *snapshot) int64 { return r.Ingress.Counts.Stopped.Load() }),
		classicGauge("pulsar_broker_pending_bytes_to_dispatch", "Bytes that wait to be written to clients.",
			func(r *snapshot) int64 { return r.Ingress.Group.Unsent() }),
		classicCounter("pulsar_metadata_store_put_bytes_total", "Bytes of values sent to the metadata.",
			func(r *snapshot) int64 { return r.Calls.metadataBytes.Load() }).With("name", metadataStoreName),
	}
}

func classicSummary(name, help string, read func(*snapshot) *series.Summary, quantiles ...float64) series.Column[snapshot] {
	return series.Column[snapshot]{
		Desc: series.Desc{
			Name: name, Unit: "ms", Help: help + " In ms.", Kind: series.KindSummary, Outlet: series.OnlyPrometheus, Bounds: quantiles,
		},
		Read: func(r *snapshot, values []float64) { read(r).Fill(time.Now(), quantiles, values) },
	}
}

func (tb *tableBuilder) classicCacheTable() table {
	return tb.classicBrokerTable([]series.Column[snapshot]{
		classicGauge("pulsar_ml_count", "Persistent topics that are open.", func(r *snapshot) int { return len(r.ledgerRows()) }),
		classicGauge("pulsar_ml_cache_used_size", "Bytes in the entry cache.", func(r *snapshot) int64 { return r.cache.Bytes }),
		classicGauge("pulsar_ml_cache_entries", "Entries in the cache.", func(r *snapshot) int64 { return r.cache.Entries }),
		classicCounter("pulsar_ml_cache_inserted_entries_total", "Entries put into the cache.",
			func(r *snapshot) int64 { return r.cache.Inserted }),
		classicCounter("pulsar_ml_cache_evicted_entries_total", "Entries evicted from the cache.",
			func(r *snapshot) int64 { return r.cache.Evicted }),
		classicGauge("pulsar_ml_cache_hits_rate", "Entries per second read from the cache.",
			overLedgers(func(r *managedledger.Activity) float64 { return max(0, r.Read.Rate-r.Fetched.Rate) })),
		classicGauge("pulsar_ml_cache_hits_throughput", "Bytes per second read from the cache.",
			overLedgers(func(r *managedledger.Activity) float64 { return max(0, r.Read.Throughput-r.Fetched.Throughput) })),
		classicGauge("pulsar_ml_cache_misses_rate", "Entries per second read from the bookies.",
			overLedgers(func(r *managedledger.Activity) float64 { return r.Fetched.Rate })),
		classicGauge("pulsar_ml_cache_misses_throughput", "Bytes per second read from the bookies.",
			overLedgers(func(r *managedledger.Activity) float64 { return r.Fetched.Throughput })),
	})
}

func (tb *tableBuilder) classicConnectionTable() table {
	host, _, err := net.SplitHostPort(tb.opts.ID)
	if err != nil {
		host = tb.opts.ID
	}
	return tb.classicBrokerTable([]series.Column[snapshot]{
		classicGauge("pulsar_active_connections", "Connections that are open.", func(r *snapshot) int64 {
			return r.Ingress.Counts.Active()
		}),
		classicGauge("pulsar_connection_created_total_count", "Connections opened.",
			func(r *snapshot) int64 { return r.Ingress.Counts.Opened.Load() }),
		classicGauge("pulsar_connection_closed_total_count", "Connections closed.", func(r *snapshot) int64 {
			return r.Ingress.Counts.Closed.Load()
		}),
		classicGauge("pulsar_connection_create_success_count", "Connections accepted.",
			func(r *snapshot) int64 { return r.Ingress.Counts.Accepted.Load() }),
		classicGauge("pulsar_connection_create_fail_count", "Connections refused at a limit.",
			func(r *snapshot) int64 { return r.Ingress.Counts.Refused.Load() }),
	}, fixedLabel[snapshot]("broker", host), fixedLabel[snapshot]("metric", "broker_connection"))
}
