package balance

import (
	"flag"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"testing"
)

var seeds = flag.Uint64("balance.seeds", 40, "random clusters for each property")

func eachSeed(t *testing.T, f func(t *testing.T, seed uint64)) {
	for seed := range *seeds {
		t.Run(fmt.Sprint(seed), func(t *testing.T) { f(t, seed) })
	}
}

// randomModel has idle topics, and others whose rates are far apart. It returns the largest topic's part of all traffic.
func randomModel(t *testing.T, seed uint64) (*model, float64) {
	rnd := rand.New(rand.NewPCG(seed, 2))
	rates, total := times(rnd.IntN(100), 0), 0.0
	for range 20 + rnd.IntN(100) {
		rate := 1000 * math.Exp(rnd.NormFloat64()*float64(seed%3))
		rates, total = append(rates, rate), total+rate
	}
	return newModel(t, seed, 2+rnd.IntN(6), 1+rnd.IntN(64), rates), slices.Max(rates) / total
}

// Even without a cool-down the orders end, the busiest broker is never made busier beyond the bounds, and it ends within a
// topic of them.
func TestConverges(t *testing.T) {
	eachSeed(t, func(t *testing.T, seed uint64) {
		m, largest := randomModel(t, seed)
		cores := 0
		for i := range m.cores {
			m.cores[i] <<= m.rnd.IntN(1 + int(seed%2))
			cores += m.cores[i]
		}
		for range 8 {
			_, before := m.spread(traffic)
			m.run(1)
			if _, after := m.spread(traffic); after > max(before, 1.05)+1e-9 {
				t.Fatalf("from %.3f to %.3f of the mean", before, after)
			}
		}
		m.settle()
		if _, high := m.spread(traffic); high > 1.1+largest*float64(cores)/2 {
			t.Errorf("%.2f of the mean; the largest topic has %.2f of all", high, largest)
		}
	})
}

// Noise may tip a broker that was at the edge, but sends no bundle to and fro, even without a cool-down.
func TestNoFlapping(t *testing.T) {
	eachSeed(t, func(t *testing.T, seed uint64) {
		m, _ := randomModel(t, seed)
		m.settle()
		m.noise = 0.02
		m.run(30)
		moves := map[string]int{}
		for _, o := range m.run(50) {
			moves[o.Bundle]++
			if moves[o.Bundle] > 2 {
				t.Fatalf("a third time: %+v", o)
			}
		}
	})
}

// The model fails when a bundle moves in its cool-down.
func TestCoolDownOutlivesThePlanner(t *testing.T) {
	eachSeed(t, func(t *testing.T, seed uint64) {
		m, _ := randomModel(t, seed)
		m.coolDown = 12
		for range 6 {
			m.run(4)
			m.planner, m.cores = Planner{}, append(m.cores, 2)
		}
	})
}

// Two of five equal topics must share one of four brokers, which has 1.28 of the mean if it has nothing else.
func TestFiveHotTopics(t *testing.T) {
	eachSeed(t, func(t *testing.T, seed uint64) {
		m := newModel(t, seed, 3, 32, append(times(5, 1600), times(195, 2000.0/195)...))
		m.coolDown = 5
		for _, most := range []float64{1.11, 1.3} {
			m.settle()
			if low, high := m.spread(traffic); high > most || low < 0.8 {
				t.Errorf("%d brokers have %.3f to %.3f of the mean", len(m.cores), low, high)
			}
			m.cores = append(m.cores, 2)
		}
	})
}

func TestNewBrokerGetsIdleTopics(t *testing.T) {
	eachSeed(t, func(t *testing.T, seed uint64) {
		m := newModel(t, seed, 3, 1+int(seed%64), times(400, 0))
		m.cores = append(m.cores, 2)
		m.settle()
		if low, high := m.spread(topics); low < 0.8 || high > 1.2 {
			t.Errorf("%.2f to %.2f of the mean", low, high)
		}
	})
}

func TestHysteresis(t *testing.T) {
	m := fixed(t, times(100, 109), times(100, 91))
	for range 5 {
		m.bundles[0].topics[0].Messages = 5000
		burst := m.run(2)
		m.bundles[0].topics[0].Messages = 109
		if orders := slices.Concat(burst, m.run(4)); len(orders) > 0 {
			t.Fatalf("within bounds but for short bursts: %+v", orders)
		}
	}
	m = fixed(t, times(100, 111), times(100, 89))
	m.opts.MaxMoves = 1
	if orders := m.run(3); len(orders) != 1 {
		t.Errorf("%+v", orders)
	}
	m.settle()
	if _, high := m.spread(traffic); high > 1.05 {
		t.Errorf("it stopped at %.3f of the mean", high)
	}
}

func TestLeftAlone(t *testing.T) {
	for name, m := range map[string]*model{
		"little traffic":  fixed(t, times(10, 15), times(10, 0)),
		"one large topic": fixed(t, times(1, 1e6), nil),
		"one broker":      newModel(t, 1, 1, 1, times(100, 1e6)),
		"nothing":         fixed(t, nil, nil),
	} {
		m.limits.Messages = 1000
		if orders := m.settle(); len(orders) > 0 {
			t.Errorf("%s: %+v", name, orders)
		}
	}
}

func TestLargeBundleIsExchanged(t *testing.T) {
	m := fixed(t, times(2, 7000), times(16, 500), times(16, 500))
	m.settle()
	if _, high := m.spread(traffic); high > 1.1 {
		t.Errorf("%.2f of the mean", high)
	}
}

func TestSlowBrokerIsRelievedForGood(t *testing.T) {
	m := fixed(t, times(20, 500), times(20, 500))
	m.cost = map[int]float64{0: 1e-4, 1: 1e-5}
	if orders := m.settle(); len(orders) != 5 || orders[0].Reason != Overloaded || m.reports()[0].Usage > 0.85 {
		t.Errorf("%+v", orders)
	}
}

func TestBrokerAtItsLimitOfTopicsGetsNoMore(t *testing.T) {
	m := fixed(t, times(20, 500), times(8, 0))
	m.opts.MaxTopics = 10
	if orders := m.settle(); len(orders) != 2 {
		t.Errorf("%+v", orders)
	}
}

func TestSplitsAtLimits(t *testing.T) {
	for why, limits := range map[Reason]Limits{
		MaxTraffic: {Rates: Rates{Messages: 300}}, MaxTopics: {Topics: 30}, MaxSessions: {Sessions: 60},
	} {
		m := newModel(t, 1, 2, 1, times(100, 10))
		m.opts.Shed, m.limits = false, limits
		if early, orders := m.run(2), m.settle(); len(early) > 0 || len(m.bundles) != 4 || orders[0].Reason != why {
			t.Errorf("%s: %+v, then %+v", why, early, orders)
		}
	}
}

func TestSplitSeparatesHotTopics(t *testing.T) {
	eachSeed(t, func(t *testing.T, seed uint64) {
		m := newModel(t, seed, 1, 1, append(times(1+int(seed%3), 1000), times(50, 1)...))
		for _, part := range m.split(m.bundles[0], Traffic) {
			if b := Summarize(part.topics, Limits{}); b.Messages >= 1000 && b.Topics > 1 {
				t.Errorf("%+v", b)
			}
		}
	})
	twins := slices.Repeat([]Topic{{Rates: Rates{Messages: 9}, Hash: 7}}, 2)
	if at := SplitByTraffic(twins); at != nil || Summarize(twins, Limits{}).Divisible {
		t.Errorf("topics of one hash are split at %v", at)
	}
}

func TestReportsStaySmall(t *testing.T) {
	m := newModel(t, 1, 1, 5000, append(times(10_000, 1), 999))
	r := m.reports()[0]
	if len(r.Bundles) > 60 || !slices.ContainsFunc(r.Bundles, func(b Bundle) bool { return b.Messages >= 999 }) {
		t.Errorf("%+v", r.Bundles)
	}
	for factor, want := range map[float64]bool{1.05: false, 1.2: true, 0.8: true} {
		next := r
		next.Messages *= factor
		if next.Differs(&r, 0.1) != want {
			t.Errorf("%v times the traffic differs: %t", factor, !want)
		}
	}
}

func TestPlacement(t *testing.T) {
	reports := fixed(t, times(30, 100), times(10, 100), nil, nil).reports()
	reports[3].Usage = 0.9
	if w := Weights(reports, usual); w[3] > w[0]/100 || w[0] > 0.1 || w[1] != 1 || w[2] < 2 {
		t.Errorf("weights %v", w)
	}
	got := map[string]int{}
	for _, to := range Successors(fixed(t, times(20, 100)).reports()[0].Bundles, reports, usual) {
		got[to]++
	}
	if got["b"] != 5 || got["c"] != 15 {
		t.Errorf("successors %v", got)
	}
}

func BenchmarkPlan(b *testing.B) {
	m := newModel(nil, 1, 50, 20_000, times(100_000, 10))
	m.cores, m.opts.ShedHits = append(m.cores, m.cores...), 1
	reports := m.reports()
	for b.Loop() {
		m.planner.Plan(reports, m.opts)
	}
}

// inRacks gives the brokers the racks of a string, one letter each, and all bundles the preferred racks.
func inRacks(reports []Report, racks, preferred string) []Report {
	for i := range reports {
		reports[i].Rack = racks[i : i+1]
		for j := range reports[i].Bundles {
			reports[i].Bundles[j].Racks = preferred
		}
	}
	return reports
}

func TestPreferredRacks(t *testing.T) {
	eager := usual
	eager.ShedHits, eager.SplitHits = 1, 1
	for _, c := range []struct {
		name, racks, preferred string
		loads                  [][]float64
		want                   string
	}{
		{"bundles go there", "xyy", "y", [][]float64{times(4, 100), nil, nil}, "map[b:2 c:2]"},
		{"they stay, however uneven that is", "xyz", "x", [][]float64{times(30, 100), nil, nil}, "map[]"},
		{"they are spread over several", "xyz", "x, z", [][]float64{times(30, 100), nil, nil}, "map[c:15]"},
		{"without a broker there they are spread as usual", "xyz", "w", [][]float64{times(30, 100), nil, nil}, "map[b:10 c:10]"},
	} {
		receivers := map[string]int{}
		for _, order := range new(Planner).Plan(inRacks(fixed(t, c.loads...).reports(), c.racks, c.preferred), eager) {
			receivers[order.To]++
		}
		if got := fmt.Sprint(receivers); got != c.want {
			t.Errorf("%s: the receivers are %s, want %s", c.name, got, c.want)
		}
	}
	leaving := inRacks(fixed(t, times(6, 100)).reports(), "x", "z")[0].Bundles
	for key, to := range Successors(leaving, inRacks(fixed(t, nil, nil, times(9, 100)).reports(), "xyz", ""), usual) {
		if to != "c" {
			t.Errorf("the successor for %s is %s", key, to)
		}
	}
}

func TestLoadMovesWithinARackFirst(t *testing.T) {
	eager := usual
	eager.ShedHits = 1
	reports := inRacks(fixed(t, times(20, 100), nil, nil, times(20, 100)).reports(), "xyxy", "")
	owners := map[string]string{}
	for _, r := range reports {
		for _, b := range r.Bundles {
			owners[b.Key] = r.Broker
		}
	}
	moves := map[string]int{}
	for _, order := range new(Planner).Plan(reports, eager) {
		moves[owners[order.Bundle]+order.To]++
	}
	if got := fmt.Sprint(moves); got != "map[ac:10 db:10]" {
		t.Errorf("the moves are %s", got)
	}
}

func TestEachRackGetsItsShareOfNewBundles(t *testing.T) {
	w := Weights(inRacks(fixed(t, nil, times(30, 100), times(30, 100), times(30, 100)).reports(), "xxyy", ""), usual)
	if x, y := w[0]+w[1], w[2]+w[3]; math.Abs(x-y) > 1e-9 || w[0] < 2*w[1] {
		t.Errorf("the weights are %v: want the same for both racks, and most for the idle broker", w)
	}
}
