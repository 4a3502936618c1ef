package balance

import (
	"cmp"
	"slices"
)

// Weights says for each broker how likely it is to get a bundle that nobody owns; an average one has 1. To choose the idlest
// instead would heap all bundles of a dead broker on it before its next report.
func Weights(reports []Report, o Options) []float64 {
	const fewTopics, lastResort = 10, 1e-6
	c := newCluster(reports, o)
	var cores float64
	for _, b := range c.brokers {
		cores += b.cores
	}
	weights := make([]float64, len(reports))
	for i, b := range c.brokers {
		var excess float64 // over its shares, as fractions of them; small figures count less
		for m, small := range [measures]float64{max(o.MinTraffic, 1), fewTopics} {
			share := c.mean[m] * b.cores
			excess += (b.load[m] - share) / (share + small)
		}
		weights[i] = min(max(1-2*excess, 0.05), 3) * b.cores * float64(len(reports)) / cores
		if c.full(b) {
			weights[i] *= lastResort
		}
	}
	c.evenOutRacks(weights)
	return weights
}

// Successors distributes bundles among brokers, of which there is at least one, and returns the broker for each key.
func Successors(bundles []Bundle, reports []Report, o Options) map[string]string {
	c, next := newCluster(reports, o), make(map[string]string, len(bundles))
	for _, bundle := range slices.SortedFunc(slices.Values(bundles), func(a, b Bundle) int {
		return cmp.Or(cmp.Compare(b.Traffic(), a.Traffic()), b.Topics-a.Topics, cmp.Compare(a.Key, b.Key))
	}) {
		bundle.Topics = max(bundle.Topics, 1) // so that empty bundles spread too
		by := topics
		if bundle.Traffic()*float64(len(bundles)) > o.MinTraffic {
			by = traffic
		}
		allowed := slices.DeleteFunc(slices.Clone(c.brokers), func(b *broker) bool { return !c.allows(&bundle, b) })
		to := allowed[0]
		for _, b := range allowed[1:] {
			lower := b.level(by)+bundle.size(by)/b.cores < to.level(by)+bundle.size(by)/to.cores
			if c.full(b) == c.full(to) && lower || c.full(to) && !c.full(b) {
				to = b
			}
		}
		for m := range measures {
			to.load[m] += bundle.size(m)
		}
		next[bundle.Key] = to.Broker
	}
	return next
}
