package balance

import (
	"cmp"
	"slices"
)

// Options say how even the load is to be.
type Options struct {
	Tolerance  float64 // fraction by which a broker may be above or below its share
	MinTraffic float64 // a smaller deviation is tolerated whatever the share
	Overloaded float64 // Usage above which a broker sheds and gets nothing; 0: none
	MaxTopics  int     // of a broker that gets bundles; 0: no limit

	Shed     bool
	ShedHits int // rounds in a row in which a broker must be out of bounds
	MaxMoves int // in one round; 0: no limit

	Split     bool
	SplitHits int
	MaxSplits int // in one round
}

// measure is a kind of load that is balanced: traffic or topics.
type measure int

const (
	traffic measure = iota
	topics
	measures
)

func (b *Bundle) size(m measure) float64 {
	return [measures]float64{b.Traffic(), float64(b.Topics)}[m]
}

// broker is a broker as it would be after the moves planned so far.
type broker struct {
	*Report
	cores   float64
	load    [measures]float64
	usage   float64
	bundles []*placed // those that may move

	side       [measures]int // +1: it should shed load, -1: it should receive some
	overloaded bool
}

// level is load per core.
func (b *broker) level(m measure) float64 { return b.load[m] / b.cores }

// placed is a bundle with its present and its planned owner.
type placed struct {
	*Bundle
	from, at *broker
	why      Reason
}

// cluster is the model on which moves are tried.
type cluster struct {
	Options
	brokers    []*broker
	bundles    []*placed
	mean, band [measures]float64 // the level that all should have, and how far one may be from it
	reports    []Report
	preferred  map[string][]string // caches PreferredRacks
	moves      int                 // bundles that are not with their present owner
}

// minTopics lets a broker be a fraction of a topic from its share.
const minTopics = 0.9

func newCluster(reports []Report, o Options) *cluster {
	c := &cluster{Options: o, reports: reports, preferred: map[string][]string{}}
	var cores float64
	for i := range reports {
		r := &reports[i]
		b := &broker{
			Report: r, cores: float64(max(r.Cores, 1)), load: [measures]float64{r.Traffic(), float64(r.Topics)}, usage: r.Usage,
		}
		for j := range r.Bundles {
			if !r.Bundles[j].Pinned {
				b.bundles = append(b.bundles, &placed{Bundle: &r.Bundles[j], from: b, at: b})
			}
		}
		c.brokers, c.bundles, cores = append(c.brokers, b), append(c.bundles, b.bundles...), cores+b.cores
	}
	for m, least := range [measures]float64{o.MinTraffic, minTopics} {
		for _, b := range c.brokers {
			c.mean[m] += b.load[m] / cores
		}
		c.band[m] = max(o.Tolerance*c.mean[m], least*float64(len(reports))/cores)
	}
	return c
}

// ascending returns the brokers by their level.
func (c *cluster) ascending(m measure) []*broker {
	return slices.SortedFunc(slices.Values(c.brokers), func(a, b *broker) int {
		return cmp.Or(cmp.Compare(a.level(m), b.level(m)), cmp.Compare(a.Broker, b.Broker))
	})
}

func (c *cluster) move(p *placed, to *broker) {
	from := p.at
	if from == p.from {
		c.moves++
	}
	if to == p.from {
		c.moves--
	}
	for m := range measures {
		from.load[m] -= p.size(m)
		to.load[m] += p.size(m)
	}
	from.usage -= c.usageAt(p, from)
	to.usage += c.usageAt(p, to)
	i := slices.Index(from.bundles, p)
	from.bundles, to.bundles, p.at = slices.Delete(from.bundles, i, i+1), append(to.bundles, p), to
}

// usageAt estimates what a bundle uses of a broker. The usage of one with little to do says nothing about its speed, so
// it is taken to be like the present owner.
func (c *cluster) usageAt(p *placed, b *broker) float64 {
	like := b
	if b.Usage < c.Overloaded/2 || b.Traffic() <= c.MinTraffic {
		like = p.from
	}
	if like.Traffic() == 0 {
		return 0
	}
	return like.Usage * p.Traffic() / like.Traffic() * like.cores / b.cores
}

// safeUsage is what a broker is filled up to, or relieved down to. It is below Overloaded, so that bundles do not move back.
func (c *cluster) safeUsage() float64 { return 0.9 * c.Overloaded }

// fits reports whether the limits allow one more move, of this bundle to that broker.
func (c *cluster) fits(p *placed, to *broker) bool {
	return !above(c.moves+1, c.MaxMoves) && !above(int(to.load[topics])+p.Topics, c.MaxTopics) &&
		!above(to.usage+c.usageAt(p, to), c.safeUsage()) && c.allows(p.Bundle, to)
}

// full reports whether a broker should get nothing.
func (c *cluster) full(b *broker) bool {
	return above(b.usage, c.Overloaded) || above(int(b.load[topics])+1, c.MaxTopics)
}
