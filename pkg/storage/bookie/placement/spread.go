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

// Spread spreads each group over the racks, and then evens out replicas and preferred leaders, one group at a time, once all
// bookies have been healthy for a while. A new bookie gets groups of its own at once, but their other replicas are on the old
// bookies, so that alone relieves none. It is called once in each round.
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
	return c.nextSpread(b)
}

func (c *Census) nextSpread(b *Planner) (Move, bool) {
	for _, g := range slices.Backward(b.groups) {
		if m, ok := b.leaveCrowdedRack(&g, c.hasRoom); ok {
			return m, true
		}
	}
	if m, ok := b.spreadReplica(c.hasRoom); ok {
		return m, true
	}
	return b.spreadLead()
}

// SpreadMembers spreads the metadata group over the racks, once all bookies have been healthy for a while.
func (c *Census) SpreadMembers(b *Planner, g *metadata.GroupInfo, after time.Duration) (Move, bool) {
	if after <= 0 || c.spreading.stable < after || g.Changing() {
		return Move{}, false
	}
	return b.leaveCrowdedRack(g, func(string, *metadata.GroupInfo) bool { return true })
}

// leaveCrowdedRack moves a follower to a rack that holds fewer of the group's replicas. A group is crowded if it was placed before
// its bookies had racks, or while a rack was down. Nothing moves to a bookie without a rack, or in a group that has such a bookie,
// because that bookie may be in any rack.
func (b *Planner) leaveCrowdedRack(g *metadata.GroupInfo, hasRoom func(string, *metadata.GroupInfo) bool) (best Move, ok bool) {
	if len(g.Replicas) < 2 || !b.allEligible(g.Replicas) || b.find(g.Replicas, func(h *Host) bool { return h.Rack == "" }) != "" {
		return Move{}, false
	}
	var highest []int
	for _, out := range g.Replicas[1:] {
		stay := without(g.Replicas, out)
		for _, in := range b.hosts {
			gain := b.countInRack(b.host(out).Rack, stay) - b.countInRack(in.Rack, stay)
			if gain <= 0 || in.Rack == "" || !in.eligible() || slices.Contains(stay, in.ID) || !hasRoom(in.ID, g) {
				continue
			}
			if rank := []int{gain, b.load[out] - b.load[in.ID]}; slices.Compare(rank, highest) > 0 {
				best, ok, highest = Move{Info: g.Replaced(out, in.ID), Out: out, In: in.ID}, true, rank
			}
		}
	}
	return best, ok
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
