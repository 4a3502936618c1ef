package balancer

import (
	"slices"
	"sync/atomic"

	"geminga/pkg/broker/balance"
)

var reasonNames = [...]balance.Reason{
	balance.Traffic, balance.Topics, ReasonAdmin, balance.Overloaded, balance.MaxTraffic, balance.MaxTopics, balance.MaxSessions,
	balance.Rack,
}

// LoadCounts say what the load balancer has done on this broker.
type LoadCounts struct {
	Moves, Splits ByReason
	Failed        atomic.Int64
	Leads         atomic.Bool
}

// ByReason counts moves or splits.
type ByReason [len(reasonNames)]atomic.Int64

func (c *ByReason) add(why balance.Reason) {
	if i := slices.Index(reasonNames[:], why); i >= 0 {
		c[i].Add(1)
	}
}

// Of returns one count.
func (c *ByReason) Of(why balance.Reason) int64 { return c[slices.Index(reasonNames[:], why)].Load() }
