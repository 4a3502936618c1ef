package balance

import (
	"slices"

	"geminga/pkg/messaging/policy"
)

// PreferredRacks returns those of a list of preferred racks that have one of the brokers. If none has, a bundle may be anywhere.
func PreferredRacks(list string, brokers []Report) []string {
	return slices.DeleteFunc(policy.ParseRacks(list), func(rack string) bool {
		return !slices.ContainsFunc(brokers, func(r Report) bool { return r.Rack == rack })
	})
}

// allows reports whether a bundle's preferred racks let a broker have it.
func (c *cluster) allows(p *Bundle, to *broker) bool {
	if p.Racks == "" {
		return true
	}
	racks, known := c.preferred[p.Racks]
	if !known {
		racks = PreferredRacks(p.Racks, c.reports)
		c.preferred[p.Racks] = racks
	}
	return len(racks) == 0 || slices.Contains(racks, to.Rack)
}

// misplacedTraffic is above 0 for a bundle outside its preferred racks, even an idle one.
func (b *Bundle) misplacedTraffic() float64 {
	if !b.Misplaced {
		return 0
	}
	return 1 + b.Traffic()
}

// returnToRacks moves the bundles that are outside their preferred racks to the least loaded broker there that has room.
func (c *cluster) returnToRacks() {
	for _, p := range c.bundles {
		if c.allows(p.Bundle, p.at) {
			continue
		}
		by := topics
		if p.Traffic() > 0 {
			by = traffic
		}
		receivers := c.ascending(by)
		if i := slices.IndexFunc(receivers, func(to *broker) bool { return c.fits(p, to) }); i >= 0 {
			c.move(p, receivers[i])
			p.why = Rack
		}
	}
}

// sameRackFirst orders the receivers of a giver. A bundle that stays in its rack also stays near the consumers that groups have
// assigned to it, and near the leaders of its ledgers.
func sameRackFirst(receivers []*broker, from *broker) []*broker {
	far := func(b *broker) int {
		if b.Rack != from.Rack {
			return 1
		}
		return 0
	}
	return slices.SortedStableFunc(slices.Values(receivers), func(a, b *broker) int { return far(a) - far(b) })
}

// evenOutRacks scales the weights of the brokers with room so that each rack keeps the share of its cores, whatever its load.
// Otherwise all partitions of a new topic go to the idlest rack, and clients in the other racks find none nearby.
func (c *cluster) evenOutRacks(weights []float64) {
	type sums struct{ weight, cores float64 }
	byRack, all := map[string]sums{}, sums{}
	for i, b := range c.brokers {
		if !c.full(b) {
			byRack[b.Rack] = sums{byRack[b.Rack].weight + weights[i], byRack[b.Rack].cores + b.cores}
			all = sums{all.weight + weights[i], all.cores + b.cores}
		}
	}
	if len(byRack) < 2 {
		return
	}
	for i, b := range c.brokers {
		if rack := byRack[b.Rack]; !c.full(b) {
			weights[i] *= rack.cores / all.cores * all.weight / rack.weight
		}
	}
}
