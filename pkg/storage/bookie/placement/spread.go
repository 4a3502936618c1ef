package placement

import (
	"slices"
	"time"

	"geminga/pkg/storage/metadata"
)

type spreading struct {
	stable   time.Duration // for how long the same number of bookies have all answered
	bookies  int
	wereFull []string // they would fill up again if they got the same replica once more
}

// Spread evens out replicas and preferred leaders, one group at a time, once all bookies have been healthy for a while. A new
// bookie gets groups of its own at once, but their other replicas are on the old bookies, so that alone relieves none.
// It is called once in each round.
func (c *Census) Spread(b *Planner, after time.Duration) (Move, bool) {
	s := &c.spreading
	s.stable += c.elapsed
	for _, h := range b.hosts {
		if b.diskFull(h.ID) && !slices.Contains(s.wereFull, h.ID) {
			s.wereFull = append(s.wereFull, h.ID)
		}
		if len(b.hosts) != s.bookies || b.load[h.ID] > 0 && (h.Dead || h.Silent || h.Suspect || h.Leaving) {
			s.stable = 0
		}
	}
	s.bookies = len(b.hosts)
	if after <= 0 || s.stable < after || slices.ContainsFunc(b.groups, func(g metadata.GroupInfo) bool {
		return g.Changing() || b.idle[g.ID]
	}) {
		return Move{}, false
	}
	if m, ok := b.spreadReplica(c.hasRoom); ok {
		return m, true
	}
	return b.spreadLead()
}

// hasRoom reports whether a group fits on a bookie twice, since it grows meanwhile. A bookie that reports no room may be of
// the released build, which reports no sizes either.
func (c *Census) hasRoom(id string, g *metadata.GroupInfo) bool {
	holder := c.Answers[g.Replicas[0]]
	status := GroupStatus(holder, g.ID)
	return status != nil && holder.GetRoom() > 0 && c.Answers[id].GetRoom() > 2*status.GetBytes() &&
		!slices.Contains(c.spreading.wereFull, id)
}

// spreadReplica moves a follower to a bookie with at least two replicas fewer, if no more replicas share a rack afterwards.
// The newest groups come first, as they have least to copy.
func (b *Planner) spreadReplica(hasRoom func(string, *metadata.GroupInfo) bool) (best Move, ok bool) {
	widest := 1
	for _, g := range slices.Backward(b.groups) {
		for _, out := range g.Replicas[1:] {
			stay := without(g.Replicas, out)
			if b.host(out) == nil || !b.allEligible(stay) {
				continue
			}
			for _, in := range b.hosts {
				gap := b.load[out] - b.load[in.ID]
				if gap > widest && in.eligible() && !slices.Contains(stay, in.ID) && hasRoom(in.ID, &g) &&
					b.countInRack(in.Rack, stay) <= b.countInRack(b.host(out).Rack, stay) {
					best, ok, widest = Move{Info: g.Replaced(out, in.ID), Out: out, In: in.ID}, true, gap
				}
			}
		}
	}
	return best, ok
}

func (b *Planner) allEligible(ids []string) bool {
	return !slices.ContainsFunc(ids, func(id string) bool {
		h := b.host(id)
		return h == nil || !h.eligible()
	})
}

// spreadLead prefers another replica as a group's leader if that one is preferred by at least two groups fewer.
func (b *Planner) spreadLead() (Move, bool) {
	for _, g := range b.groups {
		for i, id := range g.Replicas {
			if b.preferred[g.Replicas[0]]-b.preferred[id] < 2 || !b.allEligible(g.Replicas) {
				continue
			}
			if len(g.Founders) == 0 {
				g.Founders = g.Replicas
			}
			g.Replicas = slices.Clone(g.Replicas)
			g.Replicas[0], g.Replicas[i] = id, g.Replicas[0]
			return Move{Info: g}, true
		}
	}
	return Move{}, false
}
