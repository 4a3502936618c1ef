package layout

import (
	"cmp"
	"math/bits"
	"slices"
)

// Observation is what a decision rests on. Times are Unix milliseconds.
type Observation struct {
	Now       int64
	Loads     map[int64]Load  // of all active segments
	ColdSince map[int64]int64 // of those that Rules.IsCold
	Consumers int             // of the stream subscription that has the most
}

// Decide returns the change that a topic needs most, or nil.
func Decide(r *Record, rules Rules, o Observation) *Change {
	if !rules.Enabled || r.Pending != nil {
		return nil
	}
	d := decision{r, rules, o, r.Active()}
	return cmp.Or(d.forConsumers(), d.forLoad(), d.forIdleness())
}

type decision struct {
	record *Record
	rules  Rules
	Observation
	active []Segment
}

func (d *decision) passed(seconds int, since int64) bool { return (d.Now-since)/1000 >= int64(seconds) }

func (d *decision) maySplit() bool {
	return len(d.active) < d.rules.MaxSegments && d.passed(d.rules.SplitCooldown, d.record.ChangedAt[Split])
}

func (d *decision) buckets() (sum int) {
	for _, s := range d.active {
		sum += s.Buckets
	}
	return sum
}

// highest returns the active segment with the highest score.
func (d *decision) highest(score func(Segment) float64) Segment {
	return slices.MaxFunc(d.active, func(a, b Segment) int { return cmp.Compare(score(a), score(b)) })
}

func (d *decision) forConsumers() *Change {
	if d.Consumers <= len(d.active) {
		return nil
	}
	busiest := d.highest(func(s Segment) float64 { return d.Loads[s.ID].MessagesIn })
	if d.Loads[busiest.ID].MessagesIn >= d.rules.SplitForConsumers && len(d.active) < d.rules.MaxSegments {
		if !d.maySplit() {
			return nil
		}
		return orNone(d.record.Split(busiest.ID))
	}
	if d.buckets() >= d.Consumers || !d.passed(d.rules.RebucketCooldown, d.record.ChangedAt[Rebucket]) {
		return nil
	}
	each := (d.Consumers + len(d.active) - 1) / len(d.active)
	wanted := min(1<<bits.Len(uint(each-1)), d.rules.MaxBuckets)
	if fewest := d.highest(func(s Segment) float64 { return -float64(s.Buckets) }); fewest.Buckets < wanted {
		return orNone(d.record.Rebucket(fewest.ID, wanted))
	}
	return nil
}

func (d *decision) forLoad() *Change {
	share := func(s Segment) float64 {
		if s.Start == s.End {
			return 0
		}
		return d.Loads[s.ID].shareOf(d.rules.splitAt())
	}
	switch hottest := d.highest(share); {
	case !d.maySplit():
	case share(hottest) > 1:
		return orNone(d.record.Split(hottest.ID))
	case len(d.active) < d.rules.MinSegments:
		return orNone(d.record.Split(d.highest(func(s Segment) float64 { return float64(s.End - s.Start) }).ID))
	}
	return nil
}

func (d *decision) forIdleness() (best *Change) {
	if len(d.active) <= d.rules.MinSegments || !d.passed(d.rules.MergeCooldown, d.record.ChangedAt[Merge]) {
		return nil
	}
	lowest, buckets, merges := 0.0, d.buckets(), d.record.merges()
	for i, high := range d.active[1:] {
		low := d.active[i]
		lost := max(0, low.Buckets+high.Buckets-MaxBuckets)
		if !d.stayedCold(low) || !d.stayedCold(high) || max(merges[low.ID], merges[high.ID]) >= d.rules.MaxMerges ||
			buckets-lost < d.Consumers {
			continue
		}
		sum := d.Loads[low.ID].shareOf(d.rules.splitAt()) + d.Loads[high.ID].shareOf(d.rules.splitAt())
		if sum < 1 && (best == nil || sum < lowest) { // else the next decision would split it again
			best, lowest = orNone(d.record.Merge(low.ID, high.ID)), sum
		}
	}
	return best
}

func (d *decision) stayedCold(s Segment) bool {
	since, cold := d.ColdSince[s.ID]
	return cold && d.passed(d.rules.MergeWindow, since)
}

// merges returns for each segment the most merges on a path to it. Pruning lowers them.
func (g *Graph) merges() map[int64]int {
	all := make(map[int64]int, len(g.Segments))
	for _, s := range g.Segments {
		for _, id := range s.Parents {
			n := all[id]
			if parent := g.Segment(id); s.End-s.Start > parent.End-parent.Start {
				n++
			}
			all[s.ID] = max(all[s.ID], n)
		}
	}
	return all
}

// orNone drops a change that the graph refuses, such as one beyond its limits.
func orNone(c *Change, _ error) *Change { return c }
