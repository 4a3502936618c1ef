package stats

import (
	"slices"
	"strconv"
	"time"

	"go.opentelemetry.io/otel/attribute"

	"geminga/pkg/observe/series"
)

// table makes metrics of a snapshot.
type table func(*snapshot) []series.Family

// tableBuilder defines the tables of metrics.
type tableBuilder struct {
	opts    *Options
	opened  time.Time
	metrics *CallMeter
}

// label is an attribute of a row. The zero Value leaves it out.
type label[T any] struct {
	key   string
	value func(*T) attribute.Value
}

func textLabel[T any](key string, value func(*T) string) label[T] {
	return label[T]{key, func(row *T) (none attribute.Value) {
		if v := value(row); v != "" {
			return attribute.StringValue(v)
		}
		return none
	}}
}

func fixedLabel[T any](key, value string) label[T] {
	return textLabel(key, func(*T) string { return value })
}

// labelling has the labels of a table. The first limit rows have all labels. Further rows lack the own labels, and so are summed
// by namespace; beyond metricsMaxSeriesPerMetric namespaces they lack the shared ones too.
type labelling[T any] struct {
	always, shared, own []label[T]
	limit               int
}

func (n labelling[T]) with(own ...label[T]) labelling[T] {
	n.own = slices.Concat(n.own, own)
	return n
}

func newTable[T interface{ id() series.ID }](
	tb *tableBuilder, rows func(*snapshot) []T, n labelling[T], columns ...series.Column[T],
) table {
	all := slices.Concat(n.always, n.shared, n.own)
	t := &series.Table[T]{Columns: columns, Since: tb.opened, ID: func(row *T) series.ID { return (*row).id() },
		Levels: []series.Level[T]{
			level(n.limit, all), level(tb.opts.Metrics.MaxSeries, slices.Concat(n.always, n.shared)), level(0, n.always),
		}}
	t.Levels[0].Skips = func(row *T) bool {
		of, ok := any(row).(ofTopic)
		return ok && of.metered().unnamed
	}
	for _, l := range all {
		t.Keys = append(t.Keys, l.key)
	}
	return func(r *snapshot) []series.Family { return t.Collect(time.Now(), rows(r)) }
}

func level[T any](limit int, labels []label[T]) series.Level[T] {
	return series.Level[T]{Limit: limit, Attributes: func(row *T) (kvs []attribute.KeyValue) {
		for _, l := range labels {
			if v := l.value(row); v != (attribute.Value{}) {
				kvs = append(kvs, attribute.KeyValue{Key: attribute.Key(l.key), Value: v})
			}
		}
		return kvs
	}}
}

// ofTopic is a row that belongs to a topic.
type ofTopic interface{ metered() *meteredTopic }

func topicLabel[T ofTopic](key string, value func(*meteredTopic) string) label[T] {
	return textLabel(key, func(row *T) string { return value((*row).metered()) })
}

func (lt *meteredTopic) namespaceText() string { return lt.name.NamespaceName().String() }
func (lt *meteredTopic) partitionedText() string {
	if lt.name.IsSegment() {
		return lt.name.Partitioned().AsScalable()
	}
	return lt.name.Partitioned().String()
}

// ledgerName is what Pulsar calls the topic's managed ledger.
func (lt *meteredTopic) ledgerName() string {
	return lt.namespaceText() + "/persistent/" + lt.name.Local
}

func (o *MetricsOptions) topicLimit() int {
	if o.NoTopics {
		return 0
	}
	return o.MaxSeries
}

func topicLabelling[T ofTopic](tb *tableBuilder) labelling[T] {
	return labelling[T]{
		limit: tb.opts.Metrics.topicLimit(),
		shared: []label[T]{
			topicLabel[T]("pulsar.domain", func(lt *meteredTopic) string { return lt.name.Domain }),
			topicLabel[T]("pulsar.tenant", func(lt *meteredTopic) string { return lt.name.Tenant }),
			topicLabel[T]("pulsar.namespace", (*meteredTopic).namespaceText),
		},
		own: []label[T]{
			topicLabel[T]("pulsar.topic", (*meteredTopic).partitionedText),
			{"pulsar.partition.index", func(row *T) (none attribute.Value) {
				if i := (*row).metered().name.Partition; i >= 0 {
					return attribute.IntValue(i)
				}
				return none
			}},
		},
	}
}

func namespaceLabelling[T ofTopic]() labelling[T] {
	return labelling[T]{shared: []label[T]{topicLabel[T]("pulsar.namespace", (*meteredTopic).namespaceText)}}
}

func ledgerLabelling[T ofTopic](tb *tableBuilder) labelling[T] {
	n := namespaceLabelling[T]().with(topicLabel[T]("pulsar.managed_ledger.name", (*meteredTopic).ledgerName))
	n.limit = tb.opts.Metrics.topicLimit()
	return n
}

// classicSums names sums over the topics that have the same value of one label.
func classicSums[T ofTopic](tb *tableBuilder, key string, value func(*meteredTopic) string) labelling[T] {
	return labelling[T]{
		always: []label[T]{fixedLabel[T]("cluster", tb.opts.ClusterName)}, shared: []label[T]{topicLabel[T](key, value)},
	}
}

func classicLabelling[T ofTopic](tb *tableBuilder) labelling[T] {
	n := classicSums[T](tb, "namespace", (*meteredTopic).namespaceText)
	n.limit = tb.opts.Metrics.topicLimit()
	if tb.opts.Metrics.SplitPartition {
		return n.with(topicLabel[T]("topic", (*meteredTopic).partitionedText),
			topicLabel[T]("partition", func(lt *meteredTopic) string { return strconv.Itoa(lt.name.Partition) }))
	}
	return n.with(topicLabel[T]("topic", func(lt *meteredTopic) string { return lt.fullName }))
}
