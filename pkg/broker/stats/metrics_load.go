package stats

import (
	"geminga/pkg/broker/balance"
	"geminga/pkg/broker/balancer"
	"geminga/pkg/observe/series"
)

func balancerColumns() []series.Column[snapshot] {
	columns := []series.Column[snapshot]{
		series.Gauge("geminga.broker.load.traffic", "",
			"Messages plus KiB a second, published and delivered: what the load balancer evens out.",
			func(r *snapshot) float64 { return r.Load.Load().Traffic() }),
		series.Gauge("geminga.broker.load.usage", "", "The used part of CPU or memory, whichever is larger by its weight.",
			func(r *snapshot) float64 { return r.Load.Load().Usage }),
		series.Gauge("geminga.broker.load.leader", "", "1 on the broker that plans moves and splits.",
			func(r *snapshot) int { return oneIf(r.Load.Counts.Leads.Load()) }),
		series.Counter("geminga.broker.load.failed_orders", "{order}",
			"Moves and splits that the leader ordered and this broker did not carry out.",
			func(r *snapshot) int64 { return r.Load.Counts.Failed.Load() }),
		series.UpDown("geminga.broker.bundle.count", "{bundle}", "Bundles that this broker owns.",
			func(r *snapshot) int { return len(r.Owners.All()) }),
	}
	for _, why := range []balance.Reason{balance.Traffic, balance.Topics, balance.Overloaded, balance.Rack, balancer.ReasonAdmin} {
		columns = append(columns,
			series.Counter("geminga.broker.bundle.moves", "{bundle}", "Bundles given to a named broker, by reason.",
				func(r *snapshot) int64 { return r.Load.Counts.Moves.Of(why) }).With("reason", string(why)))
	}
	for _, why := range []balance.Reason{
		balance.Traffic, balance.Topics, balance.MaxTraffic, balance.MaxTopics, balance.MaxSessions, balancer.ReasonAdmin,
	} {
		columns = append(columns, series.Counter("geminga.broker.bundle.splits", "{bundle}", "Bundles split, by reason.",
			func(r *snapshot) int64 { return r.Load.Counts.Splits.Of(why) }).With("reason", string(why)))
	}
	return columns
}
