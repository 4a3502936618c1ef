package balance

import (
	"iter"
	"slices"
)

// relieve moves traffic off overloaded brokers, whatever their share.
func (c *cluster) relieve() {
	for _, from := range c.brokers {
		if !from.overloaded || from.Traffic() <= c.MinTraffic {
			continue
		}
		for _, to := range c.ascending(traffic) {
			for to != from && from.usage > c.safeUsage() {
				p := c.bestOf(from, to, func(p *placed) float64 {
					relief, needed := c.usageAt(p, from), from.usage-c.safeUsage()
					return min(relief/needed, needed/relief)
				})
				if p == nil {
					break
				}
				c.move(p, to)
				p.why = Overloaded
			}
		}
	}
}

// bestOf returns the bundle with the highest score above 0 that fits; nil if there is none.
func (c *cluster) bestOf(from, to *broker, score func(*placed) float64) (best *placed) {
	var highest float64
	for _, p := range from.bundles {
		if s := score(p); s > highest && c.fits(p, to) {
			best, highest = p, s
		}
	}
	return best
}

// margin is how far below the giver's level a receiver must stay. Without it, noise would make them swap roles.
func (c *cluster) margin(m measure, from *broker) float64 {
	return max(c.band[m], c.Tolerance*from.level(m)) / 2
}

// uneven yields givers with receivers, of which at least one is out of bounds; the most unequal come first, but for a
// receiver in the rack of the giver.
func (c *cluster) uneven(m measure) iter.Seq2[*broker, *broker] {
	out := func(b *broker, side int) bool {
		return b.side[m] == side && float64(side)*(b.level(m)-c.mean[m]) > c.band[m]/2
	}
	return func(yield func(from, to *broker) bool) {
		all := c.ascending(m)
		for _, from := range slices.Backward(all) {
			for _, to := range sameRackFirst(all, from) {
				if from.level(m)-to.level(m) <= c.margin(m, from) {
					continue
				}
				if (out(from, +1) || out(to, -1)) && !c.full(to) && !yield(from, to) {
					return
				}
			}
		}
	}
}

// step makes the cluster more even, and reports whether it could.
func (c *cluster) step(m measure, why Reason) bool {
	for from, to := range c.uneven(m) {
		if p := c.bestMove(m, from, to, nil); p != nil {
			c.move(p, to)
			p.why = why
			return true
		}
	}
	if m != traffic {
		return false
	}
	for from, to := range c.uneven(m) {
		if c.exchange(from, to) {
			return true
		}
	}
	return false
}

// bestMove returns the bundle whose move brings two brokers closest.
func (c *cluster) bestMove(m measure, from, to *broker, except *placed) *placed {
	gap, margin := from.level(m)-to.level(m), c.margin(m, from)
	return c.bestOf(from, to, func(p *placed) float64 {
		size := p.size(m)
		if p == except || size/to.cores > gap-margin || m == topics && c.upsetsTraffic(p, to) {
			return 0
		}
		return size * (2*gap - size/from.cores - size/to.cores)
	})
}

// upsetsTraffic reports whether a move for the sake of topics might be undone for the sake of traffic.
func (c *cluster) upsetsTraffic(p *placed, to *broker) bool {
	left, reached := p.at.level(traffic)-p.Traffic()/p.at.cores, to.level(traffic)+p.Traffic()/to.cores
	inBounds := max(c.mean[traffic]-left, reached-c.mean[traffic]) <= c.band[traffic]/2
	// A broker that is to get traffic would get it again from a third one, so it gives only to the clearly idler.
	refilled := p.at.side[traffic] < 0 && p.at.level(traffic)-to.level(traffic) < c.Tolerance*p.at.level(traffic)
	return p.Traffic() > 0 && (reached > left || refilled) && !inBounds
}

// exchange gives a bundle that is too large to move alone, and takes smaller ones back. Unless that helps, nothing changes.
func (c *cluster) exchange(from, to *broker) bool {
	aim, lowest := from.level(traffic)-c.margin(traffic, from), to.level(traffic)
	large := c.bestOf(from, to, func(p *placed) float64 {
		if p.Traffic()/from.cores <= c.margin(traffic, from) {
			return 0
		}
		return 1 / p.Traffic()
	})
	if large == nil {
		return false
	}
	c.move(large, to)
	var small []*placed
	for p := c.bestMove(traffic, to, from, large); p != nil; p = c.bestMove(traffic, to, from, large) {
		c.move(p, from)
		small = append(small, p)
	}
	if max(from.level(traffic), to.level(traffic)) < aim && min(from.level(traffic), to.level(traffic)) > lowest {
		for _, p := range append(small, large) {
			p.why = Traffic
		}
		return true
	}
	for _, p := range small {
		c.move(p, to)
	}
	c.move(large, from)
	return false
}

// obstacles returns the bundles that keep the cluster uneven because they are too large to move, and could be split.
func (c *cluster) obstacles(m measure) (found []*placed) {
	seen := map[*placed]bool{}
	for from, to := range c.uneven(m) {
		gap := from.level(m) - to.level(m)
		if gap < 2*c.margin(m, from) {
			continue
		}
		for _, p := range from.bundles {
			worthwhile := p.Separable/from.cores > c.band[m]/20
			if m == topics {
				worthwhile = p.Topics >= minSplitTopics
			}
			if p.Divisible && worthwhile && !seen[p] && c.allows(p.Bundle, to) && p.size(m)/to.cores > gap-c.margin(m, from) {
				found, seen[p] = append(found, p), true
			}
		}
	}
	return found
}

// minSplitTopics keeps a handful of idle topics from being the reason for a split, which is never undone.
const minSplitTopics = 16
