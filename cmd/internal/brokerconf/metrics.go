package brokerconf

import (
	"geminga/cmd/internal/settings"
	"geminga/pkg/broker/stats"
)

// registerMetrics has which series there are.
func (c *Config) registerMetrics(s *settings.Set) {
	o := &c.Options.Metrics
	s.Func("exposeClassicMetricsInPrometheus", "true",
		"/metrics also has the names that Pulsar's dashboards query, such as pulsar_rate_in", settings.Inverted(&o.NoClassic))
	s.Func("exposeTopicLevelMetricsInPrometheus", "true",
		"topics and subscriptions have series of their own; false: sums by namespace", settings.Inverted(&o.NoTopics))
	s.Bool(&o.Consumers, "exposeConsumerLevelMetricsInPrometheus", false, "consumers have metrics")
	s.Bool(&o.Producers, "exposeProducerLevelMetricsInPrometheus", false, "producers have metrics")
	s.Func("exposeManagedLedgerMetricsInPrometheus", "true", "managed ledgers have metrics", settings.Inverted(&o.NoLedgers))
	s.Bool(&o.Cursors, "exposeManagedCursorMetricsInPrometheus", false, "durable cursors have metrics")
	s.Bool(&o.Bundles, "exposeBundlesMetricsInPrometheus", false, "bundles have classic metrics")
	s.Bool(&o.SplitPartition, "splitTopicAndPartitionLabelInPrometheus", false,
		"classic metrics name the partition in a label of its own")
	s.Func("exposePublisherStats", "true", "broker-stats/topics lists producers", settings.Inverted(&o.NoPublisherStats))
	s.Int(&o.MaxSeries, "metricsMaxSeriesPerMetric", stats.DefaultMaxSeries, settings.Range{Min: 1, Max: 1_000_000},
		"so many topics, subscriptions, consumers or producers have series of their own; further ones are summed by namespace").In(
		"series")
}
