package stats

import (
	"strings"

	"go.opentelemetry.io/otel/attribute"

	"geminga/pkg/observe/series"
)

// MetricSet is an element of broker-stats/metrics.
type MetricSet struct {
	Metrics    map[string]float64 `json:"metrics"`
	Dimensions map[string]string  `json:"dimensions"`
}

// MetricSets returns the classic metrics of namespaces, managed ledgers, the cache and connections, by the names that Pulsar
// gives them in JSON.
func (st *Stats) MetricSets() (sets []MetricSet) {
	var families []series.Family
	st.withSnapshot(func(r *snapshot) {
		for _, t := range []table{
			st.builder.classicCacheTable(), st.builder.classicConnectionTable(), st.builder.namespaceTable(),
			st.builder.classicLedgerTable(),
		} {
			families = append(families, t(r)...)
		}
	})
	byAttributes := map[*attribute.Set]MetricSet{}
	for _, f := range families {
		for p := range f.Points {
			set, ok := byAttributes[p.Attributes]
			if !ok {
				set = MetricSet{map[string]float64{}, map[string]string{}}
				for _, kv := range p.Attributes.ToSlice() {
					set.Dimensions[string(kv.Key)] = kv.Value.AsString()
				}
				byAttributes[p.Attributes], sets = set, append(sets, set)
			}
			name := strings.Replace(f.Name, "pulsar_", "brk_", 1)
			if p.Extra != nil {
				name += "_" + p.Extra.Value.AsString()
			}
			set.Metrics[name] = p.Values[0]
		}
	}
	return sets
}

func (tb *tableBuilder) namespaceTable() table {
	return newTable(tb, (*snapshot).topicRows, classicSums[topicRow](tb, "namespace", (*meteredTopic).namespaceText),
		classicGauge("brk_in_rate", "", func(r *topicRow) float64 { return r.MsgRateIn }),
		classicGauge("brk_in_tp_rate", "", func(r *topicRow) float64 { return r.MsgThroughputIn }),
		classicGauge("brk_out_rate", "", func(r *topicRow) float64 { return r.MsgRateOut }),
		classicGauge("brk_out_tp_rate", "", func(r *topicRow) float64 { return r.MsgThroughputOut }),
		classicGauge("brk_msg_backlog", "", func(r *topicRow) int64 { return r.MsgBacklog }),
		classicGauge("brk_storage_size", "", func(r *topicRow) int64 { return r.StorageSize }),
		classicGauge("brk_no_of_producers", "", func(r *topicRow) int { return r.ProducerCount }),
		classicGauge("brk_no_of_consumers", "", func(r *topicRow) int { return r.ConsumerCount }),
		classicGauge("brk_no_of_subscriptions", "", func(r *topicRow) int { return len(r.Subscriptions) }),
	)
}
