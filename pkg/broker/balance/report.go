package balance

import (
	"cmp"
	"math"
	"slices"
)

// Rates are per second, published and delivered together.
type Rates struct {
	Messages float64 `json:"messages"`
	Bytes    float64 `json:"bytes"`
}

// Traffic is the one figure by which loads are compared: a KiB counts as much as a message.
func (r Rates) Traffic() float64 { return r.Messages + r.Bytes/1024 }

// Plus returns the sum.
func (r Rates) Plus(o Rates) Rates { return Rates{r.Messages + o.Messages, r.Bytes + o.Bytes} }

// Topic is the load of an open topic.
type Topic struct {
	Rates
	Hash     uint32
	Sessions int // producers and consumers
}

// Bundle is the load of a bundle.
type Bundle struct {
	Rates
	Key       string  `json:"key"`
	Epoch     uint64  `json:"epoch"`
	Topics    int     `json:"topics"`
	Pinned    bool    `json:"pinned,omitempty"` // in its cool-down, or of an excluded namespace
	Divisible bool    `json:"divisible,omitempty"`
	Separable float64 `json:"separable,omitempty"` // traffic that a split could take away from its busiest topic
	Exceeds   Reason  `json:"exceeds,omitempty"`   // a limit that it is above, if a split would help
	Racks     string  `json:"racks,omitempty"`     // the preferred racks of its namespace; see policy.ParseRacks
	Misplaced bool    `json:"misplaced,omitempty"` // its owner is in none of them, and another broker is
}

// Report is the load of a broker.
type Report struct {
	Rates
	Broker  string   `json:"broker"`
	Rack    string   `json:"rack,omitempty"`
	Cores   int      `json:"cores"`
	Topics  int      `json:"topics"`
	Usage   float64  `json:"usage"`             // of its scarcest resource; 1 is all of it
	Bundles []Bundle `json:"bundles,omitempty"` // the notable ones
}

// Limits are those above which a bundle is split; 0: none.
type Limits struct {
	Rates
	Topics, Sessions int
}

// Summarize adds up the topics of a bundle.
func Summarize(topics []Topic, l Limits) Bundle {
	b := Bundle{Topics: len(topics)}
	byHash := map[uint32]Topic{} // no split separates topics of one hash
	var sessions, mostSessions int
	var busiest float64
	for _, t := range topics {
		b.Rates, sessions = b.Plus(t.Rates), sessions+t.Sessions
		same := byHash[t.Hash]
		same.Rates, same.Sessions = same.Plus(t.Rates), same.Sessions+t.Sessions
		byHash[t.Hash] = same
		busiest, mostSessions = max(busiest, same.Traffic()), max(mostSessions, same.Sessions)
	}
	if len(byHash) < 2 {
		return b
	}
	b.Divisible, b.Separable = true, b.Traffic()-busiest
	const worthwhile = 20 // a split must take a twentieth away
	switch {
	case (above(b.Messages, l.Messages) || above(b.Bytes, l.Bytes)) && b.Separable*worthwhile > b.Traffic():
		b.Exceeds = MaxTraffic
	case above(b.Topics, l.Topics):
		b.Exceeds = MaxTopics
	case above(sessions, l.Sessions) && (sessions-mostSessions)*worthwhile > sessions:
		b.Exceeds = MaxSessions
	}
	return b
}

func above[N int | float64](n, limit N) bool { return limit > 0 && n > limit }

// Notable chooses what the planner can use, at most n of each kind: bundles that exceed a limit, those outside their preferred
// racks, the busiest that may move, and those that would move most topics for least traffic. They are sorted by key.
func Notable(all []Bundle, n int) (chosen []Bundle) {
	movable := func(b *Bundle, score float64) float64 {
		if b.Pinned {
			return 0
		}
		return score
	}
	for _, score := range []func(*Bundle) float64{
		func(b *Bundle) float64 { return float64(min(len(b.Exceeds), 1)) },
		func(b *Bundle) float64 { return movable(b, b.misplacedTraffic()) },
		func(b *Bundle) float64 { return movable(b, b.Traffic()) },
		func(b *Bundle) float64 { return movable(b, float64(b.Topics)/(1+b.Traffic())) },
	} {
		var kind []*Bundle
		for i := range all {
			if score(&all[i]) > 0 {
				kind = append(kind, &all[i])
			}
		}
		slices.SortFunc(kind, func(a, b *Bundle) int { return cmp.Or(cmp.Compare(score(b), score(a)), cmp.Compare(a.Key, b.Key)) })
		for _, b := range kind[:min(n, len(kind))] {
			chosen = append(chosen, *b)
		}
	}
	slices.SortFunc(chosen, func(a, b Bundle) int { return cmp.Compare(a.Key, b.Key) })
	return slices.Compact(chosen)
}

// Differs reports whether r has other bundles than an older report, or figures that have changed by more than a fraction.
func (r *Report) Differs(old *Report, fraction float64) bool {
	var shifted float64
	same := slices.EqualFunc(r.Bundles, old.Bundles, func(a, b Bundle) bool {
		shifted += math.Abs(a.Traffic() - b.Traffic())
		return a.Key == b.Key && a.Epoch == b.Epoch && a.Pinned == b.Pinned && a.Exceeds == b.Exceeds && a.Racks == b.Racks
	})
	return !same || r.Cores != old.Cores || math.Abs(r.Usage-old.Usage) > fraction ||
		math.Abs(float64(r.Topics-old.Topics)) > fraction*float64(old.Topics) ||
		max(shifted, math.Abs(r.Traffic()-old.Traffic())) > fraction*old.Traffic()
}
