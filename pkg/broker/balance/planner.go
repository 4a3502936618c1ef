package balance

import (
	"fmt"
	"slices"
)

// Reason says why a bundle moves or is split.
type Reason string

// The reasons. Those of limits are for splits only.
const (
	Traffic     Reason = "traffic"
	Topics      Reason = "topics"
	Overloaded  Reason = "overloaded"
	Rack        Reason = "rack"
	MaxTraffic  Reason = "maxTraffic"
	MaxTopics   Reason = "maxTopics"
	MaxSessions Reason = "maxSessions"
)

// Order is a move or a split. It is for the broker that owns the bundle in this epoch, so it is carried out once at most.
type Order struct {
	Bundle string `json:"bundle"`
	Epoch  uint64 `json:"epoch"`
	To     string `json:"to,omitempty"` // empty: split it
	Reason Reason `json:"reason"`
	Detail string `json:"detail"` // the figures, for the log
}

// Planner remembers only for how many rounds each condition has held, so a new one just waits longer. The zero value is ready.
type Planner struct{ hits, before map[condition]int }

type condition struct {
	of   string // a broker or a bundle
	what Reason
	side int
}

// held counts a round, and reports whether a condition has held for enough of them. From then on the weaker one keeps it
// in force: that is the hysteresis.
func (p *Planner) held(c condition, enough int, begins, lasts bool) bool {
	enough = max(enough, 1)
	if n := p.before[c]; begins || lasts && n >= enough {
		p.hits[c] = n + 1
	}
	return p.hits[c] >= enough
}

var reasonTable = [measures]Reason{Traffic, Topics}

// Plan is one round. The reports must show the outcome of the orders before. No bundle gets two orders.
func (p *Planner) Plan(reports []Report, o Options) []Order {
	p.before, p.hits = p.hits, map[condition]int{}
	if len(reports) < 2 {
		return nil
	}
	c := newCluster(reports, o)
	var moves, splits []Order
	if o.Shed {
		p.markOutOfBounds(c)
		moves = c.shed()
	}
	if o.Split {
		splits = p.oversized(c)
		if len(moves) == 0 { // a split is never undone, so moves are tried first
			splits = append(splits, c.splitObstacles()...)
		}
	}
	ordered := map[string]bool{}
	all := slices.DeleteFunc(slices.Concat(moves, splits), func(order Order) bool {
		again := ordered[order.Bundle]
		ordered[order.Bundle] = true
		return again
	})
	return all[:min(len(all), len(moves)+o.MaxSplits)]
}

// markOutOfBounds marks the brokers that have been out of bounds for long enough.
func (p *Planner) markOutOfBounds(c *cluster) {
	for _, b := range c.brokers {
		b.overloaded = p.held(condition{b.Broker, Overloaded, 0}, c.ShedHits, above(b.Usage, c.Overloaded), false)
		for m := range measures {
			for _, side := range []int{+1, -1} {
				off := float64(side) * (b.level(m) - c.mean[m])
				if p.held(condition{b.Broker, reasonTable[m], side}, c.ShedHits, off > c.band[m], off > c.band[m]/2) {
					b.side[m] = side
				}
			}
		}
	}
}

func (p *Planner) oversized(c *cluster) (orders []Order) {
	for _, broker := range c.brokers {
		for _, b := range broker.Bundles {
			if p.held(condition{b.Key, b.Exceeds, 0}, c.SplitHits, b.Divisible && b.Exceeds != "", false) {
				detail := fmt.Sprintf("%d topics, %.0f messages/s, %.0f bytes/s", b.Topics, b.Messages, b.Bytes)
				orders = append(orders, Order{Bundle: b.Key, Epoch: b.Epoch, Reason: b.Exceeds, Detail: detail})
			}
		}
	}
	return orders
}

func (c *cluster) shed() (orders []Order) {
	c.returnToRacks()
	c.relieve()
	for m := range measures {
		for range 2 * len(c.bundles) {
			if !c.step(m, reasonTable[m]) {
				break
			}
		}
	}
	for _, p := range c.bundles {
		if p.at != p.from {
			detail := fmt.Sprintf("%s; the receiver %s", c.describe(p), c.describeBroker(p.at))
			orders = append(orders, Order{p.Key, p.Epoch, p.at.Broker, p.why, detail})
		}
	}
	return orders
}

func (c *cluster) splitObstacles() (orders []Order) {
	for m := range measures {
		for _, p := range c.obstacles(m) {
			orders = append(orders, Order{Bundle: p.Key, Epoch: p.Epoch, Reason: reasonTable[m], Detail: c.describe(p)})
		}
	}
	return orders
}

func (c *cluster) describe(p *placed) string {
	return fmt.Sprintf("the bundle has traffic %.0f, %d topics; the owner %s", p.Traffic(), p.Topics, c.describeBroker(p.from))
}

func (c *cluster) describeBroker(b *broker) string {
	return fmt.Sprintf("traffic %.0f (share %.0f), %d topics (share %.0f), usage %.0f%%",
		b.Traffic(), c.mean[traffic]*b.cores, b.Topics, c.mean[topics]*b.cores, 100*b.Usage)
}
