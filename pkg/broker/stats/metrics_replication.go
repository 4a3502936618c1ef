package stats

import (
	"maps"
	"slices"
	"time"

	"geminga/pkg/observe/series"
	"geminga/pkg/topics/topic"
	"geminga/pkg/topics/topicstats"
)

// replicatorRow is a topic's traffic with one other cluster.
type replicatorRow struct {
	*topicstats.Replicator
	loaded  *meteredTopic
	cluster string
}

// blockedReplicatorRow is one with a backlog that does not shrink, for as long as the reason is the same.
type blockedReplicatorRow struct{ replicatorRow }

func (r replicatorRow) id() series.ID          { return r.loaded.id(r.loaded.serial, r.cluster) }
func (r replicatorRow) metered() *meteredTopic { return r.loaded }

func (r blockedReplicatorRow) id() series.ID {
	return r.loaded.id(r.loaded.serial, r.cluster+" "+string(r.BlockedOn))
}

func (r *snapshot) replicatorRows() (rows []replicatorRow) {
	for _, t := range r.allTopicRows() {
		if len(t.Replication) == 0 {
			continue
		}
		for _, cluster := range slices.Sorted(maps.Keys(t.Replication)) {
			rows = append(rows, replicatorRow{t.Replication[cluster], t.loaded, cluster})
		}
	}
	return rows
}

func (r *snapshot) blockedReplicatorRows() (rows []blockedReplicatorRow) {
	for _, row := range r.replicatorRows() {
		if row.BlockedOn != "" && row.ReplicationBacklog > 0 {
			rows = append(rows, blockedReplicatorRow{row})
		}
	}
	return rows
}

// ReplicationOfSummary returns what a closed topic has yet to send, by cluster.
func ReplicationOfSummary(s *topic.Summary, now time.Time) (all map[string]*topicstats.Replicator) {
	for cluster, stored := range s.Replicators {
		r := &topicstats.Replicator{Outbound: true, ReplicationBacklog: stored.Backlog, BacklogSize: stored.BacklogBytes}
		if stored.Backlog > 0 {
			r.BlockedOn, r.ReplicationDelayInSeconds = topicstats.ReasonClosed, max(0, now.UnixMilli()-stored.OldestStored)/1000
		}
		if all == nil {
			all = map[string]*topicstats.Replicator{}
		}
		all[cluster] = r
	}
	return all
}

// replicationTables keep the other cluster's name however many topics there are.
func (tb *tableBuilder) replicationTables() []table {
	const remote = "pulsar.replication.remote.cluster.name"
	each := topicLabelling[replicatorRow](tb)
	each.always = []label[replicatorRow]{textLabel(remote, func(r *replicatorRow) string { return r.cluster })}
	blocked := labelling[blockedReplicatorRow]{always: []label[blockedReplicatorRow]{
		textLabel(remote, func(r *blockedReplicatorRow) string { return r.cluster }),
		textLabel("reason", func(r *blockedReplicatorRow) string { return string(r.BlockedOn) }),
	}}
	return []table{
		newTable(tb, (*snapshot).replicatorRows, each,
			series.Counter("pulsar.broker.replication.message.incoming.count", "{message}",
				"Messages stored that came from another cluster.",
				func(r *replicatorRow) int64 { return r.MsgInCount }),
			series.Counter("pulsar.broker.replication.message.outgoing.count", "{message}", "Messages that another cluster has confirmed.",
				func(r *replicatorRow) int64 { return r.MsgOutCount }),
			series.Counter("pulsar.broker.replication.message.incoming.size", "By", "Bytes stored that came from another cluster.",
				func(r *replicatorRow) int64 { return r.BytesInCount }),
			series.Counter("pulsar.broker.replication.message.outgoing.size", "By", "Bytes that another cluster has confirmed.",
				func(r *replicatorRow) int64 { return r.BytesOutCount }),
			series.UpDown("pulsar.broker.replication.message.backlog.count", "{message}",
				"Entries that another cluster has not confirmed.",
				func(r *replicatorRow) int64 { return r.ReplicationBacklog }),
			series.Gauge("pulsar.broker.replication.message.backlog.age", "s", "Age of the oldest of them.",
				func(r *replicatorRow) int64 { return r.ReplicationDelayInSeconds }).By(series.Max),
			series.Counter("pulsar.broker.replication.message.expired.count", "{message}",
				"Entries that expired before they were replicated.",
				func(r *replicatorRow) int64 { return r.MsgExpiredCount }),
			series.Counter("geminga.broker.replication.message.duplicate.count", "{entry}",
				"Entries that another cluster sent again, and that were dropped.",
				func(r *replicatorRow) int64 { return r.Duplicates }),
		),
		newTable(tb, (*snapshot).blockedReplicatorRows, blocked,
			series.UpDown("geminga.broker.replication.blocked.count", "{topic}",
				"Topics whose backlog for another cluster does not shrink, by reason.",
				one[blockedReplicatorRow])),
	}
}

func (tb *tableBuilder) classicReplicationTable() table {
	n := classicLabelling[replicatorRow](tb)
	n.always = append(n.always, textLabel("remote_cluster", func(r *replicatorRow) string { return r.cluster }))
	return newTable(tb, (*snapshot).replicatorRows, n,
		classicGauge("pulsar_replication_rate_in", "Messages per second from another cluster.",
			func(r *replicatorRow) float64 { return r.MsgRateIn }),
		classicGauge("pulsar_replication_rate_out", "Messages per second to another cluster.",
			func(r *replicatorRow) float64 { return r.MsgRateOut }),
		classicGauge("pulsar_replication_throughput_in", "Bytes per second from another cluster.", func(r *replicatorRow) float64 {
			return r.MsgThroughputIn
		}),
		classicGauge("pulsar_replication_throughput_out", "Bytes per second to another cluster.", func(r *replicatorRow) float64 {
			return r.MsgThroughputOut
		}),
		classicGauge("pulsar_replication_backlog", "Entries that another cluster has not confirmed.", func(r *replicatorRow) int64 {
			return r.ReplicationBacklog
		}),
		classicGauge("pulsar_replication_delay_in_seconds", "Age of the oldest of them.",
			func(r *replicatorRow) int64 { return r.ReplicationDelayInSeconds }).By(series.Max),
		classicGauge("pulsar_replication_rate_expired", "Entries per second that expire before they are replicated.",
			func(r *replicatorRow) float64 { return r.MsgRateExpired }),
		classicGauge("pulsar_replication_connected_count", "Replicators that are connected.", func(r *replicatorRow) int {
			return oneIf(r.Connected)
		}),
		classicGauge("pulsar_replication_disconnected_count", "Replicators that are not, idle ones included.",
			func(r *replicatorRow) int { return oneIf(r.Outbound && !r.Connected) }),
	)
}
