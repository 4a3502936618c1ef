package balance

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
)

var usual = Options{
	Tolerance: 0.1, MinTraffic: 100, Overloaded: 0.85, Shed: true, ShedHits: 3, Split: true, SplitHits: 3, MaxSplits: 10,
}

// model is a cluster that carries out every order.
type model struct {
	t        *testing.T
	rnd      *rand.Rand
	opts     Options
	limits   Limits
	planner  Planner
	cores    []int           // by broker
	cost     map[int]float64 // usage for a unit of traffic
	bundles  []*modelBundle
	noise    float64
	coolDown int
	now      int
}

type modelBundle struct {
	key          string
	owner, until int
	topics       []Topic
}

// newModel scatters topics with these rates over bundles, and those over brokers.
func newModel(t *testing.T, seed uint64, brokers, bundles int, rates []float64) *model {
	m := &model{t: t, rnd: rand.New(rand.NewPCG(seed, 1)), opts: usual, cores: slices.Repeat([]int{2}, brokers)}
	for i := range bundles {
		m.bundles = append(m.bundles, &modelBundle{key: fmt.Sprint(i), owner: m.rnd.IntN(brokers)})
	}
	for _, rate := range rates {
		b := m.bundles[m.rnd.IntN(bundles)]
		b.topics = append(b.topics, Topic{Rates: Rates{Messages: rate}, Hash: m.rnd.Uint32(), Sessions: 2})
	}
	return m
}

// fixed has one bundle of one topic for each rate of each broker.
func fixed(t *testing.T, brokers ...[]float64) *model {
	m := newModel(t, 0, len(brokers), 0, nil)
	for owner, rates := range brokers {
		for _, rate := range rates {
			m.bundles = append(m.bundles, &modelBundle{
				key: fmt.Sprint(len(m.bundles)), owner: owner, topics: []Topic{{Rates: Rates{Messages: rate}}},
			})
		}
	}
	return m
}

func times(n int, rate float64) []float64 { return slices.Repeat([]float64{rate}, n) }

func (m *model) reports() []Report {
	reports := make([]Report, len(m.cores))
	for _, b := range m.bundles {
		s, r := Summarize(b.topics, m.limits), &reports[b.owner]
		s.Key, s.Pinned = b.key, m.now < b.until
		s.Messages *= 1 + m.noise*(2*m.rnd.Float64()-1)
		r.Rates, r.Topics, r.Bundles = r.Plus(s.Rates), r.Topics+s.Topics, append(r.Bundles, s)
	}
	for i := range reports {
		r := &reports[i]
		r.Broker, r.Cores, r.Usage, r.Bundles = string(rune('a'+i)), m.cores[i], m.cost[i]*r.Traffic(), Notable(r.Bundles, 20)
	}
	return reports
}

func (m *model) run(rounds int) (all []Order) {
	m.t.Helper()
	for range rounds {
		m.now++
		for _, o := range m.planner.Plan(m.reports(), m.opts) {
			all = append(all, o)
			i := slices.IndexFunc(m.bundles, func(b *modelBundle) bool { return b.key == o.Bundle })
			switch b := m.bundles[i]; {
			case o.To == "":
				m.bundles = slices.Replace(m.bundles, i, i+1, m.split(b, o.Reason)...)
			case m.now < b.until || int(o.To[0]-'a') == b.owner || o.Reason == "":
				m.t.Fatalf("round %d: %+v for %+v", m.now, o, b)
			default:
				b.owner, b.until = int(o.To[0]-'a'), m.now+max(1, m.coolDown)
			}
		}
	}
	return all
}

func (m *model) split(b *modelBundle, why Reason) (parts []*modelBundle) {
	at := SplitFor(why, b.topics)
	for i := range len(at) + 1 {
		topics := slices.DeleteFunc(slices.Clone(b.topics), func(t Topic) bool {
			return i > 0 && t.Hash < at[i-1] || i < len(at) && t.Hash >= at[i]
		})
		if len(topics) == 0 || len(at) == 0 {
			m.t.Fatalf("a split of %v at %v separates nothing", b.topics, at)
		}
		parts = append(parts, &modelBundle{fmt.Sprint(b.key, ".", i), b.owner, b.until, topics})
	}
	return parts
}

// settle runs until nothing more can be ordered.
func (m *model) settle() (all []Order) {
	m.t.Helper()
	for range 30 {
		orders := m.run(m.coolDown + m.opts.ShedHits + 1)
		if len(orders) == 0 {
			return all
		}
		all = append(all, orders...)
	}
	m.t.Fatalf("no end of orders: %+v", all[len(all)-5:])
	return nil
}

// spread returns the lowest and the highest level as multiples of the mean.
func (m *model) spread(of measure) (low, high float64) {
	c := newCluster(m.reports(), m.opts)
	all := c.ascending(of)
	return all[0].level(of) / c.mean[of], all[len(all)-1].level(of) / c.mean[of]
}
